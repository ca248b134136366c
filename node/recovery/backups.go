package recovery

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"log/slog"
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

// Raft is the cluster's log.
type Raft interface {
	// Append returns the result of an entry when it has been applied.
	Append(entry []byte) (any, error)
}

// History is the archive of ended runs.
type History interface {
	// Reload finds the runs that another cluster has archived.
	Reload(ctx context.Context) error
}

// Options configures Backups. All fields are required.
type Options struct {
	State    State
	Raft     Raft
	Journals *journal.Cluster
	History  History
	Restored func()        // called after a backup was copied to State
	Lease    time.Duration // the interval at which the store is checked for a takeover
	Log      *slog.Logger
}

// Backups keeps a copy of the cluster's tokens, DAGs and ended jobs in the checkpoint store while this
// job manager leads. It implements journal.Machines.
type Backups struct {
	opts    Options
	journal *journal.Backups
	opened  atomic.Bool   // the log is known not to be older than the newest backup
	failing atomic.Bool   // the last backup failed, and the log has said so
	changed chan struct{} // has a value while a change is not backed up
	ctx     context.Context
	cancel  context.CancelFunc
	running sync.WaitGroup
}

// NewBackups returns Backups that have not started.
func NewBackups(o Options) *Backups {
	b := &Backups{opts: o, changed: make(chan struct{}, 1)}
	b.journal = o.Journals.Backups(b)
	b.ctx, b.cancel = context.WithCancel(context.Background())
	return b
}

// Start brings the log up to date if it is an older copy, and backs it up until Close.
func (b *Backups) Start() {
	b.report(b.Open())
	b.running.Go(b.run)
}

// Close ends the backups. It does not write a last one.
func (b *Backups) Close() {
	b.cancel()
	b.running.Wait()
}

// Open must succeed before tokens or DAGs change, because it may replace them.
func (b *Backups) Open() error {
	if b.opened.Load() {
		return nil
	}
	if err := b.within(backupWait, b.journal.Open); err != nil {
		return fmt.Errorf("the cluster's backup in the checkpoint store cannot be compared with the Raft log: %w", err)
	}
	b.opened.Store(true)
	return nil
}

func (b *Backups) within(limit time.Duration, f func(context.Context) error) error {
	ctx, cancel := context.WithTimeout(b.ctx, limit)
	defer cancel()
	return f(ctx)
}

func (b *Backups) run() {
	tend := time.NewTimer(clock.InStep(clock.Wall(), b.opts.Lease))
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
			tend.Reset(clock.InStep(clock.Wall(), b.opts.Lease))
		case <-b.ctx.Done():
			return
		}
	}
}

// soon asks for a backup within backupDelay.
func (b *Backups) soon() {
	select {
	case b.changed <- struct{}{}:
	default:
	}
}

// now writes a backup before it returns. While backups fail it only asks for one, so that DAGs are not held up.
func (b *Backups) now() {
	if b.failing.Load() {
		b.soon()
		return
	}
	b.save(backupWait)
}

// Save writes a backup now.
func (b *Backups) Save(ctx context.Context) error { return b.journal.Save(ctx) }

func (b *Backups) save(limit time.Duration) {
	select {
	case <-b.changed: // this backup has it
	default:
	}
	err := b.within(limit, b.Save)
	if b.report(err); err != nil {
		b.soon()
	}
}

func (b *Backups) report(err error) {
	switch failed := b.failing.Swap(err != nil); {
	case b.ctx.Err() != nil:
	case err != nil && !failed:
		b.opts.Log.Warn("tokens and DAGs are not backed up to the checkpoint store; this is retried", "err", err)
	case err == nil && failed:
		b.opts.Log.Info("tokens and DAGs are backed up again")
	}
}

// SchedulesChanged is runner.Options.Changed. No task starts before the backup has its run, so a task
// that a recovery repeats has the same idempotency key.
func (b *Backups) SchedulesChanged(lasting bool) {
	if lasting {
		b.now()
	} else {
		b.soon()
	}
}

// Append is that of the log for tokens: a token is created or revoked in the backup too when it returns.
func (b *Backups) Append(entry []byte) (any, error) {
	if err := b.Open(); err != nil {
		return nil, err
	}
	defer b.now()
	return b.opts.Raft.Append(entry)
}

// Snapshots implements journal.Machines.
func (b *Backups) Snapshots() (map[string]json.RawMessage, error) { return b.opts.State.snapshots() }

// Replace implements journal.Machines.
func (b *Backups) Replace(ctx context.Context, snapshots map[string]json.RawMessage) error {
	b.opts.Log.Warn("the Raft log is older than the cluster's backup in the checkpoint store; tokens and DAGs are restored from there")
	return b.restore(ctx, restoreEntry{Snapshots: snapshots})
}

// Merge implements journal.Machines.
func (b *Backups) Merge(ctx context.Context, snapshots map[string]json.RawMessage, successor bool) error {
	return b.restore(ctx, restoreEntry{Snapshots: snapshots, Merge: true, KeepTokens: !successor})
}

func (b *Backups) restore(ctx context.Context, e restoreEntry) error {
	if _, err := readBackup(e.Snapshots); err != nil { // in the log, it would stop every job manager
		return err
	}
	if err := b.opts.History.Reload(ctx); err != nil {
		return err
	}
	answer, err := b.append(Machine, e)
	if refusal, refused := answer.(restoreRefusal); refused {
		return errors.New(string(refusal))
	}
	b.opts.Restored()
	return err
}

// Yield implements journal.Machines.
func (b *Backups) Yield(context.Context) error {
	e := book.Entry{At: clock.Wall().Now().UnixMicro()}
	b.opts.State.schedules.Look(func(s *book.State) {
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
	b.opts.Log.Error("another cluster has taken this one's place; all DAGs are paused here, and their runs are cancelled")
	_, err := b.append(book.Machine, e)
	return err
}

func (b *Backups) append(machine string, entry any) (any, error) {
	raw, err := json.Marshal(entry)
	if err != nil {
		return nil, err
	}
	return b.opts.Raft.Append(cluster.Entry(machine, raw))
}

// OtherSchedules returns the schedules in the backups of other clusters that nobody has taken over.
func (b *Backups) OtherSchedules(ctx context.Context) (all []*book.Book, err error) {
	others, err := b.journal.Others(ctx)
	if err != nil {
		return nil, err
	}
	for _, other := range others {
		if other.Taken {
			continue
		}
		state, err := readBackup(other.Machines)
		if err != nil {
			return nil, err
		}
		all = append(all, state.schedules)
	}
	return all, nil
}
