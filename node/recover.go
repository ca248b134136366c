package node

import (
	"context"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node/queries"
	"github.com/weirstream/weir/node/recovery"
)

// This file is the entry point of disaster recovery. Package recovery does the work.

// Recover takes over the pipelines, DAGs and tokens of another cluster from the checkpoint store. If that cluster still
// runs, it can no longer commit. After an error, Recover may be called again and does what is left.
func (c *Cluster) Recover(ctx context.Context, r api.RecoveryRequest) (done api.Recovery, err error) {
	if r.Force != "" {
		return c.force(ctx, r)
	}
	recoverer := recovery.Recoverer{
		Jobs: c.Jobs, Backups: c.backups, Store: c.opts.Checkpoints,
		Packs: c.packs, Linked: c.opts.Jobs, Signers: c.opts.Signers, Log: c.opts.Log,
		Objects: checkpoint.Objects{Store: c.store, Clock: clock.Wall()},
		Advisor: queries.OutdatedJobs{Planner: c.Queries}, Erasures: c.erasures.Stored,
	}
	defer c.erasures.Wake()
	return recoverer.Recover(ctx, r)
}

// force starts a job that a recovery has left failed, because the checkpoint store is older than the job's output.
func (c *Cluster) force(ctx context.Context, r api.RecoveryRequest) (done api.Recovery, err error) {
	if r.DryRun || r.From != "" {
		return done, api.Errorf(api.InvalidRequest, "--force starts a job that is recovered already: leave out "+
			"--dry-run and --from; weir info %s says what it will do", r.Force)
	}
	forced, err := c.Rebuilds.Force(ctx, c.pipelineOf(r.Force), c.erasures.Restorable)
	if err == nil {
		done.Forced = &forced
	}
	return done, err
}
