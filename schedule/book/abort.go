package book

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/schedule"
)

// TimeOut fails a run that has been active for longer than its DAG allows. Its unfinished tasks are skipped.
type TimeOut struct {
	Run      string `json:"run"`
	Admitted int64  `json:"admitted_us"` // as the run has it, unless it has been started again
}

func (s *State) timeOut(c *TimeOut, at int64) error {
	r, err := s.run(c.Run)
	if err != nil {
		return err
	}
	if r.Phase.Over() || r.Admitted != c.Admitted {
		return refuse("run %s has ended in time", c.Run)
	}
	r.Reason = "the run timed out after " + s.Definitions[r.Definition].Timeout.String()
	s.addCallback(r, Failed, "timed_out", at)
	s.abort(r, r.Reason, Skipped, at, func(*schedule.Task) bool { return true })
	s.end(r, Failed, at)
	return nil
}

// abort ends the unfinished instances of some tasks. Those that are running end in a given phase, and the others are
// skipped.
func (s *State) abort(r *Run, why string, running Phase, at int64, includes func(*schedule.Task) bool) {
	m := marking{Mark: &Mark{Phase: Failed}, s: s, run: r, def: s.Definitions[r.Definition], at: at, why: why}
	for i := range m.def.Tasks {
		if d := &m.def.Tasks[i]; includes(d) {
			m.set(d, func(t *Task) Phase {
				return cmp.Or(given(t.Phase.Over(), t.Phase), given(t.Phase == Running, running), Skipped)
			})
			if t := r.Tasks[d.Name]; slices.ContainsFunc(t.Items, func(x *Task) bool { return x.Phase == Failed }) {
				t.gather()
			}
		}
	}
}

// failIfDeadlocked fails a run whose unfinished tasks all wait, which they do for a task that is not part of the run.
func (s *State) failIfDeadlocked(r *Run, at int64) {
	absent := false
	for _, t := range r.Tasks {
		if t.Phase != Waiting && !t.Phase.Over() {
			return
		}
		absent = absent || t.Absent
	}
	if absent {
		r.Reason = "tasks wait for one whose start_date or end_date excludes it from this run"
		s.addCallback(r, Failed, "all_tasks_deadlocked", at)
		s.end(r, Failed, at)
	}
}

// countFailure pauses a DAG after too many failed runs in a row. A run that fails again counts once.
func (d *DAG) countFailure(r *Run, limit int) {
	switch {
	case limit == 0 || r.Phase == Succeeded:
		d.Failures = nil
	case r.Phase == Failed && !slices.Contains(d.Failures, r.ID):
		d.Failures = append(d.Failures[max(0, len(d.Failures)+1-limit):], r.ID)
		d.Paused = d.Paused || len(d.Failures) == limit
	}
}
