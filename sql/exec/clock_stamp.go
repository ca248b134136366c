package exec

import (
	"cmp"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// addStamp adds the operators of a plan.Stamp. Their key is the packed row.
func addStamp(b *opBuilder, n *plan.Node, rows Rows) Rows {
	in := n.Inputs[0].Schema
	layout, fixed := column.NewLayout(in), testTime(b)
	packed := pack(rows, n.Name+" packed", func(p *rowPacker, r Row) (keyChange, bool) {
		return keyChange{Key: string(p.row(r, layout)), Gone: r.Gone()}, true
	})
	spec := stream.KeyedSpec[arrivalTimes, keyChange, Row]{Uses: []stream.Use{treePages}}
	spec.New = func() stream.KeyedProcessor[arrivalTimes, keyChange, Row] {
		return &stamper{timeCounts: newTimeCounts(), layout: layout, out: n.Schema, fixed: fixed}
	}
	return stream.ProcessKeyed(n.Name, spec, stream.KeyBy(packed, keyOfKeyChange)).Keeps(layoutOf(in))
}

// arrivalTimes are those of the copies of a row, or of retractions that have overtaken their rows.
type arrivalTimes struct {
	Times tree // of timeCounts without rows, whose counts all have one sign
}

// HeapBytes is for the state budget.
func (a *arrivalTimes) HeapBytes() int { return cap(a.Times.Root) }

type arrivalKeys = stream.Keys[arrivalTimes, Row]

// A stamper is one subtask of a plan.Stamp.
type stamper struct {
	holdsNothing[arrivalTimes, Row]
	timeCounts
	layout *column.Layout
	out    *column.Schema
	fixed  int64 // a clock that stands still, or 0
}

// Process implements stream.KeyedProcessor.
func (s *stamper) Process(keys arrivalKeys, _ int, changes []keyChange) error {
	s.begin(keys.Scope())
	out, kinds := column.NewBatch(s.out), make([]stream.ChangeKind, len(changes))
	last, now := len(out.Columns)-1, cmp.Or(s.fixed, keys.ProcessingTime().UnixMilli()*1000)
	for i, c := range changes {
		times, at, sign := &keys.Change(i).Times, now, int64(1)
		if c.Gone {
			kinds[i], sign = stream.Delete, -1
		}
		if !times.empty() && counter(s.first(times), 0)*sign < 0 {
			at = timeOfEntry(s.first(times))
		}
		s.count(times, at, "", sign)
		if times.empty() {
			keys.Drop()
		}
		out.Columns[last].AppendLong(at)
	}
	row := func(c *keyChange) column.Packed { return column.Packed(c.Key) }
	err := unpackEach(out.Columns[:last], s.layout, changes, row)
	if err == nil {
		emitBatch(keys, out, kinds)
	}
	return err
}
