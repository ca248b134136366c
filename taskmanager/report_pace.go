package taskmanager

import (
	"reflect"
	"slices"
	"time"

	"github.com/weirstream/weir/internal/control"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

const (
	// idleReportEvery is how often an idle attempt repeats a report that has not changed.
	idleReportEvery = time.Minute
	// idleCollectEvery is how often it collects its figures while no subtask gets a message. Connectors can change
	// some of them, such as the server that they wait for, without waking their subtask.
	idleCollectEvery = 10 * time.Second
)

// A reportPace leaves out the reports of an idle attempt that say nothing new. They would be most of its CPU time.
type reportPace struct {
	// idle is true from a Probe until anything else happens. A job manager that probes knows Report.Next.
	idle bool

	last            control.Report // the figures of the last report that was sent while idle
	silent          bool           // that report had Next
	sent, collected time.Duration  // of the monotonic clock
	messages        int64          // that the subtasks had got when the figures were collected
}

// observe takes note of an event of the attempt.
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

// shouldCollect reports whether the figures are to be collected now.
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

// shouldSend reports whether a report is to be sent, and sets its Next. Silence begins after two equal reports, so that the
// job manager's rates are zero.
func (p *reportPace) shouldSend(now time.Duration, r *control.Report) bool {
	if !p.idle {
		return true
	}
	figures := comparableMetrics(*r)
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

// comparableMetrics returns a copy of a report without what differs from one moment to the next.
func comparableMetrics(r control.Report) control.Report {
	r.At, r.Operators = time.Time{}, slices.Clone(r.Operators)
	for i := range r.Operators {
		r.Operators[i].Busy, r.Operators[i].Working = 0, 0
	}
	return r
}
