package join

import (
	"math"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/migrate/sqlstate"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the lookup join whose table is a bounded stream, which the join loads into its state. For tables
// that are read in another way, see lookup_table.go.
//
//	SELECT * FROM orders o JOIN rates FOR SYSTEM_TIME AS OF o.proc_time r ON o.currency = r.currency
//
// No left row is joined before the whole table has been loaded, so the result does not depend on which input is faster.
// The table emits no watermark until it ends. The join's first watermark therefore signals that loading is complete.
// Left rows that arrive earlier wait in state, with a timer for that watermark.

// tableLoaded is the lowest real watermark. The join reaches it only after the table has ended.
const tableLoaded = dataflow.MinTime + 1

// AddLookup adds the operators of a lookup join whose table is a stream that ends.
func AddLookup(b *operator.Builder, n *plan.Node, op plan.LookupJoin, in []Rows) (Rows, error) {
	m, err := newTimedJoin(b, n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	rows := in[0]
	if n.Inputs[0].EventTime() == "" { // without a watermark the join would not learn that the table has ended
		rows = operator.AssignProcessingTime(rows, n.Name)
	}
	// The table's input never emits a watermark of its own, and never counts as idle.
	hold := stream.Punctuated(func(Row) time.Time { return operator.NoTime },
		func(Row) (time.Time, bool) { return operator.NoTime, false }).Idle(plan.MaxDuration)
	left := m.left.timedRows(rows, n.Name, constantTime(math.MinInt64), constantTime(tableLoaded),
		m.kind == plan.LeftJoin)
	loading := stream.AssignTime(in[1], n.Name+" loading", hold)
	table := operator.Pack(loading, n.Name+" table", func(p *operator.RowPacker, r Row) (sidedRow, bool) {
		packed, ok := m.right.pack(p, r, false)
		return sidedRow{packed.Key, packed.Row, true, r.Gone()}, ok
	})
	spec := timedJoinSpec{Timers: true, Uses: []stream.Use{btree.WaitingChunks}}
	spec.Conversion = sqlstate.TimedRows(btree.WaitingChunks, btree.WaitingChunks)
	spec.New = func() timedJoinProcessor { return &lookupJoiner{m.newJoiner(btree.WaitingChunks, btree.WaitingChunks)} }
	joined := stream.ConnectKeyed(n.Name, spec, left, stream.KeyBy(table, func(r sidedRow) string { return r.Key }))
	return operator.PassThrough(joined.Keeps(m.stateSignature(op)), n.Name+" rows"), nil
}

// A lookupJoiner is one subtask of the join. For each key, side 0 has the waiting left rows and side 1 the rows of the
// table, both in the order of arrival.
type lookupJoiner struct{ timedJoiner }

// Process implements stream.KeyedProcessor. A lookup changes no state, so checkpoints do not write the table again.
func (j *lookupJoiner) Process(keys btree.TimedKeys, _ int, rows []timedInput) error {
	j.begin(keys)
	loading := keys.Watermark().UnixMicro() < tableLoaded
	for i := range rows {
		if loading {
			j.Forests[0].Insert(&keys.Change(i).Sides[0], rows[i].TimedRow)
			btree.SetTimerBy(keys, tableLoaded)
			continue
		}
		s := j.Read(keys, i)
		j.output.key = i
		j.join(s, rows[i].Row)
		s.DropIfEmpty(keys)
	}
	return j.output.flush()
}

// ProcessRight applies insertions and retractions to the table.
func (j *lookupJoiner) ProcessRight(keys btree.TimedKeys, rows []sidedRow) error {
	j.begin(keys)
	for i, r := range rows {
		s := keys.Change(i)
		if !r.Gone {
			j.Forests[1].Insert(&s.Sides[1], btree.TimedRow{Row: r.Row})
			continue
		}
		e := j.find(s, r.Row)
		if e != nil {
			j.Forests[1].Delete(&s.Sides[1], e)
		} else {
			keys.Count(operator.UnmatchedRetractionsMetric, 1)
		}
		s.DropIfEmpty(keys)
	}
	return nil
}

func (j *lookupJoiner) find(s *btree.TimedState, row column.Packed) btree.TimedEntry {
	for e := range j.Forests[1].Through(&s.Sides[1], operator.Never) {
		if e.Row() == row {
			return e
		}
	}
	return nil
}

func (j *lookupJoiner) join(s *btree.TimedState, l column.Packed) {
	for r := range j.Forests[1].Through(&s.Sides[1], operator.Never) {
		j.output.addLookupPair(l, r.Row())
	}
	j.output.endLookup(l)
}

// OnTimers implements stream.TimedProcessor. The table is complete, so it joins and frees the waiting rows.
func (j *lookupJoiner) OnTimers(keys btree.TimedKeys) error {
	j.begin(keys)
	for i := range keys.Len() {
		s := keys.Change(i)
		j.output.key = i
		for l := range j.Forests[0].Through(&s.Sides[0], operator.Never) {
			j.join(s, l.Row())
		}
	}
	err := j.output.flush()
	for i := range keys.Len() {
		s := keys.Change(i)
		j.Forests[0].Expire(&s.Sides[0], operator.Never)
		s.DropIfEmpty(keys)
	}
	return err
}
