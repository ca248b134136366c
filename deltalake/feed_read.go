package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"maps"
	"slices"
	"strings"
	"time"
)

// ChangeOptions says which changes to read. A zero field means its default.
type ChangeOptions struct {
	From  int64 // first version
	To    int64 // last version when Until is set
	Until bool  // stop at To; the newest version
	// FromTime and ToTime, where they are set, stand for From and To: the first
	// version that was not committed before FromTime, the last not after ToTime.
	FromTime, ToTime time.Time
	Columns          []string // of the table; all
	Filter           *Expr    // on the table's columns
}

// Columns that Changes adds behind the table's.
const (
	ChangeType      = "_change_type"      // insert, delete, update_preimage or update_postimage
	CommitVersion   = "_commit_version"   // long
	CommitTimestamp = "_commit_timestamp" // timestamp
)

// Changes yields the rows that each version of a range added and removed, oldest
// version first, with the columns _change_type, _commit_version and
// _commit_timestamp behind the table's. The feed must have been on
// (delta.enableChangeDataFeed) in all of the range. Columns are those of the
// range's last version; a range over a column mapping change is refused.
func (t *Table) Changes(ctx context.Context, o ChangeOptions) iter.Seq2[*Batch, error] {
	return func(yield func(*Batch, error) bool) {
		s, err := t.Refresh(ctx)
		if err != nil {
			yield(nil, err)
			return
		}
		if err := t.changeTimes(ctx, &o); err != nil {
			yield(nil, err)
			return
		}
		if o.Until && o.To < o.From {
			yield(nil, fmt.Errorf("deltalake: the change feed is to end at version %d, before its first, %d", o.To, o.From))
			return
		}
		if o.Until && o.To < s.version {
			s, err = t.At(ctx, o.To)
		}
		if err == nil && (o.From < 0 || o.From > s.version) {
			err = &VersionError{Version: o.From, Newest: s.version}
		}
		if err != nil {
			yield(nil, err)
			return
		}
		f := &feedReader{t: t, s: s}
		if err := f.prepare(o); err != nil {
			yield(nil, err)
			return
		}
		for log := t.NewFollower(o.From); log.next <= s.version; {
			commits, err := log.Read(ctx, s.version)
			if err == nil {
				err = f.plan(ctx, commits)
			}
			if err != nil {
				yield(nil, err)
				return
			}
			if !f.read(ctx, yield) {
				return
			}
		}
	}
}

// Changes is Table.Changes for the commits, in the named columns of s, which is their last version or a later one.
// Iterating twice at about the same pace fetches small files only once.
func (c *Commits) Changes(ctx context.Context, s *Snapshot, columns []string) iter.Seq2[*Batch, error] {
	if len(c.entries) == 0 {
		return Batches()
	}
	f := &feedReader{t: c.follower.table, s: s}
	err := f.prepare(ChangeOptions{Columns: columns})
	if err == nil {
		err = f.plan(ctx, c)
	}
	return func(yield func(*Batch, error) bool) {
		if err != nil {
			yield(nil, err)
			return
		}
		f.read(ctx, yield)
	}
}

// changeTimes turns the times of a range into versions.
func (t *Table) changeTimes(ctx context.Context, o *ChangeOptions) (err error) {
	if !o.FromTime.IsZero() {
		if o.From, err = t.versionSince(ctx, o.FromTime); err != nil {
			return err
		}
		if newest := t.Latest().version; o.From > newest {
			return fmt.Errorf("deltalake: no version is as young as %s, the newest is %d", o.FromTime.UTC().Format(time.RFC3339Nano), newest)
		}
	}
	if !o.ToTime.IsZero() {
		o.Until = true
		o.To, err = t.versionAt(ctx, o.ToTime)
	}
	return err
}

// versionSince returns the first version that was not committed before a time, the next
// one if all were; the oldest that is left if the log does not reach back so far.
func (t *Table) versionSince(ctx context.Context, at time.Time) (int64, error) {
	before, err := t.versionAt(ctx, at.Add(-time.Millisecond))
	if old, ok := errors.AsType[*tooOldError](err); ok {
		return old.oldest, nil
	}
	return before + 1, err
}

// errStopped ends an iteration whose consumer has left.
var errStopped = errors.New("deltalake: the consumer stopped")

type feedReader struct {
	t    *Table
	s    *Snapshot
	sc   *scan
	out  *Schema
	feed *Schema // columns of change files: those read and the kind of change

	// Of the commits that are being read.
	entries []*logEntry
	micros  []int64 // the time of each
	ahead   *readAhead
}

func (f *feedReader) prepare(o ChangeOptions) error {
	if !f.s.tracksChanges() {
		return fmt.Errorf("deltalake: the table keeps no change feed at version %d; set delta.enableChangeDataFeed", f.s.version)
	}
	sc, err := f.s.prepare(ScanOptions{Columns: o.Columns, Filter: o.Filter})
	if err != nil {
		return err
	}
	f.sc = sc
	f.out = &Schema{Fields: append(append([]Field{}, sc.out.Fields...), Col(ChangeType, Of(KindString)), Col(CommitVersion, Of(KindLong)), Col(CommitTimestamp, Of(KindTimestamp)))}
	f.feed = &Schema{Fields: append(append([]Field{}, sc.read.Fields...), Col(changeTypeColumn, Of(KindString)))}
	return nil
}

// plan prepares to read some commits, of which there is at least one.
func (f *feedReader) plan(ctx context.Context, c *Commits) error {
	first := cmp.Or(c.entries[0].metadata(), c.metadata)
	if first == nil {
		s, err := f.t.At(ctx, c.First)
		if err != nil {
			return err
		}
		first = s.metadata
		c.follower.metadata = cmp.Or(c.follower.metadata, first)
	}
	if err := f.compatible(ctx, c.First, first); err != nil {
		return err
	}
	var files []*AddFile
	var withRows []int
	for i, e := range c.entries {
		some := e.changeFiles()
		if some == nil {
			some = slices.Concat(e.dataFiles())
		}
		if len(some) > 0 {
			files, withRows = append(files, some...), append(withRows, i)
		}
	}
	f.entries, f.micros, f.ahead = c.entries, make([]int64, len(c.entries)), f.t.newReadAhead(files)
	f.s = f.s.through(f.ahead)
	return f.t.concurrently(len(withRows), func(k int) error {
		i := withRows[k]
		if millis := f.entries[i].info().InCommitTimestamp; millis != nil {
			f.micros[i] = *millis * 1000
			return nil
		}
		info, err := f.t.store.Stat(ctx, commitPath(f.entries[i].version))
		f.micros[i] = info.Modified.UnixMicro()
		return err
	})
}

// read yields the changes of the planned commits, and reports whether the iteration goes on.
func (f *feedReader) read(ctx context.Context, yield func(*Batch, error) bool) bool {
	for i, e := range f.entries {
		if err := f.version(ctx, e, f.micros[i], yield); err != nil {
			if !errors.Is(err, errStopped) {
				yield(nil, err)
			}
			return false
		}
	}
	return true
}

// version yields the changes of one commit.
func (f *feedReader) version(ctx context.Context, e *logEntry, micros int64, yield func(*Batch, error) bool) error {
	if m := e.metadata(); m != nil {
		if err := f.compatible(ctx, e.version, m); err != nil {
			return err
		}
	}
	changes := e.changeFiles()
	if changes == nil {
		return f.dataFiles(ctx, e, micros, yield)
	}
	for _, c := range changes {
		if err := f.changeFile(ctx, c, e.version, micros, yield); err != nil {
			return err
		}
	}
	return nil
}

func (f *feedReader) compatible(ctx context.Context, v int64, m *Metadata) error {
	if !keepsFeed(m) {
		next, err := f.nextFeed(ctx, v)
		if err != nil {
			return err
		}
		return fmt.Errorf("deltalake: the table kept no change feed at version %d, but does since version %d; read from there (From, --from %d)", v, next, next)
	}
	spec, err := NewFileSpec(m)
	if err != nil {
		return err
	}
	if err := spec.laidOutFor(f.s.spec); err != nil {
		return fmt.Errorf("deltalake: the change feed cannot be read across version %d, which has another schema: the table since %w; read the ranges apart", v, err)
	}
	return nil
}

func keepsFeed(m *Metadata) bool {
	return strings.EqualFold(m.Configuration["delta.enableChangeDataFeed"], "true")
}

// nextFeed returns the first version after v that turned the feed on: the last of the
// range has it.
func (f *feedReader) nextFeed(ctx context.Context, v int64) (int64, error) {
	for {
		v++
		actions, err := f.t.commitAt(ctx, v)
		if err != nil {
			return 0, err
		}
		if slices.ContainsFunc(actions, func(a action) bool { return a.Metadata != nil && keepsFeed(a.Metadata) }) {
			return v, nil
		}
	}
}

func (f *feedReader) emit(b *Batch, rows []int32, kind func(row int) string, v, micros int64, yield func(*Batch, error) bool) error {
	if len(rows) == 0 {
		return nil
	}
	out := &Batch{Schema: f.out, Len: len(rows)}
	for _, i := range f.sc.pick {
		g := NewVector(b.Columns[i].Type)
		g.Gather(b.Columns[i], rows)
		out.Columns = append(out.Columns, g)
	}
	kinds, versions, times := NewVector(Of(KindString)), NewVector(Of(KindLong)), NewVector(Of(KindTimestamp))
	for _, r := range rows {
		kinds.AppendString(kind(int(r)))
		versions.AppendLong(v)
		times.AppendLong(micros)
	}
	out.Columns = append(out.Columns, kinds, versions, times)
	if !yield(out, nil) {
		return errStopped
	}
	return nil
}

func (f *feedReader) changeFile(ctx context.Context, c *AddFile, v, micros int64, yield func(*Batch, error) bool) error {
	return f.s.readPath(ctx, c.Path, c.Size, c.PartitionValues, nil, f.feed, nil, defaultBatchRows, func(b *Batch, _ int64, _ []int32) error {
		kinds := b.Columns[len(b.Columns)-1]
		rows, err := liveMatches(b, nil, f.sc.filter)
		if err != nil {
			return err
		}
		return f.emit(b, rows, kinds.StringAt, v, micros, yield)
	})
}

// readsRemoved refuses a version that replaced the table by one whose columns its old files do not have.
func (f *feedReader) readsRemoved(ctx context.Context, v int64) error {
	before, err := f.t.At(ctx, v-1)
	if errors.As(err, new(*VersionError)) { // the oldest version of the log stays readable
		return nil
	}
	if err != nil {
		return err
	}
	if before.spec.mapped && !f.s.spec.mapped || !slices.EqualFunc(before.metadata.PartitionColumns, f.s.metadata.PartitionColumns, strings.EqualFold) {
		return fmt.Errorf("deltalake: version %d changed the partition columns or removed column mapping, so the change feed cannot tell the rows that it removed; read from version %d", v, v+1)
	}
	return nil
}

// dataFiles derives the changes of a commit without change files. Stored positions count rows in this order.
func (f *feedReader) dataFiles(ctx context.Context, e *logEntry, micros int64, yield func(*Batch, error) bool) error {
	gone, added := e.dataFiles()
	if len(gone) > 0 && e.metadata() != nil {
		if err := f.readsRemoved(ctx, e.version); err != nil {
			return err
		}
	}
	// emit yields the live rows of a that are not live in other, which may be nil.
	emit := func(a, other *AddFile, kind string) error {
		matching := func(b *Batch, live []int32) error {
			rows, err := liveMatches(b, live, f.sc.filter)
			if err != nil {
				return err
			}
			return f.emit(b, rows, func(int) string { return kind }, e.version, micros, yield)
		}
		if other != nil {
			return f.ahead.readDifference(ctx, f.s, a, other, f.sc.read, matching)
		}
		return f.s.readFile(ctx, a, f.sc.read, nil, defaultBatchRows, func(b *Batch, _ int64, live []int32) error {
			return matching(b, live)
		})
	}
	removed := map[string]*AddFile{}
	for _, r := range gone {
		removed[r.Path] = r
	}
	for _, a := range added {
		if r := removed[a.Path]; r != nil { // a remove action need not have these
			r.Size, r.PartitionValues = a.Size, a.PartitionValues
		}
	}
	f.ahead.readDeletions(ctx, f.s, f.sc.read, gone, added)
	for _, a := range added {
		r := removed[a.Path]
		if r != nil { // the same file with another deletion vector
			delete(removed, a.Path)
			if err := emit(r, a, "delete"); err != nil {
				return err
			}
		}
		if err := emit(a, r, "insert"); err != nil {
			return err
		}
	}
	for _, p := range slices.Sorted(maps.Keys(removed)) {
		if err := emit(removed[p], nil, "delete"); err != nil {
			return err
		}
	}
	return nil
}
