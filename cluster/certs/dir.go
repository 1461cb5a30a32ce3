// Package certs makes and reads the files with which nodes prove that they belong to a cluster.
package certs

import (
	"context"
	"crypto/x509"
	"encoding/base64"
	"fmt"
	"log/slog"
	"path/filepath"
	"strings"
	"sync/atomic"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
)

const (
	caFile     = "ca.pem"
	caKeyFile  = "ca-key.pem" // no node gets it
	certFile   = "node.pem"
	keyFile    = "node-key.pem"
	gossipFile = "gossip.key"

	gossipKeyBytes = 32
	warnBefore     = 30 * 24 * time.Hour
)

// Dir is the directory of one node. It is safe for concurrent use.
type Dir struct {
	GossipKey []byte // static

	path, node  string
	credentials atomic.Pointer[link.Credentials]
}

// Open reads a node's directory, and checks that the certificate is valid for it.
func Open(path, node string) (d *Dir, err error) {
	d = &Dir{path: path, node: node}
	if err := d.read(); err != nil {
		return nil, err
	}
	d.GossipKey, err = readGossipKey(path)
	return d, err
}

// Credentials returns the last valid certificates.
func (d *Dir) Credentials() *link.Credentials { return d.credentials.Load() }

// Watch reads the certificates again every 10 s, until ctx ends.
func (d *Dir) Watch(ctx context.Context, log *slog.Logger) {
	reload.Run(ctx, 10*time.Second, func() error {
		if err := d.read(); err != nil {
			return err
		}
		if left := time.Until(d.Credentials().Certificate.Leaf.NotAfter); left < warnBefore {
			return fmt.Errorf("it expires within %d days: renew it with 'holdfast cluster certs --renew %s'", left/(24*time.Hour)+1, d.node)
		}
		return nil
	}, func(err error) {
		log.Error("cluster_certificate_bad", "cert", filepath.Join(d.path, certFile), "error", err)
	})
}

func (d *Dir) read() error {
	pair, err := reload.KeyPair(filepath.Join(d.path, certFile), filepath.Join(d.path, keyFile))
	if err != nil {
		return fmt.Errorf("%w: the node needs the directory named %s that 'holdfast cluster certs %[2]s' makes", err, d.node)
	}
	cas, err := reload.ReadText(filepath.Join(d.path, caFile), reload.MaxPEM)
	if err != nil {
		return err
	}
	c := &link.Credentials{Certificate: pair, CAs: x509.NewCertPool()}
	if !c.CAs.AppendCertsFromPEM(cas) {
		return fmt.Errorf("%s has no certificate", filepath.Join(d.path, caFile))
	}
	if err := c.Check(d.node); err != nil {
		return err
	}
	d.credentials.Store(c)
	return nil
}

func readGossipKey(dir string) ([]byte, error) {
	path := filepath.Join(dir, gossipFile)
	text, err := reload.ReadText(path, 1024)
	if err != nil {
		return nil, err
	}
	key, err := base64.StdEncoding.DecodeString(strings.TrimSpace(string(text)))
	if err != nil || len(key) != gossipKeyBytes {
		return nil, fmt.Errorf("%s must have %d bytes in Base64: copy it from another node", path, gossipKeyBytes)
	}
	return key, nil
}
