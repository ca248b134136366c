package order

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements ORDER BY on a stream, which must be insert-only and ordered by event time first (Flink's
// RowTimeSortOperator).
//
//	SELECT * FROM events ORDER BY t, id
//
//	rows at 10:02, 10:01, 10:05, then watermark 10:03  =>  10:01, 10:02
//
// All rows go to one key, and so to one subtask. They wait in a B+ tree that is ordered by time until the watermark
// reaches them, and are then sorted by the whole ORDER BY. A row at or behind the watermark is late and is dropped, so
// the output is always in order.

// AddSort adds the operator that emits rows in the order of their event time.
func AddSort(b *operator.Builder, n *plan.Node, op plan.Sort, rows Rows) (Rows, error) {
	in := n.Inputs[0]
	if !op.Fits(in) {
		return rows, errors.New("only rows that are added can be sorted, and only by their event time")
	}
	k, err := newRanking(plan.TopN{Order: op.Order}, in)
	if err != nil {
		return rows, err
	}
	late := b.LateRows(n.Name, in.Schema)
	rows, _ = b.AssignTime(rows, n.Name, in, op.Order[0].Column)
	spec := stream.KeyedSpec[btree.TimedState, Row, Row]{Timers: true, Uses: append(late.Tags(), btree.WaitingChunks)}
	spec.Conversion = sqlstate.TimedRows(btree.WaitingChunks, btree.WaitingChunks)
	spec.New = func() stream.KeyedProcessor[btree.TimedState, Row, Row] {
		store := btree.NewTimedStore(btree.WaitingChunks, btree.WaitingChunks)
		return &sorter{TimedStore: store, ranking: k, late: late, out: n.Schema}
	}
	sorted := stream.ProcessKeyed(n.Name, spec, stream.KeyBy(rows, func(Row) bool { return true }))
	operator.CollectLate(late, sorted.Keeps(k.stateSignature))
	return operator.PassThrough(sorted, n.Name+" rows"), nil
}

// A sorter is a subtask of a plan.Sort.
type sorter struct {
	btree.TimedStore
	*ranking
	late operator.LateRows
	out  *column.Schema
	buf  []byte
}

// Process implements stream.KeyedProcessor.
func (o *sorter) Process(keys btree.TimedKeys, _ int, rows []Row) error {
	o.Begin(keys)
	for i, r := range rows {
		s := keys.Change(i)
		at := keys.Time()
		if !at.After(keys.Watermark()) {
			o.late.Drop(keys, r)
			s.DropIfEmpty(keys)
			continue
		}
		o.buf = o.layout.Append(o.buf[:0], r.Batch.Columns, int(r.At))
		o.Forests[0].Insert(&s.Sides[0],
			btree.TimedRow{Row: column.Packed(operator.StringView(o.buf)), Until: at.UnixMicro()})
		keys.SetTimer(at)
	}
	return nil
}

// OnTimers implements stream.TimedProcessor. It emits the rows that the watermark has reached.
func (o *sorter) OnTimers(key btree.TimedKeys) error {
	o.Begin(key)
	s, now, forest := key.Change(0), operator.TimerWatermark(key), &o.Forests[0]
	var due []column.Packed
	var last int64
	for e := range forest.Through(&s.Sides[0], now) {
		// Rows with equal times are only sorted within a batch, so a batch must not end between them.
		if len(due) >= operator.OutputRows && e.Until() != last {
			o.emit(key, due)
			due = due[:0]
		}
		due, last = append(due, e.Row()), e.Until()
	}
	o.emit(key, due)
	forest.Expire(&s.Sides[0], now)
	btree.SetTimerBy(key, forest.NextExpiry(&s.Sides[0], true))
	s.DropIfEmpty(key)
	return nil
}

// emit sorts rows by the whole ORDER BY, and emits them as one batch.
func (o *sorter) emit(key btree.TimedKeys, rows []column.Packed) {
	batch, err := operator.UnpackBatch(o.out, o.layout, rows...)
	operator.Must(err)
	var keys column.Packer
	ranked, order := make([]rankedRow, len(rows)), make([]int32, len(rows))
	for i, row := range rows {
		o.buf = o.appendSortKey(o.buf[:0], Row{Batch: batch, At: int32(i)})
		ranked[i], order[i] = rankedRow{keys.Keep(o.buf), row}, int32(i)
	}
	slices.SortFunc(order, func(a, b int32) int { return ranked[a].compare(ranked[b]) })
	sorted := column.NewBatch(o.out)
	sorted.Gather(batch, order)
	operator.EmitInserts(key, sorted, len(rows))
}
