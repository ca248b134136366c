package deltalake

import (
	"context"
	"fmt"
	"math"
	"slices"
	"strings"
	"time"
)

// cleanupEvery is how often one Table looks for old log files.
const cleanupEvery = time.Hour

// sidecarGrace is how old a sidecar must be to be taken for an orphan: a younger
// one may belong to a Delta checkpoint that is still being written.
const sidecarGrace = 24 * time.Hour

// maybeCleanLog deletes old log files after a Delta checkpoint, now and then.
func (t *Table) maybeCleanLog(ctx context.Context, s *Snapshot) error {
	if !s.cleansLog() {
		return nil
	}
	now := t.opts.Now()
	t.mu.Lock()
	due := now.Sub(t.mu.cleaned) >= cleanupEvery
	if due {
		t.mu.cleaned = now
	}
	t.mu.Unlock()
	if !due {
		return nil
	}
	_, err := t.CleanLog(ctx, s)
	return err
}

func (s *Snapshot) cleansLog() bool {
	return !strings.EqualFold(s.property("delta.enableExpiredLogCleanup", ""), "false")
}

// LogRetention returns how long commits stay readable: delta.logRetentionDuration, or 30 days.
func (s *Snapshot) LogRetention() time.Duration {
	if d, err := parseInterval(s.property("delta.logRetentionDuration", "")); err == nil {
		return d
	}
	return 30 * 24 * time.Hour
}

// CleanLog deletes commits, checkpoints and checksums that are older than
// delta.logRetentionDuration and that no version within it needs: those before the
// newest complete Delta checkpoint of that age. It returns how many files went.
func (t *Table) CleanLog(ctx context.Context, s *Snapshot) (int, error) {
	n, _, err := t.cleanLog(ctx, s, math.MaxInt, func(_ context.Context, v int64) (int64, error) { return v, nil })
	return n, err
}

// expireLogFiles is about how many files one call of ExpireLog deletes.
const expireLogFiles = 4000

// ExpireLog is one bounded step of CleanLog, unless delta.enableExpiredLogCleanup is false. It reports whether more is
// left. Before it deletes anything, it calls keep with the version that would become the oldest readable one. keep
// returns that version, or an older one that must stay readable.
func (t *Table) ExpireLog(ctx context.Context, keep func(context.Context, int64) (int64, error)) (more bool, err error) {
	s := t.Latest()
	if !s.cleansLog() {
		return false, nil
	}
	_, more, err = t.cleanLog(ctx, s, expireLogFiles, func(ctx context.Context, version int64) (int64, error) {
		if err := s.stillThere(ctx); err != nil { // the listing was of another table
			return 0, err
		}
		return keep(ctx, version)
	})
	return more, err
}

// listExpired lists the log up to its first commit that is not older than cutoff, and returns the version of the last
// one that is. It stops early when it has limit files and a checkpoint that replaces some.
func (t *Table) listExpired(ctx context.Context, cutoff time.Time, limit int) (files []logFile, last int64, err error) {
	last = -1
	for info, err := range t.store.List(ctx, logDir, "") {
		if err != nil {
			return nil, 0, fmt.Errorf("deltalake: list the log: %w", err)
		}
		f, ok := parseLogName(info.Path)
		if !ok {
			continue
		}
		f.info = info
		files = append(files, f)
		if f.kind != logCommit {
			continue
		}
		if !info.Modified.Before(cutoff) {
			break
		}
		last = f.version
		if len(files) >= limit {
			if len(replacedByCheckpoint(files, bestCheckpoint(files, last, nil), cutoff)) > 0 {
				break
			}
			limit *= 2
		}
	}
	return files, last, nil
}

// replacedByCheckpoint returns the files older than cutoff that no version from a checkpoint on needs.
func replacedByCheckpoint(files, base []logFile, cutoff time.Time) (old []logFile) {
	if len(base) == 0 {
		return nil
	}
	for _, f := range files {
		unused := f.kind == logCompaction && f.first == base[0].version // no reader starts there
		if (f.first < base[0].version || unused) && f.info.Modified.Before(cutoff) {
			old = append(old, f)
		}
	}
	return old
}

func (t *Table) cleanLog(
	ctx context.Context, s *Snapshot, limit int, keep func(context.Context, int64) (int64, error),
) (n int, more bool, err error) {
	cutoff := t.opts.Now().Add(-s.LogRetention())
	files, expired, err := t.listExpired(ctx, cutoff, limit)
	// The newest version must stay whole even when all of it is old.
	base := bestCheckpoint(files, min(expired, s.version), nil)
	if len(base) == 0 {
		return 0, false, err
	}
	oldest, err := keep(ctx, base[0].version)
	if err != nil {
		return 0, false, err
	}
	if base = bestCheckpoint(files, min(oldest, base[0].version), nil); len(base) == 0 {
		return 0, false, nil
	}
	// A checkpoint that cannot be read must not be what is left.
	if err := t.readCheckpoint(ctx, t.emptySnapshot(base[0].version), base); err != nil {
		return 0, false, err
	}
	n, err = t.deleteLogFiles(ctx, replacedByCheckpoint(files, base, cutoff))
	more = n > 0 && len(files) >= limit
	var orphans []ObjectInfo
	if err == nil && !more {
		orphans, err = t.orphanSidecars(ctx, nil)
	}
	if err == nil {
		err = eachAtOnce(ctx, orphans, func(ctx context.Context, o ObjectInfo) error { return t.store.Delete(ctx, o.Path) })
	}
	if err != nil {
		return n, false, fmt.Errorf("deltalake: clean log: %w", err)
	}
	return n + len(orphans), more, nil
}

// deleteLogFiles deletes files, which are in order, and returns how many are certainly gone.
//
// Concurrent deletes leave gaps for a moment, and a Table whose newest version lies before a gap would commit into it.
// No Table trusts its version for longer than staleAfter, so only the files that are not much older go one by one.
func (t *Table) deleteLogFiles(ctx context.Context, files []logFile) (n int, err error) {
	remove := func(ctx context.Context, f logFile) error { return t.store.Delete(ctx, f.info.Path) }
	for old := t.opts.Now().Add(-2 * staleAfter); n < len(files) && files[n].info.Modified.Before(old); {
		n++
	}
	if err := eachAtOnce(ctx, files[:n], remove); err != nil {
		return 0, err
	}
	for ; n < len(files); n++ {
		if err := remove(ctx, files[n]); err != nil {
			return n, err
		}
	}
	return n, nil
}

// orphanSidecars returns the sidecars that no checkpoint among files names and
// that are too old to belong to one that is being written. When a checkpoint
// cannot be read there are none to be sure of. files is the whole log, or nil if that is yet to be listed.
func (t *Table) orphanSidecars(ctx context.Context, files []logFile) ([]ObjectInfo, error) {
	var old []ObjectInfo
	cutoff := t.opts.Now().Add(-sidecarGrace)
	for info, err := range t.store.List(ctx, sidecarDir, "") {
		if err != nil {
			return nil, fmt.Errorf("deltalake: list sidecars: %w", err)
		}
		if info.Modified.Before(cutoff) {
			old = append(old, info)
		}
	}
	if len(old) == 0 {
		return nil, nil
	}
	if files == nil {
		var err error
		if files, err = listLog(ctx, t.store, 0); err != nil {
			return nil, err
		}
	}
	named := map[string]bool{}
	for i := range files {
		switch files[i].kind {
		case logCheckpoint, logCheckpointV2:
			paths, _, err := t.sidecarsOf(ctx, &files[i])
			if err != nil {
				return nil, ctx.Err()
			}
			for _, p := range paths {
				named[p] = true
			}
		}
	}
	return slices.DeleteFunc(old, func(o ObjectInfo) bool { return named[o.Path] }), nil
}
