package subtask

import (
	"math"

	"github.com/weirstream/weir/dataflow"
)

// This file bounds the rows in flight by the time that it takes to process them, like Flink's buffer debloating. An
// aligned checkpoint barrier waits behind every row that a source has read or a channel has delivered. With the
// bound, checkpoints stay fast under backpressure.
//
// Each operator has a limit: the number of input rows that it and everything downstream can process within drainNanos
// (0.3 s). That is the lowest of its own drainMeter and the limits of its consumers, each converted to input rows by
// the recent ratio of input to output. The limit of a channel is the credit that its receiver grants, so limits
// travel upstream across exchanges and processes. For example, a filter that passes 1 row in 10 to a sink with a
// limit of 3 has a limit of at most 30.
//
// The limit of the chain's first operator, the head, bounds the batches of a source and the credit of the inputs.
// Rows that no input row causes, such as those of timers and the results of asynchronous calls, are bounded by the
// room that Host.Room reports. Every limit is at least 1, so the job always makes progress.
//
// docs/rfc/20261230-rows-in-flight.md gives the reasons.

const (
	// unlimited is the limit of a consumer that holds nothing up.
	unlimited = math.MaxInt32

	// overdraftRows is the most that an operator may emit for a channel that has less credit. Without it, a
	// channel that gets no rows, and thus never more credit than for one, would force batches of one row.
	overdraftRows = 256

	// leastWindowRows keeps the shorter bounds of credit_window.go from cutting a slow operator's input down to a
	// single row, with which a sender could keep only one of its receivers busy.
	leastWindowRows = 8

	// recentRows is the least number of input rows over which ratios are taken.
	recentRows = 64

	// slowRate is the rate in rows a second below which a handover buffers no more than drainNanos of work.
	slowRate = 1000

	// fastSinkRate is the rate in rows a second from which a sink's rate is not worth recording.
	fastSinkRate = 100_000
)

// inflight is an operator's limit, and the measurements that it is computed from.
type inflight struct {
	meter    drainMeter
	limit    float64 // in input rows, at least 1, as of the last updateLimits
	recent   int64   // rows consumed lately; see decayRecentCounts
	emitted  int64   // rows emitted lately, on all ports
	stepping bool    // it is consuming rows
	timers   int     // how many timers may fire in one call
}

// updateLimits computes the limit of every operator, children first.
func (m *Machine) updateLimits() {
	if !m.bounded {
		return
	}
	for i := len(m.ops) - 1; i >= 0; i-- {
		o := m.ops[i]
		limit := o.ownLimit()
		for p := range o.outs {
			for _, c := range o.outs[p].to {
				limit = min(limit, c.inputLimit(o.recent))
			}
		}
		o.limit = max(1, limit)
	}
}

// ownLimit is the limit of the operator without its consumers. A sink that is not started yet cannot be
// measured, so its rate in the previous attempt counts.
func (o *op) ownLimit() float64 {
	switch {
	case o.cfg.Writer == nil || !o.m.standby:
		return o.meter.limit()
	case o.cfg.Rate > 0:
		return float64(o.cfg.Rate) * drainNanos / 1e9
	}
	return unlimited
}

// inInputRows converts the limit of a consumer, which got out rows while its producer consumed in rows.
func inInputRows(limit float64, in, out int64) float64 {
	if out == 0 {
		return unlimited
	}
	return limit * float64(in) / float64(out)
}

// inputLimit implements consumer.
func (o *op) inputLimit(in int64) float64 { return inInputRows(o.limit, in, o.recent) }

// inputLimit implements consumer. The tightest channel decides, except on a rebalancing edge, where any receiver can
// take a row.
func (e *out) inputLimit(in int64) float64 {
	tightest := float64(unlimited)
	var windows, rows int64
	for _, c := range e.chans {
		tightest = min(tightest, inInputRows(float64(c.send.Window()), in, c.recent))
		windows, rows = windows+c.send.Window(), rows+c.recent
	}
	if e.cfg.Exchange == dataflow.Rebalance {
		return inInputRows(float64(windows), in, rows)
	}
	return tightest
}

// decayRecentCounts halves the counts of recent rows until they cover only a few times the head's limit, so that ratios
// follow changes in the data.
func (m *Machine) decayRecentCounts() {
	head := m.ops[0]
	for head.recent > max(recentRows, 4*wholeRows(head.limit)) {
		for _, o := range m.ops {
			o.recent, o.emitted = o.recent/2, o.emitted/2
		}
		for _, in := range m.ins {
			in.recent /= 2
		}
		for _, c := range m.chans {
			c.recent /= 2
		}
	}
}

// wholeRows rounds a limit.
func wholeRows(limit float64) int64 { return max(1, int64(min(limit, unlimited)+0.5)) }

// horizon returns the number of recent output rows against which a consumer's share is measured. A consumer that gets
// 1 row in 100 lets the operator emit 100 rows, even if its own limit is lower. While the operator consumes rows, any
// such overdraft is harmless, because the next barrier waits for the output of those rows in any case.
func (o *op) horizon() int64 {
	switch {
	case !o.m.bounded:
		return 0
	case o.stepping || o.cfg.Source != nil:
		return math.MaxInt64
	}
	return o.emitted
}

// capRoom lowers the room that the operator offers its parent to its limit.
func (o *op) capRoom(room int, horizon int64) int {
	if !o.m.bounded || horizon == math.MaxInt64 {
		return room
	}
	return int(min(int64(room), max(wholeRows(o.limit), horizon/(o.recent+1))))
}

// overdraft returns the room of a channel. Only its credit in rows may be overdrawn, and only if there is some.
func (e *out) overdraft(c *outChan, horizon int64) int64 {
	left := e.creditLeft(c)
	if left == 0 || left >= overdraftRows {
		return left
	}
	_, bytes := c.send.Credit()
	return max(left, min(overdraftRows, horizon/(c.recent+1), bytes/max(1, e.rowBytes)))
}

// pollRows returns how many rows the source may read at once.
func (m *Machine) pollRows() int {
	if !m.bounded {
		return m.cfg.BatchRows
	}
	return int(min(int64(m.cfg.BatchRows), wholeRows(m.ops[0].limit)))
}

// windowRows returns the credit window of an input, in rows. Half of the head's limit is divided evenly among the
// inputs, and the other half by the rows that each has delivered lately.
func (m *Machine) windowRows(in *input) int64 {
	if !m.bounded {
		return m.window.Rows
	}
	head, share := m.ops[0], 1/float64(max(1, m.align.Live()))
	if head.recent > 0 {
		share = (share + min(1, float64(in.recent)/float64(head.recent))) / 2
	}
	return min(max(m.window.Rows, leastWindowRows), wholeRows(head.limit*share))
}

// timerBudget returns how many timers may fire in the next call.
func (o *op) timerBudget() int {
	if !o.m.bounded {
		return timersPerCall
	}
	return max(1, o.timers)
}

// adaptTimerBudget adapts the timer budget to the duration of the last call, since a barrier can pass only between
// two calls. It aims at calls of a quarter to a half of drainNanos.
func (o *op) adaptTimerBudget(nanos int64, done bool) {
	switch budget := o.timerBudget(); {
	case nanos > drainNanos/2:
		o.timers = int(int64(budget) * (drainNanos / 2) / nanos)
	case nanos < drainNanos/4 && !done:
		o.timers = min(timersPerCall, 2*budget)
	}
}

// sinkRate returns the rate of a slow sink for the checkpoint (dataflow.OpState.Rate), and otherwise 0.
func (o *op) sinkRate() int64 {
	switch rate := o.meter.perSecond(); {
	case o.cfg.Writer == nil || rate >= fastSinkRate:
		return 0
	case rate == 0:
		return o.cfg.Rate // not measured yet, so the restored rate is kept
	default:
		return wholeRows(rate)
	}
}

// handoverSpeed returns the rows a second that the subtask can process, for its successor (HandoverReport.Speed). The
// speed that credit_window.go measures leaves out calls, sinks and receivers, so the head's limit caps it.
func (m *Machine) handoverSpeed() float64 {
	speed, head := m.speed*1e9, m.ops[0]
	if !m.bounded || head.rowsIn == 0 {
		return speed
	}
	drained := head.limit * 1e9 / drainNanos
	if drained >= slowRate {
		drained = head.limit * 1e9 / windowNanos // fast receivers grant credit for that time only
	}
	if speed == 0 {
		return drained
	}
	return min(speed, drained)
}
