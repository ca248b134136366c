package exec

import (
	"fmt"
	"time"

	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// deduplication is a plan.FirstRow that is compiled.
type deduplication struct {
	*ranking
	byArrival bool
	late      lateRows
	ttl       time.Duration

	op     plan.FirstRow
	lateAt timeColumn // with op.Time: the watermark from which a row is late
}

func addFirstRow(b *opBuilder, n *plan.Node, op plan.FirstRow, rows Rows) (Rows, error) {
	in, first := n.Inputs[0], op.Order[0].Column
	k, err := newRanking(plan.TopN{Order: op.Order, N: 1, Ties: op.Ties}, in)
	if err != nil {
		return rows, err
	}
	partition, err := in.Indexes(op.Partition)
	if err != nil {
		return rows, err
	}
	d := &deduplication{ranking: k, op: op, late: b.lateRows(n.Name, in.Schema), ttl: b.ttl}
	d.byArrival = in.TimeOf(first) == plan.ProcessingTime
	if op.Time != "" { // SQL's watermark is a microsecond after the engine's
		d.lateAt = timeColumn{in.Schema.Index(op.Time), in.TimeAttribute(op.Time).Lag.Microseconds() - 1}
	}
	if b.plan.ExemptFromTTL(n) {
		d.ttl = 0
	}
	warn := b.ttlWarner(n)
	newActor := func() *firstRow {
		warn()
		return &firstRow{of: d}
	}
	if !d.byArrival {
		rows, _ = b.byTime(rows, n.Name, in, first)
	}
	results := stream.Actors(stream.KeyBy(rows, binaryKeyOf(partition)), n.Name, newActor, d.late.tags()...)
	collectLate(d.late, results.Keeps(fmt.Sprint(op.Signature(), ", ", layoutOf(in.Schema))))
	return unpackChanges(results, n, k.layout), nil
}

// firstRow is the actor of a partition.
type firstRow struct {
	Emitted bool
	Best    rankedRow // the row that waits for the watermark, or that the next one replaces

	of *deduplication `state:"-"`
}

// Receive implements stream.Actor.
func (f *firstRow) Receive(ctx stream.Context[packedChange], r Row) {
	switch d := f.of; {
	case d.Order[0].Descending:
		kind := stream.Insert
		if f.Emitted {
			ctx.Emit(packedChange{Kind: stream.UpdateBefore, Row: f.Best.Row})
			kind = stream.UpdateAfter
		}
		f.Emitted, f.Best = true, d.ranked(nil, r)
		renew(ctx, d.ttl)
		ctx.Emit(packedChange{Kind: kind, Row: f.Best.Row})
	case d.byArrival:
		if (d.op.Time == "" || f.onTime(ctx, r)) && !f.Emitted {
			f.Emitted = true
			renew(ctx, d.ttl)
			ctx.Emit(packedChange{Row: d.ranked(nil, r).Row})
		}
	case !ctx.Time().After(ctx.Watermark()):
		d.late.drop(ctx, r)
		if !f.Emitted && f.Best.Row == "" {
			ctx.Clear()
		}
	case !f.Emitted:
		row := d.ranked(d.appendSortKey(make([]byte, 0, 64), r), r)
		if f.Best.Row == "" || d.beats(row, f.Best) {
			f.Best = row
			ctx.SetTimer("first", ctx.Time())
		}
	}
}

// onTime drops a row that is late by plan.FirstRow.Time, and lets a first row set the expiry of its partition.
func (f *firstRow) onTime(ctx stream.Context[packedChange], r Row) bool {
	d, watermark := f.of, ctx.Watermark().UnixMicro()
	switch at, timed := d.lateAt.of(r); {
	case timed && at <= watermark:
		d.late.drop(ctx, r)
		if !f.Emitted {
			ctx.Clear()
		}
		return false
	case f.Emitted || !d.op.Expires:
	case timed:
		ctx.SetTimer("expiry", time.UnixMicro(at).Add(d.op.Within))
	case d.op.Within > 0: // Spark takes a null for 1970, so the next watermark frees it
		ctx.SetTimer("expiry", time.UnixMicro(max(watermark+1, 0)))
	}
	return true
}

// OnTimer implements stream.Timed.
func (f *firstRow) OnTimer(ctx stream.Context[packedChange], _ string, _ time.Time) {
	if f.of.byArrival {
		ctx.Clear()
		return
	}
	ctx.Emit(packedChange{Row: f.Best.Row})
	f.Emitted, f.Best = true, (rankedRow{})
	if !ctx.Ended() {
		renew(ctx, f.of.ttl)
	}
}

// OnProcessingTimer implements stream.ProcessingTimed.
func (f *firstRow) OnProcessingTimer(ctx stream.Context[packedChange], _ string, _ time.Time) {
	if f.of.ttl > 0 { // or else the timer was restored from a job in which this state expired
		ctx.Clear()
	}
}
