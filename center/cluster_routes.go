package center

import (
	"context"
	"errors"
	"net/http"

	"github.com/holdfast-mqtt/holdfast/center/apikey"
	"github.com/holdfast-mqtt/holdfast/cluster/overview"
	"github.com/holdfast-mqtt/holdfast/cluster/placement"
)

// clusterMember is what the API needs of package cluster.
type clusterMember interface {
	InTouch() bool
	Status(ctx context.Context) overview.Cluster
	Remove(ctx context.Context, name string, force bool) error
}

// leaving is the response of DELETE /v1/cluster/nodes/NAME.
type leaving struct {
	Name   string `json:"name"`
	Status string `json:"status" doc:"Always leaving. The node is gone when /v1/cluster no longer lists it."`
}

// SetCluster gives the Server the node's cluster. Without it, the routes below /v1/cluster answer that there is none.
func (s *Server) SetCluster(c clusterMember) { s.cluster.Store(&c) }

func (s *Server) clusterRoutes(mux *http.ServeMux) {
	mux.Handle("GET /v1/cluster", s.allow(apikey.Read, forNode, s.withCluster(describeCluster)))
	refuseMethod(mux, "/v1/cluster", "GET, HEAD")
	mux.Handle("DELETE /v1/cluster/nodes/{name}", s.allow(apikey.Admin, forNode, s.withCluster(s.removeNode)))
	refuseMethod(mux, "/v1/cluster/nodes/{name}", "DELETE")
}

func (s *Server) withCluster(h func(clusterMember, http.ResponseWriter, *http.Request)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		switch c := s.cluster.Load(); {
		case c != nil:
			h(*c, w, r)
		case State(s.state.Load()) == Starting:
			writeError(w, errStarting)
		default:
			writeError(w, errNoCluster)
		}
	}
}

func describeCluster(c clusterMember, w http.ResponseWriter, r *http.Request) {
	if _, ok := queryOf(w, r); ok {
		writeJSON(w, http.StatusOK, c.Status(r.Context()))
	}
}

func (s *Server) removeNode(c clusterMember, w http.ResponseWriter, r *http.Request) {
	q, ok := queryOf(w, r, "force")
	if !ok {
		return
	}
	name, force := r.PathValue("name"), q.Get("force")
	if q.Has("force") && force != "true" && force != "false" {
		writeParameterError(w, "force must be true or false")
		return
	}
	e, err := errNodeNeeded, c.Remove(r.Context(), name, force == "true")
	switch {
	case err == nil:
		s.log.Info("cluster_node_leaving", "node", name, "caller", callerOf(r))
		writeJSON(w, http.StatusOK, leaving{Name: name, Status: "leaving"})
		return
	case errors.Is(err, placement.ErrNoMember):
		e = errNoNode
	case errors.Is(err, overview.ErrUnavailable):
		e = errNoMajority
	}
	e.Message = err.Error()
	writeError(w, e)
}
