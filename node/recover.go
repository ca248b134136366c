package node

import (
	"context"
	"errors"
	"maps"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/node/recovery"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/taskmanager/pack"
)

// Recover takes over the pipelines, DAGs and tokens of another cluster from the checkpoint store. If that cluster still
// runs, it can no longer commit. After an error, Recover may be called again and does what is left.
func (c *Cluster) Recover(ctx context.Context, r api.RecoveryRequest) (done api.Recovery, err error) {
	c.awaitLevel(ctx, control.Recovery)
	if c.level() < control.Recovery {
		return done, errors.New("not all job managers can recover a cluster yet: upgrade the others, or remove those that are gone for good (weir nodes remove)")
	}
	recoverer := recovery.Recoverer{
		Jobs: c.Jobs, Backups: c.backups, Store: c.opts.Checkpoints,
		Packs: c.sharing.RLocker(), Unfit: c.unfit, Log: c.opts.Log,
	}
	defer c.erasures.kick()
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

// unfit returns why this cluster can never resume the live job of a record, or "".
func (c *Cluster) unfit(ctx context.Context, r journal.Record) (string, error) {
	const cure = ": submit the job again with weir run, and it resumes from its checkpoint"
	if !r.Live() || r.Job.PackHash == "" && c.opts.Jobs[r.Job.Pack] != nil {
		return "", nil
	}
	if r.Job.PackHash == "" {
		return "its code was linked into another program" + cure, nil
	}
	kept, err := c.loader.fetch(ctx, c.store, r.Job.Pack)
	if errors.Is(err, objstore.ErrNotFound) {
		return "the checkpoint store does not have its code" + cure, nil
	}
	if err != nil {
		return "", err
	}
	if err := pack.CheckSigned(kept, string(r.Pipeline.Name), c.opts.Signers); err != nil {
		return err.Error() + cure, nil
	}
	return "", nil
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
