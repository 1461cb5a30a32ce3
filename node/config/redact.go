package config

import (
	"maps"
	"net/url"
	"strings"
)

// hidden replaces a secret.
const hidden = "xxxxx"

// Redacted returns a copy of c to show to people. In its URLs, xxxxx replaces credentials, and
// queries because they may contain keys. Do not run a node with it.
func (c *Config) Redacted() *Config {
	shown := *c
	shown.Auth.HTTPURL = redactURL(c.Auth.HTTPURL)
	shown.Auth.JWTKeysURL = redactURL(c.Auth.JWTKeysURL)
	shown.Bridges = c.Bridges.redacted()
	shown.Webhooks = maps.Clone(c.Webhooks)
	for name, h := range shown.Webhooks {
		h.URL = redactURL(h.URL)
		shown.Webhooks[name] = h
	}
	return &shown
}

// redactURL hides the credentials and the query of a URL, however malformed it is.
func redactURL(raw string) string {
	if _, err := url.Parse(raw); err != nil { // the password may contain a question mark
		raw = redactUser(raw)
	}
	if at := strings.IndexAny(raw, "?#"); at >= 0 {
		raw = raw[:at+1] + hidden
	}
	return redactUser(raw)
}

// redactUser hides the credentials of a URL. They extend to the last @, because a password may
// contain a slash or an @ that should have been escaped.
func redactUser(raw string) string {
	at := strings.LastIndexByte(raw, '@')
	if at < 0 {
		return raw
	}
	begin := 0
	if i := strings.Index(raw[:at], "//"); i >= 0 {
		begin = i + len("//")
	}
	return raw[:begin] + hidden + raw[at:]
}
