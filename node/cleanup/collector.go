package cleanup

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/process"
)

// This file is the mark-and-sweep garbage collector of the files that the nodes of a cluster share, such as packs
// (packaged job code) and the files and logs of DAGs. It marks everything that the Raft log, the journals of pipelines
// and the backups of other clusters refer to, and then deletes the rest.
//
// These rules keep the sweep of packs and DAG files from deleting a file that is needed:
//
//   - It deletes nothing if the mark phase fails.
//   - It deletes no file that is younger than packs.KeptFor, and none while a submission holds Library.BlockCleanup.
//   - It verifies its leadership before each delete, because a new leader may have started to use the file.

const (
	// Every is the time between two cleanups of the checkpoint store.
	Every = time.Hour

	// logRetention is how long the log of a job that this cluster does not list is kept after its last line. Another
	// cluster on the same store may still list the job.
	logRetention = 7 * 24 * time.Hour

	defaultKeepDropped = 30 * 24 * time.Hour
)

// Jobs is what a Collector needs of the job manager.
type Jobs interface {
	Jobs() []jobmanager.Info
	Packs() map[string]bool
	NamedPacks(context.Context) (map[string]bool, error)
	StoredPacks(context.Context) (map[string]bool, error)
	TidyImports(ctx context.Context, before time.Time) error
}

// History is what a Collector needs of the archive of DAG runs.
type History interface {
	Reload(context.Context) error
	LogFolders(context.Context) (map[string]bool, error)
}

// A Store is the checkpoint store of a leader.
type Store struct {
	objstore.Store
	Leads func() error  // verifies that this job manager still leads
	Lease time.Duration // the cluster's lease duration
}

// DeleteAsLeader deletes an object after it has verified the leadership. The check and the delete share a deadline of
// half a lease, which limits how stale the check can be when the delete is sent. It is not a fence: another job manager
// can be elected sooner.
func (s Store) DeleteAsLeader(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, s.Lease/2)
	defer cancel()
	if err := errors.Join(s.Leads(), ctx.Err()); err != nil {
		return err
	}
	return s.Delete(ctx, key)
}

// A Collector deletes the files that nobody needs.
type Collector struct {
	Jobs    Jobs
	DAGs    *book.Book
	History History
	Packs   *packs.Library
	Store   Store
	Anchors Anchors
	Log     *slog.Logger

	Lake        string        // the lake's location, with secrets resolved
	KeepDropped time.Duration // how long the files of dropped tables are kept; 0 means 30 days

	// OtherSchedules returns the DAGs in the backups of other clusters that use the same store.
	OtherSchedules func(context.Context) ([]*book.Book, error)
	// Running returns the checksums of the packs that subtasks of this process use. It is nil if none run here.
	Running func() map[string]bool
}

// PruneAtStart removes the local packs that no job and no DAG refers to. It must run before any pack is opened.
func (c *Collector) PruneAtStart() error {
	named := c.Jobs.Packs()
	maps.Copy(named, scheduledPacks(c.DAGs))
	return packs.PruneAtStart(c.Packs.Dir, named)
}

// Start cleans up in the background until stop is called.
func (c *Collector) Start() (stop func()) {
	const ticksPerCleanup = int(Every / packs.PruneEvery)
	return background.Every(packs.PruneEvery, func(ctx context.Context, n int) {
		now := clock.Wall().Now()
		err := c.Packs.TryCleanup(func() error { return c.pruneLocalPacks(ctx, now) })
		// This starts at the first tick, so that it also happens in a process that never runs for long.
		if n%ticksPerCleanup == 1 {
			err = errors.Join(err, c.expireLogs(ctx, now.Add(-logRetention)), c.Anchors.Expire(ctx, now), c.emptyTrash(ctx))
		}
		before := now.Add(-packs.KeptFor)
		if n%ticksPerCleanup == 0 {
			err = errors.Join(err, c.collectShared(ctx, before), c.Jobs.TidyImports(ctx, before))
		}
		if err != nil && ctx.Err() == nil {
			c.Log.Warn("shared files that nobody names stay for now", "err", err)
		}
	})
}

// collectShared deletes the unused shared files that were written before a time, unless a submission is in progress.
func (c *Collector) collectShared(ctx context.Context, before time.Time) error {
	return errors.Join(
		c.Packs.TryCleanup(func() error { return c.collectPacks(ctx, before) }),
		c.Packs.TryCleanup(func() error { return c.CollectDAGFiles(ctx, before) }),
	)
}

// neededPacks returns the checksums of the packs that jobs, retained checkpoints, savepoints and DAGs need.
func (c *Collector) neededPacks(ctx context.Context) (map[string]bool, error) {
	needed, err := c.Jobs.NamedPacks(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(needed, scheduledPacks(c.DAGs))
	return needed, nil
}

// pruneLocalPacks removes the packs that are no longer needed from the local folder of this job manager.
func (c *Collector) pruneLocalPacks(ctx context.Context, now time.Time) error {
	needed, err := c.neededPacks(ctx)
	if err != nil {
		return err
	}
	if c.Running != nil {
		maps.Copy(needed, c.Running())
	}
	return c.Packs.Prune(needed, now)
}

// expireLogs deletes the logs of jobs that the cluster no longer lists, if their last line is older than before.
func (c *Collector) expireLogs(ctx context.Context, before time.Time) error {
	listed := map[string]bool{}
	for _, j := range c.Jobs.Jobs() {
		listed[joblog.Folder(j.ID, j.Submitted)] = true
	}
	return joblog.Expire(ctx, c.Store, listed, before)
}

// collectPacks deletes the unreferenced shared packs that are older than before, and then the weir executables that no
// remaining pack needs. It stops at the first error, because the set of needed files would be incomplete.
func (c *Collector) collectPacks(ctx context.Context, before time.Time) error {
	needed, err := c.neededPacks(ctx)
	if err != nil {
		return err
	}
	stored, _, err := c.storedReferences(ctx)
	if err != nil {
		return err
	}
	maps.Copy(needed, stored)
	executables := map[string]bool{}
	for info, err := range objstore.All(ctx, c.Store, packs.Folder, "") {
		if err != nil {
			return err
		}
		if !needed[packs.ChecksumOf(info.Key)] && info.ModTime.Before(before) {
			if err := c.Store.DeleteAsLeader(ctx, info.Key); err != nil {
				return err
			}
			continue
		}
		localPath, err := c.Packs.Fetch(ctx, info.Key)
		if err != nil {
			return err
		}
		executable, err := c.Packs.Code.Host(localPath)
		if err != nil {
			return err
		}
		executables[executable] = true
	}
	for info, err := range objstore.All(ctx, c.Store, packs.WeirsFolder, "") {
		if err == nil && !executables[path.Base(info.Key)] && info.ModTime.Before(before) {
			err = c.Store.DeleteAsLeader(ctx, info.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// CollectDAGFiles deletes the task logs of forgotten runs, and the files and bundles that no DAG refers to, if they are
// older than before. No DAG may be submitted meanwhile.
func (c *Collector) CollectDAGFiles(ctx context.Context, before time.Time) error {
	// The scheduler's state is read before the history. A run enters the history before it leaves the state, and a
	// cleared run stays in the history, so this order misses no run.
	files, bundles, logs := map[string]bool{}, map[string]bool{}, map[string]bool{}
	_, others, err := c.storedReferences(ctx)
	if err != nil {
		return err
	}
	for _, dags := range append(others, c.DAGs) {
		dags.Look(func(s *book.State) {
			for _, r := range s.Runs {
				logs[archive.RefOf(s, r, "").Logs()] = true
			}
			for _, d := range s.Definitions {
				// The bundles of archived runs are not needed: a run that is cleared gets the newest definition.
				bundles[d.Bundle] = true
				for _, hash := range d.Files {
					files[hash] = true
				}
			}
		})
	}
	if len(others) > 0 { // other clusters may have archived runs since the history was loaded
		if err := c.History.Reload(ctx); err != nil {
			return err
		}
	}
	archived, err := c.History.LogFolders(ctx)
	if err != nil {
		return err
	}
	maps.Copy(logs, archived)
	for info, err := range objstore.All(ctx, c.Store, schedulesFolder, "") {
		if err != nil {
			return err
		}
		referenced := true // any other object belongs to the history, which expires it
		hash, isFile := strings.CutPrefix(info.Key, process.TaskFiles)
		if isFile {
			referenced = files[hash]
		} else if hash, ok := strings.CutPrefix(info.Key, bundle.Prefix); ok {
			referenced = bundles[hash]
		} else if log, ok := strings.CutPrefix(info.Key, archive.LogFolders); ok {
			parts := strings.SplitAfter(log, "/")
			referenced = len(parts) > 2 && logs[archive.LogFolders+parts[0]+parts[1]]
		}
		if !referenced && info.ModTime.Before(before) {
			if err := c.Store.DeleteAsLeader(ctx, info.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// emptyTrash deletes the files of tables that were dropped more than KeepDropped ago, and the temporary folders of
// killed streams. Only the leader does so.
func (c *Collector) emptyTrash(ctx context.Context) error {
	if c.Store.Leads() != nil {
		return nil
	}
	cat, err := catalog.Open(ctx, c.Lake, clock.Wall())
	if err != nil {
		return err
	}
	return errors.Join(cat.EmptyTrash(ctx, cmp.Or(c.KeepDropped, defaultKeepDropped)), cat.ExpireStreams(ctx))
}

// schedulesFolder holds everything that the scheduler stores outside the Raft log.
const schedulesFolder = "schedules/"

// storedReferences returns the packs that journals and the backups of other clusters refer to, and the DAGs in those
// backups. A disaster recovery needs their files, even if this cluster's Raft log does not mention them.
func (c *Collector) storedReferences(ctx context.Context) (needed map[string]bool, others []*book.Book, err error) {
	needed, err = c.Jobs.StoredPacks(ctx)
	if err != nil {
		return nil, nil, err
	}
	others, err = c.OtherSchedules(ctx)
	for _, schedules := range others {
		maps.Copy(needed, scheduledPacks(schedules))
	}
	return needed, others, err
}

// scheduledPacks returns the checksums of the packs that DAGs name.
func scheduledPacks(b *book.Book) map[string]bool {
	out := map[string]bool{}
	b.Look(func(s *book.State) {
		for _, d := range s.Definitions {
			for _, t := range d.Tasks {
				if t.Job != nil {
					out[packs.ChecksumOf(t.Job.Pack)] = true
				}
			}
		}
	})
	return out
}
