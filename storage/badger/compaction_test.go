package badger

import (
	"context"
	"slices"
	"sync"
	"testing"

	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// recorder records what Badger reports about its compactions.
type (
	recorder struct {
		noop.TracerProvider
		said *[]string
	}
	recorderTracer struct {
		noop.Tracer
		said *[]string
	}
	recorderSpan struct {
		noop.Span
		said *[]string
	}
)

// Tracer implements trace.TracerProvider.
func (r recorder) Tracer(string, ...trace.TracerOption) trace.Tracer {
	return recorderTracer{said: r.said}
}

// Start implements trace.Tracer.
func (r recorderTracer) Start(ctx context.Context, _ string, _ ...trace.SpanStartOption) (context.Context, trace.Span) {
	return ctx, recorderSpan{said: r.said}
}

// SetAttributes implements trace.Span.
func (r recorderSpan) SetAttributes(attributes ...attribute.KeyValue) {
	for _, a := range attributes {
		if a.Key == "Compaction" {
			*r.said = append(*r.said, a.Value.AsString())
		}
	}
}

// TestParseCompaction parses the reports of this version of Badger. Another version may use another
// format. Each compaction would then first verify all tables.
func TestParseCompaction(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	mb := inTables(t, o, 1)
	s := openForTest(t, o)
	defer closeStore(t, s)
	var said []string
	defer otel.SetTracerProvider(otel.GetTracerProvider())
	otel.SetTracerProvider(recorder{said: &said})
	otel.SetTracerProvider(newCompactionTracers()) // as if the program already had a provider
	compact(t, s)
	if len(said) == 0 {
		t.Fatal("got no word of the compaction")
	}
	c := parseCompaction(said[0])
	if c.tableSize != s.scrub.tableSize {
		t.Errorf("size of tables in %q: got %d, want %d", said[0], c.tableSize, s.scrub.tableSize)
	}
	if !slices.Equal(c.levels, []int{0, 6}) {
		t.Errorf("levels of %q: got %v, want [0 6]", said[0], c.levels)
	}
	for _, tt := range []struct {
		level       int
		first, next []byte
		want        bool
	}{
		{0, entryKey(mb, 0), nil, true}, {6, entryKey(mb, 1), nil, true}, {5, entryKey(mb, 1), nil, false},
		{6, []byte{0}, entryKey(mb, 0), false}, {6, []byte{0}, entryKey(mb, 1), true}, {6, []byte{0xff}, nil, false},
	} {
		if got := c.touches(tt.level, tt.first, tt.next); got != tt.want {
			t.Errorf("table of level %d from %x to %x: got %t, want %t", tt.level, tt.first, tt.next, got, tt.want)
		}
	}
	if !parseCompaction("something else").touches(3, []byte("a"), []byte("b")) {
		t.Error("a compaction that is not understood: got a table that is left out, want all")
	}
}

// A node has many databases. One that holds its compactions back, and closes, must not end those of another.
func TestCompactionOfAnotherDatabase(t *testing.T) {
	o := Options{Dir: t.TempDir()}
	inTables(t, o, 1)
	s, other := openForTest(t, o), copyForTest(t, t.TempDir())
	defer closeStore(t, s)
	other.KeepExpired(true)
	other.base.scrub.closing.Store(true)
	returned := false
	var compacting sync.WaitGroup
	compacting.Go(func() {
		compact(t, s)
		returned = true
	})
	if compacting.Wait(); !returned {
		t.Error("the goroutine of the compaction was ended")
	}
}
