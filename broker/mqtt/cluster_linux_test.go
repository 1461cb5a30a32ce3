//go:build !race

package mqtt_test

import (
	"testing"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/broker/mqtt"
	"github.com/holdfast-mqtt/holdfast/cluster/route"
	"github.com/holdfast-mqtt/holdfast/internal/clustertest"
	"github.com/holdfast-mqtt/holdfast/node"
)

// TestScriptsOnCluster plays the scripts of TestScripts and the cases of TestBadInput on three nodes. The exceptions
// are in testdata/conformance/cluster.txt. The test is external because package node imports this one.
// With the race detector its many clusters take too long, so 'make full-size' runs it.
func TestScriptsOnCluster(t *testing.T) {
	defer route.StopClockForTest(mqtt.ClusterEpoch)()
	mqtt.PlayScriptsOnClusters(t, startCluster)
}

func startCluster(t *testing.T, shards int, hook broker.Hook, apps []string) mqtt.Cluster {
	return clustertest.Start(t, clustertest.Config{Shards: shards, Configure: func(_ int, cfg *node.Config) {
		cfg.Hooks, cfg.Settings.Listen = []broker.Hook{hook}, nil
		for _, app := range apps {
			cfg.Settings.Listen = append(cfg.Settings.Listen, "mqtt://127.0.0.1:0?app="+app)
		}
	}})
}
