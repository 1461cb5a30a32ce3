package webhook

import (
	"context"
	"errors"
	"log/slog"
	"net/http"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/push"
	"github.com/holdfast-mqtt/holdfast/cluster/call"
	"github.com/holdfast-mqtt/holdfast/cluster/link"
	"github.com/holdfast-mqtt/holdfast/cluster/shard"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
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

// stalledStore commits no value until it is told the result.
type stalledStore struct {
	*memory.Store
	results chan error
}

func (s stalledStore) SetValue(app, key string, value []byte, until time.Time, c broker.Commit) {
	if value != nil {
		s.Store.SetValue(app, key, value, until, c)
		return
	}
	go func() { c.Committed(<-s.results) }()
}

// The next leader would give another number to a message that this one has not stored.
func TestShardPostsOnlyWhatItHasStored(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		h := start(t)
		store := stalledStore{h.store, make(chan error)}
		c := h.service.cfg
		c.Store, c.Gateway, c.Rules = store, new(push.Gateway), []Rule{rule("orders/+")}
		s, err := Start(h.broker, c)
		if err != nil {
			t.Fatal(err)
		}
		defer s.Close()
		if !s.Posts("shop", "orders/1") || s.Posts("shop", "other") || s.Posts("other", "orders/1") {
			t.Error("Posts: want true only for the App and the topics of the rule")
		}
		h.publish("orders/1", 1, "x")
		if n := h.product.asked(); n > 0 {
			t.Fatalf("got %d requests, want none before the message is stored", n)
		}
		store.results <- errors.New("no longer the leader")
		if n := h.product.asked(); n > 0 {
			t.Errorf("got %d requests, want none after the Store has failed", n)
		}
		store.results <- nil
		if n, got := h.product.asked(), h.product.taken(); n != 1 || got != "x" {
			t.Errorf("got %q in %d requests, want the message in one", got, n)
		}
	})
}
