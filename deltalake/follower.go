package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"math"
	"time"
)

// EndOfLog is the last version to read for a caller of Follower.Read that does not know the newest one.
const EndOfLog = math.MaxInt64

// commitsAtOnce is the most log entries that are held in memory together.
const commitsAtOnce = 256

// A logEntry is one commit, decoded.
type logEntry struct {
	version int64
	actions []action
	digest  commitDigest
	bytes   int
}

func (t *Table) readEntry(ctx context.Context, version int64) (*logEntry, error) {
	f := &logFile{kind: logCommit, version: version, info: ObjectInfo{Path: commitPath(version)}}
	data, actions, err := t.readCommitFile(ctx, f, true)
	if err != nil {
		return nil, err
	}
	return &logEntry{version, actions, digestOf(data), len(data)}, nil
}

// readEntries reads commits from one version up to another, until it has commitsAtOnce or about aheadBytes. It also
// returns those before an error, which is ErrNotFound at the end of the log.
//
// Neither their sizes nor, with EndOfLog, their number is known, so the number of concurrent requests starts small.
func (t *Table) readEntries(ctx context.Context, from, to int64) (all []*logEntry, err error) {
	bytes, largest := 0, 1
	for from <= to && len(all) < commitsAtOnce && bytes < aheadBytes {
		n := max(1, len(all))
		if to != EndOfLog {
			n = int(min(int64(8*n), to-from+1))
		}
		n = min(n, t.requests(), commitsAtOnce-len(all), aheadBytes/largest)
		entries, errs := make([]*logEntry, n), make([]error, n)
		_ = t.concurrently(n, func(i int) error { // the first error in the order of versions counts
			entries[i], errs[i] = t.readEntry(ctx, from+int64(i))
			return nil
		})
		for i, e := range entries {
			if errs[i] != nil {
				return all, errs[i]
			}
			all, bytes, largest = append(all, e), bytes+e.bytes, max(largest, e.bytes)
		}
		from += int64(n)
	}
	return all, nil
}

// info returns the commit's description, which is zero if it has none.
func (e *logEntry) info() *CommitInfo {
	for i := range e.actions {
		if c := e.actions[i].CommitInfo; c != nil {
			return c
		}
	}
	return &CommitInfo{}
}

// metadata returns the metadata that the commit sets, or nil.
func (e *logEntry) metadata() (m *Metadata) {
	for i := range e.actions {
		m = cmp.Or(e.actions[i].Metadata, m)
	}
	return m
}

// succeededBy reports whether there are commits, and each names the one before it, beginning with that of s.
func (s *Snapshot) succeededBy(entries []*logEntry) bool {
	previous := s.digest
	for _, e := range entries {
		if previous.sum == "" || e.info().Previous != previous.sum {
			return false
		}
		previous = e.digest
	}
	return len(entries) > 0
}

// after returns the version that some commits lead to. It has the time that the last one states, if it states one.
func (s *Snapshot) after(ctx context.Context, entries ...*logEntry) (*Snapshot, error) {
	next := s.fork()
	if err := next.applyEntries(entries...); err != nil {
		return nil, err
	}
	next.millis = entries[len(entries)-1].info().Timestamp
	if next.millis == 0 {
		return next, s.table.finishNewest(ctx, next)
	}
	return next, next.finish()
}

// A Follower reads the commits of a table in order, many at once while it is behind. It reads each log entry once, and
// advances Table.Latest. It is not safe for concurrent use, and need not be closed.
type Follower struct {
	table       *Table
	next        int64
	metadata    *Metadata // of the version before next; nil if it is not known
	files       *readAhead
	removesRows bool // some commit has
}

// NewFollower returns a Follower whose first commit is that of a version, which need not exist yet.
func (t *Table) NewFollower(version int64) *Follower {
	return &Follower{table: t, next: version, files: t.newReadAhead(nil)}
}

// Commits are consecutive commits of a table. They may be used until the next Follower.Read.
type Commits struct {
	First, End int64 // their versions, without End
	Newest     bool  // the log was seen to end with them

	follower *Follower
	entries  []*logEntry
	metadata *Metadata // of the version before First; nil if it is not known
	last     *Snapshot // of the version before End, if Read made it
}

// Read returns the next commits, at most up to the version to. There may be none. It returns a *VersionError if the log
// no longer has the next one, and a *ReplacedError if the folder holds another table.
//
// One new commit that this package wrote takes one request, if to is its version.
func (f *Follower) Read(ctx context.Context, to int64) (*Commits, error) {
	t, known := f.table, f.table.Latest()
	c := &Commits{First: f.next, End: f.next, follower: f}
	var err error
	if f.next > known.version+1 {
		known, err = t.Refresh(ctx)
		if err != nil {
			return nil, err
		}
		if f.next > known.version {
			c.Newest = true
			return c, nil
		}
	}
	if f.next <= known.version {
		to = min(to, known.version)
	} else {
		f.metadata = known.metadata
	}
	c.entries, c.Newest, err = t.readOwnEntries(ctx, known, f.next, to)
	if err != nil {
		return nil, err
	}
	if f.next > known.version && len(c.entries) > 0 {
		if c.last, err = known.after(ctx, c.entries...); err != nil {
			return nil, err
		}
		t.keep(c.last, time.Time{})
	}
	c.End, c.metadata = c.First+int64(len(c.entries)), f.metadata
	for _, e := range c.entries {
		f.metadata = cmp.Or(e.metadata(), f.metadata)
	}
	f.next = c.End
	return c, nil
}

// readOwnEntries is readEntries for a follower, which must never take a commit of another table than that of known.
// It reports whether it came to the end of the log. An error after the first commit is left to the next call.
func (t *Table) readOwnEntries(ctx context.Context, known *Snapshot, from, to int64) ([]*logEntry, bool, error) {
	entries, err := t.readEntries(ctx, from, to)
	missing := errors.Is(err, ErrNotFound)
	if known.succeededBy(entries) {
		return entries, missing, nil
	}
	outrun, checkErr := known.Fingerprint().check(ctx, t.store)
	switch atEnd := missing && !outrun && from > known.version; {
	case checkErr != nil:
		return nil, false, checkErr
	case atEnd || len(entries) > 0:
		return entries, atEnd, nil
	case !missing:
		return nil, false, err
	}
	if _, err := t.store.Stat(ctx, commitPath(from)); err == nil { // it was written just now
		return t.readOwnEntries(ctx, known, from, to)
	}
	return nil, false, &VersionError{Version: from, Newest: max(from, t.Latest().version), Missing: from, Gone: true}
}

// Added returns the data files with new rows that one of the commits added. Read them with Table.Latest.
// Its only error is a *ChangedRowsError.
func (c *Commits) Added(version int64, on OnChange) ([]*AddFile, error) {
	removed, added := c.entries[version-c.First].dataFiles()
	switch {
	case c.Info(version).OperationParameters[erasureParameter] != "": // it adds only copies
		return nil, nil
	case len(removed) > 0 && on == RefuseChanges:
		return nil, &ChangedRowsError{Version: version}
	case len(removed) > 0 && on == SkipChanges:
		return nil, nil
	}
	return added, nil
}

// Info returns the description of one of the commits, which is zero if it has none. Do not change it.
func (c *Commits) Info(version int64) *CommitInfo { return c.entries[version-c.First].info() }

// Domain returns the configuration that one of the commits sets for a metadata domain.
func (c *Commits) Domain(version int64, name string) (configuration string, ok bool) {
	for _, a := range c.entries[version-c.First].actions {
		if d := a.Domain; d != nil && d.Domain == name && !d.Removed {
			return d.Configuration, true
		}
	}
	return "", false
}

// dataFiles returns the files that the commit removes and adds, unless it says that this changes no data.
func (e *logEntry) dataFiles() (removed, added []*AddFile) {
	for i := range e.actions {
		if a := e.actions[i].Add; a != nil && a.DataChange {
			added = append(added, a)
		}
		if r := e.actions[i].Remove; r != nil && r.DataChange {
			a := &AddFile{Path: r.Path, PartitionValues: r.PartitionValues, DeletionVector: r.DeletionVector}
			if r.Size != nil {
				a.Size = *r.Size
			}
			removed = append(removed, a)
		}
	}
	return removed, added
}

// changeFiles returns the commit's files of the change data feed.
func (e *logEntry) changeFiles() (files []*AddFile) {
	for i := range e.actions {
		if c := e.actions[i].Change; c != nil {
			files = append(files, &AddFile{Path: c.Path, Size: c.Size, PartitionValues: c.PartitionValues})
		}
	}
	return files
}

// Transitions yields the commits, given the version before the first. While the iteration lasts, Transition.Rows
// fetches the files of the later commits ahead.
func (c *Commits) Transitions(ctx context.Context, from *Snapshot) iter.Seq2[*Transition, error] {
	return func(yield func(*Transition, error) bool) {
		all, err := c.transitions(ctx, from)
		if err != nil {
			yield(nil, err)
			return
		}
		f := c.follower
		var files []*AddFile
		for _, x := range all {
			x.ahead, files = f.files, append(files, x.filesToRead()...)
			f.removesRows = f.removesRows || x.changesData && len(x.Removed) > 0 && x.feed == nil
		}
		f.files.plan(files)
		defer f.files.finish(all, f.removesRows)
		for _, x := range all {
			if !yield(x, nil) {
				return
			}
		}
	}
}

func (c *Commits) transitions(ctx context.Context, from *Snapshot) (all []*Transition, err error) {
	if from.version != c.First-1 {
		return nil, fmt.Errorf("deltalake: version %d does not follow version %d", c.First, from.version)
	}
	for _, e := range c.entries {
		to := c.last
		if to == nil || to.version != e.version {
			if to, err = from.after(ctx, e); err != nil {
				return nil, err
			}
		}
		all, from = append(all, newTransition(from, to, e)), to
	}
	return all, nil
}
