package erasures

import (
	"context"
	"os"
	"slices"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/erasure"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/statetable"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/identity"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/taskmanager/pack"
)

// This file traces personal data through a job for an erasure (a GDPR deletion). Starting from the input columns that
// identify a person, it follows the job's plan to find the operator states and the outputs that hold the person's data.
// The result is an identity.Reach. The file also builds the statetable.Eraser that removes the keys from those states.
//
// Whatever cannot be traced is reported as unreached, and never assumed to be clean. A Go job has no plan to follow, so
// if it touches personal data, all of its state is reported.

// trace is identity.Trace for the last job of a pipeline.
func (e JobEraser) trace(
	ctx context.Context, p dataflow.Pipeline, known []model.IdentityColumn, changed []string,
) (identity.Reach, error) {
	j := e.Jobs.Last(p)
	if j == nil {
		return identity.Reach{}, blockedBy("the cluster has no job %s: start it", p)
	}
	return e.traceJob(ctx, j, known, changed)
}

func (e JobEraser) traceJob(
	ctx context.Context, j *fsm.Job, known []model.IdentityColumn, changed []string,
) (reach identity.Reach, err error) {
	p, err := e.planOf(ctx, j)
	if err != nil || p == nil {
		return e.traceGoJob(j, known, changed), err
	}
	ends, err := lineage.OfEndpoints(p, e.Datasets.Connectors())
	if err != nil {
		return reach, err
	}
	reach = identity.Trace(identity.Job{
		Name: string(j.Pipeline), Plan: p, LeafWidths: exec.LeafWidths,
		Datasets: func(n *plan.Node) []identity.Dataset { return erase.DatasetsOf(n, ends) },
		DescribesKey: func(name string) bool {
			op := j.Graph.Operator(dataflow.OperatorID(name))
			return op != nil && op.Layout != nil && (op.Layout.SQLKey != nil || op.Layout.Key.Kind == dataflow.KeyColumns)
		},
	}, known, changed)
	reach.Unreached = append(reach.Unreached, e.unfilteredSources(j.Pipeline, p, ends, known)...)
	// Only the sources of tables, topics and files are covered. Any other source may have records in its own state.
	for _, op := range j.Graph.Operators {
		unfiltered := func(c model.IdentityColumn) bool {
			d := lineage.Parse(c.Dataset)
			return slices.Contains(ends[op.Name], d) &&
				d.Kind != api.TableDataset && d.Kind != api.TopicDataset && d.Kind != lineage.FilesDataset
		}
		if op.Kind == dataflow.KindSource && slices.ContainsFunc(known, unfiltered) {
			reach.Unreached = append(reach.Unreached, model.Unreached{
				Kind: "state", Name: string(j.Pipeline) + "/" + string(op.Name),
				Reason: "the source's inbox or position may have records that it has received",
				Cure:   "let the job read them; Weir cannot check that, so this entry stays",
			})
		}
	}
	return reach, nil
}

// planOf returns the logical plan of a flow or an SQL job, or nil for a Go job.
func (e JobEraser) planOf(ctx context.Context, j *fsm.Job) (*plan.Plan, error) {
	if j.PackHash == "" {
		return nil, nil
	}
	path, err := e.Packs.Fetch(ctx, j.PackHash+pack.Suffix)
	if err != nil {
		return nil, err
	}
	d, err := jobfile.OpenPack(e.Datasets.Connectors(), path)
	if err != nil || d == nil {
		return nil, err
	}
	return d.Plan(d.Parameters(j.Params))
}

// traceGoJob traces a Go job, of which only the declared identity columns of its datasets are known.
func (e JobEraser) traceGoJob(j *fsm.Job, known []model.IdentityColumn, changed []string) (reach identity.Reach) {
	personal := false
	for _, op := range j.Graph.Operators {
		for _, d := range lineage.OfOperator(op, e.Datasets.Connectors()) {
			o := identity.Output{Dataset: d.String(), Way: identity.Direct}
			o.Columns = slices.DeleteFunc(slices.Clone(known), func(c model.IdentityColumn) bool { return c.Dataset != o.Dataset })
			personal = personal || len(o.Columns) > 0 || slices.Contains(changed, o.Dataset)
			if len(o.Columns) == 0 || d.Kind != api.TableDataset {
				o.Way, o.Why = identity.Stuck, "Go code writes it, and it is not a table with a declared identity column"
			}
			if op.Kind == dataflow.KindSink {
				reach.Outputs = append(reach.Outputs, o)
			}
		}
	}
	if !personal {
		return identity.Reach{}
	}
	reach.Unreached = []model.Unreached{{
		Kind: "state", Name: string(j.Pipeline), Reason: "Weir cannot tell what the state of a Go job has of a person",
		Cure: "edit it with weir state, or start the job with --fresh",
	}, {
		Kind: "job", Name: string(j.Pipeline), Reason: "the sources of a Go job drop erased records only if they are JSON",
	}}
	return reach
}

// A heldJob is a job that an erasure has suspended, with the eraser for its checkpoint.
type heldJob struct {
	job   *fsm.Job
	reach identity.Reach
	state *statetable.Eraser
}

// openHeldJob traces a suspended job and opens the checkpoint from which it would resume.
func (e JobEraser) openHeldJob(
	ctx context.Context, p dataflow.Pipeline, l *erasure.Ledger, r *erasure.Record,
) (h heldJob, err error) {
	h.job = e.Jobs.Live(p)
	if h.job == nil {
		return h, jobmanager.ErrNotAtRest
	}
	from, err := e.Jobs.Rewriter(p).AtRest(ctx)
	if err == nil {
		h.reach, err = e.traceJob(ctx, h.job, r.Columns, erase.ChangedInputs(&r.Erasure, newestStateStep(r, p)))
	}
	if err == nil {
		h.state, err = e.stateEraser(from, h.reach, l, r)
	}
	return h, err
}

// stateEraser returns an Eraser that copies a checkpoint without the people of the given erasures.
func (e JobEraser) stateEraser(
	from *checkpoint.Source, reach identity.Reach, l *erasure.Ledger, records ...*erasure.Record,
) (*statetable.Eraser, error) {
	matchers := map[string][]erasure.Matcher{}
	for _, r := range records {
		for name := range r.Keys {
			matchers[name] = append(matchers[name], l.Matcher(r, []model.IdentityColumn{{Identity: name}}))
		}
	}
	erased := func(name, value string) bool {
		return slices.ContainsFunc(matchers[name], func(m erasure.Matcher) bool { return m.Equals(value) })
	}
	state := &statetable.Eraser{From: from, States: reach.States, Erased: erased, Dir: e.SortDir}
	state.ResetBounds = func(t statetable.StoredTrees, root []byte, height int) ([]byte, error) {
		return exec.StoredTrees(t).ResetBounds(root, height)
	}
	return state, os.MkdirAll(state.Dir, 0o755)
}
