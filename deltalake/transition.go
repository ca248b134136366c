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
	feed        []*ChangeFile
}

// Next reads the commit that follows the snapshot. It returns nil if there is none yet, and a *VersionError if the log
// no longer has it.
func (s *Snapshot) Next(ctx context.Context) (*Transition, error) {
	t, version := s.table, s.version+1
	data, actions, err := t.readCommitFile(ctx, &logFile{kind: logCommit, version: version, info: ObjectInfo{Path: commitPath(version)}}, true)
	outrun, checkErr := s.Fingerprint().check(ctx, t.store)
	switch missing := errors.Is(err, ErrNotFound); {
	case checkErr != nil:
		return nil, checkErr
	case missing && outrun:
		if _, err := t.store.Stat(ctx, commitPath(version)); err == nil { // it was written just now
			return s.Next(ctx)
		}
		return nil, &VersionError{Version: version, Newest: max(version, t.Latest().version), Missing: version, Gone: true}
	case missing:
		return nil, nil
	case err != nil:
		return nil, err
	}
	x := &Transition{From: s, To: s.fork()}
	if err := x.To.applyCommit(version, data, actions); err != nil {
		return nil, err
	}
	if err := t.finishNewest(ctx, x.To); err != nil {
		return nil, err
	}
	x.collect(actions)
	t.keep(x.To, t.opts.Now())
	return x, nil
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
		case a.Change != nil:
			x.feed = append(x.feed, a.Change)
			continue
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

// Rows returns the rows that the commit took out of the table and those that it put in, in some of the columns. Rows
// that it merely copied to another file may be in both, unless the commit says that it changes no data.
//
// The rows come from the commit's change files if it has any. Otherwise they come from its data files, of which only
// the pages with changed rows are decoded where a deletion vector changed.
func (x *Transition) Rows(ctx context.Context, columns []string) (removed, added iter.Seq2[*Batch, error]) {
	switch {
	case !x.sameColumns(columns): // every row may have other values now
		return x.From.rowsOf(ctx, columns, x.From.Files(), nil), x.To.rowsOf(ctx, columns, x.To.Files(), nil)
	case !x.changesData:
		return Batches(), Batches()
	case x.feed != nil && x.From.metadata == x.To.metadata:
		return x.feedRows(ctx, columns, "delete", "update_preimage"), x.feedRows(ctx, columns, "insert", "update_postimage")
	}
	return x.From.rowsOf(ctx, columns, x.Removed, x.Added), x.To.rowsOf(ctx, columns, x.Added, x.Removed)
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
func (x *Transition) feedRows(ctx context.Context, columns []string, kind, otherKind string) iter.Seq2[*Batch, error] {
	return x.To.batchesOf(columns, func(schema *Schema, emit func(*Batch, []int32) error) error {
		stored := &Schema{Fields: append(slices.Clone(schema.Fields), Col(changeTypeColumn, Of(KindString)))}
		for _, c := range x.feed {
			err := x.To.readPath(ctx, c.Path, c.Size, c.PartitionValues, nil, stored, nil, defaultBatchRows, func(b *Batch, _ int64, _ []int32) error {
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

// rowsOf yields the live rows of files that are not also live in the file with the same path among others.
func (s *Snapshot) rowsOf(ctx context.Context, columns []string, files, others []*AddFile) iter.Seq2[*Batch, error] {
	byPath := map[string]*AddFile{}
	for _, a := range others {
		byPath[a.key().path] = a
	}
	return s.batchesOf(columns, func(schema *Schema, emit func(*Batch, []int32) error) error {
		for _, a := range files {
			var err error
			if other := byPath[a.key().path]; other != nil {
				err = s.readDifference(ctx, a, other, schema, emit)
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
func (s *Snapshot) readDifference(ctx context.Context, a, other *AddFile, schema *Schema, emit func(*Batch, []int32) error) error {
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
