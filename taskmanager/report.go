package taskmanager

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/actors"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/tally"
	"github.com/weirstream/weir/internal/control"
)

// This file builds the metrics report that an attempt sends to the job manager every second: row counts, watermarks,
// lag, memory, and the busy and backpressured shares of time, like Flink's busyTimeMsPerSecond and
// backPressuredTimeMsPerSecond.
//
// Row counts are cumulative, so a lost report loses none. Shares of time are computed over the interval since the
// previous sample and are always between 0 and 1. report_pace.go suppresses the reports of idle attempts.

// A timeSample holds a subtask's cumulative time counters at one moment.
type timeSample struct {
	busy, blocked, all int64
	at                 time.Duration          // of the monotonic clock
	operators          []actors.OperatorStats // nil: there was no report
}

// operatorShares returns the fractions of the time since the sample was in which operator i was working and was
// saturated. The elapsed time is also taken from the clock, because a subtask updates its counters only between turns,
// and a turn may be long.
func (now timeSample) operatorShares(i int, was timeSample) (working, saturated float64) {
	o, elapsed := now.operators[i], now.all-was.all
	if i < len(was.operators) {
		o.Worked, o.Saturated = o.Worked-was.operators[i].Worked, o.Saturated-was.operators[i].Saturated
		elapsed = max(elapsed, int64(now.at-was.at))
	}
	return share(o.Worked, elapsed), share(o.Saturated, elapsed)
}

// report collects the attempt's metrics and sends them to the job manager.
func (a *attempt) report() {
	at, messages := a.m.opts.Clock.Monotonic(), int64(0)
	for _, live := range a.live.All() {
		messages += live.Messages()
	}
	if len(a.live.All()) == 0 || !a.pace.shouldCollect(at, messages) {
		return
	}
	var stats []actors.SubtaskStats
	for _, live := range a.live.Live() {
		stats = append(stats, live.Snapshot()...)
	}
	r := control.Report{To: a.deploy.To, At: a.m.opts.Clock.Now(), Tables: a.tables.Report()}
	operators := 0
	for i := range stats {
		operators += len(stats[i].Operators)
	}
	r.Operators = slices.Grow(r.Operators, operators)
	for _, s := range stats {
		now := timeSample{s.Busy, s.Blocked, s.Busy + s.Blocked + s.Idle, a.m.opts.Clock.Monotonic(), s.Operators}
		was := a.lastTimes[s.Subtask]
		a.lastTimes[s.Subtask] = now
		busy, held := share(now.busy-was.busy, now.all-was.all), share(now.blocked-was.blocked, now.all-was.all)
		for i, o := range s.Operators {
			op := control.OperatorReport{Operator: o.Operator, Subtask: s.Subtask, In: o.RowsIn, Out: o.RowsOut, Waiting: o.Waiting, Watermark: o.Watermark, HeldBy: o.HeldBy, Awaits: o.Awaits, Idle: o.Idle, Early: o.Early, HotKey: o.HotKey, HotShare: o.HotShare, Busy: busy, Held: held, Lag: -1}
			op.Working, op.Saturated = now.operatorShares(i, was)
			op.Memory = a.memory.Operator(string(o.Operator), s.Subtask.Index).Bytes()
			op.Barrier = s.Barrier
			op.Counts, op.Tallies = tally.Split(o.Counts)
			if o.Timer != dataflow.MaxTime {
				op.Timer = o.Timer
			}
			// Metrics of the whole subtask are reported with the first operator of its chain.
			if i == 0 {
				op.Backlog, op.Loading = s.Backlog, s.Loading
				op.Lag, op.Outside, op.State, op.Dirty = s.Lag, s.Outside, s.Memory, s.Dirty
				op.Splits = s.Splits
			}
			op.Outside = cmp.Or(op.Outside, o.Failing)
			r.Operators = append(r.Operators, op)
		}
		r.Edges = append(r.Edges, edgeReports(s, held)...)
		if s.Sample != nil {
			r.Samples = append(r.Samples, control.Sample{ID: s.Sample.ID, Rows: s.Sample.Rows})
		}
	}
	if !a.pace.shouldSend(at, &r) {
		return
	}
	// These two are deltas, so they are reset only for a report that is really sent.
	r.StoreWrites, r.StoreReads = a.requests.Writes.Swap(0), a.requests.Reads.Swap(0)
	a.send(r)
}

// sendTables reports table versions that were committed or read, without waiting for the next report.
func (a *attempt) sendTables() {
	changes := a.tables.Changes()
	if changes != nil {
		a.send(control.TablesChanged{To: a.deploy.To, Tables: *changes})
	}
}

func edgeReports(s actors.SubtaskStats, held float64) (out []control.EdgeReport) {
	for _, e := range s.Outputs {
		out = append(out, control.EdgeReport{Edge: e.Edge, From: s.Subtask, Rows: e.Rows, Bytes: e.Bytes, Held: held, Waiting: e.Waiting})
	}
	for _, e := range s.Inputs {
		out = append(out, control.EdgeReport{Edge: e.Edge, From: s.Subtask, Waiting: e.Waiting})
	}
	return out
}

func share(part, all int64) float64 {
	if all <= 0 {
		return 0
	}
	return min(1, max(0, float64(part)/float64(all)))
}
