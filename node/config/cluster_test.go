package config

import (
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/spf13/pflag"
	"go.yaml.in/yaml/v3"
)

func TestClusterFlags(t *testing.T) {
	for args, want := range map[string]string{
		"--node n1 --cluster 127.0.0.1:7946 --join 127.0.0.1:7946,127.0.0.1:7948":    "",
		"--cluster 10.0.0.1:7946 --join a:1 --join b:1 --cluster-certs d":            "",
		"--cluster :7946 --cluster-advertise n1:7946 --join n1:7946 --cluster-plain": "",
		"--cluster 10.0.0.1:7946 --join a:1":                                         "holdfast cluster certs",
		"--cluster 0.0.0.0:7946 --join a:1 --cluster-plain":                          "give --cluster-advertise",
		"--cluster 127.0.0.1:7946":                                                   "cluster.join: list",
		"--cluster 127.0.0.1:65535 --join a:1":                                       "cluster.listen:",
		"--cluster 127.0.0.1:7946 --join a:1,b":                                      `cluster.join: "b"`,
		"--cluster 127.0.0.1:7946 --join a:1 --data memory":                          "needs a data directory",
		"--cluster 127.0.0.1:7946 --join a:1 --cluster-expect 3":                     "",
		"--cluster 127.0.0.1:7946 --join a:1 --cluster-expect 1":                     "give its own address",
		"--cluster 127.0.0.1:7946 --join a:1 --cluster-expect 65":                    "cluster.expect:",
		"--cluster-expect 3":                                                         "give --cluster",
		"--join a:1":                                                                 "give --cluster",
		"--cluster 127.0.0.1:1 --node a/b":                                           "cluster.node:",
	} {
		if _, err := Load(flagsOf(t, args), nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}

func TestShippedClusterFiles(t *testing.T) {
	const dir = "../../configs/cluster/"
	var compose struct {
		Services map[string]struct {
			Command     string
			Environment map[string]string
		}
	}
	text, _ := os.ReadFile(dir + "compose.yaml")
	if err := yaml.Unmarshal(text, &compose); err != nil {
		t.Fatal(err)
	}
	starts := map[string][]string{"--config " + dir + "holdfast.yaml": nil}
	for _, name := range []string{"n1", "n2", "n3"} {
		s := compose.Services[name]
		var environ []string
		for key, value := range s.Environment {
			environ = append(environ, key+"="+value)
		}
		starts[s.Command] = environ
	}
	for args, environ := range starts {
		if c, err := Load(flagsOf(t, args), environ); err != nil || !slices.Contains(c.Cluster.Seeds(), c.Cluster.Listen) {
			t.Errorf("%s: got %v, want a node that is in its own join list", args, err)
		}
	}
}

func flagsOf(t *testing.T, args string) *pflag.FlagSet {
	fs := pflag.NewFlagSet("", pflag.ContinueOnError)
	AddFlags(fs)
	if err := fs.Parse(strings.Fields(args)); err != nil {
		t.Fatal(err)
	}
	return fs
}
