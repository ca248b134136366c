package archive

import (
	"bytes"
	"context"
	"errors"
	"slices"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
)

// This file removes records from an archive, for an erasure. A span keeps its offsets, so a replay passes over the
// removed ones as it does over transaction markers, and only its count of rows changes.

// An Edit returns whether a record stays, and its new value if it does. It must not change the record.
type Edit func(*kgo.Record) (value []byte, keep bool)

// Writers returns the jobs that have written the archive.
func (v *Version) Writers() (jobs []string) {
	for name := range v.snapshot.Metadata().Configuration {
		if job, ok := strings.CutPrefix(name, retentionPrefix); ok {
			jobs = append(jobs, job)
		}
	}
	return jobs
}

// Reaches reports whether a partition was archived up to an offset.
func (v *Version) Reaches(partition int32, offset int64) bool {
	for p := range v.byPartition() {
		span, err := v.recorded(p)
		if err == nil && p.Number == partition && span.Next >= offset {
			return true
		}
	}
	return offset == 0
}

// Erase applies an edit to all records, and counts those that it has removed or changed. It replaces only their files,
// one in each commit, while the archive is written and compacted. Earlier versions keep the records.
func (t *Table) Erase(ctx context.Context, edit Edit) (count int64, _ error) {
	seen := map[string]bool{}
	for again := true; again; { // a compaction may have moved records that were not examined yet
		v, err := t.Latest(ctx)
		if err != nil || v.snapshot == nil {
			return count, err
		}
		again = false
		for p, files := range v.byPartition() {
			for _, f := range files {
				if seen[f.Path] {
					continue
				}
				seen[f.Path] = true
				n, err := v.eraseFile(ctx, p, f, edit)
				if errors.Is(err, errCompacted) {
					again = true
				} else if err != nil {
					return count, err
				}
				count += n
			}
		}
	}
	return count, nil
}

var errCompacted = errors.New("the file is no longer a part of the archive")

// eraseFile replaces a file if an edit changes some of its records, and returns their number.
func (v *Version) eraseFile(ctx context.Context, p Partition, f file, edit Edit) (changed int64, _ error) {
	err := v.eachRecord(ctx, f, func(r *kgo.Record) error {
		if value, keep := edit(r); !keep || !bytes.Equal(value, r.Value) {
			changed++
		}
		return nil
	})
	if err != nil || changed == 0 {
		return 0, err
	}
	add, rows, err := v.copyEdited(ctx, f, edit)
	if err != nil {
		return 0, err
	}
	w := &Writer{archive: v.table, table: v.table.table}
	err = w.commit(ctx, func(now *Version, tx *deltalake.Commit) error {
		if !slices.ContainsFunc(now.byPartition()[p], func(other file) bool { return other.Path == f.Path }) {
			return errCompacted
		}
		tx.Operation, tx.Spec = "ERASE", v.snapshot.FileSpec()
		tx.Removes = append(tx.Removes, f.Removal(v.table.clock.Now(), true))
		if add != nil {
			tx.Adds = append(tx.Adds, add)
		}
		span, err := now.recorded(p)
		span.Rows += rows - f.rows
		setSpan(tx, p, span)
		return err
	})
	if err != nil {
		return 0, err
	}
	return changed, nil
}

// copyEdited writes what an edit leaves of a file. add is nil if that is nothing.
func (v *Version) copyEdited(ctx context.Context, f file, edit Edit) (add *deltalake.AddFile, rows int64, _ error) {
	spec := v.snapshot.FileSpec()
	out, err := deltalake.NewFileWriter(ctx, v.table.store, spec, f.PartitionValues, fileOptions)
	if err != nil {
		return nil, 0, err
	}
	b := deltalake.NewBatch(spec.DataSchema())
	err = v.eachRecord(ctx, f, func(r *kgo.Record) error {
		var keep bool
		if r.Value, keep = edit(r); keep {
			appendRecord(b, r)
			rows++
		}
		if b.Len < firstWindow {
			return nil
		}
		defer b.Reset()
		return out.Write(b)
	})
	if err == nil && b.Len > 0 {
		err = out.Write(b)
	}
	if err != nil || rows == 0 {
		return nil, 0, errors.Join(err, out.Abort())
	}
	add, err = out.Close()
	return add, rows, err
}

func (v *Version) eachRecord(ctx context.Context, f file, visit func(*kgo.Record) error) error {
	return v.scan(ctx, []*deltalake.AddFile{f.AddFile}, headersColumn+1, "true", func(b *column.Batch) error {
		for i := range b.Len {
			r := new(kgo.Record)
			fill(r, b.Columns, i)
			if err := visit(r); err != nil {
				return err
			}
		}
		return nil
	})
}
