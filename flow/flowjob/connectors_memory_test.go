package flowjob_test

import (
	"context"
	"slices"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/batch"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/memory"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/streamtest"
	"github.com/weirstream/weir/test/rig/cluster"
)

type sale struct{ N, Shop int64 }

type tables struct {
	sales  memory.Table[sale]
	totals memory.Table[stream.Change[sale]]
	call   func(context.Context, int64, []sale) error
}

const sales = 600

func (to *tables) build(g *stream.Graph) error {
	all := stream.Read(g, "sales", gen.Sequence(sales, func(i int64) sale { return sale{i, i % 3} }, gen.Rate(2000)))
	stream.Write(all, "kept", to.sales.Sink())
	stream.Write(all, "called", batch.Call(to.call))
	totals := stream.Aggregate(stream.KeyBy(all, func(s sale) int64 { return s.Shop }), "totals", stream.AllTime(),
		func(n *int64, _ sale) { *n++ }, func(p stream.Pane[int64], n int64) sale { return sale{n, p.Key} })
	stream.Write(totals, "kept totals", to.totals.Sink())
	return nil
}

// Tables have each row once, and the complete result of changes, though the cluster goes away within a
// commit. The call that it was in comes again with the same id and rows.
func TestRowsArriveOnce(t *testing.T) {
	t.Parallel()
	var first atomic.Pointer[[]sale]
	var firstID, again atomic.Int64
	var within atomic.Bool
	to := &tables{call: func(ctx context.Context, id int64, rows []sale) error {
		if first.CompareAndSwap(nil, &rows) {
			firstID.Store(id)
			within.Store(true)
			<-ctx.Done()
			return ctx.Err()
		}
		if id == firstID.Load() && slices.Equal(rows, *first.Load()) {
			again.Add(1)
		}
		return nil
	}}
	c := cluster.Start(t, node.Options{
		Jobs: map[string]node.Build{"sales": to.build}, CheckpointInterval: 30 * time.Millisecond,
	})
	id := c.Submit(node.RunRequest{Pack: "sales", Parallelism: 2})
	c.Eventually("the first call", within.Load)
	c.Restart()
	c.AwaitPhase(id, fsm.Finished)
	c.Stop()
	byNumber := func(a, b sale) int { return int(a.N - b.N + a.Shop - b.Shop) }
	got := slices.SortedFunc(slices.Values(to.sales.Rows()), func(a, b sale) int { return int(a.N - b.N) })
	if len(got) != sales || len(slices.Compact(got)) != sales || again.Load() != 1 {
		t.Errorf("the table has %d rows, want %d different ones; the first call came again %d times, want once", len(got), sales, again.Load())
	}
	if got, want := slices.SortedFunc(slices.Values(memory.Result(&to.totals)), byNumber), []sale{{200, 0}, {200, 1}, {200, 2}}; !slices.Equal(got, want) {
		t.Errorf("the result is %v, want %v", got, want)
	}
}

// Of changes that such a sink gets, Stress compares what remains.
func TestUnderStress(t *testing.T) {
	to := &tables{call: func(context.Context, int64, []sale) error { return nil }}
	streamtest.Stress(t, 6, to.build, nil, (*streamtest.Harness).Drain)
}
