package node

import (
	"context"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/optimize"
)

// whyStateless returns why a pipeline that has run cannot resume, or "".
func (c *Cluster) whyStateless(p dataflow.Pipeline) string {
	switch {
	case c.Jobs.Live(p) != nil:
	case c.Jobs.Drained(p):
		return "it was drained, or its input has ended"
	case c.Jobs.LostCheckpoints(p), c.Jobs.Outdated(p):
		return "it was cancelled, or its last checkpoint was deleted"
	}
	return ""
}

// previewFreshStart says what a job would read without state, and what it would not get again.
func (c *Cluster) previewFreshStart(ctx context.Context, r RunRequest, why string) (*jobmanager.Preview, error) {
	r.Fresh = true
	s, err := c.submission(ctx, r, nil)
	if err != nil {
		return nil, err
	}
	p := &jobmanager.Preview{Refused: "the job can only start with --fresh, because " + why + spec.FreshLoses}
	p.Restart = &model.FreshStart{Why: why}
	old, again, before := rebuild{c: c, last: c.Jobs.Last(s.Pipeline)}, &rereads{c: c}, &s.Graph
	if old.last != nil {
		p.Job, before = old.last.ID, &old.last.Graph
	}
	if old.last != nil && c.Jobs.Drained(s.Pipeline) { // any other checkpoint lacks some of what was read
		if again.from, err = old.lastCheckpoint(ctx); err != nil {
			return nil, err
		}
	}
	pending := c.operatorsOf(&s.Graph, r.Pending)
	for _, op := range s.Graph.Operators {
		if op.Kind != dataflow.KindSource {
			continue
		}
		twin := old.twinOf(op, before)
		scan := sqljob.Reread{Scan: string(op.Name), Table: optimize.BaseName(string(op.Name)), Twin: twin, Replaces: twin}
		in, err := again.examine(ctx, &s, scan)
		if err != nil && (old.last != nil || !slices.Contains(pending, op.Name)) { // else it is probably new
			return nil, c.opts.Secrets.HideError(err)
		}
		in.Input = scan.Table
		p.Restart.Reads = append(p.Restart.Reads, in.InputRead)
	}
	return p, nil
}
