package deltalake

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"
)

// A replacedFile is one that a Compact of this Table merged into others.
type replacedFile struct {
	key     fileKey
	path    string
	size    int64
	version int64 // of the compaction
	at      time.Time
}

// replacements are the files that Compact replaced and Sweep has yet to delete, oldest
// first. Its own log tells a Table no more: Delta checkpoints do not keep apart what a
// compaction removed from what somebody deleted.
type replacements struct {
	files []replacedFile
	gone  []fileKey // deleted by the last Sweep
}

// SweepOptions says what Sweep must leave. A zero field means its default.
type SweepOptions struct {
	After time.Duration // how long a replaced file stays at least; 1 hour
	// Unread returns the first version that some follower of the table, one that is
	// stopped included, has yet to read: what later versions replaced stays. nil: there
	// is no follower that is behind by more than After.
	Unread func(ctx context.Context) (int64, error)
}

// Sweep deletes files that Compact of this Table replaced some time ago, and forgets
// them, so that Delta checkpoints do not grow with them. Their rows are all in newer
// files; only reading the versions from before needs them. A table that asks for its
// history, by delta.deletedFileRetentionDuration or a change data feed, keeps it: Vacuum
// deletes them then, as it does those of a Table that was closed before.
func (t *Table) Sweep(ctx context.Context, o SweepOptions) (*VacuumResult, error) {
	r := &VacuumResult{}
	s, err := t.Refresh(ctx)
	if err != nil {
		return r, err
	}
	if s.property("delta.deletedFileRetentionDuration", "") != "" || strings.EqualFold(s.property("delta.enableChangeDataFeed", ""), "true") {
		t.mu.Lock()
		t.mu.replaced = replacements{}
		t.mu.Unlock()
		return r, nil
	}
	unread := s.version + 1
	if o.Unread != nil {
		if unread, err = o.Unread(ctx); err != nil {
			return r, fmt.Errorf("deltalake: sweep: %w", err)
		}
	}
	o.After = cmp.Or(o.After, time.Hour)
	due := t.replacedBefore(t.opts.Now().Add(-o.After), unread)
	if err := t.deleteReplaced(ctx, s, due, r); err != nil {
		t.mu.Lock()
		t.mu.replaced.files = append(due, t.mu.replaced.files...) // deleting twice does no harm
		t.mu.Unlock()
		return r, fmt.Errorf("deltalake: sweep: %w", err)
	}
	t.forget(due)
	return r, nil
}

// replacedBefore takes the files that were replaced up to then, before version unread.
func (t *Table) replacedBefore(then time.Time, unread int64) []replacedFile {
	t.mu.Lock()
	defer t.mu.Unlock()
	all, n := t.mu.replaced.files, 0
	for n < len(all) && !all[n].at.After(then) && all[n].version < unread {
		n++
	}
	t.mu.replaced.files = all[n:]
	return all[:n:n]
}

func (t *Table) deleteReplaced(ctx context.Context, s *Snapshot, due []replacedFile, r *VacuumResult) error {
	if len(due) == 0 {
		return nil
	}
	used := s.usedFiles(t.opts.Now()) // a restore may have brought some back
	for _, f := range due {
		if !used[f.path] {
			r.Files = append(r.Files, f.path)
			r.Bytes += f.size
		}
	}
	return DeleteAll(ctx, t.store, r.Files)
}

// Unswept returns the version and the time of the oldest Compact whose replaced files Sweep has yet to delete.
func (t *Table) Unswept() (version int64, at time.Time, ok bool) {
	t.mu.Lock()
	defer t.mu.Unlock()
	if files := t.mu.replaced.files; len(files) > 0 {
		return files[0].version, files[0].at, true
	}
	return 0, time.Time{}, false
}

// Expire is Vacuum by the table's own retention for whoever runs unasked: it deletes
// only data files and the temporary files of crashed writers, and leaves what else lies in the table's folder.
func (t *Table) Expire(ctx context.Context) (*VacuumResult, error) {
	r, err := t.Vacuum(ctx, VacuumOptions{DryRun: true})
	if err != nil {
		return nil, err
	}
	r.Files = slices.DeleteFunc(r.Files, func(p string) bool { return !strings.HasSuffix(p, ".parquet") && !isTemp(p) })
	return r, DeleteAll(ctx, t.store, r.Files)
}

// noteReplaced remembers what a compaction removed.
func (t *Table) noteReplaced(version int64, removes []*RemoveFile) {
	now := t.opts.Now()
	t.mu.Lock()
	defer t.mu.Unlock()
	for _, rm := range removes {
		if p, ok := t.local(rm.Path); ok {
			size := int64(0)
			if rm.Size != nil {
				size = *rm.Size
			}
			t.mu.replaced.files = append(t.mu.replaced.files, replacedFile{rm.key(), p, size, version, now})
		}
	}
}

// forget drops the tombstones of files that are no more, and once more those of the
// Sweep before, which a commit that was under way has brought back.
func (t *Table) forget(files []replacedFile) {
	t.mu.Lock()
	defer t.mu.Unlock()
	keys := make([]fileKey, len(files))
	for i, f := range files {
		keys[i] = f.key
	}
	s := *t.mu.latest
	s.removes = s.removes.fork(nil)
	for _, k := range append(t.mu.replaced.gone, keys...) {
		s.removes.del(k)
	}
	s.removes.freeze()
	t.mu.latest, t.mu.replaced.gone = &s, keys
}
