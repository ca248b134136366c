package subtask_test

import (
	"testing"

	"github.com/weirstream/weir/actors/internal/fake"
	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// An unsorted reader is within a set of rows until its test says otherwise.
type unsorted struct {
	spi.Reader
	holds bool
}

func (r *unsorted) HoldsTime() bool                   { return r.holds }
func (*unsorted) Supply(to []spi.Supply) []spi.Supply { return append(to, spi.Waiting) }

// A heldBy runner names the split that holds its watermark back, or -1 as for processing time.
type heldBy struct {
	fake.Stamper
	split int
}

func (r *heldBy) Watermark(now int64, supply []spi.Supply) spi.EventTime {
	t := r.Stamper.Watermark(now, supply)
	t.Last = r.split
	return t
}

func TestReaderHoldsTime(t *testing.T) {
	for split, held := range map[int]int64{0: dataflow.MinTime, -1: 9} {
		inner, err := (&fake.Gen{Splits: 1, Rows: -1, Keys: 3, Until: 10}).Open(t.Context(), spi.Env{Parallelism: 1}, nil, nil)
		if err != nil {
			t.Fatal(err)
		}
		r := &unsorted{inner, true}
		b := newBench(t, 0, nil, func(c *subtask.Config) { c.Ops[0].Source, c.Ops[0].Reader = &heldBy{split: split}, r })
		for _, want := range []int64{held, 9} {
			b.rest()
			if got := b.m.Stats().Ops[0].Watermark; got != want {
				t.Errorf("split %d, holding %t: the watermark is %d, want %d", split, r.holds, got, want)
			}
			r.holds = false
		}
	}
}
