package config

import (
	"strings"
	"testing"
)

func TestParseBridgeTopic(t *testing.T) {
	for line, want := range map[string]BridgeTopic{
		"a/#":                {Pattern: "a/#", Out: true, QoS: 1},
		" #\tIN  0 here/ ":   {Pattern: "#", In: true, LocalPrefix: "here/"},
		`"a b" both 2 "" r/`: {Pattern: "a b", In: true, Out: true, QoS: 2, RemotePrefix: "r/"},
		`"" out 1 l r`:       {Out: true, QoS: 1, LocalPrefix: "l", RemotePrefix: "r"},
	} {
		if got, err := ParseBridgeTopic(line); got != want || err != nil {
			t.Errorf("%q: got %+v, %v, want %+v", line, got, err, want)
		}
	}
}

func TestFaultsOfBridges(t *testing.T) {
	const url = "url: mqtt://h\n "
	for text, want := range map[string]string{
		"url: h:1883":                    "write mqtt://HOST:PORT",
		"url: mqtt://u:secret@h":         "as user and password_file",
		"url: mqtt://h:70000":            "port",
		url + "topics: []":               "list 1 to",
		url + "topics:\n - a\n - # both": "single quotes",
		url + "topics: [a up]":           "in, out or both",
		url + "topics: [a in 3]":         "0, 1 or 2",
		url + "topics: ['# in 1 a']":     `Topic Filter "a#"`,
		url + "topics: [a in 1 +/]":      "no wildcards",
		url + "topics: [a in 1 “” b/]":   "write quotes",
		url + "topics: [inbox/+]":        "inboxes",
		url + "topics: [$SYS/# in]":      "local prefix",
		url + "ca: file":                 "write mqtts://",
		url + "password: secret":         "no user",
		url + "version: 4":               "3.1.1",
		url + "keep_alive: 10ms":         "whole number",
	} {
		c := Default()
		var err error
		if c.Bridges, err = parseNamed[Bridges]("cloud:\n "+text, ""); err == nil {
			err = c.Validate()
		}
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "secret") {
			t.Errorf("%q: got %v, want %q and no secret", text, err, want)
		}
	}
}

func TestBridgesAreRedacted(t *testing.T) {
	c := Default()
	c.Bridges["a"] = Bridge{URL: "wss://h/?secret", FallbackURLs: []string{"wss://h/?secret"}, Password: "secret"}
	for want, c := range map[int]*Config{0: c.Redacted(), 3: c} {
		if text, _ := c.Format(); strings.Count(string(text), "secret\n") != want {
			t.Errorf("got %s, want %d secrets", text, want)
		}
	}
}
