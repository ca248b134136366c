package fake

import (
	"context"
	"encoding/binary"
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is a replayable source for tests. Gen generates the rows, and Stamper tracks the watermarks of its
// splits.
//
// Invariant: row i of split k is a pure function of k and i, and a split's position is just i. A restored reader thus
// returns the same rows again, and a test can compute the expected result without running the engine. Event times
// increase within each split.

// Gen is the source's driver and its configuration.
type Gen struct {
	Splits int
	Rows   int64  // per split; -1: endless
	Keys   uint64 // number of distinct keys
	Lag    int64  // not read here; Stamper.Slack sets the watermark's lag
	// Limit says how many more rows a split may give now; nil: no limit.
	Limit func(split int) int
	// Opened is called for each new reader, unless it is nil.
	Opened func(spi.Env)
	// Until is the event time from which rows do not exist yet, so that splits run dry. 0 means no such limit.
	Until int64
	// Done counts the notifications of complete checkpoints.
	Done atomic.Int64
}

// At returns row i of split k and its time.
func (g *Gen) At(k int, i int64) (Row, int64) {
	x := uint64(i)*0x9e3779b97f4a7c15 + uint64(k)*0xbf58476d1ce4e5b9
	x ^= x >> 29
	x *= 0x94d049bb133111eb
	return Row{Key: (x >> 33) % g.Keys, Val: 1}, i*int64(g.Splits) + int64(k)
}

// Check implements spi.SourceDriver.
func (g *Gen) Check(dataflow.Connector, map[string]string) error { return nil }

// Open returns the reader of one subtask, at the restored positions. Split k belongs to subtask k mod parallelism.
func (g *Gen) Open(ctx context.Context, env spi.Env, restored []dataflow.SplitState, _ spi.SourceRunner) (spi.Reader, error) {
	if g.Opened != nil {
		g.Opened(env)
	}
	r := &reader{g: g}
	for k := env.Index; k < g.Splits; k += env.Parallelism {
		r.splits = append(r.splits, k)
		r.ids = append(r.ids, fmt.Sprint("split-", k))
		r.at = append(r.at, 0)
		for _, st := range restored {
			if st.Split == r.ids[len(r.ids)-1] {
				r.at[len(r.at)-1] = int64(binary.BigEndian.Uint64(st.Position))
			}
		}
	}
	return r, nil
}

type reader struct {
	g      *Gen
	splits []int
	ids    []string
	at     []int64 // by split: index of the next row
	next   int     // the split to poll next, in round-robin order
}

func (r *reader) Splits() ([]string, int) { return r.ids, 1 }

func (r *reader) Poll(b spi.Batch, max int, bad *[]spi.Rejected) (int, int, error) {
	rows := b.(*Batch[Row])
	for range r.splits {
		k := r.next
		r.next = (r.next + 1) % len(r.splits)
		n := max
		if r.g.Rows >= 0 {
			n = min(n, int(r.g.Rows-r.at[k]))
		}
		n = min(n, r.available(k), 512)
		if n > 0 && r.g.Limit != nil {
			n = min(n, r.g.Limit(r.splits[k]))
		}
		for range n {
			v, t := r.g.At(r.splits[k], r.at[k])
			rows.Push(v, t)
			r.at[k]++
		}
		if n > 0 {
			return k, n, nil
		}
	}
	return 0, 0, nil
}

// available returns how many unread rows of the reader's split k have an event time before Gen.Until.
func (r *reader) available(k int) int {
	if r.g.Until == 0 {
		return math.MaxInt
	}
	left := r.g.Until - int64(r.splits[k]) - r.at[k]*int64(r.g.Splits)
	return max(0, int(left+int64(r.g.Splits)-1)/r.g.Splits)
}

func (r *reader) Place(split int) string {
	return fmt.Sprintf("%s row %d", r.ids[split], r.at[split]-1)
}

func (r *reader) Supply(to []spi.Supply) []spi.Supply {
	for k := range r.splits {
		switch {
		case r.g.Rows >= 0 && r.at[k] == r.g.Rows:
			to = append(to, spi.Over)
		case r.available(k) == 0:
			to = append(to, spi.Dry)
		default:
			to = append(to, spi.Waiting)
		}
	}
	return to
}

func (r *reader) Ended() bool {
	for k := range r.at {
		if r.g.Rows < 0 || r.at[k] < r.g.Rows {
			return false
		}
	}
	return true
}

func (r *reader) Snapshot() []dataflow.SplitState {
	var out []dataflow.SplitState
	for k, id := range r.ids {
		out = append(out, dataflow.SplitState{Split: id, Position: binary.BigEndian.AppendUint64(nil, uint64(r.at[k]))})
	}
	return out
}

func (r *reader) Completed(dataflow.Epoch, []dataflow.SplitState) { r.g.Done.Add(1) }

func (r *reader) Lag() int64 { return -1 }

func (r *reader) Close() error { return nil }

// Stamper is the spi.SourceRunner of the fake source. A split is idle as soon as it has no rows.
type Stamper struct {
	Slack int64 // how far a split's watermark trails its rows

	marks []int64 // by split: its watermark
	low   int64   // the last watermark returned; 0: none yet
}

var _ spi.SourceRunner = (*Stamper)(nil)

// NewBatch implements spi.SourceRunner, as do the methods below.
func (s *Stamper) NewBatch(capacity int) spi.Batch { return NewBatch[Row](capacity) }

// Assign sets the splits and their restored watermarks.
func (s *Stamper) Assign(ids []string, marks []int64) { s.marks = append([]int64(nil), marks...) }

// Stamp advances the watermark of split n. The reader has already set the event times.
func (s *Stamper) Stamp(n int, b spi.Batch, from int, now int64) error {
	for _, t := range b.Head().Times[from:] {
		s.marks[n] = max(s.marks[n], t-s.Slack)
	}
	return nil
}

// Mark returns the watermark of a split.
func (s *Stamper) Mark(n int) int64 { return s.marks[n] }

// Lag returns Slack.
func (s *Stamper) Lag() (int64, bool) { return s.Slack, true }

// High returns the highest watermark of all splits.
func (s *Stamper) High() int64 { return slices.Max(append([]int64{dataflow.MinTime}, s.marks...)) }

// Watermark returns the minimum over the splits that have unread rows. It never goes back.
func (s *Stamper) Watermark(_ int64, supply []spi.Supply) spi.EventTime {
	t := spi.EventTime{Low: dataflow.MaxTime, High: s.High(), Idle: true, Last: -1}
	for i, m := range s.marks {
		if supply[i] == spi.Waiting {
			t.Low, t.Idle = min(t.Low, m), false
		}
	}
	if s.low == 0 {
		s.low = dataflow.MinTime
	}
	if !t.Idle {
		s.low = max(s.low, t.Low)
	}
	t.Low = s.low
	return t
}

// Generate is not supported.
func (s *Stamper) Generate(spi.Batch, int, int, int64, int) error {
	return fmt.Errorf("fake: no generator")
}
