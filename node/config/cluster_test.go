package config

import (
	"strings"
	"testing"

	"github.com/spf13/pflag"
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
		"--join a:1":                       "give --cluster",
		"--cluster 127.0.0.1:1 --node a/b": "cluster.node:",
	} {
		fs := pflag.NewFlagSet("", pflag.ContinueOnError)
		AddFlags(fs)
		if err := fs.Parse(strings.Fields(args)); err != nil {
			t.Fatal(err)
		}
		if _, err := Load(fs, nil); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", args, err, want)
		}
	}
}
