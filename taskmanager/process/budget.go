package process

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file divides a node's memory for keyed state among its processes: the workers, and the task manager's own
// process. Each gets a share in proportion to the keyed subtasks that it runs, and is told its new share whenever an
// attempt starts or stops.
//
// Invariant: while any keyed subtask runs, the shares add up to at most the budget.

// budgetShares counts the keyed subtasks of every attempt on the node.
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

// has reports whether a job has an attempt on this node. Attempts without keyed subtasks are listed too.
func (s *budgetShares) has(job dataflow.JobID) bool {
	for to := range s.keyed {
		if to.Job == job {
			return true
		}
	}
	return false
}

// of returns the bytes for the jobs that in selects. While no keyed subtask runs, that is the whole budget.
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

// distributeBudget sends every process its share. w.mu is held.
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

// handleLocalStopped redistributes the budget after an attempt in this process has stopped.
func (w *Workers) handleLocalStopped(to control.To) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.releaseShare(to, nil)
	w.distributeBudget()
}

// Up returns the link to the job manager for the task manager of this process. It forwards all messages, and lets w see
// which attempts have stopped.
func (w *Workers) Up() control.Link { return localUplink{w} }

type localUplink struct{ w *Workers }

func (l localUplink) Send(m control.Message) {
	if s, ok := m.(control.Stopped); ok {
		l.w.handleLocalStopped(s.To)
	}
	l.w.opts.Up.Send(m)
}
