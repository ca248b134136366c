package minicluster

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/journal"
)

// Disasters strike the Raft log. It is lost or replaced by an older copy, and the cluster that had it
// either dies or runs on beside its successor, with workers of its own.

// disasterEvery returns how many steps lie between two disasters, on average.
func (s *sim) disasterEvery() int {
	if s.drowsy && s.jm.job.Phase == fsm.Initializing {
		return 30
	}
	return 300
}

func (m *manager) newJournals() *journal.Cluster {
	s := m.s
	return journal.New(journal.Options{
		Store: disk{s.store, m.p}, Backoff: m.objectsOf().Backoff(),
		Append: func(_ context.Context, c fsm.Command) error {
			if c.Inherit != nil {
				s.inherits(c.Inherit)
			}
			return m.append(c).Err
		},
		Look: func(f func(*fsm.Machine)) { f(m.machine) },
		Now:  func() time.Time { return clock(s.now) },
		Random: func() string {
			s.uuids++
			return fmt.Sprint("random-", s.uuids)
		},
	})
}

// inherits sees a log take a pipeline from the store.
func (s *sim) inherits(c *fsm.Inherit) {
	s.stats.Inherited++
	if s.check.observer == nil {
		s.violate("the log has lost nothing, but takes pipeline %s from the store", c.Pipeline.Name)
	}
	if s.without == EpochsSkipped {
		c.Pipeline.Epoch = c.Pipeline.Completed
	}
	for _, m := range s.rivals {
		m.barWriters()
		if j := m.machine.Job(m.job.ID); m.log.mayStart == 0 {
			if m.log.mayStart = j.Attempt; j.Phase != fsm.Initializing {
				m.log.mayStart++
			}
		}
	}
}

// claim is what a new leader does before it drives a job. After a disaster, the operator runs weir recover
// if the cluster refuses the pipeline.
func (m *manager) claim(p dataflow.Pipeline) error {
	owner := m.journals.Pipeline(p)
	err := owner.Claim(m.s.ctx)
	if errors.Is(err, fsm.ErrNotOwner) && m.s.check.observer != nil {
		err = owner.TakeOver(m.s.ctx, func(*journal.History) error { return nil })
	}
	if errors.Is(err, fsm.ErrNotOwner) {
		m.s.violate("%s: %v", m.p.name, err)
	}
	return err
}

// record carries out a Record.
func (m *manager) record(e job.Record) job.Event {
	m.idle.resting = m.idle.resting && e.Why != job.BeforeWrite
	if slices.Contains(skipped[m.s.without], e.Why) {
		return job.Done{ID: e.ID}
	}
	err := m.journals.Pipeline(m.job.Pipeline).Record(m.s.ctx)
	m.s.tracef("%s records before %s: %v", m.p.name, e.Why, err)
	return job.Done{ID: e.ID, Err: m.fenced(err)}
}

// skipped are the Records that are left out without a cure.
var skipped = map[Cure][]job.Purpose{
	CommitWaits: {job.BeforeCommit}, FinishWaits: {job.BeforeFinish}, DeployWaits: {job.BeforeDeploy},
	StartWaits: {job.BeforeStart}, SweepWaits: {job.BeforeSweep, job.BeforeReply}, WriteWaits: {job.BeforeWrite},
}

// fenced sees the outcome of a write to the journal.
func (m *manager) fenced(err error) error {
	switch {
	case !errors.Is(err, fsm.ErrNotOwner):
	case m.s.without == OwnerFenced:
		return nil
	case m.log == m.s.log:
		m.s.violate("%s is of the newest cluster, and loses its pipeline: %v", m.p.name, err)
	default:
		m.s.stats.Fenced++
	}
	return err
}

// tend is what a job manager does for its journals once per lease.
func (m *manager) tend() {
	err := m.journals.Pipeline(m.job.Pipeline).Tend(m.s.ctx, 8*leaseMax*time.Microsecond)
	if errors.Is(m.fenced(err), fsm.ErrNotOwner) {
		m.inbox = append(m.inbox, job.Fenced{Err: err})
	}
}

// disaster gives the next leader another log.
func (s *sim) disaster() {
	old, leader := s.log, s.jm
	s.log = new(raftLog)
	if s.r.IntN(2) == 0 {
		s.log.entries = slices.Clone(old.entries[:len(old.entries)-s.r.IntN(min(len(old.entries), 40))])
		s.stats.OlderLogs++
	} else {
		s.stats.LostLogs++
	}
	s.tracef("DISASTER: the next cluster has %d of %d entries", len(s.log.entries), len(old.entries))
	for _, m := range slices.Clone(s.former) {
		s.died(m.p)
	}
	if s.r.IntN(2) == 0 {
		s.died(leader.p)
		for _, w := range s.workers {
			if w.log == old {
				w.log = s.log
			}
		}
		return
	}
	s.tracef("%s runs on", leader.p.name)
	s.stats.Rivals++
	s.jm, s.jmAt, s.rivals = nil, s.now+int64(s.lease()), append(s.rivals, leader)
	for range s.shape.workers {
		s.workers = append(s.workers, s.newWorker(s.log))
	}
	s.after(4*leaseMax+4*s.lease(), func() { s.shutDown(leader) })
}

// shutDown ends a cluster that has a successor.
func (s *sim) shutDown(leader *manager) {
	if !leader.p.dead {
		s.died(leader.p)
	}
	for i, w := range s.workers {
		if w.log == leader.log {
			s.died(w.p)
			s.workers[i].p.dead = true
		}
	}
	s.workers = slices.DeleteFunc(s.workers, func(w *worker) bool { return w.log == leader.log })
}
