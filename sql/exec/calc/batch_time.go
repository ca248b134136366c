package calc

import (
	"maps"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/timefilter"
	"github.com/weirstream/weir/stream"
)

// This file gives filters and projections Spark's clock in a job that runs in micro-batches:
//
//	SELECT *, current_timestamp() AS loaded_at FROM events WHERE event_time <= current_timestamp()
//
// In Structured Streaming, current_timestamp() is the time of the micro-batch, and the batch has no row that arrived
// later. Scripts rely on both: they find a load by its time, and they drop rows "from the future".
//
// Here a batch is what lies between two checkpoints. A filter or a projection that reads the clock buffers its rows
// until the checkpoint, so the buffer is never part of the state. The first such operator to emit a row fixes the time
// for all of them in its process. A batch beyond maxHeldBytes, which is usually a backlog of old rows, gets its time
// when it has grown that large. Rows that come from windows are not buffered (see followsWatermark).

// maxHeldBytes limits the rows that one subtask buffers.
const maxHeldBytes = 16 << 20

// batchTimes has the times of the newest batches. The operators in one process share it. At a parallelism of 1, that
// process runs all subtasks of the job.
type batchTimes struct {
	mu      sync.Mutex
	byEpoch map[uint64]int64 // microseconds, by the checkpoint before the batch
}

// timeAfter returns the time of the batch that follows a checkpoint. The first call for an epoch fixes that time.
func (t *batchTimes) timeAfter(epoch uint64) int64 {
	const kept = 100 // far more than the checkpoints by which one operator can be ahead of another
	t.mu.Lock()
	defer t.mu.Unlock()
	if t.byEpoch[epoch] == 0 {
		maps.DeleteFunc(t.byEpoch, func(old uint64, _ int64) bool { return old+kept < epoch })
		t.byEpoch[epoch] = clock.Wall().Now().UnixMilli() * 1000
	}
	return t.byEpoch[epoch]
}

// reset is called when a subtask closes, because the next attempt may repeat an epoch.
func (t *batchTimes) reset() {
	t.mu.Lock()
	defer t.mu.Unlock()
	clear(t.byEpoch)
}

// readsBatchTime reports whether a filter or a projection needs addAtBatchTime. An input that can retract rows uses the
// ordinary clock.
func (b *Builder) readsBatchTime(n *plan.Node) bool {
	return b.batchTimes != nil && !b.Test && n.Inputs[0].Mode == plan.Append &&
		slices.ContainsFunc(plan.Exprs(n.Op), timefilter.CallsClock)
}

// addAtBatchTime adds the operator of a filter or a projection that reads the time of the micro-batch.
func (b *Builder) addAtBatchTime(n *plan.Node, rows Rows) (Rows, error) {
	// The source tries a row on this step only to learn whether it would be rejected, so any time will do.
	trial, err := b.compileAt(n, clock.Wall().Now().UnixMicro())
	b.AddTrialStep(func(r Row) ([]Row, error) {
		made, kept, err := trial(operator.RunOf(r))
		if made != nil {
			return operator.TrialRows(r, made, err)
		}
		return []Row{r}[:len(kept)], err
	})
	limit := int64(maxHeldBytes)
	if followsWatermark(n) {
		limit = 0
	}
	step, times := b.Step, b.batchTimes
	open := func(string) operator.RowProcessor {
		h := &batchHolder{times: times, limit: limit}
		h.process = b.EachRunOf(step, func(out stream.Emitter[Row], rows []Row, from int, run record.Run) (err error) {
			now := times.timeAfter(out.Epoch())
			// The time is a constant in the compiled expressions, so each batch compiles them again.
			if now != h.now {
				if h.compute, err = b.compileAt(n, now); err != nil {
					return err
				}
				h.now = now
			}
			made, kept, err := h.compute(run)
			if err != nil {
				return err
			}
			emit := func(i int, r Row) {
				// For points to a row of the current input. A buffered row is not one, and Release has set its time.
				if limit == 0 {
					out.For(from + i)
				}
				out.Emit(r)
			}
			for i := 0; made != nil && i < made.Len; i++ {
				emit(i, operator.Derive(rows[from+i], made, i))
			}
			for _, i := range kept {
				emit(int(i), rows[from+int(i)])
			}
			return nil
		})
		return h
	}
	return b.Rejecting(stream.ProcessBuffered(rows, n.Name, open, b.RejectTags()...)), err
}

// followsWatermark reports whether a node is downstream of an operator that may emit rows when the watermark advances,
// such as a window. Those rows must not be buffered: the watermark would overtake them, and a later window would drop
// them as late.
func followsWatermark(n *plan.Node) bool {
	switch n.Op.(type) {
	case plan.Aggregate, plan.WindowJoin, plan.IntervalJoin:
		return true
	}
	return slices.ContainsFunc(n.Inputs, followsWatermark)
}

// A timedFunc evaluates a node at a fixed time for a run (consecutive rows of one column batch). A projection returns
// its output rows, and a filter the positions of the rows that pass.
type timedFunc func(record.Run) (made *column.Batch, kept []int32, err error)

// compileAt compiles a filter or a projection with a constant in place of the clock.
func (b *Builder) compileAt(n *plan.Node, micros int64) (timedFunc, error) {
	fix := func(e *expr.Expr) *expr.Expr { return timefilter.FixClock(e, micros) }
	if op, ok := n.Op.(plan.Filter); ok {
		op.Condition = fix(op.Condition)
		selectRows, err := b.CompileFilter(n, op)
		return func(run record.Run) (*column.Batch, []int32, error) {
			kept, err := selectRows(run)
			return nil, kept, err
		}, err
	}
	op := n.Op.(plan.Project)
	op.Columns = slices.Clone(op.Columns)
	for i, c := range op.Columns {
		op.Columns[i].Value = fix(c.Value)
	}
	terms, err := operator.CompileAll(plan.Exprs(op), n.Inputs[0].Schema)
	project := b.CompileProject(n, op, terms)
	return func(run record.Run) (*column.Batch, []int32, error) {
		made, err := project(run, false)
		return made, nil, err
	}, err
}

// A heldRow is a buffered row with the event time and the source position that it had when it arrived.
type heldRow struct {
	Row
	at    time.Time
	place string
	bytes int64 // its share of the held memory
}

// A batchHolder is one subtask of the operator of addAtBatchTime.
type batchHolder struct {
	times   *batchTimes
	process operator.RowsFunc
	compute timedFunc // compiled for the time in the field now
	now     int64

	held         []heldRow
	bytes, limit int64 // with a limit of 0, nothing is buffered
}

// Process implements stream.BufferedProcessor. Beyond the limit, the oldest rows make room for as many new ones.
func (h *batchHolder) Process(out stream.Emitter[Row], rows []Row) error {
	if h.limit == 0 {
		return h.process(out, rows)
	}
	const overhead = 96 // of a heldRow
	for from, run := range record.Runs(rows) {
		// A row keeps its whole batch in memory, also if a filter has dropped the others.
		bytes := overhead + run.Batch.Bytes()/int64(len(run.At))
		for i := from; i < from+len(run.At); i++ {
			out.For(i)
			h.held = append(h.held, heldRow{rows[i], out.Time(), out.Place(), bytes})
		}
		h.bytes += bytes * int64(len(run.At))
	}
	if h.bytes <= h.limit {
		return nil
	}
	_, err := h.Release(out, len(rows))
	return err
}

// Release implements stream.BufferedProcessor.
func (h *batchHolder) Release(out stream.Emitter[Row], room int) (done bool, err error) {
	due := h.held[:min(room, len(h.held))]
	h.held = h.held[len(due):]
	defer clear(due)
	var rows []Row
	for i, r := range due {
		rows, h.bytes = append(rows, r.Row), h.bytes-r.bytes
		// Neighbors with the same event time and position are processed together.
		if i+1 < len(due) && due[i+1].at.Equal(r.at) && due[i+1].place == r.place {
			continue
		}
		out.SetTime(r.at)
		out.SetPlace(r.place)
		if err := h.process(out, rows); err != nil {
			return false, err
		}
		rows = rows[:0]
	}
	return !h.Holding(), nil
}

// Holding implements stream.BufferedProcessor.
func (h *batchHolder) Holding() bool { return len(h.held) > 0 }

// Bytes implements stream.BufferedProcessor.
func (h *batchHolder) Bytes() int64 { return h.bytes }

// Close implements stream.BufferedProcessor.
func (h *batchHolder) Close() { h.times.reset() }
