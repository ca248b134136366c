package jobmanager

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"math"
	"reflect"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
	"github.com/weirstream/weir/jobmanager/rounds"
)

// Views is what rounds need to know of the connectors of materialized views. Its methods are called concurrently.
type Views interface {
	// Describe returns the views of a graph, without I/O.
	Describe(g *dataflow.Graph) []rounds.View
	// Input returns the version that a source with some splits has read, or false if that is no whole one.
	Input(splits []dataflow.SplitState) (progress.Input, bool)
	// Stored reads the result of a view's last commit. It is nil if there is none. exists is false if the table is gone,
	// or is no longer a view of the job.
	Stored(ctx context.Context, j *fsm.Job, sink dataflow.OperatorID) (result *progress.Report, exists bool, err error)
}

// diamonds is the rounds.Board that all drivers share, with the graph that it has from the log.
type diamonds struct {
	m *Manager

	mu        sync.Mutex // guards the rest, and comes before the lock of the replica
	board     rounds.Board
	on        bool
	jobs      []rounds.Job
	described map[dataflow.JobID]description
	running   map[dataflow.JobID]*driver
	reading   bool // readStored is running
	readAgain bool
}

// A description has the views of a job, without those that were dropped after it ended.
type description struct {
	of    *dataflow.Operator // the first of its graph, which is replaced and never changed
	views []rounds.View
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

// possible reports whether all processes of the cluster know rounds.
func (s *diamonds) possible() bool {
	nodes, level := s.m.members.Load(), s.m.opts.Level
	older := nodes != nil && slices.ContainsFunc(*nodes, func(n job.Node) bool { return n.NoRounds })
	return !older && (level == nil || level() >= control.Rounds) && !failpoint.Off(failpoint.Rounds)
}

// newestJobs returns the newest job of each pipeline: first those that have ended, in that order.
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

// loadGraph gives the board the jobs of the log, if they have changed. mu is held.
func (s *diamonds) loadGraph() {
	var jobs []rounds.Job
	before := s.described
	s.on, s.described = s.possible(), map[dataflow.JobID]description{}
	for _, j := range newestJobs(s.m.machine.jobs()) {
		d := before[j.ID]
		if ops := j.Plan.Graph.Operators; len(ops) > 0 && d.of != &ops[0] {
			d = description{&ops[0], s.m.opts.Views.Describe(&j.Plan.Graph)}
		}
		s.described[j.ID] = d
		switch {
		case len(d.views) == 0:
		case s.on:
			jobs = append(jobs, rounds.Job{ID: j.ID, Views: d.views, Canceled: j.Phase == fsm.Canceled})
		default: // the board still has to know its attempt
			jobs = append(jobs, rounds.Job{ID: j.ID})
		}
	}
	if !reflect.DeepEqual(jobs, s.jobs) {
		s.jobs = jobs
		s.board.SetJobs(jobs)
	}
}

// governed returns the targets of a deployment. The log does not have its graph yet if it is a head start.
func (s *diamonds) governed(d *control.Deploy) (targets progress.Targets) {
	views := s.m.opts.Views.Describe(&d.Plan.Graph)
	if !slices.ContainsFunc(views, func(v rounds.View) bool { return len(v.Sources) > 0 }) {
		return nil
	}
	s.update(func() {
		s.loadGraph()
		if s.on {
			others := slices.DeleteFunc(slices.Clone(s.jobs), func(j rounds.Job) bool { return j.ID == d.Job })
			targets = rounds.Governed(append(others, rounds.Job{ID: d.Job, Views: views}), d.Job)
		}
	})
	return targets
}

const (
	storedWithin = 30 * time.Second // for reading one view
	storedAgain  = 30 * time.Second // after a failure
)

// wantStored has the tables read of those views whose results no attempt reports. mu is held.
func (s *diamonds) wantStored() {
	s.readAgain = true
	if !s.reading {
		s.reading = true
		s.m.wg.Go(s.readStored)
	}
}

func (s *diamonds) readStored() {
	for s.m.ctx.Err() == nil {
		wanted, failed := map[dataflow.JobID][]string{}, false
		s.update(func() {
			if s.readAgain {
				for _, id := range s.board.Members() {
					wanted[id] = s.board.Unreported(id)
				}
			}
			s.reading, s.readAgain = len(wanted) > 0, false
		})
		if len(wanted) == 0 {
			return
		}
		for _, id := range slices.Sorted(maps.Keys(wanted)) {
			for _, sink := range wanted[id] {
				if err := s.readView(id, sink); err != nil && s.m.ctx.Err() == nil {
					failed = true
					s.m.opts.Log.Warn("a view that other jobs may wait for cannot be read; this is retried",
						"job", id, "view", sink, "err", err)
				}
			}
		}
		if failed && clock.Sleep(s.m.ctx, s.m.opts.Clock, storedAgain) == nil {
			s.update(s.wantStored)
		}
	}
}

// readView gives the board the result of a view's last commit. That is the result of the newest complete checkpoint if
// all sinks had committed that before the table was read, and no other has completed since.
func (s *diamonds) readView(id dataflow.JobID, sink string) error {
	j := s.m.machine.job(id)
	if j == nil {
		return nil
	}
	ctx, cancel := context.WithTimeout(s.m.ctx, storedWithin)
	defer cancel()
	before := s.m.machine.pipeline(j.Pipeline)
	result, exists, err := s.m.opts.Views.Stored(ctx, j, dataflow.OperatorID(sink))
	if err != nil {
		return err
	}
	s.update(func() {
		switch {
		case !exists && j.Phase.Terminal():
			d := s.described[id]
			d.views = slices.DeleteFunc(slices.Clone(d.views), func(v rounds.View) bool { return v.Sink == sink })
			s.described[id] = d
			s.loadGraph()
		case result == nil, before == nil, j.Fresh && result.Epoch <= uint64(j.After): // the job has yet to publish it
		case len(before.Uncommitted(j, nil)) == 0 && s.isNewest(j.Pipeline, uint64(before.Completed)):
			result.Epoch = uint64(before.Completed)
			s.board.SetResult(id, sink, *result, true)
		}
	})
	return nil
}

// isNewest reports whether no later epoch is complete, so that no sink can have committed one.
func (s *diamonds) isNewest(name dataflow.Pipeline, epoch uint64) bool {
	p := s.m.machine.pipeline(name)
	return p != nil && uint64(p.Completed) == epoch
}

// status returns a condition for each stopped job that holds a running one back, and notes on views without rounds.
func (s *diamonds) status(j *fsm.Job) (held []Condition, notes []string) {
	if j.Phase != fsm.Running {
		return nil, nil
	}
	s.mu.Lock()
	waits, uncovered := s.board.Status(j.ID)
	s.mu.Unlock()
	for _, w := range waits {
		input := s.m.machine.job(w.Job)
		if input == nil || !isDown(input) {
			continue
		}
		held = append(held, Condition{
			Kind: Blocked, Operator: dataflow.OperatorID(w.Source), Since: time.UnixMicro(input.Changed).UTC(),
			Text: fmt.Sprintf("%s: waits for the view %s, whose job %q is not running: run that job, or let the waiting "+
				"view mix versions with TBLPROPERTIES ('weir.consistency' = 'eventual')", w.Source, w.Sink, input.Pipeline),
		})
	}
	for _, sink := range uncovered {
		notes = append(notes, fmt.Sprintf("the view %s may mix versions of its inputs, because their jobs read each "+
			"other's views: move the views of that cycle into one job, or each into its own", sink))
	}
	return held, notes
}

// isDown reports whether a job is neither running nor in an orderly start or handover.
func isDown(j *fsm.Job) bool {
	return j.Phase.Terminal() || j.Phase == fsm.Suspended || j.Phase == fsm.Restarting && !j.Planned
}
