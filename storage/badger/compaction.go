package badger

import (
	"bytes"
	"context"
	"reflect"
	"regexp"
	"runtime"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dgraph-io/badger/v4/y"
	"go.opentelemetry.io/otel"
	"go.opentelemetry.io/otel/attribute"
	"go.opentelemetry.io/otel/trace"
	"go.opentelemetry.io/otel/trace/noop"
)

// A compaction reads tables and then deletes them, so anything it misses because of a damaged block
// is lost. Badger offers no hook to check the tables first. But it starts an OpenTelemetry span for
// each compaction, on the compacting goroutine, between choosing the tables and reading them. So
// this package installs a tracer that verifies these tables and then forwards the span.

// compactions holds the open data directories.
var compactions struct {
	once sync.Once
	mu   sync.Mutex
	open map[*scrubber]struct{}
}

// watch makes sure that tables of the data directory are verified before each compaction, until
// unwatch is called.
func (s *scrubber) watch() {
	c := &compactions
	c.once.Do(func() { otel.SetTracerProvider(newCompactionTracers()) })
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[*scrubber]struct{})
	}
	c.open[s] = struct{}{}
}

func (s *scrubber) unwatch() {
	c := &compactions
	c.mu.Lock()
	defer c.mu.Unlock()
	delete(c.open, s)
}

// compactionTracers provides the tracer for Badger's spans. It forwards all spans to the program's
// own provider, if there is one.
type compactionTracers struct {
	noop.TracerProvider
	program trace.TracerProvider
}

// newCompactionTracers returns a provider that forwards to the one the program has set. If the
// program has set none, it must not forward to the global default, which would send the spans back
// here.
func newCompactionTracers() compactionTracers {
	program := otel.GetTracerProvider()
	if strings.HasSuffix(reflect.TypeOf(program).String(), "global.tracerProvider") {
		program = noop.NewTracerProvider()
	}
	return compactionTracers{program: program}
}

// Tracer implements trace.TracerProvider.
func (p compactionTracers) Tracer(name string, o ...trace.TracerOption) trace.Tracer {
	return compactionTracer{program: p.program.Tracer(name, o...)}
}

type compactionTracer struct {
	noop.Tracer
	program trace.Tracer
}

// Start implements trace.Tracer.
func (t compactionTracer) Start(ctx context.Context, name string, o ...trace.SpanStartOption) (context.Context, trace.Span) {
	ctx, span := t.program.Start(ctx, name, o...)
	if name != "Badger.Compaction" {
		return ctx, span
	}
	return ctx, compactionSpan{span}
}

type compactionSpan struct{ trace.Span }

// SetAttributes implements trace.Span. Badger sets the attribute Compaction before it reads the
// tables. The span does not name its database, so all open databases are asked.
func (s compactionSpan) SetAttributes(attributes ...attribute.KeyValue) {
	s.Span.SetAttributes(attributes...)
	for _, a := range attributes {
		if a.Key != "Compaction" {
			continue
		}
		about := parseCompaction(a.Value.AsString())
		c := &compactions
		c.mu.Lock()
		open := make([]*scrubber, 0, len(c.open))
		for s := range c.open {
			open = append(open, s)
		}
		c.mu.Unlock()
		about.ofAny = len(open) > 1
		for _, s := range open {
			s.beforeCompaction(about)
		}
	}
}

// compactionRetry is the pause before a compaction tries again to repair damaged tables. Only one
// in compactionTell failures is logged.
const (
	compactionRetry = time.Second
	compactionTell  = 60
)

// beforeCompaction verifies the tables that a compaction may read. It blocks the compaction while
// they are damaged and cannot be repaired. If the Store is closed meanwhile, it ends the compacting
// goroutine.
func (s *scrubber) beforeCompaction(c compaction) {
	for try := 0; ; try++ {
		err := s.verifyFor(c)
		if err == nil && !s.paused.Load() {
			return
		}
		if err != nil && try%compactionTell == 0 {
			s.failed(err)
		}
		if s.closing.Load() {
			runtime.Goexit()
		}
		<-time.After(compactionRetry)
	}
}

func (s *scrubber) verifyFor(c compaction) error {
	tables, err := s.tables()
	if err != nil {
		return err
	}
	if c.foreign(tables) {
		return nil
	}
	for i, t := range tables {
		var next []byte // first key of the next table in the level; all keys of this table come before it
		if t.level > 0 && i+1 < len(tables) && tables[i+1].level == t.level {
			next = tables[i+1].first
		}
		if !c.touches(t.level, t.first, next) {
			continue
		}
		if err := s.verify(t.id, nil); err != nil {
			return err
		}
	}
	return nil
}

// compaction describes the tables that a compaction reads. The zero value matches every table.
type compaction struct {
	levels []int
	ranges []keyRange
	ofAny  bool // several databases are open, and it may belong to any of them
}

// keyRange is the keys from left to right, both included, or all keys.
type keyRange struct {
	left, right []byte
	all         bool
}

// foreign reports whether the compaction certainly belongs to another database. Its first range
// begins with the first key of one of its tables.
func (c compaction) foreign(tables []scrubTable) bool {
	if !c.ofAny || len(c.ranges) == 0 || c.ranges[0].all || c.ranges[0].left == nil {
		return false
	}
	return !slices.ContainsFunc(tables, func(t scrubTable) bool { return bytes.Equal(t.first, c.ranges[0].left) })
}

// touches reports whether the compaction may read a table. first is the first key of the table;
// next is a key behind all its keys, or nil.
func (c compaction) touches(level int, first, next []byte) bool {
	if c.levels == nil {
		return true
	}
	return slices.Contains(c.levels, level) && slices.ContainsFunc(c.ranges, func(r keyRange) bool {
		return r.all || r.right != nil && bytes.Compare(first, r.right) <= 0 && (next == nil || bytes.Compare(next, r.left) >= 0)
	})
}

var (
	compactionLevel = regexp.MustCompile(` t:\{baseLevel:(\d+) .* p:\{level:(\d+) `)
	compactionRange = regexp.MustCompile(` (?:this|next)Range:\{left:\[([\d ]*)\] right:\[([\d ]*)\] inf:(true|false) `)
)

// parseCompaction parses Badger's text form of a compaction.
func parseCompaction(s string) compaction {
	level, ranges := compactionLevel.FindStringSubmatch(s), compactionRange.FindAllStringSubmatch(s, -1)
	if level == nil || len(ranges) != 2 {
		return compaction{}
	}
	c := compaction{}
	for _, r := range ranges {
		c.ranges = append(c.ranges, keyRange{parseBytes(r[1]), parseBytes(r[2]), r[3] == "true"})
	}
	base, _ := strconv.Atoi(level[1])
	from, _ := strconv.Atoi(level[2])
	switch {
	case from > 0:
		c.levels = []int{from, from + 1}
	case c.ranges[0].all:
		c.levels = []int{0}
	default:
		c.levels = []int{0, base}
	}
	return c
}

// parseBytes parses a key with its transaction number, printed as in "1 2 3". It returns the key,
// or nil if there is none.
func parseBytes(s string) []byte {
	var b []byte
	for f := range strings.FieldsSeq(s) {
		n, _ := strconv.ParseUint(f, 10, 8)
		b = append(b, byte(n))
	}
	if len(b) < tableVersionLen {
		return nil
	}
	return y.ParseKey(b)
}
