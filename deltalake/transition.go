package deltalake

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// A Transition is one commit with the versions before and after it. It needs no change data feed.
type Transition struct {
	From, To *Snapshot
	// Removed and Added are the data files that only From has, and only To. A file that got another deletion vector is
	// in both.
	Removed, Added []*AddFile

	changesData bool
	erases      bool
	feed        []*AddFile // the change files, unless the commit changes the metadata
	ahead       *readAhead // of a Follower; may be nil
}

// Next reads the commit that follows the snapshot. It returns nil if there is none yet, and a *VersionError if the log
// no longer has it.
func (s *Snapshot) Next(ctx context.Context) (*Transition, error) {
	t := s.table
	entries, _, err := t.readOwnEntries(ctx, s, s.version+1, s.version+1)
	if len(entries) == 0 {
		return nil, err
	}
	to := s.fork()
	if err := to.applyEntries(entries...); err != nil {
		return nil, err
	}
	if err := t.finishNewest(ctx, to); err != nil {
		return nil, err
	}
	t.keep(to, t.opts.Now())
	return newTransition(s, to, entries[0]), nil
}

func newTransition(from, to *Snapshot, e *logEntry) *Transition {
	x := &Transition{From: from, To: to}
	x.collect(e.actions)
	x.erases = slices.ContainsFunc(e.actions, func(a action) bool {
		return a.CommitInfo != nil && a.CommitInfo.OperationParameters[erasureParameter] != ""
	})
	if e.metadata() == nil {
		x.feed = e.changeFiles()
	}
	return x
}

// collect finds the files that the actions really removed and added. A commit may repeat what the table has already.
func (x *Transition) collect(actions []action) {
	seen := map[fileKey]bool{}
	for i := range actions {
		var key fileKey
		changesData := false
		switch a := &actions[i]; {
		case a.Add != nil:
			key, changesData = a.Add.key(), a.Add.DataChange
		case a.Remove != nil:
			key, changesData = a.Remove.key(), a.Remove.DataChange
		default:
			continue
		}
		before, after := x.From.files.get(key), x.To.files.get(key)
		if seen[key] || (before == nil) == (after == nil) {
			continue
		}
		seen[key], x.changesData = true, x.changesData || changesData
		if before != nil {
			x.Removed = append(x.Removed, before)
		} else {
			x.Added = append(x.Added, after)
		}
	}
}

// ChangesData is false for a commit that adds and removes no file, or says that it only rearranges rows.
func (x *Transition) ChangesData() bool { return x.changesData }

// Erases reports whether Table.Erase has made the commit.
func (x *Transition) Erases() bool { return x.erases }

// Rows returns the rows that the commit took out of the table and those that it put in, in some of the columns. Rows
// that it merely copied to another file may be in both, unless the commit says that it changes no data.
//
// The rows come from the commit's change files if it has any. Otherwise they come from its data files, of which only
// the pages with changed rows are decoded where a deletion vector changed.
func (x *Transition) Rows(ctx context.Context, columns []string) (removed, added iter.Seq2[*Batch, error]) {
	t := x.To.table
	if !x.sameColumns(columns) { // every row may have other values now
		before, after := x.From.Files(), x.To.Files()
		return t.newReadAhead(before).rowsOf(ctx, x.From, columns, before, nil),
			t.newReadAhead(after).rowsOf(ctx, x.To, columns, after, nil)
	}
	if !x.changesData {
		return Batches(), Batches()
	}
	r := x.ahead
	if r == nil {
		r = t.newReadAhead(x.filesToRead())
	}
	if x.feed != nil {
		s := x.To.through(r)
		return s.feedRows(ctx, columns, x.feed, "delete", "update_preimage"),
			s.feedRows(ctx, columns, x.feed, "insert", "update_postimage")
	}
	return r.rowsOf(ctx, x.From, columns, x.Removed, x.Added), r.rowsOf(ctx, x.To, columns, x.Added, x.Removed)
}

// filesToRead returns the files that Rows reads, unless the columns have changed.
func (x *Transition) filesToRead() []*AddFile {
	switch {
	case !x.changesData:
		return nil
	case x.feed != nil:
		return x.feed
	}
	return slices.Concat(x.Removed, x.Added)
}

// sameColumns reports whether the names stand for the same stored columns, of the same types, in both versions.
func (x *Transition) sameColumns(names []string) bool {
	from, to := x.From.spec, x.To.spec
	return !slices.ContainsFunc(names, func(name string) bool {
		i, k := from.schema.Index(name), to.schema.Index(name)
		if i < 0 || k < 0 {
			return true
		}
		before, _ := from.schema.Fields[i].Physical(from.mapped)
		after, _ := to.schema.Fields[k].Physical(to.mapped)
		return before != after || !from.schema.Fields[i].Type.Equal(to.schema.Fields[k].Type)
	})
}

// columns returns the schema of some of the table's columns.
func (s *Snapshot) columns(names []string) (*Schema, error) {
	schema := &Schema{}
	for _, name := range names {
		i := s.spec.schema.Index(name)
		if i < 0 {
			return nil, &MissingColumnError{name, s.version}
		}
		schema.Fields = append(schema.Fields, s.spec.schema.Fields[i])
	}
	return schema, nil
}

// A MissingColumnError says that a version of a table lacks a column that is to be read.
type MissingColumnError struct {
	Column  string
	Version int64
}

func (e *MissingColumnError) Error() string {
	return fmt.Sprintf("deltalake: version %d of the table has no column %q", e.Version, e.Column)
}

// batchesOf returns the batches that read emits, in the named columns.
func (s *Snapshot) batchesOf(columns []string, read func(schema *Schema, emit func(b *Batch, rows []int32) error) error) iter.Seq2[*Batch, error] {
	return func(yield func(*Batch, error) bool) {
		schema, err := s.columns(columns)
		if err == nil {
			err = read(schema, func(b *Batch, rows []int32) error {
				out := &Batch{Schema: schema, Len: b.Len, Columns: b.Columns[:len(columns)]}
				if rows != nil && len(rows) < b.Len {
					all := out
					out = NewBatch(schema)
					out.Gather(all, rows)
				}
				if out.Len > 0 && !yield(out, nil) {
					return errStopped
				}
				return nil
			})
		}
		if err != nil && !errors.Is(err, errStopped) {
			yield(nil, err)
		}
	}
}

// feedRows yields the rows of the change files that have one of two kinds.
func (s *Snapshot) feedRows(
	ctx context.Context, columns []string, files []*AddFile, kind, otherKind string,
) iter.Seq2[*Batch, error] {
	return s.batchesOf(columns, func(schema *Schema, emit func(*Batch, []int32) error) error {
		stored := &Schema{Fields: append(slices.Clone(schema.Fields), Col(changeTypeColumn, Of(KindString)))}
		for _, c := range files {
			err := s.readPath(ctx, c.Path, c.Size, c.PartitionValues, nil, stored, nil, defaultBatchRows, func(b *Batch, _ int64, _ []int32) error {
				rows := []int32{}
				for i := range b.Len {
					switch k := b.Columns[len(columns)].Bytes(i); string(k) {
					case kind, otherKind:
						rows = append(rows, int32(i))
					case "insert", "delete", "update_preimage", "update_postimage":
					default:
						return fmt.Errorf("deltalake: change file %s has a row of the unknown kind %q", c.Path, k)
					}
				}
				return emit(b, rows)
			})
			if err != nil {
				return err
			}
		}
		return nil
	})
}

func filesByPath(files []*AddFile) map[string]*AddFile {
	byPath := make(map[string]*AddFile, len(files))
	for _, a := range files {
		byPath[a.key().path] = a
	}
	return byPath
}

// rowsOf yields the live rows of files of s that are not also live in the file with the same path among others.
func (r *readAhead) rowsOf(
	ctx context.Context, s *Snapshot, columns []string, files, others []*AddFile,
) iter.Seq2[*Batch, error] {
	s, byPath := s.through(r), filesByPath(others)
	return s.batchesOf(columns, func(schema *Schema, emit func(*Batch, []int32) error) error {
		r.readDeletions(ctx, s, schema, files, others)
		for _, a := range files {
			var err error
			if other := byPath[a.key().path]; other != nil {
				err = r.readDifference(ctx, s, a, other, schema, emit)
			} else {
				err = s.readFile(ctx, a, schema, nil, defaultBatchRows, func(b *Batch, _ int64, live []int32) error { return emit(b, live) })
			}
			if err != nil {
				return err
			}
		}
		return nil
	})
}

// readDifference reads the rows of a data file that are live in a, and that the deletion vector of other deletes.
func (r *readAhead) readDifference(
	ctx context.Context, s *Snapshot, a, other *AddFile, schema *Schema, emit func(*Batch, []int32) error,
) error {
	if other.DeletionVector == nil {
		return nil
	}
	here, err := s.table.deletedRows(ctx, a.DeletionVector)
	if err != nil {
		return err
	}
	there, err := s.table.deletedRows(ctx, other.DeletionVector)
	if err != nil {
		return err
	}
	wanted := rowList(there.without(cmp.Or(here, newRowSet())))
	if len(wanted) == 0 {
		return nil
	}
	if b := r.deleted(s, schema, a.Path, wanted); b != nil {
		return emit(b, nil)
	}
	return s.readListed(ctx, a, wanted, schema, emit)
}

// readListed reads some rows of a data file, whether they are live or not. emit gets their indexes in each batch.
func (s *Snapshot) readListed(
	ctx context.Context, a *AddFile, wanted rowList, schema *Schema, emit func(*Batch, []int32) error,
) error {
	return s.readSome(ctx, a.Path, a.Size, a.PartitionValues, nil, wanted, schema, nil, defaultBatchRows, func(b *Batch, first int64, _ []int32) error {
		rows := []int32{}
		for _, row := range wanted.between(first, first+int64(b.Len)) {
			rows = append(rows, int32(row-first))
		}
		return emit(b, rows)
	})
}

// A rowList is row numbers of a file, in order.
type rowList []int64

// between returns those from lo up to, but not including, hi.
func (l rowList) between(lo, hi int64) rowList {
	from, _ := slices.BinarySearch(l, lo)
	to, _ := slices.BinarySearch(l, hi)
	return l[from:to]
}

// ranges covers those in the row group of n rows that begins at base. Rows that are close share a range, because
// each range is a batch.
func (l rowList) ranges(base, n int64) (ranges []parquet.RowRange) {
	const closeRows = 64
	for _, row := range l.between(base, base+n) {
		if last := len(ranges) - 1; last >= 0 && row-base-ranges[last].Hi <= closeRows {
			ranges[last].Hi = row - base + 1
		} else {
			ranges = append(ranges, parquet.RowRange{Lo: row - base, Hi: row - base + 1})
		}
	}
	return ranges
}
