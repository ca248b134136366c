package deltalake

import (
	"context"
	"errors"
	"fmt"
	"io"
	"math"
	"slices"
)

// load rebuilds a version from the log; -1 is the newest.
func (t *Table) load(ctx context.Context, version int64) (s *Snapshot, err error) {
	err = t.withSegment(ctx, version, anyCheckpoint, func(seg *segment) (bad []logFile, err error) {
		s, bad, err = t.replay(ctx, seg)
		return bad, err
	})
	return s, err
}

// anyCheckpoint lets withSegment start from the newest Delta checkpoint.
const anyCheckpoint = math.MaxInt64

// withSegment hands the log files that make a version to use, and others when it
// names some that it found bad. Checkpoints of version below and later are not used.
func (t *Table) withSegment(ctx context.Context, version, below int64, use func(*segment) (bad []logFile, err error)) error {
	starts, err := t.listingStarts(ctx, version, below)
	if err != nil {
		return err
	}
	var files []logFile
	var firstErr error
	skip := map[string]bool{}
	for {
		seg, err := planSegment(files, version, skip)
		if err != nil && len(starts) > 0 {
			if files, err = listLogTo(ctx, t.store, starts[0], version); err != nil {
				return err
			}
			starts = starts[1:]
			for _, f := range files {
				if f.version >= below && (f.kind == logCheckpoint || f.kind == logCheckpointPart || f.kind == logCheckpointV2) {
					skip[f.info.Path] = true
				}
			}
			continue
		}
		if err != nil && firstErr != nil {
			return fmt.Errorf("%w; and without it %w", firstErr, err)
		}
		if err != nil {
			return err
		}
		bad, err := use(seg)
		if err == nil || len(bad) == 0 || ctx.Err() != nil {
			return err
		}
		// A checkpoint or compaction is damaged: an older way may still lead there.
		if firstErr == nil {
			firstErr = err
		}
		for _, f := range bad {
			skip[f.info.Path] = true
		}
	}
}

// listingStarts returns the versions from which the log is listed, until a listing has a Delta checkpoint that leads to
// version. The last is 0. The first takes one page, however long the log is.
func (t *Table) listingStarts(ctx context.Context, version, below int64) ([]int64, error) {
	const pageVersions = 256 // with checksums and checkpoints
	first := version - pageVersions
	if version < 0 {
		var err error
		if first, err = readHint(ctx, t.store); err != nil {
			return nil, err
		}
	}
	first = min(first, below-pageVersions)
	return slices.Compact([]int64{max(0, first), max(0, first-16*pageVersions), 0}), nil
}

// emptySnapshot is where a replay starts.
func (t *Table) emptySnapshot(version int64) *Snapshot {
	return &Snapshot{
		table: t, version: version, files: newFileSet(), removes: newRemoveMap(),
		txns: map[string]Txn{}, domains: map[string]DomainMetadata{}, steady: version, base: -1,
	}
}

// replay applies a segment. bad names the files that can be done without.
func (t *Table) replay(ctx context.Context, seg *segment) (s *Snapshot, bad []logFile, err error) {
	s = t.emptySnapshot(seg.version)
	if seg.latest != nil { // first, so that a folder that is swapped during the replay is noticed
		if s.digest, err = readDigest(ctx, t.store, seg.version, min(seg.latest.info.Size, fingerprintBytes)); err != nil {
			return nil, nil, err
		}
	}
	commits := t.readCommits(ctx, seg.commits)
	defer commits.stop()
	if len(seg.checkpoint) > 0 {
		s.base = seg.checkpoint[0].version
		if err := t.readCheckpoint(ctx, s, seg.checkpoint); err != nil {
			return nil, seg.checkpoint, err
		}
	}
	if failed, err := commits.apply(ctx, s.apply); err != nil {
		if failed != nil && failed.kind == logCompaction {
			bad = []logFile{*failed}
		}
		return nil, bad, err
	}
	if seg.latest != nil {
		s.millis = seg.latest.info.Modified.UnixMilli()
	}
	if err := s.finish(); err != nil {
		return nil, nil, err
	}
	if err := t.settleTime(ctx, s); err != nil {
		return nil, nil, err
	}
	if s.digest.bytes > 0 {
		if err := s.stillThere(ctx); err != nil {
			return nil, nil, err
		}
	}
	return s, nil, nil
}

// settleTime finds the in-commit timestamp of a version whose commit was not
// among the files that were read: the next commit must be later than it.
func (t *Table) settleTime(ctx context.Context, s *Snapshot) error {
	if s.ict != 0 || !s.keepsTime() {
		return nil
	}
	actions, err := t.commitAt(ctx, s.version)
	if errors.Is(err, ErrNotFound) {
		return nil // cleaned up: the snapshot is good without
	}
	for i := range actions {
		if c := actions[i].CommitInfo; c != nil && c.InCommitTimestamp != nil {
			s.ict = *c.InCommitTimestamp
		}
	}
	return err
}

// A commitReader reads listed commits concurrently, ahead of the caller that applies them.
type commitReader struct {
	commits []logFile
	results chan chan commitOrError // in the order of commits
	stop    context.CancelFunc
}

type commitOrError struct {
	actions []action
	err     error
}

// readCommits starts to read commits. The caller must stop the reader.
func (t *Table) readCommits(ctx context.Context, commits []logFile) *commitReader {
	largest := int64(1)
	for i := range commits {
		largest = max(largest, commits[i].info.Size)
	}
	window := max(2, t.opts.Parallelism, min(t.requests(), int(cachedBytes/largest)))
	ctx, cancel := context.WithCancel(ctx)
	r := &commitReader{commits, make(chan chan commitOrError, window), cancel}
	go func() {
		defer close(r.results)
		for i := range commits {
			c := make(chan commitOrError, 1)
			select {
			case r.results <- c:
			case <-ctx.Done():
				return
			}
			go func() {
				actions, err := t.readCommit(ctx, &commits[i], i == len(commits)-1)
				c <- commitOrError{actions, err}
			}()
		}
	}()
	return r
}

// apply applies the commits in order. On an error it tells which one failed.
func (r *commitReader) apply(ctx context.Context, apply func(*action) error) (*logFile, error) {
	i := 0
	for c := range r.results {
		read, f := <-c, &r.commits[i]
		if read.err != nil {
			return f, read.err
		}
		if f.kind == logCompaction {
			if err := reconciledOnce(read.actions); err != nil {
				return f, fmt.Errorf("deltalake: %s: %w", f.info.Path, err)
			}
		}
		for j := range read.actions {
			if err := apply(&read.actions[j]); err != nil {
				return f, fmt.Errorf("%w (version %d)", err, f.version)
			}
		}
		i++
	}
	return nil, ctx.Err()
}

// readCommit reads the actions of one commit file.
func (t *Table) readCommit(ctx context.Context, f *logFile, withInfo bool) ([]action, error) {
	_, actions, err := t.readCommitFile(ctx, f, withInfo)
	return actions, err
}

// readCommitFile reads one commit file whole. A body shorter than listed was cut on
// its way and is asked for again.
func (t *Table) readCommitFile(ctx context.Context, f *logFile, withInfo bool) (data []byte, actions []action, err error) {
	for try := 0; try < 5; try++ {
		data, err = t.store.Get(ctx, f.info.Path)
		if err == nil && int64(len(data)) < f.info.Size {
			err = fmt.Errorf("deltalake: %s has %d of %d bytes: %w", f.info.Path, len(data), f.info.Size, io.ErrUnexpectedEOF)
		}
		if err == nil || errors.Is(err, ErrNotFound) || ctx.Err() != nil {
			break
		}
	}
	if err != nil {
		return nil, nil, fmt.Errorf("deltalake: version %d: %w", f.version, err)
	}
	if err := decodeActions(data, withInfo, func(a *action) error { actions = append(actions, *a); return nil }); err != nil {
		return nil, nil, fmt.Errorf("deltalake: version %d: %w", f.version, err)
	}
	return data, actions, nil
}

// commitAt reads the commit of one version by its name; ErrNotFound when there
// is none yet.
func (t *Table) commitAt(ctx context.Context, version int64) ([]action, error) {
	return t.readCommit(ctx, &logFile{kind: logCommit, version: version, info: ObjectInfo{Path: commitPath(version)}}, true)
}

// advance applies the commits after s. That they are of its table is checked after they were read.
func (t *Table) advance(ctx context.Context, s *Snapshot) (*Snapshot, error) {
	next, err := t.applyNewer(ctx, s)
	outrun, cerr := s.Fingerprint().check(ctx, t.store)
	switch {
	case cerr != nil:
		return nil, cerr
	case outrun:
		return t.loadSame(ctx, -1)
	}
	return next, err
}

// applyNewer applies the commits that have the version numbers after that of s.
func (t *Table) applyNewer(ctx context.Context, s *Snapshot) (*Snapshot, error) {
	next := s
	for atEnd := false; !atEnd; {
		entries, err := t.readEntries(ctx, next.version+1, EndOfLog)
		atEnd = errors.Is(err, ErrNotFound)
		if err != nil && !atEnd {
			return nil, err
		}
		if next == s && len(entries) > 0 {
			next = s.fork()
		}
		if err := next.applyEntries(entries...); err != nil {
			return nil, err
		}
	}
	if next == s {
		return s, nil
	}
	return next, t.finishNewest(ctx, next)
}

// applyEntries moves a snapshot that is not handed out yet through the next versions.
func (s *Snapshot) applyEntries(entries ...*logEntry) error {
	for _, e := range entries {
		s.version, s.ict, s.digest = e.version, 0, e.digest
		for i := range e.actions {
			if err := s.apply(&e.actions[i]); err != nil {
				return fmt.Errorf("%w (version %d)", err, e.version)
			}
		}
	}
	return nil
}

// finishNewest completes a snapshot after applyEntries.
func (t *Table) finishNewest(ctx context.Context, s *Snapshot) error {
	if info, err := t.store.Stat(ctx, commitPath(s.version)); err == nil {
		s.millis = info.Modified.UnixMilli()
	}
	return s.finish()
}
