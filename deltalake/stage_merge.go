package deltalake

import (
	"context"
	"errors"
	"slices"
)

// smallStagedFile is the size below which a transaction's file is worth writing again.
const smallStagedFile = 8 << 20

// mergedFiles are data files that take the place of others in the squashed commit.
type mergedFiles struct {
	replaced map[string]bool // paths
	adds     []*AddFile
}

func (m mergedFiles) applyTo(c *Commit) {
	c.Adds = append(slices.DeleteFunc(c.Adds, func(a *AddFile) bool { return m.replaced[a.Path] }), m.adds...)
}

// MergeFiles writes the small files that the staged commits have appended into one for each partition, which Commit
// publishes instead. The Stage's Table does not change, and a further commit to it or Truncate cancels the merge.
func (st *Stage) MergeFiles(ctx context.Context) error {
	st.merged = mergedFiles{}
	if len(st.steps) < 2 {
		return nil
	}
	merged := mergedFiles{replaced: map[string]bool{}}
	for _, files := range st.smallAppends() {
		paths := st.objects(&Commit{Adds: files})
		if err := st.store.checkWritten(ctx, paths); err != nil {
			return err
		}
		adds, err := st.concatenate(ctx, files)
		if err != nil {
			return err
		}
		for _, a := range files {
			merged.replaced[a.Path] = true
		}
		merged.adds = append(merged.adds, adds...)
	}
	st.merged = merged
	return nil
}

// smallAppends returns the files to merge, for each partition that has several. They hold only new rows, so their
// row ids need not be kept.
func (st *Stage) smallAppends() (groups [][]*AddFile) {
	last := st.table.Latest()
	limit := min(smallStagedFile, targetBytes(last.metadata)/2)
	positions := map[string]int{}
	for _, step := range st.steps {
		if len(step.Removes) > 0 || step.revives {
			continue
		}
		for _, a := range step.Adds {
			_, own := st.store.written.Load(decodePath(a.Path))
			plain := a.DataChange && a.DeletionVector == nil && len(a.Tags) == 0
			if !own || !plain || a.Size >= limit || !last.files.has(a.key()) {
				continue
			}
			key := partitionKey(a.PartitionValues)
			if _, ok := positions[key]; !ok {
				positions[key] = len(groups)
				groups = append(groups, nil)
			}
			groups[positions[key]] = append(groups[positions[key]], a)
		}
	}
	return slices.DeleteFunc(groups, func(files []*AddFile) bool { return len(files) < 2 })
}

// concatenate writes the rows of some files, in order and with the newest schema.
func (st *Stage) concatenate(ctx context.Context, files []*AddFile) ([]*AddFile, error) {
	last := st.table.Latest()
	w := newPartitionWriter(ctx, st.store, last.spec, WriteOptions{})
	w.copies = true
	write := func(b *Batch, _ int64, _ []int32) error { return w.Write(b) }
	for _, a := range files {
		if err := last.readFile(ctx, a, last.spec.schema, nil, defaultBatchRows, write); err != nil {
			return nil, errors.Join(err, w.Abort())
		}
	}
	return w.Close()
}

// CheckAppend returns the error with which the Stage's Table would refuse some rows, and stores nothing. It lets a
// caller collect rows for one Append, and still reject a bad one at once.
func (st *Stage) CheckAppend(ctx context.Context, b *Batch) error {
	last := st.table.Latest()
	if err := st.table.allowed(ctx, &Commit{}, last); err != nil {
		return err
	}
	scratch := &Table{store: NewMemoryStore(st.table.opts.Now)}
	_, err := scratch.writeSource(ctx, last, Batches(b), WriteOptions{File: FileOptions{Compression: Uncompressed}}, nil)
	return err
}
