package stream

import (
	"fmt"
	"math"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// AssignTime gives the rows of s new event times and watermarks, as Flink's assignTimestampsAndWatermarks does.
// It is for times that are known only after parsing, unnesting or a lookup:
//
//	readings := stream.FlatMap(uploads, "readings", unpack)
//	timed := stream.AssignTime(readings, "measured",
//		stream.EventTime(func(r Reading) time.Time { return r.At }, time.Minute).Idle(time.Minute))
//
// The watermarks of s no longer count, and its source needs no rule. With RecordTime, rows keep the times
// that they have.
//
// Each subtask of the operator has one watermark, where a source has one for each split. The lag must
// therefore also cover how far the splits that one subtask sees are apart, which can be much while a backlog
// is read. Give the rule to Read where you can. For Idle, a subtask is a split. Align and FollowClock are refused,
// because only a source can pause its splits and knows whether it is caught up.
func AssignTime[T any](s Stream[T], name string, rule TimeRule[T]) Stream[T] {
	o := sourceOptions(rule, s.g, fmt.Sprintf("operator %q", name))
	if rule.near != 0 || rule.follow != 0 {
		s.g.fault("operator %q is given Align or FollowClock, which only a source can do: give that rule to Read", name)
	}
	outs, uses := asideOutputs(rule.to)
	return addOp[T](s.g, opSpec{
		name: name, typ: spi.RetimerType, ins: []input{s.edge.in()}, outs: outs, timed: true, noChain: true,
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewAssigner(o), nil },
	}, uses...)
}

// AssignTimeInBatches is AssignTime with Spark's watermark: one subtask advances it after a checkpoint, to the newest
// time less the lag. If the sources have the spi.MicroBatchHook, it first waits for all rows that their inputs had at
// that checkpoint, so no row of a backlog makes another one late.
func AssignTimeInBatches[T any](s Stream[T], name string, at func(T) time.Time, lag time.Duration) Stream[T] {
	o := sourceOptions(EventTime(at, lag), s.g, fmt.Sprintf("operator %q", name))
	o.Ahead = math.MaxInt64
	return addOp[T](s.g, opSpec{
		name: name, typ: spi.RetimerType, ins: []input{s.edge.in()}, timed: true, noChain: true,
		runner: func(*kernel.Sides) (spi.Runner, error) { return kernel.NewBatchAssigner(o), nil },
	}).Parallelism(1)
}

// ExcludeFromTime returns the rows of s, with a watermark that the rows of excluded do not advance. It is for
// rows that turn out to be bad only after the source has counted their times, as in a Call:
//
//	checked := stream.Process(answers, "check", check, invalid)
//	good := stream.ExcludeFromTime(checked, "valid time", stream.Side(checked, invalid), time.Minute)
//
// lag is the largest lag of the rules of the sources. While the watermark of s is one that an excluded row may
// have caused, it trails the newest row of s by lag instead. The split of the excluded row still cannot hold
// time back for its own rows, so prefer TimeRule.Only where a row can be judged at the source.
func ExcludeFromTime[T, R any](s Stream[T], name string, excluded Stream[R], lag time.Duration) Stream[T] {
	if lag < 0 {
		s.g.fault("operator %q has an event-time lag of %v: it must not be negative", name, lag)
	}
	return addOp[T](s.g, opSpec{
		name: name, typ: spi.RetimerType, ins: []input{s.edge.in(), excluded.edge.in()}, noChain: true,
		runner: func(*kernel.Sides) (spi.Runner, error) {
			return kernel.NewExcluder(s.edge.rows, excluded.edge.rows, lag.Microseconds()), nil
		},
	})
}
