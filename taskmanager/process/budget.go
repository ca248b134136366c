package process

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// budgetShares divides one state budget over the keyed subtasks that run, in whatever
// process they do.
type budgetShares struct {
	budget int64 // bytes
	keyed  map[control.To]int64
}

// add counts the keyed subtasks of an attempt.
func (s *budgetShares) add(d control.Deploy) {
	if s.keyed == nil {
		s.keyed = map[control.To]int64{}
	}
	s.keyed[d.To] = int64(d.Keyed())
}

// remove forgets an attempt.
func (s *budgetShares) remove(to control.To) { delete(s.keyed, to) }

// removeJob forgets all attempts of a job.
func (s *budgetShares) removeJob(job dataflow.JobID) {
	for to := range s.keyed {
		if to.Job == job {
			delete(s.keyed, to)
		}
	}
}

// has reports whether an attempt of a job is counted, which every one is that runs on this node.
func (s *budgetShares) has(job dataflow.JobID) bool {
	for to := range s.keyed {
		if to.Job == job {
			return true
		}
	}
	return false
}

// of returns the bytes for the attempts of the jobs that in says; all of the budget
// as long as nothing keyed runs.
func (s *budgetShares) of(in func(dataflow.JobID) bool) int64 {
	var here, all int64
	for to, n := range s.keyed {
		all += n
		if in(to.Job) {
			here += n
		}
	}
	if all == 0 {
		return s.budget
	}
	return s.budget / all * here
}

// distributeBudget tells every process its share. w.mu is held.
func (w *Workers) distributeBudget() {
	for job, p := range w.byJob {
		share := w.opts.Limits.stateBudget(w.shares.of(func(j dataflow.JobID) bool { return j == job }))
		if share != p.share {
			p.share = share
			p.budget.Put(share)
		}
	}
	w.local.SetStateBudget(w.shares.of(func(j dataflow.JobID) bool { return w.byJob[j] == nil }))
}

// handleLocalStopped hears from this process's task manager that an attempt is over.
func (w *Workers) handleLocalStopped(to control.To) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.releaseShare(to, nil)
	w.distributeBudget()
}

// Up returns the way up for the task manager of this process: its messages pass, and w
// hears which attempts are over.
func (w *Workers) Up() control.Link { return localUplink{w} }

type localUplink struct{ w *Workers }

func (l localUplink) Send(m control.Message) {
	if s, ok := m.(control.Stopped); ok {
		l.w.handleLocalStopped(s.To)
	}
	l.w.opts.Up.Send(m)
}
