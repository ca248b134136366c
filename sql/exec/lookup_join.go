package exec

import (
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// tableLoaded is the first watermark of a lookup join. The table holds the watermark back until it has ended.
const tableLoaded = dataflow.MinTime + 1

// lookingUp is a plan.LookupJoin that is compiled.
type lookingUp struct {
	*matcher
	waiting chunkStore
}

func (b *builder) lookupJoin(n *plan.Node, op plan.LookupJoin, in []Rows) (Rows, error) {
	switch table, asks := plan.AskedTable(n.Inputs[1]); {
	case asks && table.URL != "":
		return b.serviceLookup(n, op.Join, table, in[0])
	case asks && table.Database.Name != "":
		return b.databaseLookup(n, op.Join, table, in[0])
	case asks:
		return b.tableLookup(n, op.Join, table, in[0])
	}
	m, err := newMatcher(n, op.Join)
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
	l := &lookingUp{m, newChunkStore("waiting", true)}
	pairs := stream.Connect(left, stream.KeyBy(table, func(r sidedRow) string { return r.Key }), n.Name,
		func() *lookupJoiner { return &lookupJoiner{of: l} }, l.waiting.MapState)
	return m.rows(pairs.Keeps(m.keeps(op)), n), nil
}

// lookupJoiner is the actor of a key of the table.
type lookupJoiner struct {
	Table   []column.Packed
	Waiting rowBuffer
	Alarm   alarm

	of *lookingUp `state:"-"`
}

// ReceiveLeft implements stream.Actor2.
func (j *lookupJoiner) ReceiveLeft(ctx stream.Context[pair], l timedInput) {
	switch {
	case ctx.Watermark().UnixMicro() < tableLoaded:
		j.Alarm.by(ctx, j.Waiting.add(ctx, j.of.waiting, l.timedRow))
	case len(j.Table) > fewRows:
		row := l.Row
		ctx.InPortions(func() { j.join(ctx, row) })
	default:
		if j.join(ctx, l.Row); len(j.Table) == 0 && j.Waiting.empty() {
			ctx.ClearExceptMaps()
		}
	}
}

// ReceiveRight implements stream.Actor2.
func (j *lookupJoiner) ReceiveRight(ctx stream.Context[pair], r sidedRow) {
	if !r.Gone {
		j.Table = append(j.Table, r.Row)
	} else if i := slices.Index(j.Table, r.Row); i >= 0 {
		j.Table = slices.Delete(j.Table, i, i+1)
	} else {
		ctx.Count(unmatchedMetric, 1)
	}
}

func (j *lookupJoiner) join(ctx stream.Context[pair], l column.Packed) {
	found := false
	for _, r := range j.Table {
		if j.of.holds(l, r) {
			found = true
			ctx.Emit(pair{l, r})
		}
	}
	if !found && j.of.kind == plan.LeftJoin {
		ctx.Emit(pair{l, j.of.right.nulls})
	}
}

// OnTimer implements stream.Timed.
func (j *lookupJoiner) OnTimer(ctx stream.Context[pair], _ string, _ time.Time) {
	ctx.InPortions(func() {
		j.Waiting.expire(ctx, j.of.waiting, never, func(l timedRow) { j.join(ctx, l.Row) })
		j.Alarm.reset(ctx, never, len(j.Table) > 0)
	})
}
