package subtask_test

import (
	"errors"
	"flag"
	"fmt"
	"maps"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// shape is a graph, and what its table must hold at the end.
type shape struct {
	name  string
	build func(r *rand.Rand) *fake.Job
	// want returns the rows that must be visible, each with how often; sum tells that
	// only the sum of Val per key is determined.
	want func(rows []fake.Row) map[fake.Row]int
	sum  bool
}

func pass(r fake.Row, t int64, emit func(fake.Row, int64)) { emit(r, t) }

// fan emits a row for the key's remainder and one for a key of its own.
func fan(r fake.Row, t int64, emit func(fake.Row, int64)) {
	emit(fake.Row{Key: r.Key % 3, Val: 1}, t)
	emit(fake.Row{Key: 100 + r.Key%2, Val: 1}, t)
}

// burst emits up to 12 rows for one.
func burst(r fake.Row, t int64, emit func(fake.Row, int64)) {
	for i := range r.Key * 5 % 13 {
		emit(fake.Row{Key: i % 4, Val: 1}, t)
	}
}

func each(f func(fake.Row, int64, func(fake.Row, int64))) func() spi.Runner {
	return func() spi.Runner { return &fake.Each{F: f} }
}

func counter(every int64) func() spi.Runner {
	return func() spi.Runner { return &fake.Counter{Every: every} }
}

// counts are the counts 1..n of every key.
func counts(rows []fake.Row) map[fake.Row]int {
	n := map[uint64]int64{}
	want := map[fake.Row]int{}
	for _, r := range rows {
		n[r.Key]++
		want[fake.Row{Key: r.Key, Val: n[r.Key]}] = 1
	}
	return want
}

func sums(rows []fake.Row) map[fake.Row]int {
	n := map[uint64]int64{}
	for _, r := range rows {
		n[r.Key] += r.Val
	}
	want := map[fake.Row]int{}
	for k, v := range n {
		want[fake.Row{Key: k, Val: v}] = 1
	}
	return want
}

var shapes = []shape{
	{name: "chained source, keyed counter with sink", want: counts, build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("pass", dataflow.KindOp, 0, each(pass), dataflow.Forward, "src")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "pass")
		j.Add("out", dataflow.KindSink, 0, nil, dataflow.Forward, "count")
		return j
	}},
	{name: "two counters", build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "src")
		j.Add("fan", dataflow.KindOp, 0, each(fan), dataflow.Forward, "count")
		j.Add("again", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "fan")
		j.Add("out", dataflow.KindSink, 1+r.IntN(2), nil, dataflow.Rebalance, "again")
		return j
	}, want: func(rows []fake.Row) map[fake.Row]int {
		var second []fake.Row
		for _, r := range rows {
			fan(r, 0, func(x fake.Row, _ int64) { second = append(second, x) })
		}
		return counts(second)
	}},
	{name: "two sources", want: counts, build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 1+r.IntN(2), nil, "")
		j.Add("other", dataflow.KindSource, 1+r.IntN(2), nil, "")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "src", "other")
		j.Add("out", dataflow.KindSink, 1+r.IntN(3), nil, dataflow.Forward, "count")
		return j
	}},
	{name: "timers", want: sums, sum: true, build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8, Lag: 10}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(7), dataflow.Hash, "src")
		j.Add("pass", dataflow.KindOp, 0, each(pass), dataflow.Forward, "count")
		j.Add("more", dataflow.KindOp, 1+r.IntN(3), counter(20), dataflow.Hash, "pass")
		j.Add("out", dataflow.KindSink, 1, nil, dataflow.Rebalance, "more")
		return j
	}},
	{name: "two sinks", build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "src")
		j.Add("out", dataflow.KindSink, 0, nil, dataflow.Forward, "count")
		j.Add("too", dataflow.KindSink, 0, nil, dataflow.Forward, "count")
		return j
	}, want: func(rows []fake.Row) map[fake.Row]int {
		want := counts(rows)
		for k := range want {
			want[k] = 2
		}
		return want
	}},
	{name: "diamond", build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("left", dataflow.KindOp, 0, each(pass), dataflow.Forward, "src")
		j.Add("right", dataflow.KindOp, 1+r.IntN(3), each(pass), dataflow.Rebalance, "src")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "src", "left", "right")
		j.Add("out", dataflow.KindSink, 0, nil, dataflow.Forward, "count")
		return j
	}, want: func(rows []fake.Row) map[fake.Row]int {
		return counts(append(append(rows[:len(rows):len(rows)], rows...), rows...))
	}},
	{name: "a row that emits many", build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("other", dataflow.KindSource, 0, nil, "")
		j.Add("burst", dataflow.KindOp, 1+r.IntN(3), func() spi.Runner { return &fake.Each{F: burst, Suspend: true} }, dataflow.Rebalance, "src", "other")
		j.Add("again", dataflow.KindOp, 0, func() spi.Runner { return &fake.Each{F: pass, Suspend: true} }, dataflow.Forward, "burst")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "again")
		j.Add("out", dataflow.KindSink, 0, nil, dataflow.Forward, "count")
		return j
	}, want: func(rows []fake.Row) map[fake.Row]int {
		var all []fake.Row
		for _, r := range rows {
			burst(r, 0, func(x fake.Row, _ int64) { all = append(all, x) })
		}
		return counts(all)
	}},
	{name: "broadcast", build: func(r *rand.Rand) *fake.Job {
		j := &fake.Job{Groups: 8}
		j.Add("src", dataflow.KindSource, 0, nil, "")
		j.Add("count", dataflow.KindOp, 1+r.IntN(3), counter(0), dataflow.Hash, "src")
		j.Add("pass", dataflow.KindOp, 2, each(pass), dataflow.Broadcast, "count")
		j.Add("out", dataflow.KindSink, 2, nil, dataflow.Forward, "pass")
		return j
	}, want: func(rows []fake.Row) map[fake.Row]int {
		want := counts(rows)
		for k := range want {
			want[k] = 2
		}
		return want
	}},
}

// simulate runs one seed and says what is wrong with its outcome.
func simulate(seed uint64) (s *sim, err error) {
	r := rand.New(rand.NewPCG(seed, 7))
	sh := shapes[r.IntN(len(shapes))]
	s = &sim{r: r, shape: sh, table: &fake.Table{}, world: &fake.World{}, gens: map[dataflow.OperatorID]*fake.Gen{}}
	wake := func() {
		for _, n := range s.nodes {
			n.mail = append(n.mail, n.m.Wake)
		}
	}
	if r.IntN(2) == 0 {
		s.lull = int64(10 + r.IntN(200))
	}
	for _, name := range []dataflow.OperatorID{"src", "other"} {
		s.gens[name] = &fake.Gen{Splits: 1 + r.IntN(4), Rows: int64(20 + r.IntN(130)), Keys: uint64(1 + r.IntN(10)), Until: s.lull, Limit: func(int) int {
			if n := r.IntN(8) - 2; n > 0 {
				return n
			}
			wake()
			return 0
		}}
	}
	s.table.Full = func() bool {
		if r.IntN(6) == 0 {
			wake()
			return true
		}
		return false
	}
	s.table.Refuse = func() error {
		if s.faults && r.IntN(15) == 0 {
			return errors.New("sink refuses")
		}
		return nil
	}
	if err := s.run(); err != nil {
		return s, fmt.Errorf("%s: %w", sh.name, err)
	}
	return s, s.check()
}

// check holds the table against a naive run over the rows of the sources.
func (s *sim) check() error {
	var rows []fake.Row
	for _, op := range s.job.G.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		g := s.gens[op.Name]
		for k := range g.Splits {
			for i := range g.Rows {
				r, _ := g.At(k, i)
				rows = append(rows, r)
			}
		}
	}
	want := s.shape.want(rows)
	visible, _ := s.table.Rows()
	got := map[fake.Row]int{}
	if s.shape.sum {
		got = sums(visible)
	} else {
		for _, r := range visible {
			got[r]++
		}
	}
	for r, n := range want {
		if got[r] != n {
			return fmt.Errorf("%s: row %v is visible %d times, want %d; of that key: %v", s.shape.name, r, got[r], n, ofKey(got, r.Key))
		}
	}
	if len(got) != len(want) {
		return fmt.Errorf("%s: %d different rows are visible, want %d", s.shape.name, len(got), len(want))
	}
	return nil
}

func ofKey(rows map[fake.Row]int, key uint64) map[fake.Row]int {
	rows = maps.Clone(rows)
	maps.DeleteFunc(rows, func(r fake.Row, _ int) bool { return r.Key != key })
	return rows
}

var (
	seedFlag = flag.Uint64("seed", 0, "run this seed of the simulation alone")
	seeds    = flag.Uint64("seeds", 500, "number of seeds of the simulation")
	from     = flag.Uint64("from", 1, "first seed")
)

// Whatever is delayed, reordered, lost, doubled, aborted or killed: every row
// counts exactly once, in state and in output.
func TestSimulation(t *testing.T) {
	first, last := *from, *from+*seeds
	if testing.Short() {
		last = first + *seeds/4
	}
	if *seedFlag != 0 {
		first, last = *seedFlag, *seedFlag+1
	}
	var kills, epochs, aborts, steps, completed, midway, lulls int
	for seed := first; seed < last; seed++ {
		s, err := simulate(seed)
		if err != nil {
			t.Fatalf("seed %d: %v", seed, err)
		}
		completed, midway, lulls = completed+s.completed, midway+s.midway, lulls+s.lulls
		kills, epochs, aborts, steps = kills+s.kills, epochs+s.epochs, aborts+s.cutAborts, steps+s.steps
	}
	t.Logf("%d seeds: %d steps, %d epochs, %d complete, %d aborted after an ack, %d kills, %d restores while sources ran, %d lulls",
		last-first, steps, epochs, completed, aborts, kills, midway, lulls)
}

// Without a safeguard the simulation finds wrong results: it is able to.
func TestNegativeControls(t *testing.T) {
	for _, g := range []failpoint.Guard{failpoint.Alignment, failpoint.AckChain} {
		t.Run(string(g), func(t *testing.T) {
			defer failpoint.SwitchOff(g)()
			found := 0
			const ranges, size = 10, 60
			for k := range uint64(ranges) {
				for seed := 1 + k*size; seed <= (k+1)*size; seed++ {
					if _, err := simulate(seed); err != nil {
						found++
						break
					}
				}
			}
			t.Logf("found in %d of %d ranges of %d seeds", found, ranges, size)
			if found < 9 {
				t.Errorf("with guard %s off, only %d of %d ranges of %d seeds found a wrong result", g, found, ranges, size)
			}
		})
	}
}
