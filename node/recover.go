package node

import (
	"context"
	"maps"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/schedule/book"
)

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

func newBackups(c *Cluster) *recovery.Backups {
	return recovery.NewBackups(recovery.Options{
		State: recovery.NewState(c.tokens, c.book), Raft: c.decides, Journals: c.Jobs.Journals(), History: c.history,
		Lease: c.opts.Lease, Log: c.opts.Log,
		Restored: func() {
			r := c.Schedules()
			if r != nil {
				r.Wake()
			}
		},
	})
}

// storedUses returns the packs that journals name, and the schedules in the backups of other clusters.
// A recovery needs what they refer to, even if this cluster's log knows nothing of it.
func (c *Cluster) storedUses(ctx context.Context) (packs map[string]bool, others []*book.Book, err error) {
	packs, err = c.Jobs.StoredPacks(ctx)
	if err != nil {
		return nil, nil, err
	}
	others, err = c.backups.OtherSchedules(ctx)
	for _, schedules := range others {
		maps.Copy(packs, scheduledPacks(schedules))
	}
	return packs, others, err
}
