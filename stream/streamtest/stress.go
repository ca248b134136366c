package streamtest

import (
	"fmt"
	"math/rand/v2"
	"reflect"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream"
)

// Hard draws from a seed how to run a job in a hard way: several subtasks, little output
// room, state that is evicted, inputs that overtake each other, failures that restore the
// last checkpoint, and restores at other parallelisms.
func Hard(seed uint64) Option {
	return func(o *options) {
		o.rng = rand.New(rand.NewPCG(seed, 2))
		o.faults, o.rescales = true, true
		o.parallelism = 1 + o.rng.IntN(4)
		o.room = []int{0, 1, 3, 20}[o.rng.IntN(4)]
		o.evict = o.rng.IntN(2) == 0
	}
}

// Stress gives a job the same input again and again: once as New runs it, then so many
// times more with Hard, from seed 1 on. It fails the test when a sink gets other rows than
// the first time, or rows of other event times; only their order is free. Of a stream.Change all
// that counts is what remains in the end.
//
//	streamtest.Stress(t, 50, Build, nil, func(h *streamtest.Harness) {
//		h.Push("carts", CartEvent{User: "ann", Type: "add_to_cart", At: noon})
//		h.Drain()
//	})
//
// feed must do the same each time. It finds state that a job keeps outside its keyed
// state, results that depend on the order of rows of different keys, and clocks and random
// numbers that a row is made from.
func Stress(t testing.TB, runs int, build func(*stream.Graph) error, params map[string]string, feed func(h *Harness), opts ...Option) {
	t.Helper()
	plain := New(t, build, params, opts...)
	feed(plain)
	want := plain.written()
	if len(want) == 0 {
		t.Fatalf("streamtest: the job has no sink, so there is nothing to compare: give it one with stream.Write")
	}
	for seed := uint64(1); seed <= uint64(runs); seed++ {
		again := fmt.Sprintf("streamtest.New(t, build, params, streamtest.Hard(%d))", seed)
		for name, got := range written(t, again, build, params, feed, append([]Option{Hard(seed)}, opts...)) {
			if diff := got.differs(want[name]); diff != "" {
				t.Fatalf("streamtest: sink %q got other rows than without faults: %s. That run again: %s", name, diff, again)
			}
		}
	}
}

// written runs a job and returns what its sinks got. If the run ends the test, it says how
// to have that run again.
func written(t testing.TB, again string, build func(*stream.Graph) error, params map[string]string, feed func(h *Harness), opts []Option) map[string]*tally {
	t.Helper()
	ended := false
	defer func() {
		if !ended {
			t.Logf("streamtest: that was in a hard run; the same again: %s", again)
		}
	}()
	h := New(t, build, params, opts...)
	feed(h)
	ended = true
	return h.written()
}

// A tally counts equal rows, and keeps one of each to show.
type tally struct {
	n    map[string]int
	show map[string]string
}

// written returns what each sink got.
func (h *Harness) written() map[string]*tally {
	h.t.Helper()
	all := map[string]*tally{}
	for _, n := range h.order {
		if n.op.Kind != dataflow.KindSink {
			continue
		}
		name := string(n.op.Name)
		s := &tally{map[string]int{}, map[string]string{}}
		for _, from := range h.changes(n.op.Name) {
			for _, v := range Values(h, from) {
				s.add(h, name, "", "", reflect.ValueOf(v).FieldByName("Row"), int(v.(interface{ Sign() int64 }).Sign()))
			}
		}
		if times := Times(h, name); len(h.changes(n.op.Name)) == 0 {
			for i, v := range Values(h, name) {
				if c, ok := v.(interface{ Sign() int64 }); ok && isChange(v) {
					s.add(h, name, "", "", reflect.ValueOf(v).FieldByName("Row"), int(c.Sign()))
					continue
				}
				s.add(h, name, fmt.Sprintf("%d ", times[i].UnixMicro()), times[i].Format(" at 2006-01-02T15:04:05.999999Z"), reflect.ValueOf(v), 1)
			}
		}
		all[name] = s
	}
	return all
}

// isChange reports whether a row that has a sign is a stream.Change.
func isChange(v any) bool {
	return reflect.TypeOf(v).PkgPath() == reflect.TypeFor[stream.Graph]().PkgPath()
}

// add counts a row n times.
func (s *tally) add(h *Harness, sink, before, behind string, v reflect.Value, n int) {
	h.t.Helper()
	row := reflect.New(v.Type()).Elem()
	row.Set(v)
	key, err := appendValue([]byte(before), row)
	if err != nil {
		h.t.Fatalf("streamtest: rows of sink %q cannot be compared: %v", sink, err)
	}
	s.n[string(key)] += n
	s.show[string(key)] = fmt.Sprintf("%+v%s", v, behind)
}

// changes lists the operators whose changes a sink gets: of those all that counts is what remains.
func (h *Harness) changes(sink dataflow.OperatorID) (from []string) {
	for _, in := range h.plan.Graph.In(sink) {
		op := h.plan.Graph.Edges[in].From
		if h.nodes[op].op.Type != stream.ChangesType {
			continue
		}
		for _, i := range h.plan.Graph.In(op) {
			from = append(from, string(h.plan.Graph.Edges[i].From))
		}
	}
	return from
}

// differs says what is missing and what is too much beside want; empty when nothing is.
func (s *tally) differs(want *tally) string {
	missing, missed := without(want, s)
	more, added := without(s, want)
	switch {
	case missing == 0 && more == 0:
		return ""
	case more == 0:
		return fmt.Sprintf("%d are missing, such as %s", missing, missed)
	case missing == 0:
		return fmt.Sprintf("%d are too many, such as %s", more, added)
	}
	return fmt.Sprintf("%d are missing, such as %s, and %d are others, such as %s", missing, missed, more, added)
}

// without returns how many rows a has that b has not, and the least of them.
func without(a, b *tally) (n int, least string) {
	for k, c := range a.n {
		if c > b.n[k] {
			if row := a.show[k]; n == 0 || row < least {
				least = row
			}
			n += c - b.n[k]
		}
	}
	return n, least
}
