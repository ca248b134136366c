package jobmanager

import (
	"context"
	"crypto/rand"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/journal"
)

// This file decides which pipelines this cluster may run. Each pipeline has a journal in the checkpoint store (package
// journal), which names its owner and has a copy of its state. Several clusters may share a store, and a Raft log may
// be lost or restored from an old backup, so the log alone cannot tell.
//
// A new leader claims the journals of its live jobs, and compares all other journals with its log in the background. It
// then checks periodically that it still owns them. A submission claims its pipeline's journal first.
//
// Invariants:
//   - A new leader resumes a job on its own only after it has claimed the journal. If the store is unavailable, the job
//     waits. If another cluster owns the pipeline, the job fails.
//   - A pipeline is taken from another cluster only at a user's request, and only if the submission is otherwise valid.

const (
	// maxConcurrentClaims is how many journals a leader reads at a time.
	maxConcurrentClaims = 16
	// claimRetry is the pause before a claim that failed is repeated.
	claimRetry = time.Second
	// idleCheckLeases is how many leases lie between two reads of an idle job's journal, up to one minute.
	idleCheckLeases = 8
)

func (m *Manager) newJournals() *journal.Cluster {
	return journal.New(journal.Options{
		Store: m.opts.Store, Backoff: m.objects().Backoff(), Now: m.opts.Clock.Now, Random: rand.Text,
		Append: func(ctx context.Context, c fsm.Command) error {
			if c.Inherit != nil { // a caller that gives up must not leave an inherited job without a driver
				ctx = m.ctx
			}
			return m.append(ctx, c).Err
		},
		Look: func(f func(*fsm.Machine)) { read(m.machine, func(m *fsm.Machine) any { f(m); return nil }) },
	})
}

// Journals returns the journals in the checkpoint store.
func (m *Manager) Journals() *journal.Cluster { return m.journals }

// resumeAll resumes the live jobs of the log. Those whose journals cannot be claimed yet are retried in the background.
func (m *Manager) resumeAll() {
	if err := m.journals.Identify(m.ctx); err != nil {
		m.opts.Log.Warn("the cluster has no identity yet", "err", err)
	}
	var live []dataflow.Pipeline
	for _, j := range m.machine.jobs() {
		if !j.Phase.Terminal() {
			live = append(live, j.Pipeline)
		}
	}
	waiting := tryEach(live, m.resume)
	m.background(func() { m.retryEach(waiting, m.resume) })
	m.background(func() { m.checkOtherJournals(live) })
	m.background(m.tendJournals)
}

// background runs f on a goroutine that Close waits for.
func (m *Manager) background(f func()) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if !m.mu.closed {
		m.wg.Go(f)
	}
}

// tryEach calls f concurrently for pipelines, and returns those for which it failed.
func tryEach(names []dataflow.Pipeline, f func(dataflow.Pipeline) error) (failed []dataflow.Pipeline) {
	errs := make([]error, len(names))
	var g errgroup.Group
	g.SetLimit(maxConcurrentClaims)
	for i, name := range names {
		g.Go(func() error {
			errs[i] = f(name)
			return nil
		})
	}
	_ = g.Wait() // errs has the outcomes
	for i, name := range names {
		if errs[i] != nil {
			failed = append(failed, name)
		}
	}
	return failed
}

// retryEach calls f for pipelines, with pauses, until it has succeeded for each.
func (m *Manager) retryEach(names []dataflow.Pipeline, f func(dataflow.Pipeline) error) {
	for len(names) > 0 && clock.Sleep(m.ctx, m.opts.Clock, claimRetry) == nil {
		names = tryEach(names, f)
	}
}

// resume claims the journal of a pipeline that had a live job when this job manager was elected, and
// continues the job that is live afterwards.
func (m *Manager) resume(name dataflow.Pipeline) error {
	err := m.journals.Pipeline(name).Claim(m.ctx)
	switch j := m.Live(name); {
	case j == nil:
		return nil
	case errors.Is(err, fsm.ErrNotOwner):
		m.opts.Log.Error("the job is not resumed", "job", j.ID, "pipeline", name, "reason", err)
		return m.append(m.ctx, fsm.Command{Phase: &fsm.SetPhase{Job: j.ID, Phase: fsm.Failed, Reason: err.Error(), Keep: m.opts.KeepJobs}}).Err
	case err != nil:
		m.showJournalWait(j, err)
		return err
	default:
		return m.startUnlessHeld(j)
	}
}

// startUnlessHeld starts the driver of a live job, unless the job must stay suspended.
func (m *Manager) startUnlessHeld(j *fsm.Job) error {
	switch {
	case m.staysSuspended(j):
	case m.opts.Held == nil || j.Phase == fsm.Cancelling || !m.opts.Held(j.Pipeline):
		m.startDriver(j)
	case j.Phase != fsm.Suspended: // it is to be held, but its last job manager was killed before it could suspend it
		return m.append(m.ctx, fsm.Command{Phase: &fsm.SetPhase{Job: j.ID, Phase: fsm.Suspended}}).Err
	}
	return nil
}

// checkJournal compares a pipeline with its journal, and continues a job that only the journal had.
func (m *Manager) checkJournal(name dataflow.Pipeline) error {
	inherited, err := m.journals.Pipeline(name).Check(m.ctx)
	j := m.Live(name)
	if inherited && j != nil {
		return m.startUnlessHeld(j)
	}
	return err
}

// showJournalWait makes a job's status say why it has no driver.
func (m *Manager) showJournalWait(j *fsm.Job, err error) {
	m.mu.Lock()
	defer m.mu.Unlock()
	if m.mu.drivers[j.ID] != nil || m.ctx.Err() != nil {
		return
	}
	if m.mu.views[j.ID] == nil {
		m.opts.Log.Warn("the job waits for its journal in the checkpoint store", "job", j.ID, "pipeline", j.Pipeline, "err", err)
	}
	m.mu.views[j.ID] = &statusView{
		halted: "it is not resumed until its journal in the checkpoint store can be read and written: " + err.Error(),
	}
}

// checkOtherJournals checks the pipelines that were not resumed. If the log is an old copy, their journals have jobs
// that were submitted later.
func (m *Manager) checkOtherJournals(resumed []dataflow.Pipeline) {
	stored, err := m.journals.Names(m.ctx)
	for err != nil && clock.Sleep(m.ctx, m.opts.Clock, claimRetry) == nil {
		stored, err = m.journals.Names(m.ctx)
	}
	names := slices.Compact(slices.Sorted(slices.Values(slices.Concat(stored, read(m.machine, (*fsm.Machine).Names)))))
	names = slices.DeleteFunc(names, func(name dataflow.Pipeline) bool { return slices.Contains(resumed, name) })
	check := func(name dataflow.Pipeline) error {
		if err := m.checkJournal(name); !errors.Is(err, fsm.ErrNotOwner) {
			return err
		}
		return nil
	}
	failed := tryEach(names, check)
	if len(failed) > 0 && m.ctx.Err() == nil {
		m.opts.Log.Warn("journals in the checkpoint store cannot be compared with the Raft log yet", "pipelines", failed)
	}
	m.retryEach(failed, check)
}

// tendJournals does the periodic maintenance of all journals. It is how a job that takes no checkpoints notices that
// another cluster has taken its pipeline over.
func (m *Manager) tendJournals() {
	quiet := min(idleCheckLeases*m.opts.Lease, time.Minute)
	for clock.Sleep(m.ctx, m.opts.Clock, clock.InStep(m.opts.Clock, m.opts.Lease)) == nil {
		var g errgroup.Group
		g.SetLimit(maxConcurrentClaims)
		for _, owner := range m.journals.Owners() {
			g.Go(func() error {
				if err := owner.Tend(m.countRequests(owner.Name()), quiet); errors.Is(err, fsm.ErrNotOwner) {
					m.notifyDriver(owner.Name(), job.Fenced{Err: err})
				} else if err != nil {
					m.notifyDriver(owner.Name(), job.Unverified{})
				}
				return nil
			})
		}
		_ = g.Wait() // the drivers have the errors
	}
}

// notifyDriver gives an event to the driver of a pipeline's live job, if there is one.
func (m *Manager) notifyDriver(name dataflow.Pipeline, ev job.Event) {
	j := m.Live(name)
	if j != nil {
		d, err := m.driver(j.ID)
		if err == nil {
			d.inbox.Put(ev)
		}
	}
}

// writeJournal writes a user's change to the journal before the request returns. A failure is only logged: the change
// is in the Raft log, and tendJournals tries again.
func (m *Manager) writeJournal(ctx context.Context, name dataflow.Pipeline) {
	if err := m.journals.Pipeline(name).Record(ctx); err != nil {
		m.opts.Log.Warn("a change is not in the checkpoint store yet", "pipeline", name, "err", err)
	}
}

// claimPipeline makes this cluster the owner of a submission's pipeline, and returns the command that validate builds
// for it. If validate fails, the pipeline stays with its owner.
func (m *Manager) claimPipeline(
	ctx context.Context, s *Submission, validate func(*fsm.Pipeline) (*fsm.Submit, error),
) (*fsm.Submit, error) {
	owner, live := m.journals.Pipeline(s.Pipeline), m.Live(s.Pipeline)
	err := m.checkJournal(s.Pipeline)
	from, foreign := errors.AsType[*journal.History](err)
	if foreign && live == nil && s.takesOver(from) {
		err = m.takeOver(ctx, owner, s, validate)
	}
	if err != nil {
		return nil, err
	}
	submit, err := validate(m.machine.pipeline(s.Pipeline))
	if err != nil {
		return nil, err
	}
	return submit, owner.Claim(ctx)
}

// takeOver takes a pipeline from another cluster. It validates the submission against that cluster's history first, so
// that a submission which would be refused does not stop the other cluster's job.
func (m *Manager) takeOver(
	ctx context.Context, owner *journal.Owner, s *Submission, validate func(*fsm.Pipeline) (*fsm.Submit, error),
) error {
	var from string
	err := owner.TakeOver(ctx, func(h *journal.History) error {
		from = h.Cluster
		if !s.takesOver(h) {
			return h
		}
		s.tookOver = true
		h.End(fsm.Canceled, "this cluster took the pipeline over from cluster "+h.Cluster)
		submit, err := validate(h.Pipeline)
		if err != nil {
			return err
		}
		return h.Pipeline.Refuses(submit)
	})
	if err == nil {
		m.opts.Log.Warn("this cluster has taken a pipeline over", "pipeline", s.Pipeline, "from_cluster", from)
	}
	return err
}

// takesOver reports whether a submission clearly asks to continue another cluster's pipeline. --take-over does, and so
// does restoring one of that pipeline's own epochs. Any other explicit start does only if it stops no live job.
func (s *Submission) takesOver(h *journal.History) bool {
	namesStart := s.Fresh || s.Restore != ""
	if h.Unsure != 0 && !namesStart {
		return false
	}
	_, ownEpoch := checkpoint.EpochOf(s.Pipeline, s.Restore+"/")
	return s.TakeOver || ownEpoch || namesStart && !h.Live()
}

// Recover takes a pipeline over from the cluster that owns it, and resumes its live job. accept is as
// for journal.Owner.TakeOver.
func (m *Manager) Recover(ctx context.Context, name dataflow.Pipeline, accept func(*journal.History) error) error {
	j := m.Live(name)
	if j != nil {
		return fmt.Errorf("this cluster still has the live job %s for it: cancel that job, and try again", j.ID)
	}
	if err := m.journals.Pipeline(name).TakeOver(ctx, accept); err != nil {
		return err
	}
	j = m.Live(name)
	if j != nil && !m.staysSuspended(j) {
		m.startDriver(j)
	}
	return nil
}
