package node

import (
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"maps"
	"os"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/hooks/acl"
	"github.com/holdfast-mqtt/holdfast/hooks/auth"
	"github.com/holdfast-mqtt/holdfast/hooks/limits"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// namedFile is a file that a setting names, with the function that reads it.
type namedFile struct {
	setting, path string // path is empty if the setting is not set
	open          func(path string) error
}

// opens turns a function that reads a file into one that only returns the error.
func opens[T any](open func(path string) (T, error)) func(string) error {
	return func(path string) error {
		_, err := open(path)
		return err
	}
}

// CheckFiles reads every file that c names, as [New] does, and returns all errors, joined. It
// changes nothing, and blocks until all files are read.
func CheckFiles(c *config.Config) error {
	a := &c.Auth
	faults := []error{checkCertificate(&c.TLS), checkBridgeFiles(c.Bridges), checkEach([]namedFile{
		{"tls.ca", c.TLS.CA, checkCA},
		{"auth.password_file", a.PasswordFile, opens(func(path string) (*auth.PasswordFile, error) { return auth.OpenPasswordFile(path, 0) })},
		{"auth.scram_file", a.ScramFile, opens(auth.OpenScramFile)},
		{"auth.jwt_secret_file", a.JWTSecretFile, opens(auth.OpenSecretFile)},
		{"auth.jwt_key_file", a.JWTKeyFile, opens(auth.OpenKeyFile)},
		{"auth.http_header_file", a.HTTPHeaderFile, opens(openHeader)},
		{"auth.ban_file", a.BanFile, opens(auth.OpenBanList)},
		{"auth.acl_file", a.ACLFile, opens(func(path string) (*reload.File[acl.Rules], error) { return reload.Open(path, acl.MaxSize, parseRules) })},
		{"limits.allow_file", c.Limits.AllowFile, opens(func(path string) (*limits.AddressList, error) { return limits.OpenAddressList(path, "") })},
		{"limits.deny_file", c.Limits.DenyFile, opens(func(path string) (*limits.AddressList, error) { return limits.OpenAddressList("", path) })},
	})}
	for _, name := range slices.Sorted(maps.Keys(c.Webhooks)) {
		faults = append(faults, checkEach([]namedFile{{"webhooks." + name + ".secret_file", c.Webhooks[name].SecretFile, opens(openSecrets)}}))
	}
	for i, raw := range c.Listen {
		if l, err := config.ParseListener(raw); err == nil && l.Profile != "" {
			if err := checkListenersProfile(l.Profile); err != nil {
				faults = append(faults, fmt.Errorf("listen[%d]: profile: %w", i, err))
			}
		}
	}
	return errors.Join(faults...)
}

func checkEach(files []namedFile) error {
	var faults []error
	for _, f := range files {
		if f.path == "" {
			continue
		}
		if err := f.open(f.path); err != nil {
			faults = append(faults, fmt.Errorf("%s: %w", f.setting, err))
		}
	}
	return errors.Join(faults...)
}

// checkListenersProfile checks that the profile exists, and the files that it names.
// [config.Config.Validate] finds faults in the profile itself.
func checkListenersProfile(path string) error {
	if _, err := os.Stat(path); err != nil {
		return err
	}
	p, err := config.ReadNative(path)
	if err != nil {
		return nil
	}
	return CheckProfileFiles(p)
}

// CheckProfileFiles is like [CheckFiles], for the files that a listener's profile names.
func CheckProfileFiles(p *config.Native) error {
	files := []namedFile{
		{"ximp.rooms.header_file", p.XIMP.Rooms.HeaderFile, opens(openHeader)},
		{"miop.secret_key_file", p.MIOP.SecretKeyFile, opens(readRSAKey)},
		{"dispatch.sign_key_file", p.Dispatch.SignKeyFile, opens(readRSAKey)},
	}
	faults := []error{checkEach(files)}
	for _, id := range slices.Sorted(maps.Keys(p.MIOP.Apps)) {
		app := p.MIOP.Apps[id]
		if _, err := miopProfile(&app); err != nil {
			faults = append(faults, fmt.Errorf("miop.apps.%s.%w", id, err))
		}
	}
	if _, err := miopProfile(&p.MIOP.Other); err != nil {
		faults = append(faults, fmt.Errorf("miop.other.%w", err))
	}
	return errors.Join(faults...)
}

// checkCertificate returns an error unless certificate and key can be read, belong together and are
// valid today.
func checkCertificate(t *config.TLS) error {
	if t.Cert == "" || t.Key == "" {
		return nil // Validate reports it if only one is set
	}
	pair, err := reload.KeyPair(t.Cert, t.Key)
	if err != nil {
		return fmt.Errorf("tls.cert %s, tls.key %s: %w", t.Cert, t.Key, err)
	}
	for _, der := range pair.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return fmt.Errorf("tls.cert %s: %w", t.Cert, err)
		}
		if err := checkDates(cert); err != nil {
			return fmt.Errorf("tls.cert %s: %w", t.Cert, err)
		}
	}
	return nil
}

// checkDates returns an error if cert has expired or is not valid yet.
func checkDates(cert *x509.Certificate) error {
	switch now := time.Now(); {
	case now.After(cert.NotAfter):
		return fmt.Errorf("the certificate of %s has expired on %s: renew it", cert.Subject, cert.NotAfter.Format(time.DateOnly))
	case now.Before(cert.NotBefore):
		return fmt.Errorf("the certificate of %s is not valid before %s: look at the clock", cert.Subject, cert.NotBefore.Format(time.DateTime))
	}
	return nil
}

// checkCA returns an error unless the PEM file contains a certificate that is valid now.
func checkCA(path string) error {
	rest, err := reload.ReadText(path, reload.MaxPEM)
	if err != nil {
		return err
	}
	err = fmt.Errorf("%s holds no certificate in PEM", path)
	for {
		var block *pem.Block
		if block, rest = pem.Decode(rest); block == nil {
			return err
		}
		if block.Type != "CERTIFICATE" {
			continue
		}
		cert, parseErr := x509.ParseCertificate(block.Bytes)
		if parseErr == nil {
			parseErr = checkDates(cert)
		}
		if err = parseErr; err == nil {
			return nil
		}
	}
}
