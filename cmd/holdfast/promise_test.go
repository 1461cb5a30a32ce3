package main

import (
	"strings"
	"testing"

	"github.com/prometheus/client_golang/prometheus"
	"github.com/spf13/pflag"

	"github.com/holdfast-mqtt/holdfast/internal/promise"
)

//go:generate go test -count=1 -run ^TestFlagsArePromised$ -update .

// Commands and their flags must stay, also hidden ones: scripts and unit files use them.
func TestFlagsArePromised(t *testing.T) {
	var offered []string
	for _, p := range pages() {
		offered = append(offered, p.name)
		if p.flags == nil {
			continue
		}
		p.flags.VisitAll(func(f *pflag.Flag) {
			value := ""
			if f.NoOptDefVal == "" {
				value = " VALUE"
			}
			offered = append(offered, p.name+" --"+f.Name+value)
			if f.Shorthand != "" {
				offered = append(offered, p.name+" -"+f.Shorthand+value)
			}
		})
	}
	promise.Check(t, "flags.txt", offered, *update)
}

// checkMetrics compares the metrics and labels that a broker shows with those that dashboards and
// alerts rely on.
func checkMetrics(t *testing.T, registry prometheus.Gatherer) {
	t.Helper()
	families, err := registry.Gather()
	if err != nil {
		t.Fatal(err)
	}
	var offered []string
	for _, f := range families {
		offered = append(offered, f.GetName()+" "+strings.ToLower(f.GetType().String()))
		labels := make(map[string]bool)
		for _, m := range f.GetMetric() {
			for _, l := range m.GetLabel() {
				if !labels[l.GetName()] {
					labels[l.GetName()] = true
					offered = append(offered, f.GetName()+"{"+l.GetName()+"}")
				}
			}
		}
	}
	promise.Check(t, "metrics.txt", offered, *update)
}
