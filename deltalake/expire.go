package deltalake

import (
	"context"
	"errors"
	"fmt"
	"iter"
	"path"
	"slices"
	"strings"
	"time"

	"golang.org/x/sync/errgroup"
)

// requestsAtOnce bounds the concurrent requests of one operation on many small objects.
const requestsAtOnce = 32

// eachAtOnce calls f for the items concurrently. It starts the calls in order, and none after the first error.
func eachAtOnce[T any](ctx context.Context, items []T, f func(context.Context, T) error) error {
	g, running := errgroup.WithContext(ctx)
	g.SetLimit(requestsAtOnce)
	for _, item := range items {
		if running.Err() != nil {
			g.Go(running.Err) // counts only if no call has failed
			break
		}
		g.Go(func() error { return f(running, item) })
	}
	return g.Wait()
}

// DeleteAll deletes objects concurrently.
func DeleteAll(ctx context.Context, store Store, paths []string) error {
	return eachAtOnce(ctx, paths, store.Delete)
}

// ListData yields the objects of a table's folder without those of its log, whose pages it skips.
func ListData(ctx context.Context, store Store) iter.Seq2[ObjectInfo, error] {
	return func(yield func(ObjectInfo, error) bool) {
		for info, err := range store.List(ctx, "", "") {
			if err == nil && strings.HasPrefix(info.Path, logDir) {
				store.List(ctx, "", "_delta_log0")(yield) // '0' follows '/'
				return
			}
			if !yield(info, err) {
				return
			}
		}
	}
}

// tombstoneGrace is how long after their retention a Table with DeferUpkeep remembers removed files, so that a daily
// ExpireWith can tell them from files that wait for their commit.
const tombstoneGrace = 48 * time.Hour

// changeFileGrace is how long ExpireWith keeps a change file however short the retention is. No snapshot names change
// files, so only their age tells that the operation that wrote them has ended.
const changeFileGrace = 12 * time.Hour

// ExpireOptions says what ExpireWith must leave, in addition to what the table's retention keeps.
type ExpireOptions struct {
	// Unread is the first version that a follower has yet to read. The versions from the one before it on stay readable.
	Unread int64
	// OrphansBefore protects files that wait for their commit. One that the log does not name stays unless it is older.
	OrphansBefore time.Time
	// Keep has further paths that stay.
	Keep map[string]bool
}

// ExpireWith is Expire for a table that has followers and two-phase commits. It also deletes deletion vectors.
func (t *Table) ExpireWith(ctx context.Context, o ExpireOptions) (*VacuumResult, error) {
	stored, err := t.storedData(ctx)
	if err != nil {
		return nil, err
	}
	s, err := t.Refresh(ctx) // this also proves that the listing was of this table
	if err == nil {
		err = errors.Join(s.protocol.checkWrite(), t.guardView(s.protocol, s.metadata))
	}
	if err == nil {
		s, err = s.withRemoved(ctx)
	}
	if err != nil {
		return nil, err
	}
	cutoff := t.opts.Now().Add(-s.tombstoneRetention())
	used, logged := s.usedFiles(cutoff), s.usedFiles(time.Time{})
	stored = slices.DeleteFunc(stored, func(f ObjectInfo) bool {
		prepared := !logged[f.Path] && !f.Modified.Before(o.OrphansBefore)
		if strings.HasPrefix(f.Path, changeFolder+"/") {
			prepared = t.opts.Now().Sub(f.Modified) < changeFileGrace
		}
		return prepared || used[f.Path] || o.Keep[f.Path] || f.Modified.After(cutoff)
	})
	if len(stored) > 0 && o.Unread <= s.version {
		if err := t.markUnread(ctx, o.Unread, used); err != nil {
			return nil, err
		}
	}
	r := &VacuumResult{}
	for _, f := range stored {
		if !used[f.Path] {
			r.Files, r.Bytes = append(r.Files, f.Path), r.Bytes+f.Size
		}
	}
	return r, DeleteAll(ctx, t.store, r.Files)
}

// storedData lists the data files, change files, deletion vectors and unfinished files in the table's folder.
func (t *Table) storedData(ctx context.Context) (files []ObjectInfo, err error) {
	if folder, ok := bare(t.store).(*FolderStore); ok {
		if files, err = folder.unfinished(ctx); err != nil {
			return nil, err
		}
	}
	s := t.Latest()
	for info, err := range ListData(ctx, t.store) {
		if err != nil {
			return nil, fmt.Errorf("deltalake: vacuum: %w", err)
		}
		name := path.Base(info.Path)
		if (strings.HasSuffix(name, ".parquet") || strings.HasPrefix(name, "deletion_vector_")) && !s.hidden(info.Path) {
			files = append(files, info)
		}
	}
	return files, nil
}

// markUnread adds to used the change files and the removed files of the commits from a version on.
func (t *Table) markUnread(ctx context.Context, from int64, used map[string]bool) error {
	files, err := listLog(ctx, t.store, from)
	if err != nil {
		return err
	}
	commits := t.readCommits(ctx, slices.DeleteFunc(files, func(f logFile) bool { return f.kind != logCommit }))
	defer commits.stop()
	_, err = commits.apply(ctx, func(a *action) error {
		var file AddFile
		switch {
		case a.Remove != nil:
			file.Path, file.DeletionVector = a.Remove.Path, a.Remove.DeletionVector
		case a.Change != nil:
			file.Path = a.Change.Path
		default:
			return nil
		}
		for _, p := range t.Objects(&file) {
			used[p] = true
		}
		return nil
	})
	return err
}

// An ExpiredError says that a file of a version has been deleted. It wraps ErrNotFound.
type ExpiredError struct {
	Version int64
	Path    string
}

// Error implements error. A reader may not know whether its version is the newest, so the advice is conditional.
func (e *ExpiredError) Error() string {
	return fmt.Sprintf("deltalake: data file %s is gone, perhaps vacuumed; the table was read at version %d: %v. "+
		"If the table has newer versions, read one of those: time travel reaches back only as far as its retention "+
		"(delta.deletedFileRetentionDuration)", e.Path, e.Version, ErrNotFound)
}

// Unwrap returns ErrNotFound.
func (*ExpiredError) Unwrap() error { return ErrNotFound }

// CheckRetained returns an *ExpiredError if one of some files of the version has been vacuumed. It is for callers that
// read the files by other means. Files that the table's newest known version has too cost no request.
func (s *Snapshot) CheckRetained(ctx context.Context, files iter.Seq[*AddFile]) error {
	latest := s.table.Latest()
	if latest.version == s.version {
		return nil
	}
	var paths []string
	for a := range files {
		if !latest.files.has(a.key()) {
			paths = append(paths, s.table.Objects(a)...)
		}
	}
	slices.Sort(paths)
	return eachAtOnce(ctx, slices.Compact(paths), func(ctx context.Context, p string) error {
		_, err := s.table.store.Stat(ctx, p)
		if errors.Is(err, ErrNotFound) {
			return &ExpiredError{s.version, p}
		}
		return err
	})
}
