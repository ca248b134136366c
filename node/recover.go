package node

import (
	"context"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node/recovery"
)

// This file is the entry point of disaster recovery. Package recovery does the work.

// Recover takes over the pipelines, DAGs and tokens of another cluster from the checkpoint store. If that cluster still
// runs, it can no longer commit. After an error, Recover may be called again and does what is left.
func (c *Cluster) Recover(ctx context.Context, r api.RecoveryRequest) (done api.Recovery, err error) {
	if err := c.versions.RequireLevel(ctx, control.Recovery, "recover a cluster"); err != nil {
		return done, err
	}
	recoverer := recovery.Recoverer{
		Jobs: c.Jobs, Backups: c.backups, Store: c.opts.Checkpoints,
		Packs: c.packs, Linked: c.opts.Jobs, Signers: c.opts.Signers, Log: c.opts.Log,
	}
	defer c.erasures.Wake()
	return recoverer.Recover(ctx, r)
}
