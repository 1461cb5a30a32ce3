package node

import (
	"bytes"
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"io/fs"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/metric"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/hooks/acl"
	"github.com/holdfast-mqtt/holdfast/hooks/auth"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// authFilesEvery is how often the node checks whether files of users, keys and rules have changed.
const authFilesEvery = 5 * time.Second

// guard holds the authenticators and authorizers, and the goroutines that they need.
type guard struct {
	log    *slog.Logger
	links  []auth.Link
	chain  *auth.Chain // made of links; nil if everybody is let in
	beside []func(context.Context)
	close  []func()
}

// newGuard creates the authenticators and the authorizer and puts them into mc. The caller must
// call run, and shut at the end.
func newGuard(cfg *Config, mc *mqtt.Config) (*guard, error) {
	c := cfg.Settings
	a := &c.Auth
	g := &guard{log: cfg.Log}
	if cfg.Authenticator != nil {
		g.link("program", cfg.Authenticator)
	}
	mc.Enhanced = slices.Clone(cfg.Enhanced)
	exempt, err := a.Exempt()
	failures := auth.NewFailures(auth.FailuresConfig{Exempt: exempt, Usage: cfg.usage})
	err = errors.Join(err, g.passwords(a), g.certificates(a), g.tokens(a), g.service(a), g.scram(c, failures, mc), g.rules(c, mc))
	if cfg.Authorizer != nil {
		mc.Authorizer = cfg.Authorizer
	}
	if err != nil {
		g.shut()
		return nil, err
	}
	if len(g.links) > 0 || len(mc.Enhanced) > 0 {
		if a.Anonymous {
			g.links = append(g.links, auth.Link{Name: "anonymous", Hook: auth.Anonymous{}})
		}
		g.chain = auth.NewChain(failures, g.links...)
		mc.Authenticator = g.chain
	}
	return g, nil
}

func (g *guard) link(name string, hook broker.Authenticator) {
	g.links = append(g.links, auth.Link{Name: name, Hook: hook})
}

func (g *guard) passwords(a *config.Auth) error {
	if a.PasswordFile == "" {
		return nil
	}
	f, err := auth.OpenPasswordFile(a.PasswordFile, 0)
	if err != nil {
		return fmt.Errorf("auth.password_file: %w", err)
	}
	f.LeaveTokens = a.ByToken()
	g.link("password_file", f)
	g.beside = append(g.beside, func(ctx context.Context) { f.Run(ctx, authFilesEvery, g.log) })
	return nil
}

func (g *guard) certificates(a *config.Auth) error {
	if a.ByCertificate() {
		g.link("certificate", auth.ClientCertificate{
			User: auth.CertificateField(a.CertificateUser), ClientID: auth.CertificateField(a.CertificateClientID),
		})
	}
	return nil
}

// tokens adds the authenticator for JSON Web Tokens.
func (g *guard) tokens(a *config.Auth) error {
	jc := auth.JWTConfig{Issuer: a.JWTIssuer, Leeway: 10 * time.Second, Grant: grant}
	if a.JWTAudience != "" {
		jc.Audience = []string{a.JWTAudience}
	}
	switch {
	case a.JWTSecretFile != "":
		f, err := auth.OpenSecretFile(a.JWTSecretFile)
		if err != nil {
			return fmt.Errorf("auth.jwt_secret_file: %w", err)
		}
		jc.Keys = f
		g.beside = append(g.beside, func(ctx context.Context) { f.Run(ctx, authFilesEvery, g.log) })
	case a.JWTKeyFile != "":
		f, err := auth.OpenKeyFile(a.JWTKeyFile)
		if err != nil {
			return fmt.Errorf("auth.jwt_key_file: %w", err)
		}
		jc.Keys = f
		g.beside = append(g.beside, func(ctx context.Context) { f.Run(ctx, authFilesEvery, g.log) })
	case a.JWTKeysURL != "":
		r, err := auth.NewRemoteKeys(auth.RemoteKeysConfig{URL: a.JWTKeysURL, Plain: a.HTTPPlain})
		if err != nil {
			return fmt.Errorf("auth.jwt_keys_url: %w", err)
		}
		jc.Keys = r
		g.beside = append(g.beside, func(ctx context.Context) { r.Run(ctx, g.log) })
	default:
		return nil
	}
	j, err := auth.NewJWT(jc)
	if err != nil {
		return fmt.Errorf("auth.jwt: %w", err)
	}
	g.link("jwt", j)
	return nil
}

// grant turns the topic lists of a token or an answer into permissions.
func grant(publish, subscribe []string) (broker.Permissions, error) {
	return acl.NewGrant(publish, subscribe)
}

// service adds the web service as an authenticator.
func (g *guard) service(a *config.Auth) error {
	if a.HTTPURL == "" {
		return nil
	}
	header, err := openHeader(a.HTTPHeaderFile)
	if err != nil {
		return fmt.Errorf("auth.http_header_file: %w", err)
	}
	return g.serviceWith(a, header)
}

// serviceWith is service with the header to send, which may be nil.
func (g *guard) serviceWith(a *config.Auth, header *headerFile) error {
	hc := auth.HTTPConfig{URL: a.HTTPURL, Plain: a.HTTPPlain, Timeout: a.HTTPTimeout, Grant: grant}
	if header != nil {
		hc.Header = header.header
		g.beside = append(g.beside, func(ctx context.Context) { header.Run(ctx, authFilesEvery, g.log) })
	}
	h, err := auth.NewHTTP(hc)
	if err != nil {
		return fmt.Errorf("auth.http_url: %w", err)
	}
	g.link("http", h)
	g.close = append(g.close, h.Close)
	return nil
}

// scram adds SCRAM, an authentication method of MQTT 5.
func (g *guard) scram(c *config.Config, failures *auth.Failures, mc *mqtt.Config) error {
	if c.Auth.ScramFile == "" {
		return nil
	}
	f, err := auth.OpenScramFile(c.Auth.ScramFile)
	if err != nil {
		return fmt.Errorf("auth.scram_file: %w", err)
	}
	secret, err := nodeSecret(c.Data)
	if err != nil {
		return fmt.Errorf("auth.scram_file: %w", err)
	}
	s, err := auth.NewSCRAM(f, secret, failures)
	if err != nil {
		return fmt.Errorf("auth.scram_file: %w", err)
	}
	mc.Enhanced = append(mc.Enhanced, s)
	g.beside = append(g.beside, func(ctx context.Context) { f.Run(ctx, authFilesEvery, g.log) })
	return nil
}

// nodeSecret returns a secret that belongs to this node. It is kept in the data directory and
// survives restarts. With data in memory, each start has a new one.
func nodeSecret(data string) ([]byte, error) {
	secret := make([]byte, 32)
	if data == config.InMemory {
		_, err := rand.Read(secret)
		return secret, err
	}
	path := filepath.Join(data, "node.secret")
	known, err := os.ReadFile(path)
	if err == nil && len(known) == len(secret) {
		return known, nil
	}
	if err != nil && !errors.Is(err, fs.ErrNotExist) {
		return nil, err
	}
	if _, err := rand.Read(secret); err != nil {
		return nil, err
	}
	return secret, os.WriteFile(path, secret, 0o600)
}

// rules adds the authorizer. It must be called after all authenticators have been added.
func (g *guard) rules(c *config.Config, mc *mqtt.Config) error {
	a := &c.Auth
	if a.ACLFile == "" {
		switch {
		case len(g.links)+len(mc.Enhanced) == 0:
		case c.Push.GroupTopics:
			mc.Authorizer = acl.BuiltinWithGroups(sysUsers(a)...)
		default:
			mc.Authorizer = acl.Builtin(sysUsers(a)...)
		}
		return nil
	}
	f, err := reload.Open(a.ACLFile, acl.MaxSize, parseRules)
	if err != nil {
		return fmt.Errorf("auth.acl_file: %w", err)
	}
	mc.Authorizer = ruleFile{f}
	g.beside = append(g.beside, func(ctx context.Context) { f.Run(ctx, authFilesEvery, g.log) })
	return nil
}

// openBans reads the file of bans. It returns nil if no file is configured.
func openBans(a *config.Auth) (*auth.BanList, error) {
	if a.BanFile == "" {
		return nil, nil
	}
	l, err := auth.OpenBanList(a.BanFile)
	if err != nil {
		return nil, fmt.Errorf("auth.ban_file: %w", err)
	}
	return l, nil
}

// watchBans makes run read l again when its file changes. l may be nil.
func (g *guard) watchBans(l *auth.BanList) {
	if l != nil {
		g.beside = append(g.beside, func(ctx context.Context) { l.Run(ctx, authFilesEvery, g.log) })
	}
}

// sysUsers returns the users who may subscribe to $SYS.
func sysUsers(a *config.Auth) []string {
	users := strings.Split(a.SysUsers, ",")
	for i := range users {
		users[i] = strings.TrimSpace(users[i])
	}
	return users
}

// run runs the background work until ctx ends.
func (g *guard) run(ctx context.Context) { runAll(ctx, g.beside) }

// runAll calls all of fs at the same time and waits for them. Each must return when ctx ends.
func runAll(ctx context.Context, fs []func(context.Context)) {
	var wg sync.WaitGroup
	for _, f := range fs {
		wg.Go(func() { f(ctx) })
	}
	wg.Wait()
}

// asks reports whether clients have to authenticate.
func (g *guard) asks() bool { return g.chain != nil }

// Measure implements [metric.Source].
func (g *guard) Measure(s *metric.Set) {
	var st auth.ChainStats
	if g.chain != nil {
		st = g.chain.Stats()
	}
	decisions := s.Counter("authenticator_decisions_total", "Decisions about clients by authenticator and outcome.", "authenticator", "outcome")
	for _, l := range st.Links {
		decisions.Count(l.Allowed, l.Name, "allowed")
		decisions.Count(l.Denied, l.Name, "denied")
		decisions.Count(l.Failed, l.Name, "failed")
	}
	decisions.Count(st.Unknown, "none", "unknown")
	decisions.Count(st.Blocked, "none", "blocked")
}

// shut closes connections to other machines.
func (g *guard) shut() {
	for _, f := range g.close {
		f()
	}
}

// ruleFile is a file of rules that is read again when it changes.
type ruleFile struct{ *reload.File[acl.Rules] }

// OnACLCheck implements broker.Authorizer.
func (f ruleFile) OnACLCheck(a *broker.Access) broker.Decision { return f.Load().OnACLCheck(a) }

func parseRules(data []byte) (*acl.Rules, error) {
	text, err := reload.Text(data)
	if err == nil {
		err = reload.CheckLines(text)
	}
	if err != nil {
		return nil, err
	}
	return acl.Parse(bytes.NewReader(text))
}
