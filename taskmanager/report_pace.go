package taskmanager

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// This file suppresses the metrics reports of an idle attempt, which would otherwise be most of its CPU time. An
// attempt counts as idle from a Probe, the job manager's question whether a checkpoint can be skipped, until anything
// else happens.
//
// Invariants:
//   - The attempt goes silent only after two equal reports, so the rates that the job manager computes are zero.
//   - The last report announces the silence in Report.Next, and the attempt reports again before that time is over.
//   - Any activity resets the state, so the next tick sends a report.

const (
	// idleReportEvery is how often an idle attempt repeats a report that has not changed.
	idleReportEvery = time.Minute
	// idleCollectEvery is how often it collects its metrics while no subtask gets a message. Connectors can change some
	// of them, such as the server that they wait for, without waking their subtask.
	idleCollectEvery = 10 * time.Second
)

// A reportPace decides which reports to collect and send. Its zero value sends all.
type reportPace struct {
	// idle is true from a Probe until anything else happens. A job manager that sends probes is new enough to
	// understand Report.Next.
	idle bool

	last            control.Report // the metrics of the last report that was sent while idle
	silent          bool           // that report announced silence
	sent, collected time.Duration  // of the monotonic clock
	messages        int64          // how many the subtasks had received at the last collection
}

// observe resets the pace at any event that is a sign of activity.
func (p *reportPace) observe(ev decide.Event) {
	switch ev := ev.(type) {
	case decide.Repeat:
		return
	case decide.Probed:
		if !ev.Changed {
			return
		}
	case decide.Message:
		switch ev.Message.(type) {
		case control.Probe:
			p.idle = true
			return
		case control.Notice:
			return
		}
	}
	*p = reportPace{}
}

// shouldCollect reports whether metrics are to be collected now, and if so records that they were.
func (p *reportPace) shouldCollect(now time.Duration, messages int64) bool {
	if p.silent && messages == p.messages && now-p.collected < idleCollectEvery && !p.isRepeatDue(now) {
		return false
	}
	p.collected, p.messages = now, messages
	return true
}

// isRepeatDue reports whether this is the last tick before the announced silence ends.
func (p *reportPace) isRepeatDue(now time.Duration) bool {
	return now-p.sent > idleReportEvery-reportEvery/2
}

// shouldSend reports whether a report is to be sent, and sets its Next.
func (p *reportPace) shouldSend(now time.Duration, r *control.Report) bool {
	if !p.idle {
		return true
	}
	figures := comparableMetrics(*r)
	// An attempt whose sources lag is never silent, even if the lag is constant.
	lags := slices.ContainsFunc(r.Operators, func(o control.OperatorReport) bool { return o.Lag > 0 })
	same := !lags && reflect.DeepEqual(figures, p.last)
	if same && p.silent && !p.isRepeatDue(now) {
		return false
	}
	p.last, p.silent, p.sent = figures, same, now
	if same {
		r.Next = idleReportEvery
	}
	return true
}

// comparableMetrics returns a copy of a report without the fields that change even while nothing happens.
func comparableMetrics(r control.Report) control.Report {
	r.At, r.Operators = time.Time{}, slices.Clone(r.Operators)
	for i := range r.Operators {
		r.Operators[i].Busy, r.Operators[i].Working = 0, 0
	}
	return r
}
