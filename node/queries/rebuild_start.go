package queries

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/delta/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
)

// This file starts a rebuild, which computes some tables of a job again from its inputs, for a user or an erasure.
// There are two ways:
//
//   - In place: new operators run beside the old ones in the same job, whose other outputs keep their state. This is
//     the way for materialized views, and for the INSERTs of a job that also writes outside the lake.
//   - From scratch: the job restarts without state, and its Delta sinks replace the rows of their tables.
//
// The checks of inputs and outputs run before the old job is touched, under the pipeline's lock. Repeating a request
// with the same id does not start a second rebuild, unless the job has been stopped or changed since.

// Rebuild starts to compute some tables of a pipeline's job again, and returns once that has started. A rebuilder
// finishes it in the background.
func (b *Rebuilds) Rebuild(
	ctx context.Context, pipeline string, req api.RebuildRequest,
) (started api.RebuildStarted, err error) {
	q := b.q
	if req.ID == "" || len(req.Tables) == 0 {
		return started, api.Errorf(api.InvalidRequest, "a rebuild needs an id and at least one table")
	}
	req.Since = req.Since.UTC().Truncate(time.Millisecond) // as the timestamps of records are
	info, err := q.Jobs.Job(pipeline)
	if err != nil {
		return started, err
	}
	planning := b.Lock(info.Pipeline)
	planning.Lock()
	defer planning.Unlock()
	if err := b.checkFree(ctx, info.Pipeline); err != nil {
		return started, err
	}
	ctx = context.WithoutCancel(ctx) // a client that disconnects must not leave the job stopped
	for try := 1; ; try++ {
		r := rebuild{RebuildRequest: req, q: q, last: q.Jobs.Last(info.Pipeline)}
		if r.last == nil {
			return started, api.Errorf(api.NotFound, "the cluster no longer has a job of %s: run it first", info.Pipeline)
		}
		version, err := r.baseSubmission(ctx)
		if err != nil {
			return started, err
		}
		started.Readers, started.Ends = q.appendReaders(req.Tables), q.Datasets.InputsEnd(&version.Graph)
		s, err := r.plan(ctx, version)
		if err == nil && s != nil {
			err = q.History.CheckOnlyCopies(ctx, s)
		}
		if err != nil || req.DryRun {
			return started, q.Secrets.HideError(err)
		}
		started.Job = r.last.ID
		if s != nil {
			err = q.WhileChanging(ctx, ChangedAtOnce(s), func() (err error) {
				started.Job, err = r.submit(ctx, *s)
				return err
			})
		} else {
			// The job is already doing this rebuild, but may have been suspended to wait for this step of an apply.
			q.Jobs.Continue(r.last.ID)
		}
		if err == nil || !r.isLive() || try == rebuildTries || clock.Sleep(ctx, clock.Wall(), watchInterval) != nil {
			return started, q.Secrets.HideError(err)
		}
	}
}

// rebuildTries limits the tries to replace a live job. An append-only reader of a table that was just replaced may fail
// at that very moment.
const rebuildTries = 4

// A rebuild is one try of a rebuild request, against the newest job of its pipeline.
type rebuild struct {
	api.RebuildRequest
	q    *Planner
	last *fsm.Job
	// forced accepts that tables lose rows, and that other sinks get all rows again.
	forced bool
}

func (r rebuild) isLive() bool { return !r.last.Phase.Terminal() }

func (r rebuild) isPartial() bool { return !r.Since.IsZero() }

// plan chooses the way to rebuild, and returns the checked submission. It returns nil if the last job is already doing
// this rebuild. s is the result of baseSubmission.
func (r rebuild) plan(ctx context.Context, s jobmanager.Submission) (*jobmanager.Submission, error) {
	if r.isPartial() {
		return r.planSince(ctx, s)
	}
	// A rebuild in place keeps the old query running, which a table refuses that is newer than its state.
	if r.last.Outdated != "" || r.last.Phase != fsm.Running && (OutdatedJobs{r.q}).compareLast(ctx, r.last).Newer != nil {
		if _, err := r.sinks(&s.Graph); err != nil {
			return nil, err
		}
		return r.planFromScratch(ctx, s)
	}
	outputs, err := r.inPlaceOutputs(ctx, &s)
	if err != nil {
		return nil, err
	}
	if outputs != nil {
		return r.planInPlace(ctx, s, outputs)
	}
	sinks, err := r.sinks(&s.Graph)
	if err != nil {
		return nil, err
	}
	isTable := func(op *dataflow.Operator) bool { return op.Connector.Kind != view.Kind }
	if slices.ContainsFunc(sinks, isTable) || r.mustRestart(&s) {
		return r.planFromScratch(ctx, s)
	}
	for _, op := range sinks {
		outputs = append(outputs, op.Connector.Options[view.TableOption])
	}
	return r.planInPlace(ctx, s, outputs)
}

// baseSubmission returns a submission without state for the code that is to run: the last job's, or the new version in
// the request.
func (r rebuild) baseSubmission(ctx context.Context) (s jobmanager.Submission, err error) {
	switch {
	case r.Upgrade == nil:
		s, err = r.q.continuation(ctx, r.last)
	case r.Upgrade.Restore != "" || len(r.Upgrade.State) > 0:
		err = api.Errorf(api.InvalidRequest, "a rebuild starts at the beginning of its inputs: leave out the savepoint and the state")
	default:
		req := jobmanager.Request(*r.Upgrade)
		req.Name, req.Fresh = string(r.last.Pipeline), true
		// An earlier try of this rebuild may already have removed the parameters, and forgetting one twice is an error.
		req.Forget = slices.DeleteFunc(slices.Clone(req.Forget), func(name string) bool {
			_, given := r.last.Params[name]
			return !given
		})
		s, err = r.q.NewSubmission(ctx, req, r.last)
	}
	s.Fresh, s.KeepSkips, s.Replaces = true, true, ""
	s.Abandoned = ""
	s.LoseHistory = slices.Concat(s.LoseHistory, r.LoseHistory)
	return s, err
}

// sinks returns the operators of a graph that write the tables.
func (r rebuild) sinks(g *dataflow.Graph) (all []*dataflow.Operator, err error) {
	for _, table := range r.Tables {
		writers := r.q.Datasets.WritersOf(g, table)
		if len(writers) == 0 && lineage.Parse(table).Kind != api.TableDataset {
			return nil, fmt.Errorf("%s is not a Delta table, so its rows cannot be replaced", table)
		}
		if len(writers) == 0 {
			return nil, fmt.Errorf("the job %s has no Delta sink and no materialized view for %s; a sink with a failover, a buffer or retries cannot be rebuilt", r.last.Pipeline, table)
		}
		all = append(all, writers...)
	}
	return all, nil
}

// planInPlace turns a submission without state into one that rebuilds some views and INSERTs and keeps all other state.
// It returns nil if the live job already runs that plan.
func (r rebuild) planInPlace(
	ctx context.Context, s jobmanager.Submission, outputs []string,
) (*jobmanager.Submission, error) {
	from, err := r.q.LastCheckpoint(ctx, r.last.ID)
	if err != nil {
		return nil, err
	}
	s.Fresh = false
	sum := r.last.PackHash
	if r.isLive() {
		s.Replaces = r.last.ID
	} else if from != nil {
		// The job may have failed before the first checkpoint after an upgrade, whose losses were accepted then.
		sum = from.Pack
		s.SkipState = s.SkipState || r.last.SkipState && sum != r.last.PackHash && r.Upgrade == nil
	}
	next, err := r.q.Open(ctx, s.PackHash)
	if err != nil {
		return nil, err
	}
	previous, err := r.q.Open(ctx, sum)
	if err != nil {
		return nil, err
	}
	if next == nil || previous == nil {
		return nil, fmt.Errorf("%s was not an SQL job, so its views cannot be rebuilt beside it: run it with --fresh%s",
			s.Pipeline, spec.FreshLoses)
	}
	if next, previous, err = r.q.alignNames(ctx, &s, next, previous); err != nil {
		return nil, err
	}
	running, _ := previous.Plan(nil) // this cannot fail for an SQL job
	s.Resnapshot = slices.Concat(s.Resnapshot, change.NamedSlots(running, outputs))
	u, err := next.Rebuild(previous, r.ID, outputs, r.facts(ctx, &s, next, previous, from))
	if err != nil || r.isLive() && u.Job == previous && maps.Equal(s.Settings, r.last.Settings) {
		return nil, err
	}
	for _, c := range u.Changes {
		if c.Rewrites != nil && strings.HasPrefix(r.ID, ErasureID) {
			return nil, fmt.Errorf("that could change the rows of other people in %s, because %s", c.Name, c.Rewrites[0])
		}
	}
	s.Changes = u.Changes
	s.SkipState = s.SkipState || u.Drops || s.DropsStale
	u.Job = r.q.tuner.optimizeNew(ctx, s, u.Job, previous)
	if err := r.q.withPlan(ctx, &s, u.Job); err != nil {
		return nil, err
	}
	return &s, errors.Join(r.q.MayTouch(ctx, &s), (&Rereads{r.q, u.Rereads, from}).Check(ctx, &s))
}

// planFromScratch checks that a submission without state replaces all that the job has written, and gives it the
// rebuild's idempotency key. It returns nil if the last job already has that key and the same code.
func (r rebuild) planFromScratch(ctx context.Context, s jobmanager.Submission) (*jobmanager.Submission, error) {
	s.Mark = "rebuild " + r.ID
	same := r.Upgrade == nil || r.q.SameCode(ctx, s.PackHash, r.last.PackHash) &&
		maps.Equal(s.Params, r.last.Params) && maps.Equal(s.Settings, r.last.Settings)
	if r.last.Request == s.Mark && same && (r.isLive() || r.q.Jobs.Drained(s.Pipeline)) {
		return nil, nil
	}
	if sqljob.Rebuilding(&s.Graph) != nil { // without state, the old queries of staged views cannot run
		if err := r.q.withoutOldViews(ctx, &s); err != nil {
			return nil, err
		}
	}
	if err := r.q.withoutContinuations(ctx, &s); err != nil {
		return nil, err
	}
	job, _ := r.q.Open(ctx, s.PackHash)
	if job != nil {
		if err := r.q.planFreshStart(ctx, &s, job); err != nil {
			return nil, err
		}
		// The plan for a start without state may have other operators, so the graph is derived again.
		if err := r.q.Packs.Describe(ctx, &s); err != nil {
			return nil, err
		}
	}
	if err := r.checkOutputs(ctx, &s); err != nil {
		return nil, fmt.Errorf("the job %s must start from scratch to rebuild %s, but %w", s.Pipeline, strings.Join(r.Tables, " and "), err)
	}
	if r.isPartial() || r.forced { // planSince checks the input
		return &s, r.q.MayTouch(ctx, &s)
	}
	from, err := r.q.LastCheckpoint(ctx, r.last.ID)
	if err != nil {
		return nil, err
	}
	return &s, errors.Join(r.q.MayTouch(ctx, &s), r.checkInputs(ctx, &s, from))
}

// submit pins the history that the rebuild gives up, and then starts the job of a submission.
func (r rebuild) submit(ctx context.Context, s jobmanager.Submission) (dataflow.JobID, error) {
	q := r.q
	if err := q.History.Pin(ctx, &s); err != nil {
		return "", err
	}
	// The garbage collector must not delete the pack before the new job refers to it.
	defer q.Packs.BlockCleanup()()
	if s.PackHash != "" {
		if err := q.Packs.Publish(ctx, s.Pack); err != nil {
			return "", err
		}
	}
	if !s.Fresh {
		if err := errors.Join(q.KeepReplacing(ctx, &s, ""), q.Cover(ctx, &s, "")); err != nil {
			return "", err
		}
		return q.SubmitUpgrade(ctx, s)
	}
	// The old job is stopped with a checkpoint, which is kept until the new job has its own. A job that cannot take one
	// is cancelled.
	if r.isLive() && q.Jobs.Rest(ctx, r.last.ID) != nil && q.Jobs.Live(s.Pipeline) != nil {
		if err := q.Jobs.Cancel(ctx, r.last.ID); err != nil {
			return "", err
		}
	}
	if r.isPartial() {
		if err := r.startSince(ctx, &s); err != nil {
			return "", fmt.Errorf("%s is stopped, and its rebuild did not start: %w", s.Pipeline, err)
		}
	}
	// A sink would take the new job's commits for repeats if its table had their epochs already.
	newest := OutdatedJobs{q}.compareLast(ctx, r.last).Epoch
	if newest > q.Jobs.Numbering(s.Pipeline).Epoch {
		if err := q.Jobs.Journals().Pipeline(s.Pipeline).SkipEpochs(ctx, newest+fsm.EpochGap); err != nil {
			return "", err
		}
	}
	r.startReplacing(&s.Graph, q.Jobs.Numbering(s.Pipeline).Epoch)
	r.setOldWatermarks(ctx, &s)
	var id dataflow.JobID
	err := q.Cover(ctx, &s, "")
	if err == nil {
		id, err = q.Jobs.Submit(ctx, s)
	}
	if err != nil {
		return "", fmt.Errorf("%s is stopped, and its rebuild did not start: %w", s.Pipeline, err)
	}
	return id, nil
}

// startReplacing switches the Delta sinks of a graph to replacing the rows that epochs up to after have written.
func (r rebuild) startReplacing(g *dataflow.Graph, after dataflow.Epoch) {
	g.Operators = slices.Clone(g.Operators)
	for i, op := range g.Operators {
		if op.Kind == dataflow.KindSink && op.Connector != nil && op.Connector.Kind == delta.Kind &&
			!r.keepsDeadLetters(&op) {
			g.Operators[i].Connector = driver.StartReplacing(*op.Connector, after)
		}
	}
}
