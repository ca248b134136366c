package kernel

import (
	"testing"

	"github.com/weirstream/weir/dataflow"
)

// timerRows is a subtask whose rows tell their key which timers to set.
type timerRows struct {
	x *actors
	h *memHost
}

type timerRow struct {
	Key   int64
	Near  int64 // 0: not set
	Far   int64
	Clear bool
}

func newTimerRows(t testing.TB) *timerRows {
	r, err := actorsOf(typedActors[*benchFlat, int64]{
		Init:  func() *benchFlat { return new(benchFlat) },
		Timer: func(*benchFlat, *Run, string, int64) {},
		Inputs: []ActorInput{inputOf(
			func(e timerRow) int64 { return e.Key },
			func(_ *benchFlat, r *Run, e *timerRow) {
				if e.Near != 0 {
					r.SetTimer("near", e.Near)
				}
				if e.Far != 0 {
					r.SetTimer("far", e.Far)
				}
				if e.Clear {
					r.Clear()
				}
			})},
	}, new(Sides))
	if err != nil {
		t.Fatal(err)
	}
	h := &memHost{store: map[string][]byte{}, states: actorStatesOf[*benchFlat](true), owned: dataflow.KeyGroups{To: testGroups}, total: testGroups, room: 1 << 30}
	if err := r.Open(h, nil); err != nil {
		t.Fatal(err)
	}
	return &timerRows{r.(*actors), h}
}

// all gives every key up to keys the row that row returns.
func (s *timerRows) all(t testing.TB, keys int64, row func(k int64) timerRow) {
	in := NewRows[timerRow](int(keys))
	for k := range keys {
		in.Add(row(k), 0)
	}
	if n, err := s.x.Step(0, in, 0); err != nil || n != in.Len() {
		t.Fatalf("%d of %d rows are taken: %v", n, in.Len(), err)
	}
}

func (s *timerRows) advance(t testing.TB, wm int64) {
	for done := false; !done; {
		var err error
		if done, err = s.x.Advance(wm, 1<<20); err != nil {
			t.Fatal(err)
		}
	}
}

// What timers take follows from the keys there are and not from how often their timers
// were set, fired or dropped: a job runs for months.
func TestTimersDoNotPileUp(t *testing.T) {
	const keys, rounds, day = 2_000, 200, 86_400_000_000
	for _, tt := range []struct {
		name string
		row  func(round, k int64) timerRow
	}{
		{"two timers are set again", func(round, k int64) timerRow {
			return timerRow{Key: k, Near: day + round, Far: 2*day + round}
		}},
		{"a near timer fires before a far one", func(round, k int64) timerRow {
			return timerRow{Key: k, Near: round*1000 + 500, Far: day}
		}},
		{"keys are cleared before their timer", func(round, k int64) timerRow {
			return timerRow{Key: k, Far: day + round, Clear: round%2 == 1}
		}},
		{"keys come and go", func(round, k int64) timerRow {
			return timerRow{Key: round*keys + k, Near: round*1000 + 500, Far: round*1000 + 501}
		}},
	} {
		t.Run(tt.name, func(t *testing.T) {
			s := newTimerRows(t)
			for round := range int64(rounds) {
				s.all(t, keys, func(k int64) timerRow { return tt.row(round, k) })
				s.advance(t, round*1000+900)
			}
			if n := len(s.x.table.extra); n > 2*keys {
				t.Errorf("%d places for further timers of %d keys", n, keys)
			}
			if n := len(s.x.timer.items); n > 4*keys {
				t.Errorf("%d elements wait in the queue for %d keys", n, keys)
			}
			s.advance(t, dataflow.MaxTime)
			if n := len(s.x.timer.items); n != 0 {
				t.Errorf("%d elements are left at the end of time", n)
			}
		})
	}
}

// Each row sets a timer, each timer fires.
func BenchmarkTimerFires(b *testing.B) {
	const keys = 100_000
	s := newTimerRows(b)
	in := NewRows[timerRow](keys)
	for k := range int64(keys) {
		in.Add(timerRow{Key: k}, 0)
	}
	at := int64(0)
	for b.Loop() {
		for i := range in.Values {
			in.Values[i].Near = at + 1 + int64(i*7919%keys)
		}
		at += keys
		s.x.Step(0, in, 0)
		s.advance(b, at)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/keys, "ns/row")
}

// An actor with two timers that both move with each row.
func BenchmarkTwoTimers(b *testing.B) {
	const keys = 10_000
	s := newTimerRows(b)
	in := NewRows[timerRow](keys)
	for k := range int64(keys) {
		in.Add(timerRow{Key: k}, 0)
	}
	b.ReportAllocs()
	at := int64(0)
	for b.Loop() {
		at++
		for i := range in.Values {
			in.Values[i].Near, in.Values[i].Far = 1<<40+at, 1<<41+at
		}
		s.x.Step(0, in, 0)
	}
	b.ReportMetric(float64(b.Elapsed().Nanoseconds())/float64(b.N)/keys, "ns/row")
}
