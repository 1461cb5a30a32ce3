package link

import (
	"crypto/tls"
	"crypto/x509"
	"errors"
	"io"
	"net"
)

const (
	prefacePlain = "HFLP"
	prefaceTLS   = "HFLT"
)

// Credentials are what a node needs to prove that it belongs to the cluster, and to check the others.
type Credentials struct {
	Certificate tls.Certificate // has the node's name as a DNS name or as its Common Name
	CAs         *x509.CertPool
}

// Check returns an error if nodes with the same CAs would refuse a node of that name.
func (c *Credentials) Check(node string) error {
	var chain []*x509.Certificate
	for _, der := range c.Certificate.Certificate {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return err
		}
		chain = append(chain, cert)
	}
	if err := c.verify(chain); err != nil {
		return err
	}
	return checkName(chain[0], node)
}

// verify demands a certificate that is good for both ends of a connection. So a device's certificate is no
// way in, even if the same CA has signed it.
func (c *Credentials) verify(chain []*x509.Certificate) error {
	if len(chain) == 0 {
		return refuse("the peer has shown no certificate")
	}
	options := x509.VerifyOptions{Roots: c.CAs, Intermediates: x509.NewCertPool()}
	for _, cert := range chain[1:] {
		options.Intermediates.AddCert(cert)
	}
	for _, usage := range []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth} {
		options.KeyUsages = []x509.ExtKeyUsage{usage}
		if _, err := chain[0].Verify(options); err != nil {
			return refuse("the certificate of %.70q is not valid for this cluster: %v", chain[0].Subject.CommonName, err)
		}
	}
	return nil
}

func checkName(cert *x509.Certificate, node string) error {
	if cert.Subject.CommonName == node || cert.VerifyHostname(node) == nil {
		return nil
	}
	return refuse("%s has the certificate of %.70q: make its own with 'holdfast cluster certs %[1]s'", node, cert.Subject.CommonName)
}

// checkCertificate refuses a peer that claims another name than its certificate has.
func (c *conn) checkCertificate() error {
	if t, ok := c.Conn.(*tls.Conn); ok {
		return checkName(t.ConnectionState().PeerCertificates[0], c.peer)
	}
	return nil
}

// secure exchanges the prefaces, and begins TLS if the Network has credentials.
func (n *Network) secure(c *conn, calling bool) error {
	if n.cfg.Credentials == nil {
		return exchangePrefaces(c, prefacePlain)
	}
	if err := exchangePrefaces(c, prefaceTLS); err != nil {
		return err
	}
	own := n.cfg.Credentials()
	config := &tls.Config{
		MinVersion:   tls.VersionTLS13,
		Certificates: []tls.Certificate{own.Certificate},
		// Addresses change, so certificates name nodes. VerifyConnection checks the chain, and meet the name.
		InsecureSkipVerify:     true,
		ClientAuth:             tls.RequestClientCert,
		VerifyConnection:       func(s tls.ConnectionState) error { return own.verify(s.PeerCertificates) },
		SessionTicketsDisabled: true,
	}
	side := tls.Server
	if calling {
		side = tls.Client
	}
	t := side(c.socket, config)
	c.Conn = t
	return explainTLS(t.Handshake())
}

func exchangePrefaces(c io.ReadWriter, ours string) error {
	if _, err := io.WriteString(c, ours); err != nil {
		return err
	}
	theirs := make([]byte, len(ours))
	if _, err := io.ReadFull(c, theirs); err != nil {
		return err
	}
	switch string(theirs) {
	case ours:
		return nil
	case prefacePlain, prefaceTLS:
		return refuse("only one of the two nodes has certificates: set cluster.certs on all nodes")
	}
	return refuse("the peer is not a link of a holdfast node: --cluster and --join name the gossip port, and links use the port after it")
}

// explainTLS turns an alert from the peer into a Refusal.
func explainTLS(err error) error {
	if op, ok := errors.AsType[*net.OpError](err); ok && op.Op == "remote error" {
		return refuse("the other node does not accept this node's certificate (%v): all nodes need certificates from the same CA, and the right time", op.Err)
	}
	return err
}
