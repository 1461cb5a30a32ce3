package mosquitto

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/node/config"
)

func write(t *testing.T, text string) string {
	path := filepath.Join(t.TempDir(), "file")
	if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return path
}

// checkStarts checks that holdfast takes the result if and only if nothing is unresolved.
func checkStarts(t *testing.T, r *Result) {
	t.Helper()
	c, err := config.ReadFile(write(t, string(r.YAML)))
	if err == nil {
		err = c.Validate()
	}
	if (err == nil) != (len(r.Unresolved) == 0) {
		t.Errorf("got %v for\n%s", err, r.YAML)
	}
}

func TestGateway(t *testing.T) {
	r, err := Convert("testdata/mosquitto.conf")
	if err != nil {
		t.Fatal(err)
	}
	if want, _ := os.ReadFile("testdata/holdfast.yaml"); string(r.YAML) != string(want) {
		t.Errorf("got\n%s\nwant\n%s", r.YAML, want)
	}
	checkStarts(t, r)
}

const open = "listener 1883\nallow_anonymous true\n"

var conversions = []struct{ text, outcome, want string }{
	{"", "converted", "mqtt://127.0.0.1:1883"},
	{"\ufeff  port\t1884 # why\r\nallow_anonymous true\r\n", "converted", "mqtt://:1884\nallow_anonymous: true"},
	{open + "password_file p", "converted", "  anonymous: true"},
	{"persistence false", "converted", "data: memory"},
	{"message_size_limit 4096", "converted", "max_packet_size: 5KiB"},
	{"message_size_limit 4096\nmax_packet_size 8192", "converted", "max_packet_size: 5KiB"},
	{"message_size_limit 4096\nmax_packet_size 2048", "converted", "max_packet_size: 2KiB"},
	{"message_size_limit 268435455", "unresolved", "less than broker.max_packet_size (268435455)"},
	{"message_size_limit 0", "converted", "every packet has a bound"},
	{"# a\r\n# b\r\nmax_qos 1\r\n", "converted", ":3: max_qos"},
	{"max_qos 1", "converted", ":1: max_qos: left out"},
	{"connection a\naddress b\ntopic # both # all\nbridge_protocol_version mqttv50", "converted", "- '# both 0'\n    version: \"5\""},
	{"listener 1883 127.0.0.1", "unresolved", "neither users nor anonymous"},
	{open + "plugin x.so", "unresolved", "no such plugins"},
	{open + "bind_interface lo", "unresolved", ":3: bind_interface"},
	{open + "psk_hint x", "unresolved", "would not encrypt"},
	{"per_listener_settings true\n" + open + "listener 1884\npassword_file p", "unresolved", "differs between listeners"},
	{"per_listener_settings true\nlistener 1\npassword_file p\nlistener 2\npassword_file q", "unresolved", "join the files"},
	{"connection a\naddress b\ntopic a sideways", "unresolved", "write in, out or both"},
	{"listen: [a]", "refused", ":1: this is no line of mosquitto.conf"},
	{"\nlistener 99999", "refused", ":2: listener: write a port"},
	{"allow_anonymous yes", "refused", "true or false"},
	{"topic a", "refused", "must follow"},
	{"connection a", "refused", "needs an address"},
	{"persistent_client_expiration 5", "refused", "h, d, w"},
	{"include_dir testdata/none", "refused", "no such file"},
}

func TestConversions(t *testing.T) {
	for _, c := range conversions {
		outcome, got := "converted", ""
		if r, err := Convert(write(t, c.text)); err != nil {
			outcome, got = "refused", err.Error()
		} else {
			checkStarts(t, r)
			if got = string(r.YAML); len(r.Unresolved) > 0 {
				outcome = "unresolved"
			}
		}
		if outcome != c.outcome || !strings.Contains(got, c.want) {
			t.Errorf("%q: got %s with\n%s\nwant %s with %q", c.text, outcome, got, c.outcome, c.want)
		}
	}
}

func FuzzConvert(f *testing.F) {
	for _, c := range conversions {
		f.Add(c.text)
	}
	f.Fuzz(func(t *testing.T, text string) {
		if r, err := Convert(write(t, strings.ReplaceAll(text, "include_dir", "x"))); err == nil {
			checkStarts(t, r)
		}
	})
}
