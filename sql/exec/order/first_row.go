package order

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements deduplication as in Flink SQL: it keeps one row of each partition, by a time attribute.
//
//	SELECT * FROM (SELECT *, row_number() OVER (PARTITION BY id ORDER BY t) AS n FROM events) WHERE n = 1
//
// There are three modes:
//
//	event time                   The earliest row is buffered, and emitted when the watermark reaches it.
//	processing time              The first row to arrive is emitted at once.
//	processing time, descending  Each row is emitted as an update of the one before.
//
// In the first two, a partition emits one row and then remembers only that it has done so. It can emit again only after
// its state has expired, by the TTL or by plan.FirstRow.Expires.

// A deduplication is a compiled plan.FirstRow.
type deduplication struct {
	*ranking
	byArrival bool
	late      operator.LateRows
	ttl       time.Duration

	op     plan.FirstRow
	lateAt operator.TimeColumn // with op.Time: the watermark from which a row is late
}

// AddFirstRow adds the operators of a plan.FirstRow, which Flink calls deduplication.
func AddFirstRow(b *operator.Builder, n *plan.Node, op plan.FirstRow, rows Rows) (Rows, error) {
	in, first := n.Inputs[0], op.Order[0].Column
	k, err := newRanking(plan.TopN{Order: op.Order, N: 1, Ties: op.Ties}, in)
	if err != nil {
		return rows, err
	}
	partition, err := in.Indexes(op.Partition)
	if err != nil {
		return rows, err
	}
	d := &deduplication{ranking: k, op: op, late: b.LateRows(n.Name, in.Schema), ttl: b.TTL}
	d.byArrival = in.TimeOf(first) == plan.ProcessingTime
	if op.Time != "" { // SQL's watermark is a microsecond after the engine's
		d.lateAt = operator.TimeColumn{Index: in.Schema.Index(op.Time),
			Shift: in.TimeAttribute(op.Time).Lag.Microseconds() - 1}
	}
	if b.Plan.ExemptFromTTL(n) {
		d.ttl = 0
	}
	warn := b.TTLWarner(n)
	newActor := func() *firstRow {
		warn()
		return &firstRow{of: d}
	}
	if !d.byArrival {
		rows, _ = b.AssignTime(rows, n.Name, in, first)
	}
	results := stream.Actors(stream.KeyBy(rows, rowkey.BinaryOf(partition)), n.Name, newActor, d.late.Tags()...)
	operator.CollectLate(d.late, results.Keeps(fmt.Sprint(op.Signature(), ", ", rowkey.LayoutOf(in.Schema))))
	return operator.UnpackChanges(results, n, k.layout), nil
}

// firstRow is the state and the logic (stream.Actor) of one partition.
//
// Stored: schemas have the name firstRow and its exported fields. Never rename them.
type firstRow struct {
	Emitted bool
	Best    rankedRow // the row that waits for the watermark, or that the next one replaces

	of *deduplication `state:"-"`
}

// Receive implements stream.Actor.
func (f *firstRow) Receive(ctx stream.Context[operator.PackedChange], r Row) {
	switch d := f.of; {
	case d.Order[0].Descending:
		kind := stream.Insert
		if f.Emitted {
			ctx.Emit(operator.PackedChange{Kind: stream.UpdateBefore, Row: f.Best.Row})
			kind = stream.UpdateAfter
		}
		f.Emitted, f.Best = true, d.ranked(nil, r)
		operator.RenewTTL(ctx, d.ttl)
		ctx.Emit(operator.PackedChange{Kind: kind, Row: f.Best.Row})
	case d.byArrival:
		if (d.op.Time == "" || f.admitRow(ctx, r)) && !f.Emitted {
			f.Emitted = true
			operator.RenewTTL(ctx, d.ttl)
			ctx.Emit(operator.PackedChange{Row: d.ranked(nil, r).Row})
		}
	case !ctx.Time().After(ctx.Watermark()):
		d.late.Drop(ctx, r)
		// A late row must not leave an empty state behind.
		if !f.Emitted && f.Best.Row == "" {
			ctx.Clear()
		}
	case !f.Emitted:
		row := d.ranked(d.appendSortKey(make([]byte, 0, 64), r), r)
		if f.Best.Row == "" || d.beats(row, f.Best) {
			f.Best = row
			// The timer has a name, so this replaces the timer of the previous best row.
			ctx.SetTimer("first", ctx.Time())
		}
	}
}

// admitRow reports whether a row is on time by plan.FirstRow.Time, and drops it otherwise. For the first row of a
// partition that expires, it sets the expiry timer.
func (f *firstRow) admitRow(ctx stream.Context[operator.PackedChange], r Row) bool {
	d, watermark := f.of, ctx.Watermark().UnixMicro()
	switch at, timed := d.lateAt.Of(r); {
	case timed && at <= watermark:
		d.late.Drop(ctx, r)
		if !f.Emitted {
			ctx.Clear()
		}
		return false
	case f.Emitted || !d.op.Expires:
	case timed:
		ctx.SetTimer("expiry", time.UnixMicro(at).Add(d.op.Within))
	case d.op.Within > 0: // Spark reads a null time as 1970, so the next watermark frees the partition
		ctx.SetTimer("expiry", time.UnixMicro(max(watermark+1, 0)))
	}
	return true
}

// OnTimer implements stream.Timed. By arrival, the timer is the partition's expiry. By event time, it means that no
// earlier row can arrive any more.
func (f *firstRow) OnTimer(ctx stream.Context[operator.PackedChange], _ string, _ time.Time) {
	if f.of.byArrival {
		ctx.Clear()
		return
	}
	ctx.Emit(operator.PackedChange{Row: f.Best.Row})
	f.Emitted, f.Best = true, (rankedRow{})
	if !ctx.Ended() {
		operator.RenewTTL(ctx, f.of.ttl)
	}
}

// OnProcessingTimer implements stream.ProcessingTimed.
func (f *firstRow) OnProcessingTimer(ctx stream.Context[operator.PackedChange], _ string, _ time.Time) {
	// Without a TTL, this timer was restored from a version of the job that had one, and is ignored.
	if f.of.ttl > 0 {
		ctx.Clear()
	}
}
