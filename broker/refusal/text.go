package refusal

import (
	"net/netip"
	"strconv"
	"strings"
	"unicode"
	"unicode/utf8"

	"github.com/holdfast-mqtt/holdfast/internal/doorbell"
)

// cut shortens the strings, which come from clients. It copies nothing.
func (f *Refusal) cut() {
	f.App = cut(f.App, maxNameBytes)
	f.ClientID = cut(f.ClientID, maxNameBytes)
	f.User = cut(WithoutToken(f.User), maxNameBytes)
	f.Addr = cut(f.Addr, maxNameBytes)
	f.Topic = cut(doorbell.WithoutSecret(f.Topic), maxTopicBytes)
	f.Reason = cut(f.Reason, maxWordsBytes)
}

// WithoutToken returns a User Name that is safe to show. Some clients send a JSON Web Token as
// their User Name, with which anybody could log in.
func WithoutToken(user string) string {
	if strings.HasPrefix(user, "ey") && strings.Count(user, ".") == 2 { // a token begins with a JSON object in base64
		return "(a token)"
	}
	return user
}

// cut returns at most the first n bytes of s, without a partial character at the end.
func cut(s string, n int) string {
	if len(s) <= n {
		return s
	}
	for i := n; i > n-utf8.UTFMax; i-- {
		if utf8.RuneStart(s[i]) {
			return s[:i]
		}
	}
	return s[:n]
}

// clone returns a copy of f with its own strings.
func (f *Refusal) clone() Refusal {
	c := Refusal{Kind: f.Kind}
	c.take(f)
	return c
}

// take makes c equal to f. It copies only strings that differ.
func (c *Refusal) take(f *Refusal) {
	set := func(to *string, from string) {
		if *to != from {
			*to = strings.Clone(from)
		}
	}
	set(&c.App, f.App)
	set(&c.ClientID, f.ClientID)
	set(&c.User, f.User)
	set(&c.Addr, f.Addr)
	set(&c.Topic, f.Topic)
	set(&c.Reason, f.Reason)
}

// Printable returns s with every character escaped that is invisible or that a terminal might obey.
func Printable(s string) string {
	for _, r := range s {
		if !unicode.IsPrint(r) || r == utf8.RuneError {
			q := strconv.Quote(s)
			return strings.ReplaceAll(q[1:len(q)-1], `\"`, `"`)
		}
	}
	return s
}

// host returns addr without its port.
func host(addr string) string {
	i := strings.LastIndexByte(addr, ':')
	switch {
	case i < 0:
		return addr
	case addr[0] == '[' && addr[i-1] == ']':
		return addr[1 : i-1]
	case strings.IndexByte(addr, ':') != i: // IPv6 without port
		return addr
	}
	return addr[:i]
}

// network returns the network from which one client may choose its addresses. For IPv6 that can be
// a /48. It returns the zero Prefix if addr is no IP address.
func network(addr string) netip.Prefix {
	ip, err := netip.ParseAddr(host(addr))
	if err != nil {
		return netip.Prefix{}
	}
	ip = ip.Unmap().WithZone("")
	bits := ip.BitLen()
	if ip.Is6() {
		bits = 48
	}
	p, _ := ip.Prefix(bits) // no error: the address has that many bits
	return p
}
