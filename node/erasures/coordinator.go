package erasures

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/erase"
)

// This file defines the Coordinator, which accepts erasures (requests to delete the data of some people from a project)
// and runs them in the background on the leading job manager. Each erasure is a record in the lake's ledger, with a
// list of steps. An unfinished erasure is active, unless it is blocked by an error and holds no job.
//
// Invariants:
//
//   - A project has at most one active erasure, and the project's record does not change while it has one. admitMu and
//     WhileIdle enforce both.
//   - An erasure holds a job while the job's views may not match its state. Such a job stays suspended and cannot be
//     upgraded (CheckFree, KeepsSuspended). If the ledger cannot be read, the job counts as held.

// A Coordinator runs the erasures of a cluster, one at a time.
type Coordinator struct {
	opts   *Options
	wake   chan struct{}
	runner sync.WaitGroup
	// admitMu is held from the check that a project has no active erasure until the new erasure, or the project's new
	// record, is stored.
	admitMu sync.Mutex
	// toRecheck holds the pipelines that were kept suspended only because the ledger was unreadable. runActive resumes
	// them once it can read that no erasure holds them.
	toRecheck sync.Map
}

// New returns a Coordinator. It runs no erasure before Start.
func New(o Options) *Coordinator { return &Coordinator{opts: &o, wake: make(chan struct{}, 1)} }

func (e *Coordinator) lake(ctx context.Context) (deltalake.Store, error) {
	return JobEraser{e.opts}.openLakeFolder(ctx, "")
}

// Ledger reads the erasures of the lake. It makes no request unless a project has had identities.
func (e *Coordinator) Ledger(ctx context.Context) (*erasure.Ledger, error) {
	if !e.opts.Projects.MayErase(ctx) {
		return new(erasure.Ledger), nil
	}
	return e.load(ctx)
}

// Stored is Ledger without trust in the records of projects, which may be older than the lake.
func (e *Coordinator) Stored(ctx context.Context) (*erasure.Ledger, error) {
	if !e.opts.HasLake {
		return new(erasure.Ledger), nil
	}
	l, err := e.load(ctx)
	return l, e.opts.Secrets.HideError(err)
}

func (e *Coordinator) load(ctx context.Context) (*erasure.Ledger, error) {
	lake, err := e.lake(ctx)
	if err != nil {
		return nil, err
	}
	return erasure.Load(ctx, lake)
}

func (e *Coordinator) records(ctx context.Context, project string) ([]*erasure.Record, error) {
	l, err := e.Ledger(ctx)
	if err != nil {
		return nil, e.opts.Secrets.HideError(err)
	}
	return slices.DeleteFunc(l.Records, func(r *erasure.Record) bool { return r.Project != project }), nil
}

// Of returns the erasures of a project, oldest first.
func (e *Coordinator) Of(ctx context.Context, project string) ([]api.Erasure, error) {
	records, err := e.records(ctx, project)
	all := []api.Erasure{}
	for _, r := range records {
		all = append(all, r.Erasure)
	}
	return all, err
}

func runningError(r *erasure.Record) error {
	return api.Errorf(api.Conflict, "erasure %d of project %s is running: wait for it with weir erase --resume %[1]d",
		r.ID, r.Project)
}

// WhileIdle calls f, or fails if the project has an active erasure. No erasure can become active while f runs.
func (e *Coordinator) WhileIdle(ctx context.Context, project string, f func() error) error {
	e.admitMu.Lock()
	defer e.admitMu.Unlock()
	records, err := e.records(ctx, project)
	if err != nil {
		return err
	}
	i := slices.IndexFunc(records, erase.Active)
	if i >= 0 {
		return runningError(records[i])
	}
	return f()
}

// erasableProject returns the record of a project if an erasure may start: the project is at the given revision (0
// matches any), no apply or rebuild is unfinished, and all nodes support erasures.
func (e *Coordinator) erasableProject(ctx context.Context, project string, revision int64) (*api.Project, error) {
	p, err := e.opts.Projects.Get(ctx, project)
	switch {
	case err != nil:
		return nil, err
	case revision != 0 && revision != p.Revision:
		return nil, api.Errorf(api.Conflict, "project %s has changed since the plan: run the command again", project)
	case p.State != api.Applied || len(p.Rebuilds) > 0:
		return nil, api.Errorf(api.Conflict, "an apply or a rebuild of project %s has not finished: "+
			"weir status says how to finish it", project)
	}
	return p, nil
}

// Begin plans an erasure, and starts it unless that is a dry run.
func (e *Coordinator) Begin(ctx context.Context, project, by string, req api.ErasureRequest) (api.Erasure, error) {
	p, err := e.erasableProject(ctx, project, req.Revision)
	if err != nil {
		return api.Erasure{}, err
	}
	plan, err := newErasureFacts(e.opts).plan(ctx, p, req)
	if err != nil || req.DryRun {
		return plan, err
	}
	err = e.WhileIdle(ctx, project, func() error {
		// Planning ran without the lock, so the project may have changed since.
		if _, err := e.erasableProject(ctx, project, p.Revision); err != nil {
			return err
		}
		defer e.Wake()
		plan.By, plan.Began = by, clock.Wall().Now().UTC()
		plan.ID, err = e.storeErasure(context.WithoutCancel(ctx), plan, req.Values)
		return err
	})
	return plan, err
}

// storeErasure adds an erasure to the ledger and returns its id. It supersedes a blocked erasure of the same people,
// whose plan may be out of date.
func (e *Coordinator) storeErasure(ctx context.Context, plan api.Erasure, values map[string][]string) (int64, error) {
	lake, err := e.lake(ctx)
	if err != nil {
		return 0, err
	}
	r, err := erasure.Begin(ctx, lake, plan, values)
	if err != nil {
		return 0, err
	}
	// Begin has returned an earlier, blocked erasure of the same people. Once that is closed, Begin creates a new one.
	if r.Error != "" {
		if err := deleteBelow(ctx, lake, erasureScratch(r.ID)); err != nil {
			return 0, err
		}
		r.Finished, r.Error = plan.Began, "a later erasure of the same people replaces it"
		if err := r.Save(ctx, lake); err != nil {
			return 0, err
		}
		return e.storeErasure(ctx, plan, values)
	}
	if slices.ContainsFunc(r.Steps, func(s api.ErasureStep) bool { return s.Way == model.ByValues }) {
		err = JobEraser{e.opts}.stageValues(ctx, r.ID, values)
	}
	return r.ID, err
}

// Resume tries the blocked steps of an erasure again.
func (e *Coordinator) Resume(ctx context.Context, project string, id int64) (api.Erasure, error) {
	records, err := e.records(ctx, project)
	if err != nil {
		return api.Erasure{}, err
	}
	i := slices.IndexFunc(records, func(r *erasure.Record) bool { return r.ID == id })
	if i < 0 {
		return api.Erasure{}, api.Errorf(api.NotFound, "project %s has no such erasure: weir erase --report shows all",
			project)
	}
	defer e.Wake()
	r := records[i]
	if erase.Active(r) || !r.Finished.IsZero() {
		return r.Erasure, nil
	}
	p, err := e.erasableProject(ctx, project, 0)
	if err != nil {
		return r.Erasure, err
	}
	outdated := newErasureFacts(e.opts).isPlanOutdated(ctx, p, r)
	err = e.WhileIdle(ctx, project, func() error {
		if _, err := e.erasableProject(ctx, project, p.Revision); err != nil {
			return err
		}
		if outdated {
			r.Report(api.Unreached{Kind: "project", Name: project, Reason: "it was applied after the plan was made",
				Cure: "erase again if it has new outputs"})
		}
		lake, err := e.lake(ctx)
		if err != nil {
			return err
		}
		// Clearing the error makes the erasure active again.
		r.Error = ""
		return r.Save(ctx, lake)
	})
	return r.Erasure, err
}

// holdingErasure returns the erasure that holds the job of a pipeline, or nil.
func (e *Coordinator) holdingErasure(ctx context.Context, p dataflow.Pipeline) (*erasure.Record, error) {
	l, err := e.Ledger(ctx)
	if err != nil {
		return nil, e.opts.Secrets.HideError(err)
	}
	for _, r := range l.Records {
		if slices.ContainsFunc(r.Steps, func(s api.ErasureStep) bool { return s.Job == string(p) && erase.Holds(s) }) {
			return r, nil
		}
	}
	return nil, nil
}

// CheckFree returns an error if an erasure holds the job of a pipeline, or if that is not known.
func (e *Coordinator) CheckFree(ctx context.Context, p dataflow.Pipeline) error {
	r, err := e.holdingErasure(ctx, p)
	if r != nil {
		return runningError(r)
	}
	return err
}

// CheckCancel is like CheckFree, but allows a job to be cancelled if its erasure is blocked or cannot be read.
func (e *Coordinator) CheckCancel(ctx context.Context, p dataflow.Pipeline) error {
	r, _ := e.holdingErasure(ctx, p)
	if r != nil && r.Error == "" {
		return runningError(r)
	}
	return nil
}

// KeepsSuspended reports whether a suspended job must stay suspended, for an erasure or for a project's apply.
func (e *Coordinator) KeepsSuspended(ctx context.Context, p dataflow.Pipeline) bool {
	err := e.CheckFree(ctx, p)
	// The ledger is unreadable. The job stays suspended to be safe, and is checked again later.
	if err != nil && !errors.Is(err, api.Conflict) {
		e.toRecheck.Store(p, true)
		e.Wake()
	}
	return err != nil || e.opts.Projects.WaitsForApply(ctx, p)
}

// Wake makes the coordinator read the erasures again.
func (e *Coordinator) Wake() {
	select {
	case e.wake <- struct{}{}:
	default:
	}
}

// Wait returns when the goroutine of Start has ended.
func (e *Coordinator) Wait() { e.runner.Wait() }

// Start runs the active erasures in the background for as long as the job manager leads. It retries with backoff.
func (e *Coordinator) Start() {
	e.runner.Go(func() {
		_ = e.opts.Jobs.WhileLeading(context.Background(), func(ctx context.Context) error { // ends with the term
			for pause := time.Second; ctx.Err() == nil; {
				if err := e.runActive(ctx); err != nil && ctx.Err() == nil {
					e.opts.Log.Warn("erasures are retried", "err", err)
					_ = clock.Sleep(ctx, clock.Wall(), pause) // the loop checks the context
					pause = min(2*pause, time.Minute)
					continue
				}
				pause = time.Second
				select {
				case <-e.wake:
				case <-ctx.Done():
				}
			}
			return nil
		})
	})
}

// runActive runs each active erasure until it finishes or is blocked.
func (e *Coordinator) runActive(ctx context.Context) error {
	// The lock hides a new erasure until Begin has also staged its values.
	e.admitMu.Lock()
	l, err := e.Ledger(ctx)
	e.admitMu.Unlock()
	if err != nil {
		return err
	}
	for key := range e.toRecheck.Range {
		e.toRecheck.Delete(key)
		live := e.opts.Jobs.Live(key.(dataflow.Pipeline))
		if live != nil && !e.KeepsSuspended(ctx, live.Pipeline) {
			e.opts.Jobs.Continue(live.ID)
		}
	}
	var errs []error
	for _, r := range l.Records {
		hasJobs := slices.ContainsFunc(r.Steps, func(s api.ErasureStep) bool { return s.Job != "" })
		// A cluster without any job has yet to recover the jobs that the erasure needs.
		if !erase.Active(r) || hasJobs && len(e.opts.Jobs.Statuses()) == 0 {
			continue
		}
		lake, err := e.lake(ctx)
		if err == nil {
			err = erase.Driver{
				Cluster: erasureSteps{newErasureFacts(e.opts), lake, l, r}, Lake: lake, Record: r,
				People: l.People(r), Hide: e.opts.Secrets.HideError, Now: func() time.Time { return clock.Wall().Now().UTC() },
			}.Run(ctx)
		}
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}

// Problems describes the erasures of a project that cannot go on.
func (e *Coordinator) Problems(ctx context.Context, p *api.Project) (all []api.Problem) {
	if !p.Erases {
		return nil
	}
	records, err := e.records(ctx, p.Name)
	if err != nil {
		return []api.Problem{{ID: "erasures", Kind: api.ErasureUnfinished, Project: p.Name,
			Summary: "the erasures cannot be read", Cause: err.Error(), Help: "weir erase --report"}}
	}
	for _, r := range records {
		if r.Finished.IsZero() && r.Error != "" {
			all = append(all, api.Problem{
				ID: fmt.Sprint("erasure/", r.ID), Kind: api.ErasureUnfinished, Project: p.Name, Since: r.Began,
				Summary: fmt.Sprintf("erasure %d has not finished", r.ID), Help: fmt.Sprint("weir erase --report ", r.ID),
			})
		}
	}
	return all
}

// Restorable returns a copy of a savepoint without the people who were erased after it, or nil if the savepoint can be
// restored as it is. from is nil for a savepoint in the cluster's store.
func (e *Coordinator) Restorable(
	ctx context.Context, s jobmanager.Submission, from *checkpoint.Source,
) (*jobmanager.Import, error) {
	return JobEraser{e.opts}.prepareRestore(ctx, s, from)
}
