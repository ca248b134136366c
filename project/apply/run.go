// Package apply carries out the steps of a plan through the REST API of a cluster. The leader uses it, and so does a
// command whose cluster is too old for that. docs/rfc/20270104-applies.md has the design.
//
// Concurrency: each step has a goroutine. Runner.Progress may be called from any goroutine.
//
// Durability: a Runner saves its Journal before a request that must not be repeated blindly, and before anything that
// depends on the end of a step. So another Runner can continue from the last one that was saved.
package apply

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"

	"golang.org/x/sync/errgroup"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/project/advice"
	"github.com/weirstream/weir/project/apply/report"
	"github.com/weirstream/weir/project/rebuild/drive"
)

// The kinds of steps that are about no resource of the record.
const (
	GrantsKind  api.ResourceKind = "grants"  // all grants of a project, which the catalog keeps
	ViewKind    api.ResourceKind = "view"    // renames a view, hands it to another job, or marks it as removed
	IndexKind   api.ResourceKind = "index"   // the catalog names the project of an index
	ProjectKind api.ResourceKind = "project" // changes only the record
)

// The actions that say what a step does. For all others, its api.StepWork does.
const (
	Create  = "create"
	Remove  = "remove"
	Release = "release"
	Retire  = "retire"
)

// Disowns reports whether the project no longer owns a resource after a step.
func Disowns(action string, kind api.ResourceKind) bool {
	return action == Remove && kind != IndexKind || action == Release && kind != ViewKind || action == Retire
}

// A stage is a group of steps. It begins when all steps of the earlier ones have ended.
type stage int

const (
	grantStage   stage = iota // first, so that no row is written to a dataset that is still open
	removalStage              // before another job writes their outputs
	datasetStage
	moveStage // views are renamed and handed over
	jobStage
	releaseStage // views that no job writes any more are marked
	indexStage   // an old index serves until its table has the columns of the new one
	dagStage
	rebuildStage // what an earlier command left, from its first DAG on
	recordStage
)

// A step is one of the plan while it runs.
type step struct {
	api.DeploymentStep
	api.StepWork
	index int
	ended chan struct{} // closed once the end is in the journal; Error is final from then on
	job   jobRun
}

func (s *step) stage() stage {
	switch {
	case s.Kind == GrantsKind:
		return grantStage
	case Disowns(s.Action, s.Kind):
		return removalStage
	case s.Kind == ViewKind && s.Action == Release:
		return releaseStage
	case s.Kind == ViewKind:
		return moveStage
	case s.Kind == IndexKind:
		return indexStage
	case s.Define != nil:
		return datasetStage
	case s.Job != nil:
		return jobStage
	case s.DAG != nil:
		return dagStage
	case s.Rebuild != nil:
		return rebuildStage
	}
	return recordStage
}

// Check refuses a request that a Runner could not carry out.
func Check(r *api.ApplyRequest) error {
	if len(r.Work) == 0 || len(r.Work) != len(r.Plan.Steps) || r.Record.State != api.Applying {
		return errors.New("an apply needs steps, the work of each, and a record with the state applying")
	}
	for i, w := range r.Work {
		s := step{DeploymentStep: r.Plan.Steps[i], StepWork: w}
		ofCatalog := s.Kind == GrantsKind || s.Kind == ViewKind || s.Kind == IndexKind
		switch {
		case slices.ContainsFunc(w.Needs, func(n api.Need) bool { return n.Step < 0 || n.Step >= i }):
			return fmt.Errorf("step %d needs one that does not come before it", i)
		case ofCatalog && w.Define == nil, s.stage() == recordStage && s.Kind != ProjectKind:
			return fmt.Errorf("step %d has no work", i)
		}
	}
	return nil
}

// Options configures a Runner.
type Options struct {
	Client     *api.Client
	Connectors *spec.Registry
	// Upload sends a pack that a step names, and returns its name on the cluster, which lasts for one request.
	Upload func(ctx context.Context, pack string) (string, error)
	// Save stores the journal durably. Calls do not overlap. It may be nil.
	Save func(context.Context, Journal) error
}

// A Runner carries out one request, once. If that has no record, it repeats no step and reports nothing to the cluster.
type Runner struct {
	Options
	request  *api.ApplyRequest
	steps    []*step
	journal  *journal
	record   *record
	reporter *report.Reporter
	cluster  *clusterWatch
	driver   drive.Driver

	requests chan struct{} // has an element for each step that is sending its request
	settled  sync.Map      // of func() error, by the name of a job that readers wait for
}

// RequestsAtOnce is how many requests a plan or an apply makes concurrently.
const RequestsAtOnce = 16

// New returns a Runner that continues from a journal, which is zero at first. current is the project's newest record,
// which the apply has stored.
func New(r *api.ApplyRequest, current api.Project, from Journal, o Options) *Runner {
	a := &Runner{Options: o, request: r, reporter: report.New(r.Plan), requests: make(chan struct{}, RequestsAtOnce)}
	from.Revision = cmp.Or(from.Revision, current.Revision)
	a.journal, a.record = newJournal(from, o.Save), &record{client: o.Client, current: current}
	a.cluster = &clusterWatch{client: o.Client, say: a.journal.say, impatient: r.Record.Name == "", slots: from.Slots}
	a.driver = drive.New(o.Client, o.Connectors)
	a.driver.During, a.driver.Say, a.driver.LoseHistory = a.journal.during, a.journal.say, r.LoseHistory
	for i, work := range r.Work {
		s := &step{DeploymentStep: r.Plan.Steps[i], StepWork: work, index: i, ended: make(chan struct{})}
		s.job.before, s.job.sent = from.Sent[i]
		a.steps = append(a.steps, s)
	}
	for _, result := range from.Results() {
		s := a.steps[result.Step]
		s.Error = result.Error
		a.reporter.End(s.index, s.Error)
		close(s.ended)
	}
	return a
}

func (s *step) hasEnded() bool {
	select {
	case <-s.ended:
		return true
	default:
		return false
	}
}

// ErrHandedOver is the cause with which the context of Run ends if another Runner is to continue.
var ErrHandedOver = errors.New("the next leader continues the apply")

// Run does the steps that have not ended, stores the last record, and returns the final progress. A failed step stops
// only those that depend on it.
func (a *Runner) Run(ctx context.Context) api.ApplyProgress {
	ctx = api.WithCredentials(ctx) // the record that it reads is stored again
	state := api.Applied
	err := a.reporting(ctx, func() (err error) {
		slots := a.cluster.begin(ctx)
		err = a.commit(ctx, func(j *Journal) { j.Slots = slots })
		for now := grantStage; now < recordStage && err == nil; now++ {
			err = a.runStage(ctx, now)
		}
		if err == nil && a.request.Record.Name != "" {
			state, err = a.finish(ctx)
		}
		return err
	})
	p := a.Progress()
	p.State = state
	if err != nil {
		p.State, p.Error, p.Paused = api.Interrupted, cmp.Or(context.Cause(ctx), err).Error(), a.paused()
	}
	return p
}

// reporting runs the steps of an apply, and reports their progress.
func (a *Runner) reporting(ctx context.Context, steps func() error) error {
	project := a.request.Record.Name
	if project == "" {
		return steps()
	}
	journal, _ := a.journal.snapshot()
	stop := a.reporter.Start(ctx, func(request context.Context, r api.DeploymentReport) error {
		r.Final = r.Final && !errors.Is(context.Cause(ctx), ErrHandedOver)
		return a.Client.ReportDeployment(request, project, journal.Revision, r)
	})
	err := steps()
	if ctx.Err() != nil || IsLost(err) {
		_ = stop(report.HastyTimeout) // the cluster also notices that the reports have stopped
	} else if unsent := stop(report.Timeout); unsent != nil {
		a.journal.say("warning: the web console will not show all steps of this apply: %v", unsent)
	}
	return err
}

// runStage runs the steps of jobs and topics side by side, as far as their needs allow. Other steps keep their order.
func (a *Runner) runStage(ctx context.Context, now stage) error {
	g, ctx := errgroup.WithContext(ctx)
	var last *step
	for _, s := range a.steps {
		if s.stage() != now || s.hasEnded() {
			continue
		}
		var after []*step
		if s.Kind != api.TopicResource && s.Job == nil {
			if last != nil {
				after = append(after, last)
			}
			last = s
		}
		for _, n := range s.Needs {
			if a.steps[n.Step].stage() == now {
				after = append(after, a.steps[n.Step])
			}
		}
		g.Go(func() error {
			for _, earlier := range after {
				select {
				case <-earlier.ended:
				case <-ctx.Done():
					return ctx.Err()
				}
			}
			return a.end(ctx, s, a.run(ctx, s))
		})
	}
	return g.Wait()
}

func (s *step) hasFailed() bool { return s.hasEnded() && s.Error != "" }

// run does a step whose turn has come.
func (a *Runner) run(ctx context.Context, s *step) error {
	for _, n := range s.Needs {
		if n.Why != "" && a.steps[n.Step].hasFailed() {
			return errors.New("it was left out, because " + n.Why)
		}
	}
	failedEarlier := func(other *step) bool { return other.hasFailed() && other.Kind != IndexKind }
	switch now := s.stage(); {
	case s.Error != "":
		return errors.New(s.Error)
	case now == indexStage && s.Action != Create && slices.ContainsFunc(a.steps, failedEarlier):
		return errors.New("it was left as it is, because an earlier step failed")
	case now == rebuildStage && slices.ContainsFunc(a.steps, (*step).hasFailed): // it would read what is not rebuilt
		return errors.New("it was left out, because an earlier step failed")
	case now == jobStage:
		return a.runJob(ctx, s)
	}
	a.reporter.Begin(s.index)
	switch {
	case s.stage() == removalStage:
		return a.remove(ctx, s)
	case s.DAG != nil:
		return a.submitDAG(ctx, s)
	case s.Rebuild != nil:
		return a.rebuild(ctx, s)
	}
	return a.cluster.retry(ctx, func() error { return a.changeDatasets(ctx, s) })
}

// end notes the result of a step. It returns the error if the apply cannot go on.
func (a *Runner) end(ctx context.Context, s *step, err error) error {
	switch {
	case err == nil:
	case s.Kind == GrantsKind:
		return fmt.Errorf("the grants were not applied: %w", err)
	case ctx.Err() != nil || IsLost(err) && !a.cluster.impatient:
		return fmt.Errorf("%s %s: %w", s.Kind, s.Name, err)
	default:
		s.Error = advice.For(&a.request.Record, s.Name).Adapt(err.Error())
	}
	err = a.commit(ctx, func(j *Journal) { j.Ended = append(j.Ended, Ended{s.index, s.Error != ""}) })
	if err == nil {
		a.journal.publish(s.index, s.Error)
		a.reporter.End(s.index, s.Error)
		close(s.ended)
	}
	return err
}

// commit changes the journal, and returns when that is durable.
func (a *Runner) commit(ctx context.Context, change func(*Journal)) error {
	version := a.journal.change(change)
	return a.cluster.retry(ctx, func() error { return api.Wrap(api.Unavailable, a.journal.flush(ctx, version)) })
}

// IsLost reports whether a request got no verdict, as opposed to a refusal.
func IsLost(err error) bool {
	return slices.ContainsFunc(
		[]api.Code{api.Unavailable, api.Unreachable, api.NoResponse, api.Timeout, api.Internal, api.Unauthenticated},
		func(code api.Code) bool { return errors.Is(err, code) })
}

// paused returns the jobs that the apply has suspended or stopped, or has left to be, and that wait for their steps.
func (a *Runner) paused() (jobs []string) {
	for _, w := range a.record.get().Waiting {
		jobs = append(jobs, w.Job)
	}
	journal, _ := a.journal.snapshot()
	for _, s := range a.steps {
		_, begun := journal.Sent[s.index]
		if begun {
			jobs = append(jobs, s.Stops...)
		}
		if s.Job != nil && s.hasEnded() && s.Error == "" {
			jobs = slices.DeleteFunc(jobs, func(name string) bool { return name == s.Name })
		}
	}
	slices.Sort(jobs)
	return slices.Compact(jobs)
}

// Progress returns what has happened so far.
func (a *Runner) Progress() api.ApplyProgress { return a.journal.progress() }
