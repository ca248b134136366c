package project

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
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
	record    api.Project
	finished  func(*Step)
	progress  *reporter
	stepOf    map[*Job]*Step
	starting  map[*Step]string // jobs that were submitted and not yet seen to run, with their ids
	settled   map[*Job]error   // the writers that were waited for
	impatient bool             // no step is repeated
	slots     int              // of the cluster when the apply began
	nodes     []string         // its task managers then
	disturbed bool             // a node has been lost since
}

// Apply carries out the plan, whose destructive steps have consent. It calls finished for each step that is done or has
// failed. A failure stops only the steps that depend on it.
//
// Before the first change, the cluster gets a record that has the old and the new resources and the rebuilds to come.
// So nothing is left without an owner, and no reader of a replaced table is forgotten.
func (p *Plan) Apply(ctx context.Context, v Version, finished func(*Step)) error {
	ctx = api.WithCredentials(ctx) // the record that it reads is stored again
	if refused := p.Refused(); len(refused) > 0 {
		return fmt.Errorf("the %s %s cannot be applied, so nothing was changed", refused[0].Kind, refused[0].Name)
	}
	if len(p.Steps) == 0 {
		return nil
	}
	a := p.newApplication(ctx, finished)
	a.record = p.record()
	a.doubtOptions()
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
	return a.reporting(ctx, a.applySteps)
}

func (a *application) applySteps(ctx context.Context) error {
	for _, part := range []func(context.Context) error{
		a.applyGrants, a.remove, a.applyDatasets, a.handOverViews, a.applyJobs, a.retireViews, a.applyIndexes,
		a.applyDAGs, a.finishRebuilds,
	} {
		if err := part(ctx); err != nil {
			return fmt.Errorf("%w; run the command again to finish the apply", err)
		}
	}
	return a.finish(ctx)
}

func (p *Plan) newApplication(ctx context.Context, finished func(*Step)) *application {
	nodes, slots, _ := p.taskManagers(ctx) // the next request reports an error
	return &application{
		Plan: p, finished: finished, progress: newReporter(p), nodes: nodes, slots: max(slots, 1),
		stepOf: map[*Job]*Step{}, starting: map[*Step]string{}, settled: map[*Job]error{},
	}
}

// doubtOptions gives the jobs whose options change a digest that no files have. After an interruption, it is not known
// which options they run with.
func (a *application) doubtOptions() {
	for _, s := range a.steps(func(s *Step) bool { return s.job != nil && s.submit }) {
		i := slices.IndexFunc(a.record.Resources, func(r api.Resource) bool { return keyOf(r) == key{s.Kind, s.Name} })
		r := &a.record.Resources[i]
		if code, options, _ := strings.Cut(r.Digest, "/"); code != "" && options != s.job.optionsDigest() {
			if r.Digest = code + "/?"; s.job.byGoal || strings.HasPrefix(options, goalMark) {
				r.Digest = code + "/" + goalMark + "?"
			}
		}
	}
}

func (a *application) save(ctx context.Context, state api.ApplyState) error {
	a.record.State = state
	return a.retry(ctx, func() error {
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
	a.progress.end(s)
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
	requests := []api.DatasetsRequest{a.datasetsRequest(false)}
	for _, s := range steps {
		a.progress.begin(s)
		if s.table != nil {
			requests = append(requests, api.DatasetsRequest{Tables: []api.TableDefinition{*s.table}})
		}
	}
	refused := map[string]error{}
	for _, request := range requests {
		err := a.retry(ctx, func() error {
			all, err := a.cluster.ApplyDatasets(ctx, request)
			for _, c := range all.Changes {
				if c.Refused != "" {
					refused[c.Dataset.String()] = errors.New(c.Refused)
				}
			}
			return err
		})
		if err != nil {
			return err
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
	for _, s := range a.steps((*Step).disowns) {
		a.progress.begin(s)
		var err error
		switch {
		case s.Action == Retire:
			err = a.retry(ctx, func() error { return a.cluster.RetireDAG(ctx, s.Name) })
		case s.Kind == api.DAGResource:
			err = a.retry(ctx, func() error { return a.cluster.RemoveDAG(ctx, s.Name) })
		case s.live:
			err = a.stopOrCancel(ctx, a.jobs[s.Name], isFailing(a.jobs[s.Name]))
		}
		if errors.Is(err, api.NotFound) {
			err = nil
		}
		if err == nil {
			err = a.takeOff(ctx, s)
		}
		if err := a.end(ctx, s, err); err != nil {
			return err
		}
	}
	return nil
}

func (a *application) applyDAGs(ctx context.Context) error {
	for _, s := range a.steps(func(s *Step) bool { return s.dag != nil }) {
		a.progress.begin(s)
		err := a.retry(ctx, func() error { return a.ops.SubmitDAG(ctx, s.dag) })
		if err == nil && s.dag.refresh {
			err = a.retry(ctx, func() error { // a second refresh does no harm
				_, err := a.cluster.StartRun(ctx, s.Name, api.RunRequest{})
				return err
			})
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
			a.progress.begin(s)
			err = a.rebuild(ctx, s)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// finish records what was applied. A resource whose step failed keeps its digest, so that the next plan has that step.
func (a *application) finish(ctx context.Context) error {
	var submitted map[string]api.DAG
	err := a.retry(ctx, func() (err error) {
		submitted, err = a.submittedDAGs(ctx)
		return err
	})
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
		case s != nil && s.Failed != "", !a.selects(r.Kind, r.Name):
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
		a.progress.end(s)
		a.finished(s)
	}
	if state == api.ApplyFailed {
		return ErrStepsFailed
	}
	return nil
}
