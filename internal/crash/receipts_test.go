package crash

import (
	"context"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

func TestReceipts(t *testing.T) {
	says := func(status string) string {
		return `200 {"recipients":[{"device":"crash-9","status":"` + status + `"}]}`
	}
	const away, has = "send 0 c0", "send 0 c0; gets 9 c0"
	stored, acknowledged := says("stored"), says("acknowledged")
	for _, tt := range []struct {
		name, story string
		counted     bool
		answers     answers // the last one stays
		lasts       time.Duration
		want        string // "" means no fault
	}{
		{"all is well", has, false, answers{"503", "timeout", stored, says("sent"), acknowledged}, time.Minute, ""},
		{"lost", has, false, answers{"404"}, time.Minute, "is lost"},
		{"lost later", has, false, answers{acknowledged, "404"}, time.Minute, "is lost"},
		{"another device", has, false, answers{`200 {"recipients":[{"device":"crash-8"}]}`}, time.Minute, "lacks crash-9"},
		{"acknowledged by nobody", away, false, answers{acknowledged}, time.Minute, "is not true"},
		{"dropped", away, false, answers{says("dropped")}, time.Minute, "is not true"},
		{"incomplete at the end", has, false, answers{stored}, time.Minute, "not complete at the end"},
		{"incomplete for long", has, false, answers{stored}, 2 * receiptWait, "stays incomplete"},
		{"full disk", has, false, answers{stored}, time.Minute, ""},
		{"count too low", has, true, answers{`200 {"counts":{"acknowledged":0}}`}, time.Minute, ""},
		{"count too high", has, true, answers{`200 {"counts":{"acknowledged":2}}`}, time.Minute, "counts too many"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				l := play(t, tt.story)
				rs := &receipts{api: append(tt.answers, slices.Repeat(tt.answers[len(tt.answers)-1:], 5000)...).api(), ledger: l, disks: new(disks)}
				if tt.name == "full disk" {
					rs.disks.fill()
				}
				rs.expect(&pushRequest{id: "A", sent: time.Now(), key: key{0, 2, 0}, target: &pushTarget{devices: []int{9}, counted: tt.counted}})
				ctx, cancel := context.WithCancel(t.Context())
				var wg sync.WaitGroup
				wg.Go(func() { rs.live(ctx) })
				time.Sleep(tt.lasts)
				rs.finish(ctx, time.Second)
				cancel()
				wg.Wait()
				if got := l.report(l.check()); (got == "") != (tt.want == "") || !strings.Contains(got, tt.want) {
					t.Errorf("got %q, want %q", got, tt.want)
				}
			})
		})
	}
}
