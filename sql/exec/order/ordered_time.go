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

// An orderedKey is stream.Keys of any state, whose current key is a partition of a plan.Over or a plan.Match.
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

// An orderedState is the stored form of such a partition.
//
// Stored: schemas have the name orderedState and its exported fields. Never rename them.
type orderedState[S any] struct{ State S }

// A timeline follows time for a partition whose rows are processed in its order.
//
// Stored: the exported fields are in the schemas of the types that embed this one. Never rename them.
type timeline struct {
	Next  int   // the position of the first row that has not been processed
	Now   int64 // all rows up to this time have arrived, if Begun
	Begun bool
}

// advanceTime moves to the watermark or the clock.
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

// admit reports whether a row is on time, and otherwise applies the job's policy. By processing time all rows are on
// time, and admit orders them as they arrive.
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

// renewTTL starts the partition's time to live anew.
func renewTTL[C operator.TimeContext](ctx C, o *ordering) {
	if o.ttl > 0 {
		ctx.SetProcessingTimer(idleTimer, ctx.ProcessingTime().Add(o.ttl))
	}
}

// setTimer sets the timer of a partition that follows time. At the end of the input it fires in any case.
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

// setOutputTime gives the next results the event time of a row with that time in its column.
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

// A timeProcessor is one subtask of an operator whose state S is a timedPartition.
type timeProcessor[S, T any] struct {
	operator.HoldsNothing[orderedState[S], T]
	*ordering
	open func(*S) timedPartition[T] // makes a new or a loaded state ready for use
}

// addTimeProcessor adds such an operator. opener is called for each subtask.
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

// OnProcessingTimer implements stream.ProcessingTimedProcessor. An idle partition ends as it would with the input.
func (f *timeProcessor[S, T]) OnProcessingTimer(key stream.Keys[orderedState[S], T], name string) error {
	ctx, p := orderedKey[T](key), f.open(&key.Change(0).State)
	advanceTime(ctx, f.ordering, p.clock())
	switch {
	case name != idleTimer:
		p.run(ctx)
	case ctx.Ended():
	case p.hasPendingWork():
		renewTTL(ctx, f.ordering)
	default:
		p.clock().Now = operator.Never
		p.run(ctx)
	}
	return nil
}
