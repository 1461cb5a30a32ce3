package certs

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"encoding/base64"
	"encoding/pem"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/internal/reload"
)

const caLife = 30 * 365 * 24 * time.Hour

var authorityFiles = []string{caFile, caKeyFile, gossipFile}

// Authority is a directory with a cluster's CA and gossip key, and a directory for each node below it.
type Authority struct {
	New bool // OpenAuthority has created it

	dir  string
	pair tls.Certificate
}

// OpenAuthority reads the CA in dir. It creates one only if none of its files is there.
func OpenAuthority(dir string) (a *Authority, err error) {
	a = &Authority{dir: dir}
	if a.New = !slices.ContainsFunc(authorityFiles, a.exists); a.New {
		if err := a.create(); err != nil {
			return nil, err
		}
	}
	if a.pair, err = reload.KeyPair(filepath.Join(dir, caFile), filepath.Join(dir, caKeyFile)); err != nil {
		return nil, fmt.Errorf("%w: use the directory in which the cluster's first certificates were made, or an empty one for a new cluster", err)
	}
	_, err = readGossipKey(dir)
	return a, err
}

func (a *Authority) exists(name string) bool {
	_, err := os.Lstat(filepath.Join(a.dir, name))
	return err == nil
}

func (a *Authority) create() error {
	cert, key, err := a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: "holdfast cluster CA " + rand.Text()[:8]},
		IsCA:    true, MaxPathLenZero: true, KeyUsage: x509.KeyUsageCertSign,
	}, caLife)
	if err != nil {
		return err
	}
	secret := make([]byte, gossipKeyBytes)
	rand.Read(secret)
	return writeFiles(a.dir, map[string][]byte{caFile: cert, caKeyFile: key, gossipFile: []byte(base64.StdEncoding.EncodeToString(secret) + "\n")})
}

// Has reports whether a node has a certificate already.
func (a *Authority) Has(node string) bool { return a.exists(filepath.Join(node, certFile)) }

// Issue writes the directory of a node, with a new key and a certificate that is valid for life.
func (a *Authority) Issue(node string, life time.Duration) (err error) {
	if !link.ValidName(node) {
		return fmt.Errorf("%q is not a valid node name", node)
	}
	files := make(map[string][]byte)
	for _, name := range []string{caFile, gossipFile} {
		if files[name], err = reload.ReadText(filepath.Join(a.dir, name), reload.MaxPEM); err != nil {
			return err
		}
	}
	files[certFile], files[keyFile], err = a.sign(&x509.Certificate{
		Subject: pkix.Name{CommonName: node}, KeyUsage: x509.KeyUsageDigitalSignature,
		ExtKeyUsage: []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth},
	}, life)
	if err != nil {
		return err
	}
	return writeFiles(filepath.Join(a.dir, node), files)
}

// sign returns a certificate and its new key as PEM. A CA signs itself.
func (a *Authority) sign(template *x509.Certificate, life time.Duration) (cert, key []byte, err error) {
	private, err := ecdsa.GenerateKey(elliptic.P256(), rand.Reader)
	if err != nil {
		return nil, nil, err
	}
	template.BasicConstraintsValid = true
	template.NotBefore, template.NotAfter = time.Now().Add(-24*time.Hour), time.Now().Add(life) // clocks differ
	parent, signer := a.pair.Leaf, a.pair.PrivateKey
	if template.IsCA {
		parent, signer = template, private
	}
	if template.NotAfter.After(parent.NotAfter) {
		template.NotAfter = parent.NotAfter
	}
	cert, certErr := x509.CreateCertificate(rand.Reader, template, parent, private.Public(), signer)
	key, keyErr := x509.MarshalPKCS8PrivateKey(private)
	return pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: cert}), pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key}),
		errors.Join(certErr, keyErr)
}

func writeFiles(dir string, files map[string][]byte) error {
	err := os.MkdirAll(dir, 0o700)
	for name, content := range files {
		if err == nil {
			err = os.WriteFile(filepath.Join(dir, name), content, 0o600)
		}
	}
	return err
}
