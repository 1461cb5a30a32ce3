package main

import (
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	dto "github.com/prometheus/client_model/go"

	"github.com/holdfast-mqtt/holdfast/node"
	"github.com/holdfast-mqtt/holdfast/node/config"
)

func TestClusterCommandLines(t *testing.T) {
	t.Chdir(t.TempDir())
	for _, tt := range []struct {
		args, want string
		code       int
	}{
		{"cluster certs n1", "a new CA", exitOK},
		{"cluster certs n1 n2", "n1: exists already", exitOK},
		{"cluster certs --renew n1", "copy it to n1", exitOK},
		{"cluster certs --dir holdfast-certs/n1 n3", "first certificates", exitFailure},
		{"cluster certs n1,n2", "spaces between names", exitUsage},
		{"cluster certs --days 0 n1", "--days", exitUsage},
		{"cluster certs", "name the nodes", exitUsage},
		{"cluster cert", "is not certs", exitUsage},
		{"nodes remove", "remove NAME", exitUsage},
		{"nodes --force", "remove NAME", exitUsage},
		{"nodes --format xml", "neither text nor json", exitUsage},
	} {
		if code, stdout, stderr := run(t, "", strings.Fields(tt.args)...); code != tt.code || !strings.Contains(stdout+stderr, tt.want) {
			t.Errorf("%s: got %d, %s%s, want %d and %q", tt.args, code, stdout, stderr, tt.code, tt.want)
		}
	}
}

// awaitShards waits until all shards of a cluster are served. It is healthy earlier, while their leaders still
// load them. The list of clients waits for each.
func awaitShards(t *testing.T, api string) {
	t.Helper()
	for _, args := range [][]string{{"nodes", "--wait", "1m"}, {"clients"}} {
		if code, stdout, stderr := run(t, "", append(args, "--api", api)...); code != exitOK {
			t.Fatal(args, stdout, stderr)
		}
	}
}

// withClusterMetrics adds to those of a single node the metrics that only a node of a cluster has.
func withClusterMetrics(t *testing.T, single prometheus.Gatherer) prometheus.Gatherer {
	t.Helper()
	dir, host := t.TempDir(), fmt.Sprintf("127.252.%d.1", rand.IntN(250))
	run(t, "", "cluster", "certs", "--dir", dir, "n1")
	c, registry := config.Default(), prometheus.NewRegistry() // not pedantic: the metrics of a Broker come with the first shard
	c.Data, c.API, c.Listen = filepath.Join(dir, "data"), host+":18088", []string{"mqtt://127.0.0.1:0"}
	c.Cluster.Node, c.Cluster.Shards, c.Cluster.Certs = "n1", 1, filepath.Join(dir, "n1")
	c.Cluster.Listen, c.Cluster.Join = host+":17946", []string{host + ":17946"}
	n, err := node.New(node.Config{Settings: c, Metrics: registry})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = n.Run(t.Context()) })
	awaitShards(t, "http://"+c.API)
	known := make(map[string]bool)
	families, _ := single.Gather()
	for _, f := range families {
		known[f.GetName()] = true
	}
	return prometheus.Gatherers{single, prometheus.GathererFunc(func() ([]*dto.MetricFamily, error) {
		families, err := registry.Gather()
		return slices.DeleteFunc(families, func(f *dto.MetricFamily) bool { return known[f.GetName()] }), err
	})}
}
