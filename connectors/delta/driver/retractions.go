package driver

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/stream/spi"
)

// netBytes is about how much memory is used to cancel the rows that a commit both removes and adds. Rows that are further
// apart are retracted and inserted again, which is slower and has the same result.
const netBytes = 64 << 20

// readFollowing reads the options of a query. starts says that the declaration chooses where to start.
func (r *reading) readFollowing(o option.Set, starts bool) error {
	if r.follow = o.Text(spec.FollowOption); r.retracts() && (starts || r.changes != "fail" || r.most != weight{}) {
		return errors.New("a query that follows updates and deletes reads all rows and whole commits: remove the options start, start_version, start_time, changes, max_files and max_bytes, or read only appends with STREAM")
	}
	if !o.Has(spec.ColumnsOption) {
		return nil
	}
	return json.Unmarshal([]byte(o.Text(spec.ColumnsOption)), &r.columns)
}

func (r *reading) retracts() bool { return r.follow == spec.FollowChanges }

// retractions reads the rows of the table, and then each commit as the rows that go and come. One subtask reads all
// commits, and only after the snapshot, so that no retraction is ahead of its row.
func (r *reader) retractions(at place) error {
	version := at.Version - 1
	if at.Initial {
		version++
	}
	s, err := r.table.At(r.ctx, version)
	if err != nil {
		return err
	}
	if at.Initial {
		if err := r.snapshotRows(at, s); err != nil {
			return err
		}
	}
	if err := r.awaitShares(); err != nil {
		return err
	}
	r.sharesCheckpointed()
	return r.followLog(at.then(version+1), func(at place, c *deltalake.Commits) error {
		for x, err := range c.Transitions(r.ctx, s) {
			if err == nil {
				err = r.trackCommit(c, x.To.Version())
			}
			if err == nil {
				err = r.transition(at.then(x.To.Version()), x)
			}
			if err != nil {
				return err
			}
			s = x.To
		}
		return nil
	})
}

// snapshotRows reads the files of a version from a place on.
func (r *reader) snapshotRows(at place, s *deltalake.Snapshot) error {
	if err := r.trackSnapshot(s); err != nil {
		return err
	}
	files := s.Files()
	files = files[min(at.File, len(files)):]
	r.announce(true, liveRows(files...)-at.Row)
	from, err := r.openFiles(s, files)
	if err == nil {
		err = r.files(at, files, from)
	}
	if err != nil {
		return err
	}
	return r.put(piece{share: -1, next: at.then(at.Version + 1), end: true})
}

// transition reads the changes of one commit.
func (r *reader) transition(at place, x *deltalake.Transition) error {
	err := r.checkColumns(x.To)
	if err != nil {
		return err
	}
	r.announce(true, 0)
	if len(x.Removed) == 0 && x.ChangesData() && r.sharesFiles(x.To, x.Added) && layoutOf(x.From) == layoutOf(x.To) {
		err = r.putTasks(at, x.To, x.Added)
	} else {
		out := r.from(-1, at, x.To.Timestamp().UnixMicro())
		removed, added := r.changedRows(x)
		err = netChanges(removed, added, netBytes, func(b *column.Batch, gone bool) error {
			out.gone = gone
			return out.put(b)
		})
	}
	if err != nil {
		return err
	}
	return r.put(piece{share: -1, next: at.then(at.Version + 1), end: true})
}

// explainFollowing turns an error that ends a query's reading for good into one that stops the job.
func explainFollowing(err error) error {
	if missing, ok := errors.AsType[*deltalake.MissingColumnError](err); ok {
		return fmt.Errorf("version %d has no column %q, which the query reads: change the query with weir upgrade, or put the column back and start the job with weir run --fresh%s: %w",
			missing.Version, missing.Column, spec.FreshLoses, spi.ErrStop)
	}
	return err
}

// Within implements spi.Transactor for a query. A limit on the files of a checkpoint needs checkpoints within commits.
func (r *reader) Within() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.cfg.atomic && r.withinVersion() || r.belowTarget() {
		return true
	}
	return r.cfg.follow != "" && r.cfg.most == weight{} && r.log != nil && r.log.begun() && !r.log.Initial
}

// Partial implements spi.VersionedReader. A governed reader is also partial outside a round, so that a new view is not
// published before its first one.
func (r *reader) Partial() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.withinVersion() || r.target() != nil && r.inRound() == nil && !r.ended
}

func (r *reader) withinVersion() bool {
	return len(r.shares) > 0 || r.log != nil && (r.log.Initial || r.log.begun())
}

// LoadsSnapshot reports whether the reader is within its first snapshot, and has no limit for each checkpoint.
func (r *reader) LoadsSnapshot() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return r.cfg.most == weight{} && (len(r.shares) > 0 || r.log != nil && r.log.Initial)
}

// CaughtUp implements spi.VersionedReader.
func (r *reader) CaughtUp() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	return len(r.shares) == 0 && (r.log == nil || r.coming == 0 && r.newest || r.inRound() != nil)
}

// RenewBacklog implements spi.BacklogRenewer.
func (r *reader) RenewBacklog() {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.goal = 0
}

// PastBacklog implements spi.BacklogReader.
func (r *reader) PastBacklog() bool {
	r.mu.Lock()
	defer r.mu.Unlock()
	r.goal = cmp.Or(r.goal, r.table.Latest().Version()+1)
	return r.log != nil && !r.cfg.static && !r.loading() && r.log.Version >= r.goal
}

// begun reports whether some rows of the version were handed out.
func (p place) begun() bool { return p.File > 0 || p.Row > 0 }
