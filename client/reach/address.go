package reach

import (
	"cmp"
	"errors"
	"fmt"
	"net"
	"net/url"
	"strconv"
	"strings"
)

// ErrAddress means that an address is not a URL that a Dialer understands.
var ErrAddress = errors.New("write mqtt://HOST:PORT, mqtts://HOST:PORT, ws://HOST:PORT/PATH or wss://HOST:PORT/PATH")

// schemes has the default port of each scheme.
var schemes = map[string]string{"mqtt": "1883", "mqtts": "8883", "ws": "80", "wss": "443"}

// otherNames has the schemes that Paho's users know.
var otherNames = map[string]string{"tcp": "mqtt", "ssl": "mqtts", "tls": "mqtts"}

// address is one way to a server.
type address struct {
	Scheme string `json:"scheme"`
	Host   string `json:"host"`
	Port   string `json:"port"`
	Path   string `json:"path,omitempty"` // of a WebSocket, with the query
	Name   string `json:"name"`           // the host that the certificate must name
}

func (a address) secure() bool    { return a.Scheme != "mqtt" && a.Scheme != "ws" }
func (a address) webSocket() bool { return a.Scheme == "ws" || a.Scheme == "wss" }

// String leaves out the query, which may hold a token.
func (a address) String() string {
	path, _, _ := strings.Cut(a.Path, "?")
	return a.Scheme + "://" + net.JoinHostPort(a.Host, a.Port) + path
}

func parseAddress(s string) (address, error) {
	u, err := url.Parse(strings.TrimSpace(s))
	if err != nil || u.Opaque != "" { // the text may hold a password
		return address{}, fmt.Errorf("an address is not a URL: %w", ErrAddress)
	}
	a := address{Scheme: cmp.Or(otherNames[u.Scheme], u.Scheme), Host: u.Hostname(), Name: u.Hostname()}
	port, known := schemes[a.Scheme]
	a.Port = cmp.Or(u.Port(), port)
	if a.webSocket() {
		a.Path = u.RequestURI()
	}
	if !known || a.Host == "" || !validPort(a.Port) || u.User != nil || !a.webSocket() && u.RequestURI() != "/" {
		return address{}, fmt.Errorf("address %q: %w", u.Redacted(), ErrAddress)
	}
	return a, nil
}

func validPort(s string) bool {
	n, err := strconv.ParseUint(s, 10, 16)
	return err == nil && n > 0
}

// Bounds for a list of addresses from a server.
const (
	maxListed  = 16
	maxHostLen = 253
)

// elsewhere returns a copy of a for each HOST or HOST:PORT in items, and skips all else. The scheme
// stays, so that nobody can talk a client out of TLS.
func (a address) elsewhere(items []string, defaultPort string) (list []address) {
	for _, item := range items {
		item = strings.TrimSpace(item)
		u, err := url.Parse("//" + item)
		if err != nil || u.Host != item {
			continue
		}
		a.Host, a.Port = u.Hostname(), cmp.Or(u.Port(), defaultPort)
		if a.Host != "" && len(a.Host) <= maxHostLen && validPort(a.Port) && len(list) < maxListed {
			list = append(list, a)
		}
	}
	return list
}
