package deltalake

import (
	"cmp"
	"context"
	"slices"
	"sync"

	"golang.org/x/sync/semaphore"
)

// A commit that deletes a few rows of a large file makes its reader fetch and decode the pages with those rows. The
// next commits tend to need the same pages. A reader of many commits therefore takes the rows that all of them delete
// out of the file in one pass, and each commit then finds its rows in memory.

const (
	largeFileBytes = 256 << 10 // a smaller file is cached whole, and cheap to decode again
	deletedBytes   = 16 << 20  // of decoded rows, for all files of a plan
	decodingBytes  = 64 << 20  // of the files that are read at once
)

// deletions is what the planned commits delete from one large file. readAhead.mu guards maxRows and read.
type deletions struct {
	vectors []*DeletionVector // that the file has, in order
	bytes   int64             // its share of deletedBytes
	maxRows int64             // that are expected to fit into that
	read    *deletedBatch
}

// A deletedBatch is some rows of a data file. It is immutable.
type deletedBatch struct {
	*Batch
	spec *FileSpec
	rows rowList
	upTo int64 // the cardinality of the last deletion vector that it covers
}

func cardinality(d *DeletionVector) int64 {
	if d == nil {
		return 0
	}
	return d.Cardinality
}

// planDeletions returns the deletions of the large files among some, by path.
func planDeletions(files []*AddFile) map[string]*deletions {
	all := map[string]*deletions{}
	for _, a := range files {
		if a.Size >= largeFileBytes && a.DeletionVector != nil {
			d := cmp.Or(all[a.Path], &deletions{})
			d.vectors, all[a.Path] = append(d.vectors, a.DeletionVector), d
		}
	}
	const rowBytes = 64 // a first guess
	for _, d := range all {
		d.bytes = deletedBytes / int64(len(all))
		d.maxRows = d.bytes / rowBytes
	}
	return all
}

// readDeletions prepares readDifference for those of files that have more deleted rows in after. It reads them
// concurrently. If that fails, readDifference reads the file itself, and reports the error.
func (r *readAhead) readDeletions(ctx context.Context, s *Snapshot, schema *Schema, files, after []*AddFile) {
	var wg sync.WaitGroup
	defer wg.Wait()
	room, byPath := semaphore.NewWeighted(decodingBytes), filesByPath(after)
	for _, a := range files {
		next := byPath[a.key().path]
		if next == nil {
			continue
		}
		d, last := r.lastVector(a, next)
		if last == nil {
			continue
		}
		weight := 4 * min(a.Size, decodingBytes/8)
		if room.Acquire(ctx, weight) != nil {
			return
		}
		wg.Go(func() {
			defer room.Release(weight)
			defer func() { _ = recover() }() // readDifference meets it again, where its caller can recover
			from := s.table
			if cardinality(last) > cardinality(next.DeletionVector) {
				from = r.table // it is too early to fetch that vector's group
			}
			before, beforeErr := s.table.deletedRows(ctx, a.DeletionVector)
			then, err := from.deletedRows(ctx, last)
			if beforeErr == nil && err == nil {
				rows := then.without(cmp.Or(before, newRowSet()))
				r.readDeleted(ctx, s, a, d, &deletedBatch{NewBatch(schema), s.spec, rows, last.Cardinality})
			}
		})
	}
}

// lastVector returns up to which deletion vector the rows of a file are to be read now, or nil.
func (r *readAhead) lastVector(a, next *AddFile) (*deletions, *DeletionVector) {
	r.mu.Lock()
	defer r.mu.Unlock()
	d, from, to := r.deletions[a.Path], cardinality(a.DeletionVector), cardinality(next.DeletionVector)
	if d == nil || a.Size < largeFileBytes || to <= from || d.read != nil && d.read.upTo >= to {
		return nil, nil
	}
	for _, v := range slices.Backward(d.vectors) {
		if v.Cardinality >= to && v.Cardinality-from <= d.maxRows {
			return d, v
		}
	}
	return nil, nil
}

// readDeleted fills a batch with its rows, and keeps it if it fits.
func (r *readAhead) readDeleted(ctx context.Context, s *Snapshot, a *AddFile, d *deletions, to *deletedBatch) {
	err := s.readListed(ctx, a, to.rows, to.Schema, func(b *Batch, rows []int32) error {
		to.Gather(b, rows)
		if to.Bytes() > d.bytes {
			return errStopped
		}
		return nil
	})
	r.mu.Lock()
	defer r.mu.Unlock()
	if err == nil && to.Len == len(to.rows) {
		d.read = to
	} else {
		d.maxRows = int64(to.Len / 2)
	}
}

// deleted returns a copy of some rows of a file, or nil unless readDeletions has read them all.
func (r *readAhead) deleted(s *Snapshot, schema *Schema, path string, rows rowList) *Batch {
	r.mu.Lock()
	read := cmp.Or(r.deletions[path], &deletions{}).read
	r.mu.Unlock()
	sameName := func(a, b Field) bool { return a.Name == b.Name }
	if read == nil || read.spec != s.spec || !slices.EqualFunc(read.Schema.Fields, schema.Fields, sameName) {
		return nil
	}
	at := make([]int32, len(rows))
	for i, row := range rows {
		k, found := slices.BinarySearch(read.rows, row)
		if !found {
			return nil
		}
		at[i] = int32(k)
	}
	b := NewBatch(schema)
	b.Gather(read.Batch, at)
	return b
}
