package config

import (
	"strings"
	"testing"
)

func TestWarnings(t *testing.T) {
	for _, tt := range []struct {
		name string
		edit func(*Config)
		want string // the settings that the warnings name
	}{
		{"defaults", func(*Config) {}, ""},
		{"TLS without a listener for it", func(c *Config) { c.TLS = TLS{Cert: "c", Key: "k"} }, "tls.cert"},
		{"TLS for the API", func(c *Config) { c.TLS, c.API = TLS{Cert: "c", Key: "k"}, "https://127.0.0.1:8088" }, ""},
		{"TLS with one", func(c *Config) {
			c.TLS, c.Listen = TLS{Cert: "c", Key: "k"}, []string{"mqtt://127.0.0.1", "wss://127.0.0.1"}
		}, ""},
		{"TLS that is found out", func(c *Config) { c.TLS, c.Listen = TLS{Cert: "c", Key: "k"}, []string{"auto://127.0.0.1"} }, ""},
		{"a CA, and nobody asks", func(c *Config) {
			c.TLS, c.Listen = TLS{Cert: "c", Key: "k", CA: "a"}, []string{"mqtts://127.0.0.1?client-cert=none"}
		}, "tls.ca"},
		{"a CA", func(c *Config) {
			c.TLS, c.Listen = TLS{Cert: "c", Key: "k", CA: "a"}, []string{"mqtts://127.0.0.1?client-cert=optional"}
		}, ""},
		{"users by certificate", func(c *Config) { c.Auth.CertificateUser = "cn" }, "auth.certificate_user"},
		{"a header for nobody", func(c *Config) { c.Auth.HTTPHeaderFile = "f" }, "auth.http_header_file"},
		{"an issuer of no tokens", func(c *Config) { c.Auth.JWTIssuer = "i" }, "auth.jwt_issuer, jwt_audience"},
		{"no listener that can be read", func(c *Config) { c.Listen, c.TLS.Cert = []string{"x"}, "c" }, ""},
	} {
		c := Default()
		tt.edit(c)
		var got []string
		for _, line := range c.Warnings() {
			name, _, _ := strings.Cut(line, ": ")
			got = append(got, name)
		}
		if strings.Join(got, " ") != tt.want {
			t.Errorf("%s: got %q, want %q", tt.name, got, tt.want)
		}
	}
}
