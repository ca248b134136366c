package journal

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"time"

	"golang.org/x/sync/semaphore"

	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file backs up the part of the Raft log that belongs to no pipeline: tokens, DAG schedules and ended jobs. The
// backups are the entries of a journal in the checkpoint store, one journal per cluster, and only the newest counts.
//
// Before its first backup, a leader compares the newest entry with its log:
//
//	the log has all of it           the leader claims the journal with a new backup
//	it is newer, and authentic      the log is an old copy, so the leader restores the entry into the log
//	another cluster has written it  that cluster has taken over: this one pauses its DAGs, and gets a new key and folder
//
// Invariant: a journal has one writer. Entries are written with put-if-absent, so a cluster that was taken over finds
// its next sequence number taken, and never overwrites its successor's backups.

// A Backup is the content of an entry in a cluster's journal: what the Raft log has besides pipelines.
type Backup struct {
	Machines  map[string]json.RawMessage `json:"machines,omitempty"`  // snapshots, by the name of the state machine
	Jobs      []*fsm.Job                 `json:"jobs,omitempty"`      // that have ended
	Recovered []string                   `json:"recovered,omitempty"` // clusters whose work this one continues

	endedJobs int // fsm.Machine.Ends when the backup was taken
}

// Machines are the state machines of the log that a backup covers, besides that of jobs.
type Machines interface {
	// Snapshots returns the snapshots of those machines that have any state.
	Snapshots() (map[string]json.RawMessage, error)
	// Replace gives them the state of a later backup of the same cluster.
	Replace(ctx context.Context, snapshots map[string]json.RawMessage) error
	// Merge adds the state of another cluster. successor says that it has taken over from this cluster. Its tokens then
	// replace those here, because it may have revoked some.
	Merge(ctx context.Context, snapshots map[string]json.RawMessage, successor bool) error
	// Yield stops the DAGs, because another cluster runs them now.
	Yield(ctx context.Context) error
}

// Backups keeps the journal of a cluster's backups for a leader.
type Backups struct {
	c        *Cluster
	machines Machines

	busy      *semaphore.Weighted // held during requests to the store
	w         writer              // guarded by busy
	endedJobs int                 // how many jobs had ended at the last backup; guarded by busy
	skipTends int                 // how many calls of Tend skip listing the empty journal; guarded by busy
}

// emptySkipTends is how many calls of Tend lie between two listings while a cluster has nothing to back up.
const emptySkipTends = 7

// Backups returns the writer of this cluster's backups. A leader must have only one.
func (c *Cluster) Backups(m Machines) *Backups {
	return &Backups{c: c, machines: m, busy: semaphore.NewWeighted(1)}
}

func clusterFolder(cluster string) string { return clustersFolder + cluster + "/" }

// Open brings the log up to date if it is an older copy. It must succeed before DAGs run.
func (b *Backups) Open(ctx context.Context) error {
	if err := b.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.busy.Release(1)
	return b.runAsWriter(ctx, nil)
}

// Save writes a backup.
func (b *Backups) Save(ctx context.Context) error {
	if err := b.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.busy.Release(1)
	return b.runAsWriter(ctx, b.save)
}

// Tend does the periodic maintenance. It backs up jobs that have ended, detects a takeover by another cluster, and
// deletes old backups.
func (b *Backups) Tend(ctx context.Context) error {
	if err := b.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	step := b.w.checkOwnership
	b.c.opts.Look(func(m *fsm.Machine) {
		if m.Ends() != b.endedJobs {
			step, b.skipTends = b.save, 0
		}
	})
	if b.skipTends > 0 && b.w.folder == clusterFolder(b.c.ID()) {
		b.skipTends--
		b.busy.Release(1)
		return nil
	}
	err := b.runAsWriter(ctx, step)
	folder, due := b.w.folder, b.w.takeTrimPoint()
	b.busy.Release(1)
	if err != nil {
		return err
	}
	return b.c.trim(ctx, folder, due)
}

// runAsWriter calls f, which may be nil, if this leader is the journal's writer. Otherwise, or if f finds that it has
// been superseded, it acquires the journal, which also writes an entry. b.busy is held.
func (b *Backups) runAsWriter(ctx context.Context, f func(context.Context) error) error {
	if disabled() {
		return nil
	}
	key := b.c.key()
	if b.w.last != nil && b.w.folder == clusterFolder(clusterOf(key)) {
		if f == nil {
			return nil
		}
		if err := f(ctx); !errors.Is(err, errSuperseded) {
			return err
		}
		if err := b.c.rotateKey(ctx, key); err != nil {
			return err
		}
	}
	return b.acquire(ctx)
}

func (b *Backups) save(ctx context.Context) error {
	backup, err := b.snapshot()
	if err != nil {
		return err
	}
	// The revision is raised after the snapshots, so that a log with this revision contains all that they do.
	if err := b.c.opts.Append(ctx, fsm.Command{Backup: &fsm.Backup{}}); err != nil {
		return err
	}
	if err := b.w.append(ctx, b.c.identity().Backups.Revision, backup); err != nil {
		return err
	}
	b.endedJobs = backup.endedJobs
	return nil
}

func (b *Backups) snapshot() (backup Backup, err error) {
	backup.Machines, err = b.machines.Snapshots()
	b.c.opts.Look(func(m *fsm.Machine) {
		backup.Jobs = slices.DeleteFunc(m.Jobs(), func(j *fsm.Job) bool { return !j.Phase.Terminal() })
		backup.Recovered, backup.endedJobs = m.Identity().Recovered, m.Ends()
	})
	return backup, err
}

// acquire makes this leader the journal's writer, unless there is nothing to back up. It retries if another writer
// takes the next sequence number first.
func (b *Backups) acquire(ctx context.Context) error {
	b.skipTends = 0
	if err := b.c.Identify(ctx); err != nil {
		return err
	}
	b.w = writer{c: b.c, folder: clusterFolder(b.c.ID())}
	if b.c.identity().Superseded {
		if err := b.machines.Yield(ctx); err != nil {
			return err
		}
	}
	race := &claimRace{w: &b.w}
	for race.mayRetry() {
		newest, err := b.c.readNewest(ctx, b.w.folder)
		switch {
		case err != nil:
			return err
		case newest == nil || b.w.logIsCurrent(b.c.identity().Backups, newest):
			err = b.claim(ctx, newest)
		case newest.authentic(b.c.key()):
			err = b.inherit(ctx, race, newest)
		default:
			// Another cluster has taken this journal over. A new key gives this cluster a new name, and so a new
			// journal.
			if err := b.c.rotateKey(ctx, b.c.key()); err != nil {
				return err
			}
			return b.acquire(ctx)
		}
		if !errors.Is(err, objstore.ErrExists) {
			return err
		}
		race.recordLoss(newest)
	}
	return fmt.Errorf("another cluster keeps writing backups to %s", b.w.folder)
}

func (b *Backups) claim(ctx context.Context, newest *entry) error {
	backup, err := b.snapshot()
	if err != nil {
		return err
	}
	if newest == nil && len(backup.Machines)+len(backup.Jobs)+len(backup.Recovered) == 0 && !b.c.identity().Superseded {
		b.skipTends = emptySkipTends
		return nil // a cluster that was started by mistake must not show up as a candidate for recovery
	}
	e := b.w.firstEntry(newest, false)
	if err := b.c.opts.Append(ctx, fsm.Command{Claim: claimCommand(e, newest)}); err != nil {
		return err
	}
	if err := b.w.putFirst(ctx, e, b.c.identity().Backups.Revision, backup); err != nil {
		return err
	}
	b.w.last, b.endedJobs = e, backup.endedJobs
	return nil
}

// startGeneration takes a journal of backups over: it writes the content of the newest entry again, as the first entry
// of the next generation. The error is objstore.ErrExists if another writer was faster.
func (b *Backups) startGeneration(ctx context.Context, race *claimRace, newest *entry) (*entry, Backup, error) {
	var backup Backup
	if err := newest.decodeBody(&backup); err != nil {
		return nil, backup, err
	}
	if err := b.c.confirmLeadership(ctx); err != nil {
		return nil, backup, err
	}
	if err := race.placeFence(ctx, newest); err != nil {
		return nil, backup, err
	}
	e := race.w.firstEntry(newest, true)
	return e, backup, race.w.putFirst(ctx, e, newest.Revision, newest.Body)
}

// inherit restores this cluster's own newest backup into the log.
func (b *Backups) inherit(ctx context.Context, race *claimRace, newest *entry) error {
	e, backup, err := b.startGeneration(ctx, race, newest)
	if err != nil {
		return err
	}
	if err := b.machines.Replace(ctx, backup.Machines); err != nil {
		return err
	}
	lineage := e.lineage()
	if err := b.c.opts.Append(ctx, fsm.Command{Recover: &fsm.Recover{Jobs: backup.Jobs, Clusters: backup.Recovered, Lineage: &lineage}}); err != nil {
		return err
	}
	b.w.last = e
	return nil
}

// A Stored is the newest backup of a cluster.
type Stored struct {
	Backup
	Cluster string
	At      time.Time
	Taken   bool // this cluster continues its work
}

// Others returns the newest backups of all other clusters in the store.
func (b *Backups) Others(ctx context.Context) (all []Stored, err error) {
	clusters, err := b.c.listFolders(ctx, clustersFolder)
	if err != nil {
		return nil, err
	}
	for _, id := range slices.DeleteFunc(clusters, func(id string) bool { return id == b.c.ID() }) {
		e, err := b.c.readNewest(ctx, clusterFolder(id))
		if err != nil {
			return nil, err
		}
		if e == nil {
			continue
		}
		s := Stored{Cluster: id, At: time.UnixMicro(e.At), Taken: slices.Contains(b.c.identity().Recovered, id)}
		if err := e.decodeBody(&s.Backup); err != nil {
			return nil, err
		}
		all = append(all, s)
	}
	return all, nil
}

// TakeOver records that this cluster continues another one's work. With restore, it first copies that
// cluster's newest backup to the log. If that cluster still runs, it pauses its DAGs.
func (b *Backups) TakeOver(ctx context.Context, cluster string, restore bool) (err error) {
	if err := b.busy.Acquire(ctx, 1); err != nil {
		return err
	}
	defer b.busy.Release(1)
	var backup Backup
	if restore {
		if backup, err = b.takeOverJournal(ctx, cluster); err != nil {
			return err
		}
		if err := b.machines.Merge(ctx, backup.Machines, b.c.Succeeds(backup)); err != nil {
			return err
		}
	}
	if err := b.c.opts.Append(ctx, fsm.Command{Recover: &fsm.Recover{Jobs: backup.Jobs, Clusters: append(backup.Recovered, cluster)}}); err != nil {
		return err
	}
	return b.runAsWriter(ctx, b.save)
}

// takeOverJournal fences the writer of another cluster's backups, and returns its newest backup.
func (b *Backups) takeOverJournal(ctx context.Context, cluster string) (Backup, error) {
	race := &claimRace{w: &writer{c: b.c, folder: clusterFolder(cluster)}}
	for race.mayRetry() {
		newest, err := b.c.readNewest(ctx, race.w.folder)
		if newest == nil {
			return Backup{}, err
		}
		if _, backup, err := b.startGeneration(ctx, race, newest); !errors.Is(err, objstore.ErrExists) {
			return backup, err
		}
		race.recordLoss(newest)
	}
	return Backup{}, fmt.Errorf("cluster %s keeps writing backups: try again, or stop it first", cluster)
}
