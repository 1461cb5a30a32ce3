package config

import "slices"

// Warnings returns a line for each setting that has no effect because another one is missing. c
// must be valid. Each line begins with the setting's name.
func (c *Config) Warnings() (lines []string) {
	listeners, err := c.Listeners()
	if err != nil {
		return nil
	}
	speaksTLS := slices.ContainsFunc(listeners, func(l Listener) bool { return l.TLS || l.Sniff })
	asks := slices.ContainsFunc(listeners, func(l Listener) bool {
		return l.ClientCert == ClientCertOptional || l.ClientCert == ClientCertRequired
	})
	_, secureAPI := c.APIAddress()
	a := &c.Auth
	for _, w := range []struct {
		useless bool
		text    string
	}{
		{c.TLS.Cert != "" && !speaksTLS && !secureAPI, "tls.cert: no listener speaks TLS, so the certificate is never used: add one, as in mqtts://HOST:8883 (--listen)"},
		{c.TLS.CA != "" && !asks, "tls.ca: no listener asks for the certificates of clients: add the option client-cert, as in mqtts://HOST:8883?client-cert=required"},
		{a.ByCertificate() && !asks, "auth.certificate_user: no listener asks for the certificates of clients: add the option client-cert, as in mqtts://HOST:8883?client-cert=required"},
		{a.HTTPHeaderFile != "" && a.HTTPURL == "", "auth.http_header_file: no web service gets this header: set auth.http_url"},
		{a.JWTIssuer+a.JWTAudience != "" && !a.ByToken(), "auth.jwt_issuer, jwt_audience: tokens are only accepted with a key: set one of auth.jwt_secret_file, jwt_key_file and jwt_keys_url"},
	} {
		if w.useless {
			lines = append(lines, w.text)
		}
	}
	return lines
}
