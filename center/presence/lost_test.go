package presence

import (
	"context"
	"fmt"
	"log/slog"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/holdfast-mqtt/holdfast/broker"
	"github.com/holdfast-mqtt/holdfast/center/pull"
	"github.com/holdfast-mqtt/holdfast/storage/memory"
)

// stuck is a Watcher that never returns from its first event, so that all others are lost.
type stuck struct{ *Watcher }

func (stuck) OnSessionEstablished(ctx context.Context, _ *broker.SessionEstablished) { <-ctx.Done() }

// TestLostEvents checks that presence becomes right although the Watcher hears of nobody.
func TestLostEvents(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		store := memory.New()
		store.SetValue(storeApp, storeKey(broker.SessionKey{App: "shop", ClientID: "d before the restart"}), online, time.Time{}, nil)
		w := New(store, 5*time.Second, slog.New(slog.DiscardHandler))
		b := broker.New(broker.Config{Store: store, Hooks: []broker.Hook{stuck{w}}, HookQueueEvents: 1})
		defer b.Close()
		said := map[string]*atomic.Int32{"online": {}, "offline": {}}
		hear, err := pull.New(b).Listen(t.Context(), "shop", "back end", []string{"presence/+"}, func(d *broker.Delivery) bool {
			if !strings.HasPrefix(d.Message.TopicName, "presence/d") {
				t.Errorf("got %s, want only devices", d.Message.TopicName)
			}
			said[string(d.Message.Payload)].Add(1)
			return true
		})
		if err != nil {
			t.Fatal(err)
		}
		defer hear.Close()
		w.Start(b)
		defer w.Close()
		check := func(when string, on, off int32) {
			t.Helper()
			time.Sleep(24 * time.Second)
			if gotOn, gotOff := said["online"].Swap(0), said["offline"].Swap(0); gotOn != on || gotOff != off {
				t.Errorf("%s: got %d online and %d offline, want %d and %d", when, gotOn, gotOff, on, off)
			}
		}
		sc, live := b.NewScratch(nil), make(chan broker.Connected, 20)
		for i := range cap(live) {
			b.Connect(sc, &broker.Connect{App: b.App("shop"), ClientID: fmt.Sprint("d", i), Link: device{}}, func(c broker.Connected) { live <- c })
		}
		check("all connect", 20, 0)
		for range 7 {
			c := <-live
			c.Session.Detach(sc, c.Epoch, broker.Leave{})
		}
		check("some leave", 0, 7)
		check("the minute after the restart is over", 0, 1)
	})
}
