package queries

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/connectors/view"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/datasets"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/project/lineage"
)

// This file handles an outdated job: one that was recovered from a copy of the checkpoint store, and that ran on after
// the copy was made. Resuming it would write rows twice, so package recovery takes it over as failed. It is then
// rebuilt from scratch if that loses and repeats nothing. Otherwise it waits for weir recover --force.
//
// That decision is in fsm.Job.Outdated, so a new leader continues from it, and --force does what the user was told.

// OutdatedJobs finds outdated jobs and starts them. It implements recovery.Advisor.
type OutdatedJobs struct{ *Planner }

func sinksOf(g *dataflow.Graph) (all []*dataflow.Operator) {
	for i, op := range g.Operators {
		if op.Kind == dataflow.KindSink && op.Connector != nil {
			all = append(all, &g.Operators[i])
		}
	}
	return all
}

// tableWriter returns the driver of a sink, or nil if it writes no table.
func (q OutdatedJobs) tableWriter(op *dataflow.Operator) spec.TableWriter {
	w, _ := q.Datasets.Connectors().SinkDrivers()[op.Connector.Kind].(spec.TableWriter)
	return w
}

// Compare asks the tables of a job, which need not be one of this cluster, for their newest checkpoints.
func (q OutdatedJobs) Compare(ctx context.Context, j *fsm.Job, completed dataflow.Epoch) (c recovery.Comparison) {
	tables, views := Rebuilding(j)
	c.Rebuilding = tables || views != nil
	for _, op := range sinksOf(&j.Graph) {
		w := q.tableWriter(op)
		if w == nil {
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("the %s sink %q", op.Connector.Kind, op.Name))
			continue
		}
		var newest, changed dataflow.Epoch
		env, err := q.Datasets.EnvOf(j, &j.Graph, op.Name)
		if err == nil {
			newest, changed, err = w.Written(ctx, env)
		}
		isView := op.Connector.Kind == view.Kind
		c.Epoch = max(c.Epoch, newest)
		switch {
		case err != nil:
			c.Unchecked = append(c.Unchecked, q.Secrets.Hide(fmt.Sprintf("%s (%v)", datasets.TableOf(op), err)))
		case changed > completed:
			c.Newer, c.NewerView = append(c.Newer, datasets.TableOf(op)), c.NewerView || isView
		}
		// The view still has the rows of an earlier job. Until this one completes a checkpoint, they are also newer.
		c.Rebuilding = c.Rebuilding || err == nil && isView && j.Fresh && newest <= j.After
	}
	if c.Rebuilding {
		c.Unchecked = append(c.Unchecked, "its unfinished rebuild")
	}
	for _, op := range j.Graph.Operators {
		if q.Datasets.Consumes(op) {
			c.Unchecked = append(c.Unchecked, fmt.Sprintf("the non-replayable source %q", op.Name))
		}
	}
	return c
}

func (q OutdatedJobs) compareLast(ctx context.Context, j *fsm.Job) recovery.Comparison {
	return q.Compare(ctx, j, q.Jobs.Numbering(j.Pipeline).Completed)
}

// TableRead returns a table that one job writes and another reads, or "". appends reports whether the reader would fail
// if the rows of such a table were replaced.
func (q OutdatedJobs) TableRead(reader, writer *fsm.Job) (table string, appends bool) {
	for _, op := range reader.Graph.Operators {
		if op.Kind != dataflow.KindSource || op.Connector == nil || reader.Pipeline == writer.Pipeline {
			continue
		}
		for _, d := range q.Datasets.Connectors().Datasets(op) {
			if d.Kind == spec.LakeTable && q.Datasets.WritersOf(&writer.Graph, d.Name) != nil {
				table, appends = view.WithoutQuery(d.Name), appends || !lineage.TakesChanges(op.Connector.Options)
			}
		}
	}
	return table, appends
}

// rebuildOfAll returns the request to rebuild all tables of a job.
func (q OutdatedJobs) rebuildOfAll(j *fsm.Job) rebuild {
	r := rebuild{q: q.Planner, last: j}
	r.ID = "recovery of " + string(j.ID)
	for _, op := range sinksOf(&j.Graph) {
		if datasets.TableOf(op) != "" {
			r.Tables = append(r.Tables, datasets.TableOf(op))
		}
	}
	return r
}

// mayResume reports whether a job can be forced to continue from its checkpoint. A view refuses older state.
func mayResume(o recovery.Outdated) bool {
	return o.From != nil && o.From.Kind != checkpoint.Final && !o.NewerView && !o.Rebuilding && !o.ReadsAppends
}

// Advise returns the reason with which an outdated job must fail, and how it continues. It changes nothing.
func (q OutdatedJobs) Advise(ctx context.Context, o recovery.Outdated) (string, fsm.Continuation) {
	reason := "the checkpoint store is an older copy: " + o.Cause
	r := q.rebuildOfAll(o.Job)
	s, err := r.baseSubmission(ctx)
	if err == nil {
		err = cmp.Or(r.checkOutputs(ctx, &s), r.checkInputs(ctx, &s, o.From), q.History.CheckOnlyCopies(ctx, &s))
	}
	if o.Job.Phase.Terminal() || o.Job.UntilIdle || o.Job.Options.Lease != 0 {
		err = errors.New("it was not running by itself")
	}
	// A table that is taken back gets the rows since the checkpoint once, if the job can read their input again.
	undoes := o.From != nil && !slices.ContainsFunc(o.Job.Graph.Operators, q.Datasets.Consumes)
	undo := ""
	for _, op := range sinksOf(&o.Job.Graph) {
		origins := q.originsOf(ctx, o, op)
		if err == nil && origins.Foreign != "" {
			err = errors.New(origins.Foreign)
		}
		if undoes && origins.Version != nil {
			undo += fmt.Sprintf(", except in %s if you first run weir table restore %[1]s --version %d",
				datasets.TableOf(op), *origins.Version)
		}
	}
	if err == nil {
		return reason + "; it is rebuilt from scratch when its inputs are up to date", fsm.Rebuild
	}
	// The cures that follow in a refusal are those of weir rebuild, and the job gets only one.
	gap, isGap := errors.AsType[spec.HistoryGap](err)
	if isGap {
		err = errors.New(gap.Cause)
	}
	refusal := q.Secrets.Hide(err.Error())
	for _, cure := range []string{"\n", ": keep ", ": write ", ": move "} {
		refusal, _, _ = strings.Cut(refusal, cure)
	}
	reason += fmt.Sprintf(". It is not rebuilt, because %s. weir recover --force %s", refusal, o.Job.Pipeline)
	if mayResume(o) {
		return fmt.Sprintf("%s resumes it from checkpoint %d: later input that is gone is missing from its state, and "+
			"the rest is written twice%s", reason, o.From.Epoch, undo), fsm.ForcedResume
	}
	return reason + " starts it from scratch: its tables lose the rows that it cannot compute again, " +
		"so copy them first, and its other sinks get all rows again", fsm.ForcedRestart
}

// originsOf is spec.TableWriter.Origins for any sink. An error counts as a reason not to replace the rows.
func (q OutdatedJobs) originsOf(
	ctx context.Context, o recovery.Outdated, op *dataflow.Operator,
) (origins spec.Origins) {
	w := q.tableWriter(op)
	if w == nil {
		return origins
	}
	var state dataflow.Epoch
	if o.From != nil {
		state = o.From.Committed()
	}
	env, err := q.Datasets.EnvOf(o.Job, &o.Job.Graph, op.Name)
	if err == nil {
		origins, err = w.Origins(ctx, env, state)
	}
	if err != nil {
		origins.Foreign = err.Error()
	}
	return origins
}

// pendingInput returns a table that a job reads and whose rows are yet to be replaced, or "". A job that started before
// that would fail if it read appends.
func (q OutdatedJobs) pendingInput(ctx context.Context, j *fsm.Job) string {
	for _, status := range q.Jobs.Statuses() {
		writer := q.Jobs.Last(status.Pipeline)
		if writer == nil || writer.ID != status.ID {
			continue
		}
		table, _ := q.TableRead(j, writer)
		if table != "" && (writer.Outdated != "" || !writer.Phase.Terminal() && q.compareLast(ctx, writer).Rebuilding) {
			return table
		}
	}
	return ""
}

// rebuildOutdated is the step of a job that awaits its rebuild.
func (s *rebuilder) rebuildOutdated(ctx context.Context) (stepResult, error) {
	q := OutdatedJobs{s.q}
	if q.pendingInput(ctx, s.job) != "" {
		return waitsLong, nil
	}
	_, err := q.rebuildOfAll(s.job).fromScratch(ctx)
	return stepsDone, err
}

// fromScratch starts the rebuild of a job that has ended. The caller holds the pipeline's lock.
func (r rebuild) fromScratch(ctx context.Context) (dataflow.JobID, error) {
	base, err := r.baseSubmission(ctx)
	if err != nil {
		return "", err
	}
	s, err := r.planFromScratch(ctx, base)
	if err == nil && s != nil {
		err = r.q.History.CheckOnlyCopies(ctx, s)
	}
	if err != nil || s == nil {
		return r.last.ID, r.q.Secrets.HideError(err)
	}
	return r.submit(ctx, *s)
}

// An Eraser returns a copy of a checkpoint without the people who were erased after it, or nil if there are none.
type Eraser func(context.Context, jobmanager.Submission, *checkpoint.Source) (*jobmanager.Import, error)

// Force starts an outdated job as Advise has said, and accepts the loss or the duplicates.
func (b *Rebuilds) Force(ctx context.Context, p dataflow.Pipeline, erase Eraser) (done api.RecoveredPipeline, _ error) {
	q, planning := OutdatedJobs{b.q}, b.Lock(p)
	planning.Lock()
	defer planning.Unlock()
	j := q.Jobs.Last(p)
	if j == nil {
		return done, api.Errorf(api.NotFound, "the cluster has no job of %s: run weir recover without --force first", p)
	}
	o := recovery.Outdated{Comparison: q.compareLast(ctx, j), ReadsAppends: j.Outdated == fsm.ForcedRestart}
	if err := b.checkFree(ctx, p); err != nil {
		return done, err
	}
	from, err := q.Jobs.Source(ctx, p, 0)
	switch {
	case err == nil:
		o.From = from.Manifest
	case !o.ReadsAppends && q.Jobs.Numbering(p).Completed != 0 && !q.Jobs.LostCheckpoints(p):
		return done, err // the advice was to resume, so the tables must keep their rows
	}
	// Only a job that a recovery has reported may lose rows.
	if !j.Phase.Terminal() || j.Outdated == "" && o.Newer == nil && !mayResume(o) {
		return done, api.Errorf(api.Conflict, "%s is %s, and does not wait for --force: see weir info %[1]s", p, j.Phase)
	}
	done.Name, ctx = p, context.WithoutCancel(ctx)
	if mayResume(o) {
		from.Committed = from.Committed || o.Newer != nil // sinks commit checkpoints in order
		done.Resumes, done.Checkpoint = true, from.Manifest.Epoch
		done.Job, err = q.resumeRenumbered(ctx, j, from, erase)
		return done, q.Secrets.HideError(err)
	}
	input := q.pendingInput(ctx, j)
	if input != "" {
		return done, api.Errorf(api.Conflict, "%s reads %s, which is not up to date yet: see weir status, and repeat "+
			"the command when it is", p, input)
	}
	r := q.rebuildOfAll(j)
	r.forced, r.LoseHistory, done.Rebuilds = true, r.Tables, true
	done.Job, err = r.fromScratch(ctx)
	return done, err
}

// resumeRenumbered starts a job from a copy of its checkpoint that has the pipeline's newest epoch. Sinks refuse state
// whose epoch is older than their last commit.
func (q OutdatedJobs) resumeRenumbered(
	ctx context.Context, j *fsm.Job, from *checkpoint.Source, erase Eraser,
) (dataflow.JobID, error) {
	s, err := q.continuation(ctx, j)
	if err != nil {
		return "", err
	}
	s.KeepSkips, s.Restore = true, checkpoint.ManifestKey(j.Pipeline, from.Manifest.Epoch)
	imported, err := erase(ctx, s, from)
	if err != nil {
		return "", err
	}
	if imported == nil && !from.Committed { // only the checkpoint itself can commit its output
		return q.Jobs.Submit(ctx, s)
	}
	copyFiles := from.CopyFiles
	if imported != nil {
		copyFiles = imported.Copy
	}
	renumber := func(ctx context.Context, to checkpoint.Objects, folder string) (*checkpoint.Manifest, error) {
		m, err := copyFiles(ctx, to, folder)
		if err == nil {
			m.Epoch, m.Origin = q.Jobs.Numbering(j.Pipeline).Epoch, nil
		}
		return m, err
	}
	return q.Jobs.SubmitFrom(ctx, s, jobmanager.Import{Manifest: from.Manifest, Committed: from.Committed, Copy: renumber})
}
