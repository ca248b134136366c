package order

import (
	"encoding/binary"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the keyed operator that drives MATCH_RECOGNIZE (match_partition.go) and OVER by a time attribute
// (over_timed.go). It tracks time for each partition, drops late rows, and runs the partition when a row arrives or a
// timer fires.
//
// A partition's time (timeline.Now) never moves back, and only rows up to that time are processed. By event time it
// follows the watermark, and a row at or before it is late. So no row is ever inserted before one that has been
// processed. By processing time it follows the clock, and rows are ordered by arrival.
//
// At the end of the input, or when an idle partition's TTL is over, its time jumps to operator.Never. The partition
// then emits what remains, and drops its state.

// An orderedKey is the context of the current partition: a stream.Keys without its state type.
type orderedKey[T any] interface {
	operator.TimeContext
	operator.LateContext
	Emit(T)
	SetTime(time.Time)
	SetTimer(time.Time)
	Count(metric string, n int64)
	Scope() stream.Scope
	Drop()
}

// An orderedState wraps the state of a partition.
//
// Stored: schemas have the name orderedState and its exported fields. Never rename them.
type orderedState[S any] struct{ State S }

// A timeline is the progress of a partition in time.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type timeline struct {
	Next  int   // the position of the first row that has not been processed
	Now   int64 // all rows up to this time have arrived, if Begun
	Begun bool
}

// advanceTime moves a partition's time forward to the watermark or the clock.
func advanceTime[T any](ctx orderedKey[T], o *ordering, t *timeline) {
	now := operator.AddTime(operator.TimerWatermark(ctx), -o.lag)
	if o.time == plan.ProcessingTime && !ctx.Ended() {
		now = ctx.ProcessingTime().UnixMicro()
	} else if operator.TimerWatermark(ctx) >= spi.FinalWatermark {
		now = operator.Never
	}
	if !t.Begun || now > t.Now {
		t.Now, t.Begun = now, true
	}
}

// admit reports whether a row is on time, and otherwise applies the job's policy for late rows. By processing time no
// row is late, and admit gives the row its arrival number as its sort key.
func admit[T any](ctx orderedKey[T], o *ordering, t *timeline, rows *orderedRows, a *arrival) bool {
	advanceTime(ctx, o, t)
	renewTTL(ctx, o)
	if o.time == plan.ProcessingTime {
		a.Row.Sort, a.Row.Place = string(binary.BigEndian.AppendUint64(nil, uint64(rows.Seq))), column.DecimalFromInt64(t.Now)
		return true
	}
	if a.Row.time() > t.Now {
		return true
	}
	ctx.Count(operator.LateDroppedMetric, 1)
	o.late.Report(ctx, func() Row {
		row, err := operator.UnpackBatch(o.in.Schema, o.rows, a.Row.Row)
		operator.Must(err)
		return Row{Batch: row, From: &record.Origin{Source: a.Source, Split: a.Split, Offset: a.Offset}}
	})
	return false
}

const idleTimer = "idle"

// renewTTL restarts the partition's time to live.
func renewTTL[C operator.TimeContext](ctx C, o *ordering) {
	if o.ttl > 0 {
		ctx.SetProcessingTimer(idleTimer, ctx.ProcessingTime().Add(o.ttl))
	}
}

// setTimer makes the partition run again when its time reaches at. For operator.Never, that is the end of the input.
func setTimer[T any](ctx orderedKey[T], o *ordering, at int64) {
	switch {
	case o.time != plan.ProcessingTime:
		ctx.SetTimer(time.UnixMicro(min(operator.AddTime(at, o.lag), spi.FinalWatermark)))
	case at == operator.Never:
		ctx.SetTimer(time.UnixMicro(operator.Never))
	default:
		ctx.SetProcessingTimer("next", time.UnixMicro(at))
	}
}

// setOutputTime sets the event time of the next results to that of a row whose ORDER BY time is at.
func setOutputTime[T any](ctx orderedKey[T], o *ordering, at int64) {
	if o.time == plan.EventTimeKind {
		ctx.SetTime(time.UnixMicro(operator.AddTime(at, o.lag)))
	}
}

// A timedPartition is the state of a partition whose rows are processed as time advances.
type timedPartition[T any] interface {
	clock() *timeline
	receive(ctx orderedKey[T], a arrival)
	// run processes what is due, frees what is no longer needed, and sets the timer for what comes next.
	run(ctx orderedKey[T])
	// hasPendingWork reports whether something will be due at a later time even if no more rows come.
	hasPendingWork() bool
}

func (t *timeline) clock() *timeline { return t }

// A timeProcessor is one subtask of the operator. S is the state of a partition, and T is a result.
type timeProcessor[S, T any] struct {
	operator.HoldsNothing[orderedState[S], T]
	*ordering
	open func(*S) timedPartition[T] // makes a new or a loaded state ready for use
}

// addTimeProcessor adds the operator. opener is called once for each subtask, and returns its open function.
func addTimeProcessor[S, T any](o *ordering, in stream.Keyed[string, arrival],
	opener func() func(*S) timedPartition[T]) stream.Stream[T] {
	byClock := o.time == plan.ProcessingTime
	spec := stream.KeyedSpec[orderedState[S], arrival, T]{Timers: true, ProcessingTimers: byClock || o.ttl > 0}
	spec.New = func() stream.KeyedProcessor[orderedState[S], arrival, T] {
		return &timeProcessor[S, T]{ordering: o, open: opener()}
	}
	if byClock {
		return stream.ProcessKeyed(o.name, spec, in)
	}
	spec.Uses = o.late.Tags()
	results := stream.ProcessKeyed(o.name, spec, in)
	operator.CollectLate(o.late, results)
	return results.AwaitsTime()
}

// Process implements stream.KeyedProcessor.
func (f *timeProcessor[S, T]) Process(keys stream.Keys[orderedState[S], T], _ int, rows []arrival) error {
	ctx := orderedKey[T](keys)
	for i := range rows {
		p := f.open(&keys.Change(i).State)
		p.receive(ctx, rows[i])
		p.run(ctx)
	}
	return nil
}

// OnTimers implements stream.TimedProcessor.
func (f *timeProcessor[S, T]) OnTimers(keys stream.Keys[orderedState[S], T]) error {
	ctx := orderedKey[T](keys)
	for i := range keys.Len() {
		p := f.open(&keys.Change(i).State)
		advanceTime(ctx, f.ordering, p.clock())
		p.run(ctx)
	}
	return nil
}

// OnProcessingTimer implements stream.ProcessingTimedProcessor. When its TTL is over, a partition finishes as it would
// at the end of the input.
func (f *timeProcessor[S, T]) OnProcessingTimer(key stream.Keys[orderedState[S], T], name string) error {
	ctx, p := orderedKey[T](key), f.open(&key.Change(0).State)
	advanceTime(ctx, f.ordering, p.clock())
	switch {
	case name != idleTimer:
		p.run(ctx)
	case ctx.Ended():
	// A partition that still waits for time to advance is not idle.
	case p.hasPendingWork():
		renewTTL(ctx, f.ordering)
	default:
		p.clock().Now = operator.Never
		p.run(ctx)
	}
	return nil
}
