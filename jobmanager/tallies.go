package jobmanager

import (
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file turns the cumulative counters in the reports of a job into windows, each with what its operators have
// counted between two checkpoints. Findings about data are derived from them.
//
// Reports do not keep step with barriers, so a window is exact only to a second. Rows that a restart reads again count
// again.

// A Window has what the operators of a job have counted since the window before.
type Window struct {
	Job       dataflow.JobID
	Operators map[dataflow.OperatorID]*Counted
	// Behind says that a source had a backlog, or that a task manager has not reported.
	Behind bool
}

// Counted is the part of one operator in a Window.
type Counted struct {
	In, Out int64
	Counts  map[string]int64 // its metrics and its tallies
}

// longestWindow ends a window of a job whose checkpoints are rare or do not complete.
const longestWindow = 5 * time.Minute

// An openWindow collects the next Window of a job. The lock of its statusView guards it.
type openWindow struct {
	Window
	began time.Time      // when the first row was counted; zero if none was
	epoch dataflow.Epoch // the newest complete one when the window before was taken
}

// add adds the difference of two reports of a node.
func (w *openWindow) add(now, before control.Report, at time.Time) {
	type key struct {
		dataflow.SubtaskID
		dataflow.OperatorID
	}
	last := make(map[key]*control.OperatorReport, len(before.Operators))
	for i := range before.Operators {
		o := &before.Operators[i]
		last[key{o.Subtask, o.Operator}] = o
	}
	for i := range now.Operators {
		o := &now.Operators[i]
		was := last[key{o.Subtask, o.Operator}]
		if was == nil || was.In > o.In || was.Out > o.Out { // its region has restarted
			was = new(control.OperatorReport)
		}
		if o.In == was.In && o.Out == was.Out && maps.Equal(o.Counts, was.Counts) && maps.Equal(o.Tallies, was.Tallies) {
			continue
		}
		if w.began.IsZero() {
			w.began, w.Operators = at, map[dataflow.OperatorID]*Counted{}
		}
		sum := w.Operators[o.Operator]
		if sum == nil {
			sum = &Counted{Counts: map[string]int64{}}
			w.Operators[o.Operator] = sum
		}
		sum.In, sum.Out = sum.In+o.In-was.In, sum.Out+o.Out-was.Out
		for name, n := range o.Counts {
			sum.Counts[name] += max(0, n-was.Counts[name])
		}
		for name, n := range o.Tallies {
			sum.Counts[name] += max(0, n-was.Tallies[name])
		}
		w.Behind = w.Behind || o.Backlog || o.Early
	}
}

// TakeWindows returns the windows that have ended since the last call. A job without new rows has none.
func (m *Manager) TakeWindows() (all []Window) {
	m.mu.Lock()
	views := maps.Clone(m.mu.views)
	m.mu.Unlock()
	now := m.opts.Clock.Now()
	for _, id := range slices.Sorted(maps.Keys(views)) {
		w, ok := views[id].takeWindow(now)
		if ok {
			w.Job = id
			all = append(all, w)
		}
	}
	return all
}

func (v *statusView) takeWindow(now time.Time) (w Window, ok bool) {
	v.mu.Lock()
	defer v.mu.Unlock()
	open := &v.window
	if open.began.IsZero() {
		return w, false
	}
	var epoch dataflow.Epoch
	for _, s := range v.stats {
		if s.Status == "completed" || s.Status == "finished" {
			epoch = max(epoch, s.Epoch)
		}
	}
	// The report of a job's last rows may follow their checkpoint, and then it skips the next one or has ended.
	if epoch == open.epoch && v.idleAsOf.Before(open.began) && v.placed != nil && now.Sub(open.began) < longestWindow {
		return w, false
	}
	w, *open = open.Window, openWindow{epoch: epoch}
	w.Behind = w.Behind || len(v.silentNodes(now)) > 0 || v.halted != ""
	for _, r := range v.reports {
		for i := range r.now.Operators {
			o, read := &r.now.Operators[i], int64(0)
			if c := w.Operators[o.Operator]; c != nil {
				read = c.Out
			}
			w.Behind = w.Behind || o.Outside != "" || o.Lag > max(read, largeLag) && !r.now.AwaitsRound(o)
		}
	}
	return w, true
}
