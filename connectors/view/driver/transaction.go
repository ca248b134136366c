package driver

import (
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"github.com/weirstream/weir/deltalake"
)

// A view within these limits is rewritten as one file instead of getting deletion vectors. That takes one request too,
// keeps its commits short, and leaves nothing to compact.
const (
	smallRows  = 1024
	smallBytes = 64 << 10
	smallFiles = 16
	smallTag   = 1024 // inlineTag for that file, whose action no later commit repeats
)

// A transaction is a commit of a view that is being put together.
type transaction struct {
	deltalake.Commit
	at      time.Time
	removed []*deltalake.AddFile
	garbage []string // objects that were prepared for it, and that no version names
}

func (t *target) begin(operation string) *transaction {
	return &transaction{Commit: deltalake.Commit{Operation: operation}, at: t.now()}
}

// remove takes a file out of the view. Of its statistics and tags, the action repeats only the number of rows.
func (tx *transaction) remove(a *deltalake.AddFile, dataChange bool) {
	r := a.Removal(tx.at, dataChange)
	if rows, ok := a.NumRecords(); ok {
		r.Stats, r.Tags = fmt.Sprintf(`{"numRecords":%d}`, rows), nil
	}
	tx.Removes, tx.removed = append(tx.Removes, r), append(tx.removed, a)
}

// add puts files into the view, with new deletion vectors for those that have deleted rows. The others must be new.
func (tx *transaction) add(ctx context.Context, table *deltalake.Table, files []*dataFile, dataChange bool) error {
	var marked []*deltalake.AddFile
	var deleted []deltalake.RowBitmap
	for _, f := range files {
		if f.live < f.rows {
			marked, deleted = append(marked, f.add), append(deleted, f.deleted)
		}
	}
	marked, err := table.WriteVectors(ctx, marked, deleted)
	if err != nil {
		return err
	}
	for _, f := range files {
		if f.live < f.rows {
			f.add, marked = marked[0], marked[1:]
		}
		f.add.DataChange = dataChange
		tx.Adds = append(tx.Adds, f.add)
	}
	return nil
}

// changeFiles applies handles to the index, and adds the actions that do the same to a commit.
func (t *target) changeFiles(ctx context.Context, l *log, x *fileIndex, changes []handle, tx *transaction) error {
	touched, isNew, err := t.applyHandles(ctx, l, x, changes, tx)
	if err != nil {
		return err
	}
	var merges []merge
	for f := range touched {
		if f.live == 0 {
			x.remove(f)
		} else if f.live < f.rows {
			merges = append(merges, mergeOf(f))
		}
	}
	inline := inlineTag
	if whole, ok := t.smallView(x); ok && len(merges) > 0 {
		merges, inline = []merge{whole}, smallTag
	} else if t.usesVectors() {
		merges = nil
	}
	if err := t.rewriteAll(ctx, l.snap, merges, inline); err != nil {
		return err
	}
	for _, m := range merges {
		for _, f := range m.files {
			x.remove(f)
			touched[f] = true
		}
		x.add(m.result)
		touched[m.result], isNew[m.result] = true, true
	}
	var added []*dataFile
	for _, f := range slices.SortedFunc(maps.Keys(touched), olderFirst) {
		if !isNew[f] {
			tx.remove(f.add, true)
		}
		if x.files[f.add.Path] == f {
			added = append(added, f)
		} else if isNew[f] {
			tx.garbage = append(tx.garbage, objects(l.table, f.add)...)
		}
	}
	return tx.add(ctx, l.table, added, true)
}

// applyHandles adds the files of handles to the index, and marks their deleted rows.
func (t *target) applyHandles(ctx context.Context, l *log, x *fileIndex, changes []handle, tx *transaction) (
	touched, isNew map[*dataFile]bool, err error,
) {
	var adds []*deltalake.AddFile
	for _, h := range changes {
		adds = append(adds, h.Adds...)
	}
	files, err := x.load(ctx, l.table, adds)
	if err != nil {
		return nil, nil, err
	}
	touched, isNew = map[*dataFile]bool{}, map[*dataFile]bool{}
	var added, deleted int64
	for _, f := range files {
		touched[f], isNew[f], added = true, true, added+f.rows
	}
	for _, h := range changes {
		ids, err := loadIDs(ctx, t.store, h.Deletes)
		if err == nil {
			err = x.delete(ids, touched)
		}
		if err != nil {
			return nil, nil, err
		}
		for _, r := range ids {
			deleted += int64(r.n)
		}
		if isObject(h.Deletes) {
			tx.garbage = append(tx.garbage, h.Deletes)
		}
	}
	tx.Metrics = map[string]string{
		"numOutputRows": strconv.FormatInt(added, 10), "numDeletedRows": strconv.FormatInt(deleted, 10),
	}
	return touched, isNew, nil
}

// smallView returns the merge of all files of a small view. In a change data feed, copied rows would count as changes.
func (t *target) smallView(x *fileIndex) (merge, bool) {
	if len(x.files) > smallFiles || len(t.PartitionBy) > 0 || t.Properties["delta.enableChangeDataFeed"] == "true" {
		return merge{}, false
	}
	m, bytes := mergeOf(slices.SortedFunc(maps.Values(x.files), olderFirst)...), int64(0)
	for _, f := range m.files {
		bytes += f.add.Size
	}
	return m, m.rows <= smallRows && bytes <= smallBytes
}
