package node

import (
	"cmp"
	"context"
	"errors"
	"maps"
	"path"
	"strings"
	"time"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/background"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/node/packs"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/bundle"
	"github.com/weirstream/weir/taskmanager/process"
)

// Besides checkpoints the processes of a cluster share packs, and the executables of weir that
// plugins were built for. What no job, savepoint or schedule names any more goes after a while.
const (
	tidyEvery = time.Hour

	// logsFor is how long the log of a job stays after its last line, if this cluster does not list the job. Another
	// cluster on the same store may.
	logsFor = 7 * 24 * time.Hour

	keepDropped = 30 * 24 * time.Hour
)

// keepTidy tidies now and then until end is called.
func (c *Cluster) keepTidy() (end func()) {
	const passes = int(tidyEvery / packs.PruneEvery)
	return background.Every(packs.PruneEvery, func(ctx context.Context, n int) {
		now := clock.Wall().Now()
		err := c.packs.TryCleanup(func() error { return c.prune(ctx, now) })
		if n%passes == 1 { // also in a process that never runs for long
			err = errors.Join(err, c.tidyLogs(ctx, now.Add(-logsFor)), anchors{c}.tidy(ctx, now))
		}
		before := now.Add(-packs.KeptFor)
		if n%passes == 0 {
			err = errors.Join(err, c.packs.TryCleanup(func() error { return c.tidy(ctx, before) }), c.packs.TryCleanup(func() error { return c.tidySchedules(ctx, before) }), c.emptyTrash(ctx), c.Jobs.TidyImports(ctx, before))
		}
		if err != nil && ctx.Err() == nil {
			c.opts.Log.Warn("shared files that nobody names stay for now", "err", err)
		}
	})
}

// neededPacks returns the checksums of the packs that jobs, retained checkpoints, savepoints and DAGs need.
func (c *Cluster) neededPacks(ctx context.Context) (map[string]bool, error) {
	needed, err := c.Jobs.NamedPacks(ctx)
	if err != nil {
		return nil, err
	}
	maps.Copy(needed, scheduledPacks(c.book))
	return needed, nil
}

// prune removes the packs that are no longer needed from the folder of this job manager.
func (c *Cluster) prune(ctx context.Context, now time.Time) error {
	needed, err := c.neededPacks(ctx)
	if err != nil {
		return err
	}
	if c.agent != nil {
		maps.Copy(needed, c.agent.hosted.packs())
	}
	return c.packs.Prune(needed, now)
}

// tidyLogs deletes the logs of forgotten jobs whose last line was written before a time.
func (c *Cluster) tidyLogs(ctx context.Context, before time.Time) error {
	listed := map[string]bool{}
	for _, j := range c.Jobs.Jobs() {
		listed[joblog.Folder(j.ID, j.Submitted)] = true
	}
	return joblog.Expire(ctx, c.store, listed, before)
}

// tidy deletes shared packs and executables that nobody names and that were put before a time.
// What cannot be found out keeps everything.
func (c *Cluster) tidy(ctx context.Context, before time.Time) error {
	needed, err := c.neededPacks(ctx)
	if err != nil {
		return err
	}
	stored, _, err := c.storedUses(ctx)
	if err != nil {
		return err
	}
	maps.Copy(needed, stored)
	hosts := map[string]bool{}
	for info, err := range objstore.All(ctx, c.store, packs.Folder, "") {
		if err != nil {
			return err
		}
		if !needed[packs.ChecksumOf(info.Key)] && info.ModTime.Before(before) {
			if err := c.unshare(ctx, info.Key); err != nil {
				return err
			}
			continue
		}
		kept, err := c.packs.Fetch(ctx, info.Key)
		if err != nil {
			return err
		}
		host, err := c.packs.Code.Host(kept)
		if err != nil {
			return err
		}
		hosts[host] = true
	}
	for info, err := range objstore.All(ctx, c.store, packs.WeirsFolder, "") {
		if err == nil && !hosts[path.Base(info.Key)] && info.ModTime.Before(before) {
			err = c.unshare(ctx, info.Key)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// tidySchedules deletes what tasks of forgotten runs printed, and files and bundles that no DAG has any more,
// if they were put there before a time.
func (c *Cluster) tidySchedules(ctx context.Context, before time.Time) error {
	// A run is in the history before it leaves the state, and a cleared one stays there, so this order misses none.
	files, bundles, logs := map[string]bool{}, map[string]bool{}, map[string]bool{}
	_, others, err := c.storedUses(ctx)
	if err != nil {
		return err
	}
	for _, of := range append(others, c.book) {
		of.Look(func(s *book.State) {
			for _, r := range s.Runs {
				logs[archive.RefOf(s, r, "").Logs()] = true
			}
			for _, d := range s.Definitions {
				bundles[d.Bundle] = true // an archived run needs none: clearing it gives it the newest definition
				for _, hash := range d.Files {
					files[hash] = true
				}
			}
		})
	}
	if len(others) > 0 { // they may have archived runs since the index was built
		if err := c.history.Reload(ctx); err != nil {
			return err
		}
	}
	archived, err := c.history.LogFolders(ctx)
	if err != nil {
		return err
	}
	maps.Copy(logs, archived)
	for info, err := range objstore.All(ctx, c.store, schedulesFolder, "") {
		if err != nil {
			return err
		}
		named := true // the history expires its own objects
		hash, isFile := strings.CutPrefix(info.Key, process.TaskFiles)
		if isFile {
			named = files[hash]
		} else if hash, isBundle := strings.CutPrefix(info.Key, bundle.Prefix); isBundle {
			named = bundles[hash]
		} else if log, isLog := strings.CutPrefix(info.Key, archive.LogFolders); isLog {
			parts := strings.SplitAfter(log, "/")
			named = len(parts) > 2 && logs[archive.LogFolders+parts[0]+parts[1]]
		}
		if !named && info.ModTime.Before(before) {
			if err := c.unshare(ctx, info.Key); err != nil {
				return err
			}
		}
	}
	return nil
}

// emptyTrash deletes the files of tables that were dropped long ago and of killed streams, if this job manager leads.
func (c *Cluster) emptyTrash(ctx context.Context) error {
	if c.decides.Verify() != nil {
		return nil
	}
	names, err := catalog.Open(ctx, c.opts.Lake, clock.Wall())
	if err != nil {
		return err
	}
	return errors.Join(names.EmptyTrash(ctx, cmp.Or(c.opts.KeepDropped, keepDropped)), names.ExpireStreams(ctx))
}

// schedulesFolder has all that is kept for schedules beside the log.
const schedulesFolder = "schedules/"

// unshare deletes an object, as long as no other job manager can have found a use for it.
func (c *Cluster) unshare(ctx context.Context, key string) error {
	ctx, cancel := context.WithTimeout(ctx, c.opts.Lease/2)
	defer cancel()
	if err := errors.Join(c.decides.Verify(), ctx.Err()); err != nil {
		return err
	}
	return c.store.Delete(ctx, key)
}
