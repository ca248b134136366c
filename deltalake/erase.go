package deltalake

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"
)

// A RowMatcher chooses rows without a condition, whose text the log would keep.
type RowMatcher interface {
	// Columns returns the columns that Rows reads. Dots may lead to the field of a struct. Without any, no row matches.
	Columns() []string
	// Rows returns the rows of a batch that match, in order.
	Rows(*Batch) ([]int32, error)
}

// A RowMasker is a RowMatcher that also takes values out of rows that stay.
type RowMasker interface {
	RowMatcher
	// Masked returns a copy of a batch without those values, and the rows that differ, in order.
	Masked(*Batch) (*Batch, []int32)
}

// Masked is RowMasker.Masked for any matcher, which may be nil.
func Masked(m RowMatcher, b *Batch) (*Batch, []int32) {
	if masker, ok := m.(RowMasker); ok {
		return masker.Masked(b)
	}
	return b, nil
}

// erasureParameter has the id in the commit of an erasure.
const erasureParameter = "weirErasure"

func erasureApp(id int64) string { return fmt.Sprint("weir.erasure.", id) }

// ErasedRows returns how many rows an erasure has deleted or masked up to this version.
func (s *Snapshot) ErasedRows(id int64) int64 { return s.txns[erasureApp(id)].Version }

// CountRows returns the number of live rows that match or need a mask.
func (s *Snapshot) CountRows(ctx context.Context, m RowMatcher) (n int64, err error) {
	err = s.eachMatch(ctx, m, func(*AddFile, int64, bool) { n++ })
	return n, err
}

// eachMatch calls f for the live rows that match or need a mask, in the order of files and rows. m may be nil.
func (s *Snapshot) eachMatch(ctx context.Context, m RowMatcher, f func(a *AddFile, row int64, stays bool)) error {
	if m == nil || len(m.Columns()) == 0 {
		return nil
	}
	o := ScanOptions{Positions: true}
	for _, name := range m.Columns() {
		if s.spec.schema.Index(name) < 0 {
			name, _, _ = strings.Cut(name, ".")
		}
		if !slices.Contains(o.Columns, name) {
			o.Columns = append(o.Columns, name)
		}
	}
	files := s.Files()
	for b, err := range s.Scan(ctx, o) {
		if err != nil {
			return err
		}
		rows, err := m.Rows(b)
		if err != nil {
			return err
		}
		positions := b.Columns[len(o.Columns):]
		_, masked := Masked(m, b)
		for _, i := range slices.Compact(slices.Sorted(slices.Values(slices.Concat(rows, masked)))) {
			_, goes := slices.BinarySearch(rows, i)
			f(files[positions[0].Ints[i]], positions[1].Longs[i], !goes)
		}
	}
	return nil
}

// FileRows are some rows of a data file.
type FileRows struct {
	File   *AddFile
	Rows   []int64 // in order
	Masked []int64 // other rows, in order
}

// PrepareErase is the first half of Erase, for a writer that rewrites files itself. It returns the live rows that
// match. If there are any, the commit lacks only the actions that replace their files.
func (s *Snapshot) PrepareErase(ctx context.Context, id int64, m RowMatcher) (c Commit, found []FileRows, err error) {
	c = Commit{
		Operation: "ERASE", Parameters: map[string]string{erasureParameter: strconv.FormatInt(id, 10)},
		AppID: erasureApp(id), AppVersion: s.ErasedRows(id),
	}
	err = s.eachMatch(ctx, m, func(a *AddFile, row int64, stays bool) {
		if len(found) == 0 || found[len(found)-1].File != a {
			found = append(found, FileRows{File: a})
		}
		last := &found[len(found)-1]
		if stays {
			last.Masked = append(last.Masked, row)
		} else {
			last.Rows = append(last.Rows, row)
		}
		c.AppVersion++
	})
	if err != nil || found == nil || !s.tracksChanges() {
		return c, found, err
	}
	feed := newFeedWriter(ctx, s.table, s, WriteOptions{})
	for _, f := range found {
		err := s.readListed(ctx, f.File, f.Rows, s.spec.schema, func(b *Batch, rows []int32) error {
			if len(rows) == 0 {
				return nil
			}
			return feed.write(rowsOf(b, rows), "delete")
		})
		if err == nil && f.Masked != nil {
			err = s.readListed(ctx, f.File, f.Masked, s.spec.schema, func(b *Batch, rows []int32) error {
				if len(rows) == 0 {
					return nil
				}
				before := rowsOf(b, rows)
				after, _ := Masked(m, before)
				return errors.Join(feed.write(before, "update_preimage"), feed.write(after, "update_postimage"))
			})
		}
		if err != nil {
			return c, nil, errors.Join(err, feed.abort())
		}
	}
	c.Changes, err = feed.close()
	return c, found, err
}

// Erase deletes the rows that match, masks others if m is a RowMasker, and then purges the table, so that no current
// file has a deleted row. A nil m only purges. Erase overrides delta.appendOnly, and followers of appends pass over its
// commit. Older versions have the rows until CutHistory.
//
// It can be repeated: Metrics.RowsDeleted includes the rows of earlier calls with the same id.
func (t *Table) Erase(ctx context.Context, id int64, m RowMatcher) (*Metrics, error) {
	erased, err := t.retried(ctx, func(s *Snapshot) (*Commit, *changes, error) {
		c, found, err := s.PrepareErase(ctx, id, m)
		d := &changes{changes: c.Changes}
		if err != nil || found == nil {
			return nil, d, err
		}
		rw := newRewriter(ctx, t, s, d, WriteOptions{})
		rw.feed = nil // it is written already
		for _, f := range found {
			if err := rw.copyWithout(ctx, f, m); err != nil {
				return nil, d, errors.Join(err, rw.abort())
			}
		}
		return &c, d, rw.close(ctx)
	})
	if err != nil {
		return nil, err
	}
	purged, err := t.Purge(ctx, nil)
	if err != nil {
		return nil, err
	}
	erased.Version, erased.Committed = purged.Version, erased.Committed || purged.Committed
	erased.RowsDeleted = t.Latest().ErasedRows(id)
	return erased, nil
}

// copyWithout replaces a file by its other live rows, which m masks.
func (rw *rewriter) copyWithout(ctx context.Context, f FileRows, m RowMatcher) error {
	old, err := rw.t.deletedRows(ctx, f.File.DeletionVector)
	if err != nil {
		return err
	}
	hit := newRowSet()
	for _, row := range f.Rows {
		hit.add(row)
	}
	rw.d.m.RowsDeleted += hit.count
	rw.d.remove(f.File, rw.now)
	copyMasked := func(b *Batch, first int64, alive []int32) error {
		b, _ = Masked(m, b)
		return rw.copyBatch(b, first, alive, hit)
	}
	return rw.s.readRows(ctx, f.File, old, rw.wide, nil, defaultBatchRows, copyMasked)
}
