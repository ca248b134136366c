package jobmanager

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/rounds"
)

// This file connects the job manager with package rounds. A diamond is a set of materialized views in which one table
// reaches a view on several paths. Its jobs checkpoint in rounds, at agreed versions of their input tables, so that no
// view mixes two versions of one table (docs/rfc/20270101-rounds.md).
//
// The code here builds the graph of views from the Raft log, and asks a job for a checkpoint when its next round is
// ready. For a view that no running attempt reports on, it reads the result from the view's table, so that a stopped
// job or a new leader does not block the view's readers. diamonds_hook.go feeds in the events of running jobs.
//
// Invariants:
//   - Every change to the board goes through update, so a checkpoint that becomes due is always requested.
//   - Tables are never read while the lock is held.

// Views is what rounds need to know of the connectors of materialized views. Its methods are called concurrently.
type Views interface {
	// Describe returns the views of a graph, without I/O.
	Describe(g *dataflow.Graph) []rounds.View
	// Stored returns the newest version of a view, or nil if the table is gone or is no longer a view of the job. It has
	// Inputs only if its rows are those of the checkpoint with some commit handles.
	Stored(ctx context.Context, j *fsm.Job, sink dataflow.OperatorID, of []dataflow.CommitHandle) (*progress.Report, error)
}

// diamonds is the rounds.Board that all drivers share, with the graph of views from the Raft log.
type diamonds struct {
	m           *Manager
	leaderSince time.Time

	mu        sync.Mutex // guards the fields below, and is taken before the lock of the Replica
	board     rounds.Board
	enabled   bool         // the result of supported when the graph was loaded
	jobs      []rounds.Job // as the board has them
	described map[dataflow.JobID]jobViews
	running   map[dataflow.JobID]*driver
	reading   bool // the goroutine of scheduleViewReads is running
	readAgain bool // it must do another pass
}

// jobViews has the views of a job, except those that were dropped after it ended.
type jobViews struct {
	graphID *dataflow.Operator // its first operator: graphs are immutable, so the address identifies one
	views   []rounds.View
}

// update calls f with the lock held, and then asks for the checkpoints that have become due.
func (s *diamonds) update(f func()) {
	s.mu.Lock()
	defer s.mu.Unlock()
	f()
	for _, id := range s.board.TakeDue() {
		s.running[id].inbox.Put(job.InputRead{Round: true})
	}
}

// supported reports whether rounds are on. Only a test switches them off.
func (s *diamonds) supported() bool { return !failpoint.Off(failpoint.Rounds) }

// newestJobs returns the newest job of each pipeline. Ended jobs come first, in the order in which they ended.
func newestJobs(all []*fsm.Job) []*fsm.Job {
	end := func(j *fsm.Job) int {
		if j.Phase.Terminal() {
			return j.Ended
		}
		return math.MaxInt
	}
	slices.SortStableFunc(all, func(a, b *fsm.Job) int { return cmp.Compare(end(a), end(b)) })
	newest := map[dataflow.Pipeline]*fsm.Job{}
	for _, j := range all {
		newest[j.Pipeline] = j
	}
	return slices.DeleteFunc(all, func(j *fsm.Job) bool { return newest[j.Pipeline] != j })
}

// isFinal reports whether a job was ended for good, as far as its readers can tell.
func isFinal(j *fsm.Job) bool { return j.Phase == fsm.Canceled || j.Phase == fsm.Finished && j.Drain }

// describe returns the views in a graph of a job, or nil if the job takes no part in rounds. The jobs of DAG tasks run
// one after another, so they would never meet at one version, and would block their readers between runs. Jobs with a
// lease, which belong to scripts, are left out too.
func (s *diamonds) describe(j *fsm.Job, g *dataflow.Graph) []rounds.View {
	if j == nil || j.UntilIdle || j.Options.Lease != 0 {
		return nil
	}
	return s.m.opts.Views.Describe(g)
}

// hasGraph reports whether the board is up to date with the graph of a job. mu is held.
func (s *diamonds) hasGraph(id dataflow.JobID, g *dataflow.Graph) bool {
	return len(g.Operators) > 0 && s.described[id].graphID == &g.Operators[0] && s.enabled == s.supported()
}

// loadGraph gives the board the jobs of the log, if they have changed. mu is held.
func (s *diamonds) loadGraph() {
	var jobs []rounds.Job
	before := s.described
	s.enabled, s.described = s.supported(), map[dataflow.JobID]jobViews{}
	for _, j := range newestJobs(s.m.machine.jobs()) {
		d := before[j.ID]
		ops := j.Plan.Graph.Operators
		if len(ops) > 0 && d.graphID != &ops[0] {
			d = jobViews{&ops[0], s.describe(j, &j.Plan.Graph)}
		}
		if j.Phase.Terminal() { // another job may write the table of an INSERT now, so no reader waits for this one
			d.views = slices.DeleteFunc(slices.Clone(d.views), func(v rounds.View) bool { return v.Insert })
		}
		s.described[j.ID] = d
		switch {
		case len(d.views) == 0:
		case s.enabled:
			jobs = append(jobs, rounds.Job{ID: j.ID, Views: d.views, Final: isFinal(j)})
		default: // rounds are off, but the board must still track the job's attempt
			jobs = append(jobs, rounds.Job{ID: j.ID})
		}
	}
	if !reflect.DeepEqual(jobs, s.jobs) {
		s.jobs = jobs
		s.board.SetJobs(jobs)
	}
}

// deployTargets returns the initial targets for a deployment, which name its governed sources. The graph of a standby
// attempt is not in the log yet, so its diamonds are computed separately.
func (s *diamonds) deployTargets(d *control.Deploy) (targets progress.Targets) {
	g := &d.Plan.Graph
	s.update(func() {
		if !s.hasGraph(d.Job, g) {
			s.loadGraph()
		}
		if s.hasGraph(d.Job, g) {
			targets = s.board.Governed(d.Job)
			return
		}
		views := s.describe(s.m.machine.job(d.Job), g)
		if s.enabled && views != nil {
			others := slices.DeleteFunc(slices.Clone(s.jobs), func(j rounds.Job) bool { return j.ID == d.Job })
			targets = rounds.Governed(append(others, rounds.Job{ID: d.Job, Views: views}), d.Job)
		}
	})
	return targets
}

const (
	viewReadTimeout = 30 * time.Second // for reading the views of one job
	viewReadRetry   = 30 * time.Second // after a failure
)

// scheduleViewReads reads, in the background, the tables of the views whose results no running attempt reports. Calls
// during a pass cause one more pass. mu is held.
func (s *diamonds) scheduleViewReads() {
	s.readAgain = true
	if s.reading {
		return
	}
	s.reading = true
	again := func() (again bool) {
		s.update(func() { again, s.reading, s.readAgain = s.readAgain, s.readAgain, false })
		return again
	}
	s.m.wg.Go(func() {
		for ctx := s.m.ctx; ctx.Err() == nil && again(); {
			if !s.readStoredViews(ctx) && clock.Sleep(ctx, s.m.opts.Clock, viewReadRetry) == nil {
				s.update(s.scheduleViewReads)
			}
		}
	})
}

// readStoredViews does one such pass, and reports whether it had no error.
func (s *diamonds) readStoredViews(ctx context.Context) (ok bool) {
	wanted := map[dataflow.JobID][]string{}
	s.update(func() {
		for _, id := range s.board.Members() {
			wanted[id] = s.board.Unreported(id)
		}
	})
	ok = true
	for _, id := range slices.Sorted(maps.Keys(wanted)) {
		if err := s.readViews(ctx, id, wanted[id]); err != nil && ctx.Err() == nil {
			ok = false
			s.m.opts.Log.Warn("a view that other jobs may wait for cannot be read; this is retried", "job", id, "err", err)
		}
	}
	return ok
}

// readViews gives the board the results of a job's newest checkpoint, for those views that have committed it. Unlike
// the last commit of a view, the checkpoint knows the versions that were read without changing a row.
func (s *diamonds) readViews(ctx context.Context, id dataflow.JobID, sinks []string) (failure error) {
	j := s.m.machine.job(id)
	if j == nil || sinks == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(ctx, viewReadTimeout)
	defer cancel()
	p := cmp.Or(s.m.machine.pipeline(j.Pipeline), new(fsm.Pipeline))
	ref := p.RestoreRef(j, nil)
	var handles map[dataflow.OperatorID][]dataflow.CommitHandle
	// Only the newest checkpoint describes the views. Without it, a live job will report its results itself.
	if ref != nil && ref.Epoch == p.Completed && j.Phase != fsm.Canceled {
		m, err := s.m.objects().Load(ctx, *ref)
		if err != nil {
			return err
		}
		handles = checkpoint.HandlesOf(m.Parts)
	} else if !j.Phase.Terminal() {
		return nil
	}
	for _, sink := range sinks {
		result, err := s.m.opts.Views.Stored(ctx, j, dataflow.OperatorID(sink), handles[dataflow.OperatorID(sink)])
		switch {
		case err != nil:
			failure = errors.Join(failure, fmt.Errorf("%s: %w", sink, err))
		case result == nil && j.Phase.Terminal():
			s.update(func() { s.dropView(id, sink) })
		case result != nil && (result.Inputs != nil || handles == nil || isFinal(j)):
			result.Epoch = uint64(p.Completed)
			s.update(func() { s.board.SetResult(id, sink, *result) })
		}
	}
	return failure
}

// dropView takes a view of an ended job out of the graph. mu is held.
func (s *diamonds) dropView(id dataflow.JobID, sink string) {
	d := s.described[id]
	d.views = slices.DeleteFunc(slices.Clone(d.views), func(v rounds.View) bool { return v.Sink == sink })
	s.described[id] = d
	s.loadGraph()
}

// isNewest reports whether epoch is the newest completed one, so that no sink can have committed a later one.
func (s *diamonds) isNewest(name dataflow.Pipeline, epoch uint64) bool {
	p := s.m.machine.pipeline(name)
	return p != nil && uint64(p.Completed) == epoch
}

// InDiamonds returns the jobs that checkpoint in rounds, each after those whose views it reads.
func (m *Manager) InDiamonds() (ids []dataflow.JobID) {
	m.diamonds.update(func() { ids = slices.Clone(m.diamonds.board.Members()) })
	return ids
}

// governs reports whether rounds govern any source of a job.
func (s *diamonds) governs(id dataflow.JobID) (governs bool) {
	s.update(func() { governs = s.board.Governed(id) != nil })
	return governs
}

// catchUp takes the checkpoints that let a job read everything that its inputs have finished. One suffices, unless a
// pinned round comes first or the sources have yet to report their positions. It waits for no other job.
func (s *diamonds) catchUp(ctx context.Context, id dataflow.JobID) (checkpoint.Ref, error) {
	const maxCheckpoints, maxPauses, pause = 3, 100, 50 * time.Millisecond
	for taken := 1; ; taken++ {
		ref, err := s.m.takeCheckpoint(ctx, id, checkpoint.OnDemand)
		if err != nil || taken == maxCheckpoints {
			return ref, err
		}
		for pauses, short, due := 0, false, false; !due; pauses++ {
			s.update(func() { short, due = s.board.Short(id), s.board.Notified(id) })
			if !short || pauses == maxPauses || clock.Sleep(ctx, s.m.opts.Clock, pause) != nil {
				return ref, nil
			}
		}
	}
}
