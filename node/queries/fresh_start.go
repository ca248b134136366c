package queries

import (
	"context"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/change"
	"github.com/weirstream/weir/sql/optimize"
)

// This file previews the start from scratch of a job that has no state to resume from, such as one that was drained.
// The preview says what each source would read, and which records are no longer available to it. It starts no job, and
// it is always marked as refused, because the user has to confirm such a start with --fresh.

// WhyStateless returns why a pipeline that has run cannot resume, or "".
func (q *Planner) WhyStateless(p dataflow.Pipeline) string {
	switch {
	case q.Jobs.Live(p) != nil:
	case q.Jobs.Drained(p):
		return "it was drained, or its input has ended"
	case q.Jobs.LostCheckpoints(p), q.Jobs.Outdated(p):
		return "its last checkpoint was deleted"
	}
	return ""
}

// PreviewFreshStart says what a job would read without state, and what it would not get again.
func (q *Planner) PreviewFreshStart(
	ctx context.Context, r jobmanager.Request, why string,
) (*jobmanager.Preview, error) {
	r.Fresh = true
	s, err := q.NewSubmission(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	p := &jobmanager.Preview{Refused: "the job can only start with --fresh, because " + why + spec.FreshLoses}
	p.Restart = &model.FreshStart{Why: why}
	last, rereads, before := q.Jobs.Last(s.Pipeline), &Rereads{q: q}, &s.Graph
	if last != nil {
		p.Job, before = last.ID, &last.Graph
	}
	// Only the last checkpoint of a drained job has the positions of all that was read.
	if last != nil && q.Jobs.Drained(s.Pipeline) {
		if rereads.from, err = q.LastCheckpoint(ctx, last.ID); err != nil {
			return nil, err
		}
	}
	pending := q.OperatorsOf(&s.Graph, r.Pending)
	for _, op := range s.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		twin := q.previousSourceOf(op, before)
		scan := change.Reread{Scan: string(op.Name), Table: optimize.BaseName(string(op.Name)), Twin: twin, Replaces: twin}
		in, err := rereads.examine(ctx, &s, scan)
		// If the job is new and the same apply has yet to change this input, the input probably does not exist yet.
		if err != nil && (last != nil || !slices.Contains(pending, op.Name)) {
			return nil, q.Secrets.HideError(err)
		}
		in.Input = scan.Table
		p.Restart.Reads = append(p.Restart.Reads, in.InputRead)
	}
	return p, nil
}
