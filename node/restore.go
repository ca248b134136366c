package node

import (
	"cmp"
	"context"
	"fmt"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
)

// This file restarts a pipeline whose last job has ended, without the user having to supply its code again. The new job
// has the pack, parameters and options of the last one. It starts from a savepoint if the request names one, and
// otherwise from the pipeline's last checkpoint. If the checkpoints have been deleted, it is refused and does not
// silently start from scratch.

// Restore runs the last version of a pipeline again, from the pack that the cluster has kept. The job is named by its
// id or its pipeline.
func (c *Cluster) Restore(ctx context.Context, job string, req api.RestoreRequest) (dataflow.JobID, error) {
	if req.Parallelism < 0 {
		return "", api.Errorf(api.InvalidRequest, "a job cannot have the parallelism %d: want at least 1", req.Parallelism)
	}
	info, err := c.Jobs.Job(job)
	if err != nil {
		return "", err
	}
	last := c.Jobs.Last(info.Pipeline)
	switch {
	case last == nil:
		return "", api.Errorf(api.NotFound, "the cluster no longer has a job of %s: start it with weir run", info.Pipeline)
	case !last.Phase.Terminal():
		return "", api.Errorf(api.Conflict, "%s is %s as %s: stop it first, with weir stop %[1]s", last.Pipeline, last.Phase, last.ID)
	case req.Savepoint == "" && c.Jobs.LostCheckpoints(last.Pipeline):
		return "", fmt.Errorf("the checkpoints of %s are deleted: name a savepoint to restore, or start it from scratch with weir run --fresh%s", last.Pipeline, spec.FreshLoses)
	}
	kept, err := c.packs.PathOf(ctx, last)
	if err != nil {
		return "", api.Wrap(api.Internal, err)
	}
	// A fixed parallelism in the request turns autoscaling off, unless the request asks for both.
	if req.Parallelism != 0 || req.Autoscale != nil {
		last.Options.Autoscale = req.Autoscale
	}
	// kept is empty for a job that is linked into this program, and last.Pack is then its name.
	return c.Run(ctx, RunRequest{
		Pack: cmp.Or(kept, last.Pack), Name: string(last.Pipeline), Params: last.Params, Options: last.Options,
		Parallelism: cmp.Or(req.Parallelism, last.Parallelism()), Bounded: c.datasets.InputsEnd(&last.Graph),
		Restore: req.Savepoint, SkipState: req.SkipState, LoseOutput: req.LoseOutput,
	})
}
