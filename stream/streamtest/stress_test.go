package streamtest_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
)

// A verdict keeps what a test under test is told, and ends it like the real one.
type verdict struct {
	testing.TB
	said []string
}

type over struct{}

func (v *verdict) Helper()                    {}
func (v *verdict) Logf(f string, args ...any) { v.said = append(v.said, fmt.Sprintf(f, args...)) }
func (v *verdict) Fatalf(f string, args ...any) {
	v.Logf(f, args...)
	panic(over{})
}

// judge runs f and returns what it was told.
func judge(f func(t testing.TB)) string {
	v := &verdict{}
	func() {
		defer func() {
			if p := recover(); p != nil && p != (over{}) {
				panic(p)
			}
		}()
		f(v)
	}()
	return strings.Join(v.said, "\n")
}

type counted struct {
	Word string
	N    int
}

// counter counts in its keyed state, or, as no job may, beside it.
type counter struct {
	N      int
	beside *int `state:"-"`
}

func (c *counter) Receive(ctx stream.Context[counted], word string) {
	if c.N++; c.beside != nil {
		*c.beside++
		c.N = *c.beside
	}
	ctx.Emit(counted{word, c.N})
}

func countWords(beside *int) func(g *stream.Graph) error {
	return func(g *stream.Graph) error {
		lines := stream.Read(g, "lines", files.Source("in", stream.JSON[line]()), stream.EventTime(func(l line) time.Time { return l.At }, time.Second))
		words := stream.Process(lines, "split", func(out stream.Emitter[string], l line) {
			for _, w := range strings.Fields(l.Text) {
				out.Emit(w)
			}
		})
		counts := stream.Actors(stream.KeyBy(words, func(w string) string { return w }), "count", func() *counter { return &counter{beside: beside} })
		stream.Write(counts, "out", files.Sink("out", "raw"))
		return nil
	}
}

// A job that keeps its state where it belongs writes the same in every hard run; one that
// counts beside it is found, with a row that differs and the way to that run.
func TestStress(t *testing.T) {
	feed := func(h *streamtest.Harness) {
		for i := range 20 {
			h.PushSplit("lines", fmt.Sprint(i%3), sentence(i), sentence(i/2))
		}
		h.Drain()
	}
	streamtest.Stress(t, 40, countWords(nil), nil, feed)
	n := 0
	said := judge(func(t testing.TB) { streamtest.Stress(t, 40, countWords(&n), nil, feed) })
	for _, want := range []string{`sink "out" got other rows than without faults`, "such as {Word:w", "streamtest.Hard(1)"} {
		if !strings.Contains(said, want) {
			t.Errorf("no %q in: %s", want, said)
		}
	}
	said = judge(func(t testing.TB) {
		runs := 0
		streamtest.Stress(t, 40, countWords(nil), nil, func(*streamtest.Harness) {
			if runs++; runs == 3 {
				t.Fatalf("the third run is wrong")
			}
		})
	})
	if !strings.Contains(said, "the third run is wrong") || !strings.Contains(said, "streamtest.Hard(2)") {
		t.Errorf("a test that ends in a hard run does not say which: %s", said)
	}
	said = judge(func(t testing.TB) {
		streamtest.Stress(t, 1, func(g *stream.Graph) error {
			stream.Discard(stream.Read(g, "lines", files.Source("in", stream.JSON[line]())), "nowhere")
			return nil
		}, nil, func(*streamtest.Harness) {})
	})
	if !strings.Contains(said, "no sink") {
		t.Errorf("a job without sinks: %s", said)
	}
}

// repeater tells whether a word comes again at the same time, by a field that is no state. That
// holds as long as no checkpoint falls between two rows of one Push.
type repeater struct {
	N    int
	last time.Time `state:"-"`
}

func (r *repeater) Receive(ctx stream.Context[counted], word string) {
	if r.N++; !r.last.Equal(ctx.Time()) {
		ctx.Emit(counted{word, r.N})
	}
	r.last = ctx.Time()
}

// The simulated cluster is killed between rows that are pushed together, and runs the engine itself:
// without the alignment of barriers a right job writes wrong rows.
func TestClusterFindsFaults(t *testing.T) {
	run := func(build func(*stream.Graph) error, feed func(*streamtest.Harness)) string {
		return judge(func(t testing.TB) {
			h := streamtest.New(t, build, nil)
			feed(h)
			for seed := range uint64(200) {
				h.Stress(seed, 10)
			}
		})
	}
	words := func(h *streamtest.Harness) {
		for i := range 3 {
			h.Push("lines", line{Text: strings.Repeat("a b ", 20), At: time.Unix(int64(i), 0)}, line{Text: "a b", At: time.Unix(int64(i), 0)})
		}
	}
	said := run(func(g *stream.Graph) error {
		lines := stream.Read(g, "lines", files.Source("in", stream.JSON[line]()), stream.EventTime(func(l line) time.Time { return l.At }, time.Second))
		stream.Write(stream.Actors(stream.KeyBy(stream.Map(lines, "first", func(l line) string { return l.Text[:1] }), func(w string) string { return w }), "new", func() *repeater { return new(repeater) }), "out", files.Sink("out", "raw"))
		return nil
	}, words)
	if !strings.Contains(said, "are too many, such as {Word:a") || !strings.Contains(said, "That run again: h.Stress(") {
		t.Errorf("a field that is no state: %q", said)
	}
	if said := run(countWords(nil), words); said != "" {
		t.Errorf("a right job: %s", said)
	}
	defer failpoint.SwitchOff(failpoint.Alignment)()
	if said := run(countWords(nil), words); !strings.Contains(said, `sink "out" got other rows`) {
		t.Errorf("without alignment: %q", said)
	}
}
