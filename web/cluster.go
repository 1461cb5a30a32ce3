package web

import (
	"errors"
	"net/http"

	"github.com/holdfast-mqtt/holdfast/cluster/overview"
)

// cluster shows the nodes and the shards.
func (c *console) cluster(w http.ResponseWriter, r *http.Request) {
	var status overview.Cluster
	err := c.ask(r, http.MethodGet, "/v1/cluster", nil, nil, &status)
	switch e, refused := errors.AsType[*apiError](err); {
	case refused && e.Status == http.StatusNotFound:
		c.show(w, r, http.StatusOK, "cluster", page{Title: "Cluster"})
	case err != nil:
		c.fail(w, r, err)
	default:
		c.show(w, r, http.StatusOK, "cluster", page{Title: "Cluster", Refresh: 5, Data: status})
	}
}
