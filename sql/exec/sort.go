package exec

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

func addSort(b *opBuilder, n *plan.Node, op plan.Sort, rows Rows) (Rows, error) {
	in := n.Inputs[0]
	if !op.Fits(in) {
		return rows, errors.New("only rows that are added can be sorted, and only by their event time")
	}
	k, err := newRanking(plan.TopN{Order: op.Order}, in)
	if err != nil {
		return rows, err
	}
	late := b.lateRows(n.Name, in.Schema)
	rows, _ = b.byTime(rows, n.Name, in, op.Order[0].Column)
	spec := stream.KeyedSpec[timedState, Row, Row]{Timers: true, Uses: append(late.tags(), waitingChunks)}
	spec.New = func() stream.KeyedProcessor[timedState, Row, Row] {
		return &sorter{timedStore: newTimedStore(waitingChunks, waitingChunks), ranking: k, late: late, out: n.Schema}
	}
	sorted := stream.ProcessKeyed(n.Name, spec, stream.KeyBy(rows, func(Row) bool { return true }))
	collectLate(late, sorted.Keeps(k.keeps))
	return passOn(sorted, n.Name+" rows"), nil
}

// A sorter is a subtask of a plan.Sort. All rows have one key.
type sorter struct {
	timedStore
	*ranking
	late lateRows
	out  *column.Schema
	buf  []byte
}

// Process implements stream.KeyedProcessor.
func (o *sorter) Process(keys timedKeys, _ int, rows []Row) error {
	o.begin(keys)
	for i, r := range rows {
		s := o.change(keys, i)
		at := keys.Time()
		if !at.After(keys.Watermark()) {
			o.late.drop(keys, r)
			s.dropIfEmpty(keys)
			continue
		}
		o.buf = o.layout.Append(o.buf[:0], r.Batch.Columns, int(r.At))
		o.forests[0].keep(&s.Sides[0], timedRow{Row: column.Packed(view(o.buf)), Until: at.UnixMicro()})
		keys.SetTimer(at)
	}
	return nil
}

// OnTimers implements stream.TimedProcessor. The tree orders rows only by time, so a batch has all rows of its times.
func (o *sorter) OnTimers(key timedKeys) error {
	o.begin(key)
	s, now, forest := o.change(key, 0), reached(key), &o.forests[0]
	var due []column.Packed
	var last int64
	for e := range forest.through(&s.Sides[0], now) {
		if len(due) >= outputRows && e.until() != last {
			o.emit(key, due)
			due = due[:0]
		}
		due, last = append(due, e.row()), e.until()
	}
	o.emit(key, due)
	forest.expire(&s.Sides[0], now)
	wakeBy(key, forest.due(&s.Sides[0], true))
	s.dropIfEmpty(key)
	return nil
}

func (o *sorter) emit(key timedKeys, rows []column.Packed) {
	batch, err := unpackBatch(o.out, o.layout, rows...)
	must(err)
	var keys column.Packer
	ranked, order := make([]rankedRow, len(rows)), make([]int32, len(rows))
	for i, row := range rows {
		o.buf = o.appendSortKey(o.buf[:0], Row{Batch: batch, At: int32(i)})
		ranked[i], order[i] = rankedRow{keys.Keep(o.buf), row}, int32(i)
	}
	slices.SortFunc(order, func(a, b int32) int { return ranked[a].compare(ranked[b]) })
	sorted := column.NewBatch(o.out)
	sorted.Gather(batch, order)
	emitInserts(key, sorted, len(rows))
}
