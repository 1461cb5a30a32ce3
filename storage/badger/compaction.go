package badger

import (
	"bytes"
	"context"
	"maps"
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

// The span does not name its database, but it has the size of the tables. So each open data directory
// has a size of its own, a few bytes above Badger's default.
const baseTableSize = 2 << 20

// compactions holds the open data directories, by the size of their tables.
var compactions struct {
	once sync.Once
	mu   sync.Mutex
	open map[int64]*scrubber
}

// watch makes sure that tables of the data directory are verified before each compaction, until
// unwatch is called. Badger must be opened with s.tableSize.
func (s *scrubber) watch() {
	c := &compactions
	c.once.Do(func() { otel.SetTracerProvider(newCompactionTracers()) })
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.open == nil {
		c.open = make(map[int64]*scrubber)
	}
	s.tableSize = baseTableSize + 1
	for c.open[s.tableSize] != nil {
		s.tableSize++
	}
	c.open[s.tableSize] = s
}

func (s *scrubber) unwatch() {
	c := &compactions
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.open, func(_ int64, open *scrubber) bool { return open == s })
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
// tables.
func (s compactionSpan) SetAttributes(attributes ...attribute.KeyValue) {
	s.Span.SetAttributes(attributes...)
	for _, a := range attributes {
		if a.Key != "Compaction" {
			continue
		}
		about := parseCompaction(a.Value.AsString())
		c := &compactions
		c.mu.Lock()
		open := maps.Clone(c.open)
		c.mu.Unlock()
		for size, s := range open {
			if about.tableSize == size || about.tableSize == 0 {
				s.beforeCompaction(about)
			}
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
// they are damaged and cannot be repaired, or there is no space for new ones. If the Store is closed
// meanwhile, it ends the compacting goroutine.
func (s *scrubber) beforeCompaction(c compaction) {
	for try := 0; ; try++ {
		if !s.paused.Load() && !s.noSpace() {
			err := s.verifyFor(c)
			if err == nil {
				return
			}
			if try%compactionTell == 0 {
				s.failed(err)
			}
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
	levels    []int
	ranges    []keyRange
	tableSize int64 // of its database
}

// keyRange is the keys from left to right, both included, or all keys.
type keyRange struct {
	left, right []byte
	all         bool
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
	compactionLevel = regexp.MustCompile(` t:\{baseLevel:(\d+) targetSz:\[[\d ]*\] fileSz:\[\d+ (\d+) .* p:\{level:(\d+) `)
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
	c.tableSize, _ = strconv.ParseInt(level[2], 10, 64)
	from, _ := strconv.Atoi(level[3])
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
