package node

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"sync"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/center/webhook"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// maxSecrets is the largest size of a file of secrets, in bytes.
const maxSecrets = 16 << 10

// secretFile is a file with the secrets of a webhook. It is read again when it changes.
type secretFile struct{ *reload.File[[]webhook.Secret] }

func openSecrets(path string) (secretFile, error) {
	f, err := reload.Open(path, maxSecrets, reload.OfText(webhook.ParseSecrets))
	return secretFile{f}, err
}

var errNoValues = errors.New("webhooks: the Store keeps no values, and so no dead letters")

// hookRules holds the webhooks in effect, for all homes of a node. The zero value has read none yet.
type hookRules struct {
	mu       sync.Mutex
	rules    []webhook.Rule // nil until they are read
	files    []secretFile
	services []*webhook.Service // those that run
}

// readRules returns the rules of the settings, and their files of secrets.
func readRules(hooks config.Webhooks) (rules []webhook.Rule, files []secretFile, err error) {
	rules = []webhook.Rule{}
	for _, name := range slices.Sorted(maps.Keys(hooks)) {
		r := hooks[name]
		file, err := openSecrets(r.SecretFile)
		if err != nil {
			return nil, nil, fmt.Errorf("webhooks.%s.secret_file: %w", name, err)
		}
		files = append(files, file)
		rules = append(rules, webhook.Rule{
			Name: name, App: cmp.Or(r.App, broker.DefaultApp), URL: r.URL, Topics: r.Topics,
			Secrets: func() []webhook.Secret { return *file.Load() },
		})
	}
	return rules, files, nil
}

// startWebhooks begins to post the messages of h to the web services of the settings.
func (n *Node) startWebhooks(h *home) (err error) {
	all := &n.hookRules
	all.mu.Lock()
	defer all.mu.Unlock()
	if all.rules == nil {
		if all.rules, all.files, err = readRules(n.cfg.Settings.Webhooks); err != nil {
			return err
		}
	}
	store, ok := h.store.(broker.ValueStore)
	if !ok && len(all.rules) > 0 {
		return errNoValues
	}
	if !ok {
		return nil
	}
	c := webhook.Config{
		Store: store, Log: n.cfg.Log, Rules: all.rules, Push: h.push, Encode: func(m *pull.Message) any { return center.MessageFor(m) },
	}
	if n.member != nil {
		c.Gateway = n.member.pushes
	}
	if h.webhooks, err = webhook.Start(h.broker, c); err != nil {
		return err
	}
	all.services = append(all.services, h.webhooks)
	h.run(func(ctx context.Context) {
		reload.Run(ctx, authFilesEvery, all.readSecrets, func(err error) {
			h.log.Error("cannot read a file, its old content stays in use", "error", err)
		})
		all.mu.Lock()
		defer all.mu.Unlock()
		all.services = slices.DeleteFunc(all.services, func(s *webhook.Service) bool { return s == h.webhooks })
	})
	return nil
}

// readSecrets reads the files that have changed.
func (all *hookRules) readSecrets() (faults error) {
	all.mu.Lock()
	files := all.files
	all.mu.Unlock()
	for _, f := range files {
		_, err := f.Reload()
		faults = errors.Join(faults, err)
	}
	return faults
}

// setWebhooks replaces the webhooks. If a file cannot be read, nothing changes. If a Store fails, its home
// and the homes after it keep the old ones until the call is repeated.
func (n *Node) setWebhooks(hooks config.Webhooks) error {
	if n.home != nil && n.webhooks == nil {
		return errNoValues
	}
	rules, files, err := readRules(hooks)
	if err != nil {
		return err
	}
	all := &n.hookRules
	all.mu.Lock()
	defer all.mu.Unlock()
	for _, s := range all.services {
		if err := s.SetRules(rules); err != nil && !errors.Is(err, broker.ErrClosed) {
			return fmt.Errorf("webhooks: %w", err)
		}
	}
	all.rules, all.files = rules, files
	return nil
}
