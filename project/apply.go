package project

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/project/advice"
)

// A Version says whose files are applied.
type Version struct {
	Commit string
	Dirty  bool
	User   string

	// These are as in api.Project. A cluster that stores no files accepts none of them.
	Files    string
	Partial  bool
	Restores int64
}

// ErrStepsFailed reports an apply in which some steps say why they failed.
var ErrStepsFailed = errors.New("not all steps were applied")

// An application is one run of Plan.Apply.
type application struct {
	*Plan
	record   api.Project
	finished func(*Step)
	stepOf   map[*Job]*Step
	starting map[*Step]string // jobs that were submitted and not yet seen to run, with their ids
}

// Apply carries out the plan, whose destructive steps have consent. It calls finished for each step that is done or has
// failed. A failure stops only the steps that depend on it.
//
// Before the first change, the cluster gets a record that has the old and the new resources and the rebuilds to come.
// So nothing is left without an owner, and no reader of a replaced table is forgotten.
func (p *Plan) Apply(ctx context.Context, v Version, finished func(*Step)) error {
	if refused := p.Refused(); len(refused) > 0 {
		return fmt.Errorf("the %s %s cannot be applied, so nothing was changed", refused[0].Kind, refused[0].Name)
	}
	if len(p.Steps) == 0 {
		return nil
	}
	a := &application{Plan: p, record: p.record(), finished: finished, stepOf: map[*Job]*Step{}, starting: map[*Step]string{}}
	a.record.Commit, a.record.Dirty, a.record.User = v.Commit, v.Dirty, v.User
	a.record.Files, a.record.Partial, a.record.Restores = v.Files, v.Partial, v.Restores
	for _, s := range p.Steps {
		if a.stepOf[s.job] = s; s.disowns() {
			a.record.Resources = append(a.record.Resources, p.owned[key{s.Kind, s.Name}])
		}
	}
	if err := a.save(ctx, api.Applying); err != nil {
		return err
	}
	for _, part := range []func(context.Context) error{a.applyDatasets, a.remove, a.applyJobs, a.applyDAGs, a.finishRebuilds} {
		if err := part(ctx); err != nil {
			return fmt.Errorf("%w; run the command again to finish the apply", err)
		}
	}
	return a.finish(ctx)
}

func (a *application) save(ctx context.Context, state api.ApplyState) error {
	a.record.State = state
	return a.cluster.AcrossLeaders(ctx, func() error {
		stored, err := a.cluster.PutProject(ctx, a.record)
		if err == nil {
			a.record.Revision = stored.Revision
		}
		return err
	})
}

// end notes the result of a step. It returns the error if the apply cannot go on.
func (a *application) end(ctx context.Context, s *Step, err error) error {
	if isLost(ctx, err) {
		return fmt.Errorf("%s %s: %w", s.Kind, s.Name, err)
	}
	if s.Done = err == nil; err != nil {
		s.Failed = advice.For(&a.record, s.Name).Adapt(err.Error())
		if s.request.Pack != "" {
			s.Failed = strings.ReplaceAll(s.Failed, s.request.Pack, s.File) // the cluster knows only its own copy
		}
	}
	a.finished(s)
	return nil
}

func (a *application) applyDatasets(ctx context.Context) error {
	steps := a.steps(func(s *Step) bool {
		return (s.Kind == api.TopicResource || s.Kind == api.TableResource) && s.Action != Release
	})
	if len(steps) == 0 {
		return nil
	}
	all, err := a.cluster.ApplyDatasets(ctx, a.datasetsRequest(false))
	if err != nil {
		return err
	}
	refused := map[string]error{}
	for _, c := range all.Changes {
		if c.Refused != "" {
			refused[c.Dataset.String()] = errors.New(c.Refused)
		}
	}
	for _, s := range steps {
		if err := a.end(ctx, s, refused[s.Name]); err != nil {
			return err
		}
	}
	return nil
}

func (a *application) remove(ctx context.Context) error {
	for _, s := range a.Steps {
		var err error
		switch {
		case !s.disowns():
			continue
		case s.Action == Retire:
			err = a.cluster.RetireDAG(ctx, s.Name)
		case s.Kind == api.DAGResource:
			err = a.cluster.RemoveDAG(ctx, s.Name)
		case s.live:
			err = a.stop(ctx, a.jobs[s.Name])
		}
		if errors.Is(err, api.NotFound) {
			err = nil
		}
		if err := a.end(ctx, s, err); err != nil {
			return err
		}
	}
	return nil
}

// stop ends a job with a savepoint, from which it resumes if its file comes back.
// One that has never had a checkpoint has nothing to save, and may be unable to.
func (a *application) stop(ctx context.Context, j *api.Job) error {
	_, err := a.cluster.StopJob(ctx, string(j.ID), api.StopRequest{})
	if !errors.Is(err, api.Conflict) && !errors.Is(err, api.Refused) {
		return err
	}
	if now, readErr := a.cluster.Job(ctx, string(j.ID)); readErr != nil || len(now.Own()) > 0 {
		return fmt.Errorf("%w: weir cancel %s ends it without a savepoint", err, j.Pipeline)
	}
	_, err = a.cluster.CancelJob(ctx, string(j.ID))
	return err
}

// applyJobs starts and upgrades jobs. Those that do not depend on each other start at the same time.
func (a *application) applyJobs(ctx context.Context) error {
	failed := map[api.Dataset]bool{}
	for _, s := range a.Steps {
		if s.Failed != "" && s.Kind == api.JobResource { // it was to be removed, and still writes
			for _, o := range a.owned[key{s.Kind, s.Name}].Outputs {
				failed[o.Dataset] = true
			}
		}
	}
	steps := a.steps(func(s *Step) bool { return s.job != nil })
	for _, s := range steps {
		blocked, err := a.awaitInputs(ctx, s)
		if i := slices.IndexFunc(s.job.Outputs, func(o api.Output) bool { return failed[o.Dataset] }); i >= 0 {
			blocked = fmt.Errorf("it was left out, because the old writer of %s has not stopped", s.job.Outputs[i].Dataset)
		}
		switch {
		case err != nil:
		case blocked != nil:
			err = a.end(ctx, s, blocked)
		default:
			err = a.applyJob(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	for _, s := range steps {
		if err := a.await(ctx, s); err != nil {
			return err
		}
	}
	return nil
}

// awaitInputs waits for the jobs whose outputs that of a step reads. blocked says why the step cannot be done.
func (a *application) awaitInputs(ctx context.Context, s *Step) (blocked, err error) {
	const tablesAtOnce = 16
	var tables errgroup.Group
	tables.SetLimit(tablesAtOnce)
	defer tables.Wait() // none fails
	for _, before := range s.job.after {
		upstream := a.stepOf[before]
		if upstream == nil {
			continue
		}
		if err := a.await(ctx, upstream); err != nil {
			return nil, err
		}
		if upstream.Failed != "" {
			return fmt.Errorf("it was left out, because it reads from the job %s, which failed", before.Name), nil
		}
		for _, o := range before.Outputs {
			if o.Dataset.Kind == api.TableDataset && slices.Contains(inputsOf(s.job.Outputs), o.Dataset) {
				tables.Go(func() error { a.awaitTable(ctx, o.Dataset); return nil })
			}
		}
	}
	return nil, nil
}

// awaitTable gives a job that has just started some seconds to create its table. If it does not, the reader says so.
func (a *application) awaitTable(ctx context.Context, d api.Dataset) {
	const tries, pause = 100, 100 * time.Millisecond
	database, name, qualified := strings.Cut(d.Name, ".")
	if !qualified {
		database, name = "default", d.Name
	}
	for try := 0; try < tries && isOwnable(d); try++ {
		if _, err := a.cluster.Table(ctx, database, name, api.TableParams{}); !errors.Is(err, api.NotFound) || clock.Sleep(ctx, clock.Wall(), pause) != nil {
			return
		}
	}
}

func (a *application) applyJob(ctx context.Context, s *Step) error {
	if !s.submit && !s.awaits && s.rebuild == nil {
		return a.end(ctx, s, nil)
	}
	made, err := api.JobRef{}, error(nil)
	if s.submit || s.rebuild != nil {
		err = a.upload(ctx, s)
	}
	switch {
	case err != nil:
	case s.rebuild != nil:
		return a.rebuild(ctx, s, &s.request)
	case !s.submit:
		made.Job = a.jobs[s.Name].ID
	case s.live:
		made, err = a.cluster.UpgradeJob(ctx, s.Name, s.request)
	default:
		made, err = a.cluster.RunJob(ctx, s.request)
	}
	if err != nil {
		return a.end(ctx, s, err)
	}
	a.starting[s] = string(made.Job)
	return nil
}

// await ends the step of a job that was submitted, once that runs and has replaced its views.
func (a *application) await(ctx context.Context, s *Step) error {
	id, ok := a.starting[s]
	if !ok {
		return nil
	}
	delete(a.starting, s)
	var err error
	if !s.live {
		err = a.ops.AwaitRunning(ctx, id)
	}
	if err == nil && s.awaits {
		err = a.ops.AwaitViews(ctx, id)
	}
	return a.end(ctx, s, err)
}

// rebuild does the rebuild of a step, and takes it off the record.
func (a *application) rebuild(ctx context.Context, s *Step, req *api.JobRequest) error {
	err := a.ops.Rebuild(ctx, *s.rebuild, req, false)
	if err == nil {
		a.record.Rebuilds = slices.DeleteFunc(slices.Clone(a.record.Rebuilds), func(r api.Rebuild) bool {
			return r.ID == s.rebuild.ID && r.Kind == s.Kind && r.Name == s.Name
		})
		if err := a.save(ctx, api.Applying); err != nil {
			return err
		}
	}
	return a.end(ctx, s, err)
}

func (a *application) applyDAGs(ctx context.Context) error {
	for _, s := range a.steps(func(s *Step) bool { return s.dag != nil }) {
		err := a.ops.SubmitDAG(ctx, s.dag)
		if err == nil && s.dag.refresh {
			_, err = a.cluster.StartRun(ctx, s.Name, api.RunRequest{})
		}
		if err := a.end(ctx, s, err); err != nil {
			return err
		}
	}
	return nil
}

// finishRebuilds does those that come last. After a failure, the next would read what is not rebuilt.
func (a *application) finishRebuilds(ctx context.Context) (err error) {
	for _, s := range a.steps(func(s *Step) bool { return s.job == nil && s.rebuild != nil }) {
		if slices.ContainsFunc(a.Steps, func(s *Step) bool { return s.Failed != "" }) {
			err = a.end(ctx, s, errors.New("it was left out, because an earlier step failed"))
		} else {
			err = a.rebuild(ctx, s, nil)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finish records what was applied. A resource whose step failed keeps its digest, so that the next plan has that step.
func (a *application) finish(ctx context.Context) error {
	submitted, err := a.submittedDAGs(ctx)
	if err != nil {
		return err
	}
	digests, steps, state := map[key]string{}, map[key]*Step{}, api.Applied
	for _, j := range a.project.Jobs {
		digests[key{api.JobResource, j.Name}] = j.digest()
	}
	for _, d := range a.project.DAGs {
		digests[key{api.DAGResource, d.Definition.Name}] = d.digest()
	}
	for _, s := range a.Steps {
		if steps[key{s.Kind, s.Name}] == nil { // and not a late rebuild
			steps[key{s.Kind, s.Name}] = s
		}
		if s.Failed != "" {
			state = api.ApplyFailed
		}
	}
	kept := []api.Resource{}
	for _, r := range a.record.Resources {
		switch s := steps[keyOf(r)]; {
		case s != nil && s.Failed != "":
		case s != nil && s.disowns():
			continue
		case r.Kind == api.DAGResource && digests[keyOf(r)] == "": // its file is broken
		case r.Kind == api.DAGResource:
			r.Digest, r.Submitted = digests[keyOf(r)], submitted[r.Name].Submitted
		default:
			r.Digest = digests[keyOf(r)]
		}
		kept = append(kept, r)
	}
	a.record.Resources = kept
	if err := a.save(ctx, state); err != nil {
		return err
	}
	if s := steps[key{projectKind, a.Project}]; s != nil {
		s.Done = true
		a.finished(s)
	}
	if state == api.ApplyFailed {
		return ErrStepsFailed
	}
	return nil
}
