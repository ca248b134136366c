package driver

import (
	"context"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/deltalake"
)

// upkeep is the background tasks of a committer.
type upkeep struct {
	tasks *maintenance.Scheduler

	compacting, sweeping, discarding, orphans *maintenance.Task

	prepared *compaction // waits for proof of ownership; belongs to compacting
}

func (c *committer) addTasks(s *maintenance.Scheduler) {
	name := c.name()
	sweep, vacuum := c.deleting(c.findReplaced, 0), c.deleting(c.findOrphans, maintenance.Done)
	c.tasks = s
	c.compacting = s.Add(maintenance.Work{Name: "compaction", Table: name, Run: c.compact, Rest: 1})
	c.sweeping = s.Add(maintenance.Work{Name: "sweep", Table: name, Run: sweep, Spacing: c.sweepEvery()})
	c.discarding = s.Add(maintenance.Work{Name: "discard", Table: name, Run: c.deleteGarbage, FinishOnClose: true})
	c.orphans = s.Add(maintenance.Work{Name: "vacuum", Table: name, Run: vacuum, Spacing: orphansEvery})
}

// maintain schedules the tasks after a checkpoint has changed the view. A job whose inputs have ended has no later
// commit to delay, and is about to exit, so it compacts and sweeps at once.
func (c *committer) maintain(ctx context.Context, ended bool) {
	for _, t := range []*maintenance.Task{c.compacting, c.sweeping} {
		if ended {
			t.RunNow(ctx)
		} else {
			t.Schedule(0)
		}
	}
	c.orphans.Schedule(time.Hour)
}

// committed notes what a commit leaves to the tasks. The lock is held.
func (c *committer) committed(l *log, before *deltalake.Snapshot, tx *transaction) {
	r := retiredBy(l.table, &deltalake.Transition{From: before, To: l.snap, Removed: tx.removed, Added: tx.Adds})
	l.retired.remember(l.snap.Version(), r)
	recent.forget(r.paths)
	c.discard(tx.garbage)
	if l.upkeep == nil {
		l.upkeep = c.tasks.AddLog(c.name(), l.table, func() int64 {
			c.lock()
			defer c.unlock()
			return l.record.Swept // the sweep of the next attempt reads the log from there
		})
	}
	l.upkeep.Committed()
}

// discard has objects deleted that no version names. The lock is held.
func (c *committer) discard(paths []string) {
	if len(paths) > 0 {
		recent.forget(paths)
		c.garbage = append(c.garbage, paths...)
		c.discarding.Schedule(0)
	}
}

// deleteGarbage leaves what it fails to delete to findOrphans. It needs no proof of ownership, because no job can
// commit these objects any more.
func (c *committer) deleteGarbage(ctx context.Context) (time.Duration, error) {
	c.lock()
	paths := c.garbage
	c.garbage = nil
	c.unlock()
	return maintenance.Done, deltalake.DeleteAll(ctx, c.store, paths)
}
