package webhook

import (
	"context"
	"log/slog"
	"net/http"
	"testing"

	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
)

// The webhook's shard is handed over while a push of the product's answer waits for a leader.
func TestMessagesStayIfTheirPushesAreNotSent(t *testing.T) {
	network, err := link.Open(link.Config{Node: "n", Listen: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	defer network.Close()
	ctx, handOver := context.WithCancel(t.Context())
	defer handOver()
	log, product := slog.New(slog.DiscardHandler), answering{make(chan string, 1)}
	calls := call.Open(call.Config{Shards: 1, Network: network, Log: log, Leader: func(int) shard.Leader {
		handOver()
		return shard.Leader{}
	}})
	defer calls.Close()
	s := &sender{Service: &Service{cfg: Config{Log: log, Gateway: push.NewGateway(push.Config{}, calls)}, client: &http.Client{Transport: product}}}
	s.current.Store(&Rule{Name: "r", App: "a", URL: "http://127.0.0.1/", Secrets: func() []Secret { return nil }})
	product.texts <- `{"push":[{"to":{"device":"phone"},"payload":"x"}]}`
	if a := s.try(ctx, "id", nil); a.verdict != away || ctx.Err() == nil {
		t.Errorf("got verdict %v, %v, want the messages kept for the next leader", a.verdict, a.err)
	}
}
