package cluster

import (
	"context"
	"encoding/binary"
	"fmt"
	"io"
	"net"
	"net/netip"
	"strings"
	"sync"

	"golang.org/x/net/dns/dnsmessage"
)

// records has the addresses of each name. The tests of this package ask no other name server.
var records sync.Map

func init() {
	net.DefaultResolver = &net.Resolver{PreferGo: true, Dial: func(context.Context, string, string) (net.Conn, error) {
		near, far := net.Pipe()
		go answerQuery(far) // it ends when the resolver closes near
		return near, nil
	}}
}

func answerQuery(c net.Conn) {
	defer c.Close()
	var size uint16
	if binary.Read(c, binary.BigEndian, &size) != nil {
		return
	}
	var m dnsmessage.Message
	query := make([]byte, size)
	if _, err := io.ReadFull(c, query); err != nil || m.Unpack(query) != nil {
		return
	}
	q := m.Questions[0]
	found, _ := records.Load(q.Name.String())
	ips, _ := found.([]netip.Addr)
	m.Response, m.Authoritative, m.Additionals = true, true, nil
	if len(ips) == 0 {
		m.RCode = dnsmessage.RCodeNameError
	}
	for _, ip := range ips {
		if q.Type == dnsmessage.TypeA {
			m.Answers = append(m.Answers, dnsmessage.Resource{Header: dnsmessage.ResourceHeader{Name: q.Name, Class: q.Class}, Body: &dnsmessage.AResource{A: ip.As4()}})
		}
	}
	if packed, err := m.Pack(); err == nil {
		_, _ = c.Write(append(binary.BigEndian.AppendUint16(nil, uint16(len(packed))), packed...))
	}
}

// name returns a HOST:PORT whose host belongs to this site.
func (s *site) name(label string) string { return fmt.Sprintf("%s.%stest:17946", label, s.prefix) }

// publish makes a name stand for the addresses of these nodes.
func (s *site) publish(label string, nodes ...int) {
	var ips []netip.Addr
	for _, i := range nodes {
		ips = append(ips, netip.MustParseAddrPort(s.address(i)).Addr())
	}
	s.publishIPs(label, ips...)
}

func (s *site) publishIPs(label string, ips ...netip.Addr) {
	host, _, _ := strings.Cut(s.name(label), ":")
	records.Store(host+".", ips)
}
