package node

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/holdfast-mqtt/holdfast/bridge/mqttlink"
	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt/packet"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

// checkBridgeFiles reads the files that the bridges name.
func checkBridgeFiles(all config.Bridges) error {
	var faults []error
	for _, name := range slices.Sorted(maps.Keys(all)) {
		if _, err := readCredentials(new(all[name])); err != nil {
			faults = append(faults, fmt.Errorf("bridges.%s.%w", name, err))
		}
	}
	return errors.Join(faults...)
}

// readCredentials reads the files of a bridge. An error begins with the name of the setting.
func readCredentials(b *config.Bridge) (mqttlink.Credentials, error) {
	c := mqttlink.Credentials{
		User: b.User, Password: broker.Secret(b.Password),
		TLS: &tls.Config{ServerName: b.ServerName, NextProtos: strings.Fields(b.ALPN)},
	}
	if b.PasswordFile != "" {
		text, err := reload.ReadText(b.PasswordFile, packet.MaxStringLength)
		if err != nil {
			return c, fmt.Errorf("password_file: %w", err)
		}
		password := strings.TrimSpace(string(text))
		if password == "" || strings.Contains(password, "\n") {
			return c, fmt.Errorf("password_file: %s must have one line, the password", b.PasswordFile)
		}
		c.Password = broker.Secret(password)
	}
	if b.CA != "" {
		text, err := reload.ReadText(b.CA, reload.MaxPEM)
		if err != nil {
			return c, fmt.Errorf("ca: %w", err)
		}
		if c.TLS.RootCAs = x509.NewCertPool(); !c.TLS.RootCAs.AppendCertsFromPEM(text) {
			return c, fmt.Errorf("ca: %s holds no certificate in PEM", b.CA)
		}
	}
	if b.Cert != "" && b.Key != "" {
		pair, err := reload.KeyPair(b.Cert, b.Key)
		if err != nil {
			return c, fmt.Errorf("cert: %w", err)
		}
		c.TLS.Certificates = []tls.Certificate{pair}
	}
	return c, nil
}
