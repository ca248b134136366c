package exec

import (
	"encoding/binary"
	"math"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A timeline follows time for a partition whose rows are processed in its order.
type timeline struct {
	Next  int   // the position of the first row that has not been processed
	Now   int64 // all rows up to this time have arrived, if Begun
	Begun bool
}

// advance moves to the watermark or the clock.
func advance[T any](ctx stream.Context[T], o *ordering, t *timeline) {
	now := later(reached(ctx), -o.lag)
	if o.time == plan.ProcessingTime && !ctx.Ended() {
		now = ctx.ProcessingTime().UnixMicro()
	} else if reached(ctx) >= spi.FinalWatermark {
		now = never
	}
	if !t.Begun || now > t.Now {
		t.Now, t.Begun = now, true
	}
}

// admit reports whether a row is on time, and otherwise applies the job's policy. By processing time all rows are on
// time, and admit orders them as they arrive.
func admit[T any](ctx stream.Context[T], o *ordering, t *timeline, rows *orderedRows, a *arrival) bool {
	advance(ctx, o, t)
	stayAlive(ctx, o)
	if o.time == plan.ProcessingTime {
		a.Row.Sort, a.Row.Place = string(binary.BigEndian.AppendUint64(nil, uint64(rows.Seq))), column.DecimalFromInt64(t.Now)
		return true
	}
	if a.Row.time() > t.Now {
		return true
	}
	ctx.Count(lateDroppedMetric, 1)
	o.late.report(ctx, func() Row {
		row := column.NewBatch(o.in.Schema)
		row.Len = 1
		must(o.rows.Unpack(row.Columns, a.Row.Row))
		return Row{Batch: row, From: &record.Origin{Source: a.Source, Split: a.Split, Offset: a.Offset}}
	})
	return false
}

const idleTimer = "idle"

// stayAlive starts the partition's time to live anew.
func stayAlive[T any](ctx stream.Context[T], o *ordering) {
	if o.ttl > 0 {
		ctx.SetProcessingTimer(idleTimer, ctx.ProcessingTime().Add(o.ttl))
	}
}

// wake sets the timer of a partition that follows time. At the end of the input it fires in any case.
func wake[T any](ctx stream.Context[T], o *ordering, at int64) {
	switch {
	case o.time != plan.ProcessingTime:
		ctx.SetTimer("next", time.UnixMicro(min(later(at, o.lag), spi.FinalWatermark)))
	case at == never:
		ctx.SetTimer("next", time.UnixMicro(never))
	default:
		ctx.SetProcessingTimer("next", time.UnixMicro(at))
	}
}

// emitAt gives the next results the event time of a row with that time in its column.
func emitAt[T any](ctx stream.Context[T], o *ordering, at int64) {
	if o.time == plan.EventTimeKind {
		ctx.SetTime(time.UnixMicro(later(at, o.lag)))
	}
}

// later adds a span to a time without overflow. What is never stays so.
func later(at, span int64) int64 {
	switch sum := at + span; {
	case at == never || span > 0 && sum < at:
		return never
	case span < 0 && sum > at:
		return math.MinInt64
	default:
		return sum
	}
}

// A timedPartition is the state of a partition whose rows are processed as time advances.
type timedPartition[T any] interface {
	clock() *timeline
	receive(ctx stream.Context[T], a arrival)
	// run processes what is due, frees what is no longer needed, and sets the timer for what comes next.
	run(ctx stream.Context[T])
	// waits reports whether something will be due at a later time even if no more rows come.
	waits() bool
}

func (t *timeline) clock() *timeline { return t }

// A timedOperator is what the actors of an operator share. open makes a new or a loaded state ready for use.
type timedOperator[S, T any] struct {
	*ordering
	open func(*S) timedPartition[T]
}

// timedActor is the actor of a timedPartition.
type timedActor[S, T any] struct {
	State S
	of    *timedOperator[S, T] `state:"-"`
}

// Receive implements stream.Actor.
func (a *timedActor[S, T]) Receive(ctx stream.Context[T], row arrival) {
	p := a.of.open(&a.State)
	p.receive(ctx, row)
	p.run(ctx)
}

// OnTimer implements stream.Timed.
func (a *timedActor[S, T]) OnTimer(ctx stream.Context[T], _ string, _ time.Time) {
	p := a.of.open(&a.State)
	advance(ctx, a.of.ordering, p.clock())
	p.run(ctx)
}

// clockedActor is timedActor for processing time, or with a time to live. Watching the clock has a cost.
type clockedActor[S, T any] timedActor[S, T]

// Receive implements stream.Actor.
func (a *clockedActor[S, T]) Receive(ctx stream.Context[T], row arrival) {
	(*timedActor[S, T])(a).Receive(ctx, row)
}

// OnTimer implements stream.Timed.
func (a *clockedActor[S, T]) OnTimer(ctx stream.Context[T], name string, at time.Time) {
	(*timedActor[S, T])(a).OnTimer(ctx, name, at)
}

// OnProcessingTimer implements stream.ProcessingTimed. An idle partition ends as it would with the input.
func (a *clockedActor[S, T]) OnProcessingTimer(ctx stream.Context[T], name string, _ time.Time) {
	p := a.of.open(&a.State)
	advance(ctx, a.of.ordering, p.clock())
	switch {
	case name != idleTimer:
		p.run(ctx)
	case ctx.Ended():
	case p.waits():
		stayAlive(ctx, a.of.ordering)
	default:
		p.clock().Now = never
		p.run(ctx)
	}
}

// timedActors adds the keyed operator of partitions that follow time.
func timedActors[S, T any](o *ordering, in stream.Keyed[string, arrival], open func(*S) timedPartition[T]) (results stream.Stream[T]) {
	of := &timedOperator[S, T]{o, open}
	clocked := func() *clockedActor[S, T] { return &clockedActor[S, T]{of: of} }
	if o.time == plan.ProcessingTime {
		return stream.Actors(in, o.name, clocked)
	}
	if o.ttl > 0 {
		results = stream.Actors(in, o.name, clocked, o.late.tags()...)
	} else {
		results = stream.Actors(in, o.name, func() *timedActor[S, T] { return &timedActor[S, T]{of: of} }, o.late.tags()...)
	}
	collectLate(o.late, results)
	return results.AwaitsTime()
}
