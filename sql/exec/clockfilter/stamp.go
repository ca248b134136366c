package clockfilter

import (
	"cmp"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/btree"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements now() as a column of a changing result, as in SELECT *, now() FROM t. A retraction must equal
// its row, so it cannot read the clock again. The operator stores the arrival times of each distinct row, and gives a
// retraction the earliest of them:
//
//	+(a) at 10:00  =>  +(a, 10:00)
//	+(a) at 10:05  =>  +(a, 10:05)
//	-(a) at 10:09  =>  -(a, 10:00)
//
// A retraction that overtakes its row gets the current time, which is stored with a negative count. The row then gets
// that same time, so the two still cancel out.

// AddStamp adds the operators of a plan.Stamp. The key of the keyed operator is the whole packed row.
func AddStamp(b *operator.Builder, n *plan.Node, rows Rows) Rows {
	in := n.Inputs[0].Schema
	layout, fixed := column.NewLayout(in), testTime(b)
	packed := operator.Pack(rows, n.Name+" packed", func(p *operator.RowPacker, r Row) (operator.KeyChange, bool) {
		return operator.KeyChange{Key: string(p.Row(r, layout)), Gone: r.Gone()}, true
	})
	spec := stream.KeyedSpec[arrivalTimes, operator.KeyChange, Row]{Uses: []stream.Use{btree.Pages}}
	spec.New = func() stream.KeyedProcessor[arrivalTimes, operator.KeyChange, Row] {
		return &stamper{timeCounts: newTimeCounts(), layout: layout, out: n.Schema, frozenNow: fixed}
	}
	return stream.ProcessKeyed(n.Name, spec, stream.KeyBy(packed, operator.KeyOfKeyChange)).Keeps(rowkey.LayoutOf(in))
}

// arrivalTimes has the times of the copies of one row, or of the retractions that have overtaken their rows.
//
// Stored: schemas have the name arrivalTimes and its exported fields. Never rename them.
type arrivalTimes struct {
	Times btree.Tree // in the layout of timeCounts, without rows; all counts have the same sign
}

// HeapBytes returns the memory behind the state's pointers, for the state budget.
func (a *arrivalTimes) HeapBytes() int { return cap(a.Times.Root) }

type arrivalKeys = stream.Keys[arrivalTimes, Row]

// A stamper is the processor of one subtask of a plan.Stamp.
type stamper struct {
	operator.HoldsNothing[arrivalTimes, Row]
	timeCounts
	layout    *column.Layout
	out       *column.Schema
	frozenNow int64 // see testTime
}

// Process implements stream.KeyedProcessor.
func (s *stamper) Process(keys arrivalKeys, _ int, changes []operator.KeyChange) error {
	s.Begin(keys.Scope())
	out, kinds := column.NewBatch(s.out), make([]stream.ChangeKind, len(changes))
	last, now := len(out.Columns)-1, cmp.Or(s.frozenNow, keys.ProcessingTime().UnixMilli()*1000)
	for i, c := range changes {
		times, at, sign := &keys.Change(i).Times, now, int64(1)
		if c.Gone {
			kinds[i], sign = stream.Delete, -1
		}
		// A change that cancels a stored one of the opposite sign takes its time.
		if !times.Empty() && btree.Counter(s.First(times), 0)*sign < 0 {
			at = timeOfEntry(s.First(times))
		}
		s.addCount(times, at, "", sign)
		if times.Empty() {
			keys.Drop()
		}
		out.Columns[last].AppendLong(at)
	}
	row := func(c *operator.KeyChange) column.Packed { return column.Packed(c.Key) }
	err := operator.UnpackEach(out.Columns[:last], s.layout, changes, row)
	if err == nil {
		operator.EmitBatch(keys, out, kinds)
	}
	return err
}
