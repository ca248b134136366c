package driver

import (
	"cmp"
	"context"
	"math/bits"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// Compaction keeps the copies of a row logarithmic in the size of a file. Small files are merged with those of about
// their size, and any file is rewritten when a third of it is deleted, which the deletes have paid for.
const (
	mergeFiles = 8       // of one tier make a merge; the tiers grow by this factor
	tierRows   = 64      // of the smallest tier
	staleRows  = 1024    // fewer deleted rows are not worth a rewrite
	fileRows   = 1 << 20 // at most in a file with a deletion vector, because each change rewrites the whole vector

	// After its cheapest merge, a compaction goes on while it has copied fewer rows than copyFactor times the changed
	// ones plus copyAllowance.
	copyFactor    = 8
	copyAllowance = 1 << 14
)

// A merge is files of one partition that become one.
type merge struct {
	files       []*dataFile
	rows, bytes int64 // that are live
}

func (m *merge) add(f *dataFile) {
	m.files, m.rows, m.bytes = append(m.files, f), m.rows+f.live, m.bytes+f.liveBytes()
}

func (f *dataFile) liveBytes() int64 {
	return int64(float64(f.add.Size) * float64(f.live) / float64(max(1, f.rows)))
}

func (f *dataFile) stale() bool { return f.rows-f.live >= max(staleRows, f.rows/3) }

// merges returns what is worth merging, the cheapest first.
func (t *target) merges(x *fileIndex, fileBytes int64) (all []merge) {
	large := func(rows, bytes, share int64) bool {
		return bytes >= fileBytes/share || t.Retracts && rows >= fileRows/share
	}
	type tier struct {
		partition string
		level     int
	}
	tiers := map[tier][]*dataFile{}
	for _, f := range x.files {
		if f.stale() {
			all = append(all, merge{[]*dataFile{f}, f.live, f.liveBytes()})
		} else if !large(f.live, f.liveBytes(), 4) {
			at := tier{f.add.PartitionKey(), (bits.Len64(uint64(f.live/tierRows)) + 2) / 3}
			tiers[at] = append(tiers[at], f)
		}
	}
	for _, files := range tiers {
		slices.SortFunc(files, olderFirst) // rows keep their order, which helps data skipping
		for len(files) >= mergeFiles {
			var m merge
			for ; len(files) > 0 && !large(m.rows+files[0].live, m.bytes+files[0].liveBytes(), 1); files = files[1:] {
				m.add(files[0])
			}
			all = append(all, m)
		}
	}
	slices.SortFunc(all, func(a, b merge) int { return cmp.Or(cmp.Compare(a.rows, b.rows), olderFirst(a.files[0], b.files[0])) })
	return all
}

func olderFirst(a, b *dataFile) int {
	return cmp.Or(cmp.Compare(a.add.ModificationTime, b.add.ModificationTime), cmp.Compare(a.add.Path, b.add.Path))
}

// compact merges files in a commit that changes no row. changed rows pay for it.
func (c *committer) compact(ctx context.Context, l *log, changed int64) error {
	x, err := l.index(ctx)
	if err != nil {
		return err
	}
	tx, copied := deltalake.Commit{Operation: "OPTIMIZE"}, int64(0)
	l.files = nil // it is ahead of the log until the commit is made
	for _, m := range c.merges(x, l.snap.TargetFileSize()) {
		if copied > 0 && copied+m.rows > copyFactor*changed+copyAllowance {
			break
		}
		merged, err := c.rewrite(ctx, l, m.files)
		if err != nil {
			return err
		}
		for _, f := range m.files {
			tx.Removes = append(tx.Removes, f.add.Removal(c.now(), false))
		}
		merged.add.DataChange = false
		tx.Adds, copied = append(tx.Adds, merged.add), copied+m.rows
		x.replace(m.files, merged)
	}
	if copied > 0 {
		tx.Metrics = map[string]string{"numAddedFiles": strconv.Itoa(len(tx.Adds)), "numRemovedFiles": strconv.Itoa(len(tx.Removes)), "numCopiedRows": strconv.FormatInt(copied, 10)}
		if err := c.commit(ctx, l, tx, l.record); err != nil {
			return err
		}
		c.env.Count("sink_compactions_total", 1)
		c.env.Count("sink_compacted_files_total", int64(len(tx.Removes)))
	}
	l.files = x
	return nil
}

func (x *fileIndex) replace(old []*dataFile, merged *dataFile) {
	for _, f := range old {
		x.remove(f)
	}
	x.add(merged)
}

// rewrite copies the live rows of files, which are in one partition and have some, into a new file.
func (t *target) rewrite(ctx context.Context, l *log, files []*dataFile) (*dataFile, error) {
	out, err := deltalake.NewFileWriter(ctx, t.store, t.spec, files[0].add.PartitionValues, t.fileOptions())
	if err != nil {
		return nil, err
	}
	add, err := closeFile(out, t.copyLive(ctx, l.snap, files, out))
	if err != nil {
		return nil, err
	}
	if !t.Retracts {
		return newDataFile(add, nil), nil
	}
	var ids idList
	for _, f := range files {
		row := int64(0)
		for _, r := range f.ids {
			for i := range r.n {
				if !f.deleted.Has(row) {
					ids.add(r.block, r.slot(i))
				}
				row++
			}
		}
	}
	return newDataFile(add, ids), tagIDs(ctx, t.store, add, ids)
}

func (t *target) copyLive(ctx context.Context, snap *deltalake.Snapshot, files []*dataFile, out *deltalake.FileWriter) error {
	read := deltalake.ScanOptions{}
	if t.Retracts {
		read.BatchRows = pageRows
	}
	for _, f := range t.spec.DataSchema().Fields {
		read.Columns = append(read.Columns, f.Name)
	}
	var whole []*deltalake.AddFile // without their vectors, which may lack the newest deletes
	for _, f := range files {
		a := *f.add
		a.DeletionVector = nil
		whole = append(whole, &a)
	}
	row, live, kept := int64(0), []int32(nil), column.NewBatch(t.spec.DataSchema())
	return snap.ReadFiles(ctx, whole, read, func(b *column.Batch) error {
		if row == files[0].rows {
			row, files = 0, files[1:]
		}
		f, first := files[0], row
		if row += int64(b.Len); f.live == f.rows {
			return out.Write(b)
		}
		live = live[:0]
		for i := range b.Len {
			if !f.deleted.Has(first + int64(i)) {
				live = append(live, int32(i))
			}
		}
		kept.Reset()
		kept.Gather(b, live)
		return out.Write(kept)
	})
}
