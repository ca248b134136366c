package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/jobmanager/journal"
	"github.com/weirstream/weir/schedule/book"
)

const (
	// backupDelay is how long after a task has started or ended the backup has that.
	backupDelay = time.Second
	// backupWait is how long a user's change or a new run waits for the backup, if the store is slow.
	backupWait = 3 * time.Second
	// backupTimeout limits all other requests for backups.
	backupTimeout = time.Minute
)

// backups keeps a copy of the cluster's tokens, DAGs and ended jobs in the checkpoint store while this
// job manager leads. It implements journal.Machines.
type backups struct {
	c       *Cluster
	journal *journal.Backups
	opened  atomic.Bool   // the log is known not to be older than the newest backup
	failing atomic.Bool   // the last backup failed, and the log has said so
	changed chan struct{} // has a value while a change is not backed up
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

func newBackups(c *Cluster) *backups {
	b := &backups{c: c, changed: make(chan struct{}, 1)}
	b.journal = c.Jobs.Journals().Backups(b)
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// start brings the log up to date if it is an older copy, and backs it up until close.
func (b *backups) start() {
	b.report(b.open())
	b.running.Go(b.run)
}

func (b *backups) close() {
	b.cancel()
	b.running.Wait()
}

// open must succeed before tokens or DAGs change, because it may replace them.
func (b *backups) open() error {
	if b.opened.Load() {
		return nil
	}
	if err := b.within(backupWait, b.journal.Open); err != nil {
		return fmt.Errorf("the cluster's backup in the checkpoint store cannot be compared with the Raft log: %w", err)
	}
	b.opened.Store(true)
	return nil
}

func (b *backups) within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	return f(ctx)
}

func (b *backups) run() {
	tend := time.NewTimer(clock.InStep(clock.Wall(), b.c.opts.Lease))
	defer tend.Stop()
	for {
		select {
		case <-b.changed:
			if clock.Sleep(b.ctx, clock.Wall(), backupDelay) == nil {
				b.save(backupTimeout)
			}
		case <-tend.C:
			if err := b.within(backupTimeout, b.journal.Tend); err != nil {
				b.report(err)
			}
			tend.Reset(clock.InStep(clock.Wall(), b.c.opts.Lease))
		case <-b.ctx.Done():
			return
		}
	}
}

// soon asks for a backup within backupDelay.
func (b *backups) soon() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// now writes a backup before it returns. While backups fail it only asks for one, so that DAGs are not held up.
func (b *backups) now() {
	if b.failing.Load() {
		b.soon()
		return
	}
	b.save(backupWait)
}

func (b *backups) save(limit time.Duration) {
	select {
	case <-b.changed: // this backup has it
	default:
	}
	err := b.within(limit, b.journal.Save)
	if b.report(err); err != nil {
		b.soon()
	}
}

func (b *backups) report(err error) {
	switch failed := b.failing.Swap(err != nil); {
	case b.ctx.Err() != nil:
	case err != nil && !failed:
		b.c.opts.Log.Warn("tokens and DAGs are not backed up to the checkpoint store; this is retried", "err", err)
	case err == nil && failed:
		b.c.opts.Log.Info("tokens and DAGs are backed up again")
	}
}

// schedulesChanged is runner.Options.Changed. No task starts before the backup has its run, so a task
// that a recovery repeats has the same idempotency key.
func (b *backups) schedulesChanged(lasting bool) {
	if lasting {
		b.now()
	} else {
		b.soon()
	}
}

// Append is that of the log for tokens: a token is created or revoked in the backup too when it returns.
func (b *backups) Append(entry []byte) (any, error) {
	if err := b.open(); err != nil {
		return nil, err
	}
	defer b.now()
	return b.c.decides.Append(entry)
}

func (b *backups) state() backedUp { return backedUp{b.c.tokens, b.c.book} }

// Snapshots implements journal.Machines.
func (b *backups) Snapshots() (map[string]json.RawMessage, error) { return b.state().snapshots() }

// Replace implements journal.Machines.
func (b *backups) Replace(ctx context.Context, snapshots map[string]json.RawMessage) error {
	b.c.opts.Log.Warn("the Raft log is older than the cluster's backup in the checkpoint store; tokens and DAGs are restored from there")
	return b.restore(ctx, restoreEntry{Snapshots: snapshots})
}

// Merge implements journal.Machines.
func (b *backups) Merge(ctx context.Context, snapshots map[string]json.RawMessage, successor bool) error {
	return b.restore(ctx, restoreEntry{Snapshots: snapshots, Merge: true, KeepTokens: !successor})
}

func (b *backups) restore(ctx context.Context, e restoreEntry) error {
	if _, err := readBackup(e.Snapshots); err != nil { // in the log, it would stop every job manager
		return err
	}
	if err := b.c.history.Reload(ctx); err != nil {
		return err
	}
	answer, err := b.append(restoreMachine, e)
	if refusal, refused := answer.(restoreRefusal); refused {
		return errors.New(string(refusal))
	}
	if r := b.c.Schedules(); r != nil {
		r.Wake()
	}
	return err
}

// Yield implements journal.Machines.
func (b *backups) Yield(context.Context) error {
	e := book.Entry{At: clock.Wall().Now().UnixMicro()}
	b.c.book.Look(func(s *book.State) {
		for _, name := range s.Names() {
			e.Do = append(e.Do, book.Command{Pause: &book.Pause{DAG: name, Paused: true, Next: s.DAGs[name].Next}})
			if s.DAGs[name].Backfill != nil {
				e.Do = append(e.Do, book.Command{Backfill: &book.Fill{DAG: name}})
			}
		}
		for _, r := range s.Live() {
			e.Do = append(e.Do, book.Command{Cancel: &book.Cancel{Run: r.Key()}})
		}
	})
	if len(e.Do) == 0 {
		return nil
	}
	b.c.opts.Log.Error("another cluster has taken this one's place; all DAGs are paused here, and their runs are cancelled")
	_, err := b.append(book.Machine, e)
	return err
}

func (b *backups) append(machine string, entry any) (any, error) {
	raw, err := json.Marshal(entry)
	if err != nil {
		return nil, err
	}
	return b.c.decides.Append(cluster.Entry(machine, raw))
}
