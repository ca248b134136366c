package exec

import (
	"math"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// tableLoaded is the first watermark of a lookup join. The table holds the watermark back until it has ended.
const tableLoaded = dataflow.MinTime + 1

func addLookupJoin(b *opBuilder, n *plan.Node, op plan.LookupJoin, in []Rows) (Rows, error) {
	m, err := newTimedJoin(b, n, op.Join)
	if err != nil {
		return Rows{}, err
	}
	rows := in[0]
	if n.Inputs[0].EventTime() == "" { // without a watermark the join would not learn that the table has ended
		rows = byClock(rows, n.Name)
	}
	hold := stream.Punctuated(func(Row) time.Time { return noTime }, func(Row) (time.Time, bool) { return noTime, false }).Idle(plan.MaxDuration)
	left := m.left.timedRows(rows, n.Name, timeColumn{-1, math.MinInt64}, timeColumn{-1, tableLoaded}, m.kind == plan.LeftJoin)
	table := pack(stream.AssignTime(in[1], n.Name+" loading", hold), n.Name+" table", func(p *rowPacker, r Row) (sidedRow, bool) {
		packed, ok := m.right.pack(p, r, false)
		return sidedRow{packed.Key, packed.Row, true, r.Gone()}, ok
	})
	spec := timedJoinSpec{Timers: true, Uses: []stream.Use{waitingChunks}}
	spec.New = func() timedJoinProcessor { return &lookupJoiner{m.newJoiner(waitingChunks, waitingChunks)} }
	joined := stream.ConnectKeyed(n.Name, spec, left, stream.KeyBy(table, func(r sidedRow) string { return r.Key }))
	return passOn(joined.Keeps(m.keeps(op)), n.Name+" rows"), nil
}

// A lookupJoiner is one subtask of a lookup join with a stream that ends. A key has the left rows that wait for that,
// and the rows of the table, each in the order of arrival.
type lookupJoiner struct{ timedJoiner }

// Process implements stream.KeyedProcessor. A lookup changes no state, so checkpoints do not write the table again.
func (j *lookupJoiner) Process(keys timedKeys, _ int, rows []timedInput) error {
	j.begin(keys)
	loading := keys.Watermark().UnixMicro() < tableLoaded
	for i := range rows {
		if loading {
			j.forests[0].keep(&j.change(keys, i).Sides[0], rows[i].timedRow)
			wakeBy(keys, tableLoaded)
			continue
		}
		s := j.read(keys, i)
		j.output.key = i
		j.join(s, rows[i].Row)
		s.dropIfEmpty(keys)
	}
	return j.output.flush()
}

// ProcessRight changes the table.
func (j *lookupJoiner) ProcessRight(keys timedKeys, rows []sidedRow) error {
	j.begin(keys)
	for i, r := range rows {
		s := j.change(keys, i)
		if !r.Gone {
			j.forests[1].keep(&s.Sides[1], timedRow{Row: r.Row})
		} else if e := j.find(s, r.Row); e != nil {
			j.forests[1].discard(&s.Sides[1], e)
		} else {
			keys.Count(unmatchedRetractions, 1)
		}
		s.dropIfEmpty(keys)
	}
	return nil
}

func (j *lookupJoiner) find(s *timedState, row column.Packed) timedEntry {
	for e := range j.forests[1].through(&s.Sides[1], never) {
		if e.row() == row {
			return e
		}
	}
	return nil
}

func (j *lookupJoiner) join(s *timedState, l column.Packed) {
	for r := range j.forests[1].through(&s.Sides[1], never) {
		j.output.lookedUp(l, r.row())
	}
	j.output.endLookup(l)
}

// OnTimers implements stream.TimedProcessor.
func (j *lookupJoiner) OnTimers(keys timedKeys) error {
	j.begin(keys)
	for i := range keys.Len() {
		s := j.change(keys, i)
		j.output.key = i
		for l := range j.forests[0].through(&s.Sides[0], never) {
			j.join(s, l.row())
		}
	}
	err := j.output.flush()
	for i := range keys.Len() {
		s := keys.Change(i)
		j.forests[0].expire(&s.Sides[0], never)
		s.dropIfEmpty(keys)
	}
	return err
}
