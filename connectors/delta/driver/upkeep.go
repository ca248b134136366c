package driver

import (
	"context"
	"errors"
	"math"
	"path"
	"sync/atomic"
	"time"

	"github.com/weirstream/weir/connectors/internal/maintenance"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

const (
	compactEvery = time.Second // at least between two compactions
	compactRest  = 3           // times what the last one took, after it
	compactBytes = 256 << 20   // of the files that one compaction reads
	paceEvery    = 20 * time.Millisecond
	sweepAfter   = time.Hour // for which the files stay that a compaction has replaced
	sweepEvery   = 15 * time.Minute
	vacuumAfter  = 5 * time.Minute // from the first commit
	vacuumEvery  = 24 * time.Hour
)

// committerOptions open a table whose maintenance is left to an upkeep.
var committerOptions = deltalake.TableOptions{Engine: "weir", NoAutoCompact: true, DeferUpkeep: true}

// maintained is the part of a committer that connects its maintenance to the job.
type maintained struct{ tasks *maintenance.Scheduler }

// NeedsCheckpoint implements spi.Idler.
func (m maintained) NeedsCheckpoint() bool { return m.tasks.NeedsCheckpoint() }

// Completed implements spi.Maintainer.
func (m maintained) Completed(dataflow.Epoch) { m.tasks.Proved() }

// Close implements spi.Committer. A compaction that has not committed is dropped.
func (m maintained) Close() error {
	m.tasks.Close()
	return nil
}

// An upkeep is the maintenance of one table of a sink. It keeps the log, and for a sink that compacts also merges small
// files and deletes old ones. A compaction is a commit of its own without row changes. The sink's blind appends rebase
// over it, and it gives way to whoever has changed the same files.
type upkeep struct {
	tasks *maintenance.Scheduler
	table *deltalake.Table
	cfg   *config
	env   spi.Env
	clock clock.Clock

	log                       *maintenance.Log
	compaction, sweep, vacuum *maintenance.Task

	// written is the time, in milliseconds, of the newest committed file. Files of later checkpoints are younger.
	written atomic.Int64
	// recent counts the small files of each partition since the last compaction was scheduled. It belongs to the
	// committer's goroutine, and is nil before the first call of added.
	recent map[string]int
}

func (m maintained) newUpkeep(table *deltalake.Table, cfg *config, env spi.Env, c clock.Clock) *upkeep {
	name := cfg.path.String()
	u := &upkeep{tasks: m.tasks, table: table, cfg: cfg, env: env, clock: c, log: m.tasks.AddLog(name, table, nil)}
	u.compaction = m.tasks.Add(maintenance.Work{
		Name: "compaction", Table: name, Run: u.compact, Spacing: compactEvery, Rest: compactRest,
	})
	u.sweep = m.tasks.Add(maintenance.Work{Name: "sweep", Table: name, Run: u.deleteReplaced, Spacing: sweepEvery})
	u.vacuum = m.tasks.Add(maintenance.Work{Name: "vacuum", Table: name, Run: u.expire, Spacing: vacuumEvery})
	return u
}

// added turns compaction and vacuum on. It schedules a compaction when a partition may have got enough small files, and
// always at first, because the files that the table had before are not known.
func (u *upkeep) added(adds []*deltalake.AddFile) {
	due := u.recent == nil
	for _, a := range adds {
		u.written.Store(max(u.written.Load(), a.ModificationTime))
		if !due && a.Size < u.cfg.fileSize*3/4 {
			key := a.PartitionKey()
			u.recent[key]++
			due = u.recent[key] >= max(2, u.cfg.minFiles/2)
		}
	}
	if due {
		u.recent = map[string]int{}
		u.compaction.Schedule(0)
	}
	u.vacuum.Schedule(vacuumAfter)
}

// compact merges once. Between batches of large files, it rests for as long as it has worked.
func (u *upkeep) compact(ctx context.Context) (time.Duration, error) {
	if err := u.tasks.CheckOwner(); err != nil {
		return 0, err
	}
	rested := u.clock.Monotonic()
	m, err := u.table.Compact(ctx, deltalake.CompactOptions{
		TargetBytes: u.cfg.fileSize, MinFiles: u.cfg.minFiles, MaxBytes: compactBytes,
		File: deltalake.FileOptions{Compression: u.cfg.compression, RowGroupBytes: min(64<<20, u.cfg.fileSize)},
		Pace: func(ctx context.Context) (err error) {
			if busy := u.clock.Monotonic() - rested; busy >= paceEvery {
				err = clock.Sleep(ctx, u.clock, busy)
				rested = u.clock.Monotonic()
			}
			return err
		},
	})
	if errors.As(err, new(*deltalake.ConflictError)) {
		return compactEvery, nil
	}
	if m == nil || !m.Committed {
		return maintenance.Done, err
	}
	u.env.Count("sink_compactions_total", 1)
	u.env.Count("sink_compacted_files_total", int64(m.FilesRemoved))
	Announce(ctx, u.env.Operator, u.cfg.location, u.table)
	u.log.Committed()
	u.sweep.Schedule(0)
	return compactEvery, err
}

func (u *upkeep) firstUnread(ctx context.Context) (int64, error) {
	return maintenance.FirstUnread(ctx, u.table.Store(), math.MaxInt64, u.clock.Now())
}

// deleteReplaced deletes the files that compactions replaced an hour ago.
func (u *upkeep) deleteReplaced(ctx context.Context) (time.Duration, error) {
	version, at, ok := u.table.Unswept()
	if !ok {
		return maintenance.Done, nil
	}
	if u.clock.Now().Sub(at) < sweepAfter {
		return sweepAfter, nil
	}
	unread, err := u.firstUnread(ctx)
	if err != nil || unread <= version {
		return maintenance.Blocked, err
	}
	if err := u.tasks.CheckOwner(); err != nil {
		return 0, err
	}
	_, err = u.table.Sweep(ctx, deltalake.SweepOptions{
		After: sweepAfter, Unread: func(context.Context) (int64, error) { return unread, nil },
	})
	return sweepAfter, err
}

// expire deletes what the table's retention has given up, and the files of failed attempts.
func (u *upkeep) expire(ctx context.Context) (_ time.Duration, err error) {
	if err := u.tasks.CheckOwner(); err != nil {
		return 0, err
	}
	now, written := u.clock.Now(), time.UnixMilli(u.written.Load())
	o := deltalake.ExpireOptions{OrphansBefore: written.Add(-maintenance.OrphanAge - u.cfg.interval)}
	if o.Keep, err = stagedFiles(ctx, u.table); err != nil {
		return 0, err
	}
	if o.Unread, err = u.firstUnread(ctx); err != nil {
		return 0, err
	}
	_, err = u.table.ExpireWith(ctx, o)
	s := u.table.Latest()
	if left := s.Timestamp().Add(s.FileRetention()).Sub(now); left >= 0 || o.Unread <= s.Version() {
		return max(left, 0) + vacuumEvery, err
	}
	return maintenance.Done, err
}

// stagedFiles returns the paths of the files that unfinished rebuilds of a table have written.
func stagedFiles(ctx context.Context, table *deltalake.Table) (map[string]bool, error) {
	logs, paths := map[string]bool{}, map[string]bool{}
	for info, err := range table.Store().List(ctx, rebuildsDir, "") {
		if err != nil {
			return nil, err
		}
		logs[path.Dir(info.Path)+"/"] = true
	}
	for dir := range logs {
		staging, err := deltalake.Open(ctx, StagingStore{table.Store(), dir}, deltalake.TableOptions{ForgetRemoved: true})
		if errors.Is(err, deltalake.ErrNotFound) || errors.As(err, new(*deltalake.VersionError)) { // it is being deleted
			continue
		}
		if err != nil {
			return nil, err
		}
		for app, staged := range staging.Latest().Txns() {
			if published, _ := table.Latest().TxnVersion(app); published >= staged {
				continue
			}
			for a := range staging.Latest().AllFiles() {
				for _, p := range staging.Objects(a) {
					paths[p] = true
				}
			}
		}
	}
	return paths, nil
}
