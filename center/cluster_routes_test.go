package center

import (
	"context"
	"errors"
	"net/http/httptest"
	"strings"
	"testing"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// fakeCluster has one node, which is down.
type fakeCluster struct{}

func (fakeCluster) Status(context.Context) overview.Cluster {
	return overview.Of("site", "n3", placement.NewTable([]placement.Member{{ID: "n3/a", Address: "<b>:1"}}, 2), nil)
}

func (fakeCluster) InTouch() bool { return true }

type cutOff struct{ fakeCluster }

func (cutOff) InTouch() bool { return false }

func (fakeCluster) Remove(_ context.Context, name string, force bool) error {
	if force {
		return nil
	}
	return map[string]error{"nobody": placement.ErrNoMember, "cut": overview.ErrUnavailable, "needed": errors.New("add another")}[name]
}

func inCluster(n *smallNode) { n.SetCluster(fakeCluster{}) }

func TestClusterRoutes(t *testing.T) {
	s := newServer()
	check := func(method, path, want string) {
		t.Helper()
		w := httptest.NewRecorder()
		s.Handler().ServeHTTP(w, httptest.NewRequest(method, "http://127.0.0.1"+path, nil))
		if !strings.Contains(w.Body.String(), want) {
			t.Errorf("%s %s: got %s, want %s in it", method, path, w.Body, want)
		}
	}
	check("GET", "/v1/cluster", "50301")
	s.SetState(Ready)
	check("GET", "/v1/cluster", "40420")
	check("GET", "/console/cluster", "runs alone")
	s.SetCluster(cutOff{})
	check("GET", "/readyz", "50320")
	s.SetCluster(fakeCluster{})
	check("GET", "/readyz", `"ready"`)
	check("GET", "/v1/cluster", `"health":"unavailable"`)
	check("GET", "/console/cluster", "n3 does not answer")
	check("GET", "/console/cluster", "&lt;b&gt;:1")
	for name, want := range map[string]string{
		"n3": "leaving", "needed": "add another", "needed?force=true": "leaving", "n3?force=yes": "40001",
	} {
		check("DELETE", "/v1/cluster/nodes/"+name, want)
	}
}
