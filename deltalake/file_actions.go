package deltalake

import (
	"context"
	"fmt"
	"math/bits"
	"strings"
	"time"

	"github.com/google/uuid"
)

// This file has the building blocks for a writer that chooses the files and rows of its commits itself.

// A RowBitmap is a set of row numbers of a data file: bit i%64 of word i/64 stands for row i.
type RowBitmap []uint64

// Has reports whether a row is in the set.
func (b RowBitmap) Has(row int64) bool { return row>>6 < int64(len(b)) && b[row>>6]>>(row&63)&1 == 1 }

// Add puts a row into the set.
func (b *RowBitmap) Add(row int64) {
	if missing := int(row>>6) + 1 - len(*b); missing > 0 {
		*b = append(*b, make([]uint64, missing)...)
	}
	(*b)[row>>6] |= 1 << (row & 63)
}

// Count returns the number of rows in the set.
func (b RowBitmap) Count() (n int64) {
	for _, word := range b {
		n += int64(bits.OnesCount64(word))
	}
	return n
}

// WriteVectors stores a deletion vector for each of some data files, and returns the actions that add the files with
// them. deleted[i] are all deleted rows of files[i], including those of the vector that it has now.
func (t *Table) WriteVectors(ctx context.Context, files []*AddFile, deleted []RowBitmap) ([]*AddFile, error) {
	vectors := make([]pendingVector, len(files))
	for i, a := range files {
		vectors[i] = pendingVector{a, deleted[i].rowSet()}
	}
	return t.writeVectors(ctx, vectors)
}

// writeVectors stores deletion vectors in one object. None is inline, however small, because Trino refuses those.
func (t *Table) writeVectors(ctx context.Context, vectors []pendingVector) (adds []*AddFile, err error) {
	id := uuid.New()
	var sets [][]byte
	var stored []*DeletionVector
	for _, v := range vectors {
		set, err := v.rows.encode()
		if err != nil {
			return nil, err
		}
		d := &DeletionVector{StorageType: "u", PathOrInlineDv: z85Encode(id[:]), SizeInBytes: int32(len(set)), Cardinality: v.rows.count}
		sets, stored = append(sets, set), append(stored, d)
		n := *v.add
		n.DeletionVector, n.DataChange = d, true
		n.Stats = strings.Replace(n.Stats, `"tightBounds":true`, `"tightBounds":false`, 1)
		adds = append(adds, &n)
	}
	if len(sets) == 0 {
		return adds, nil
	}
	file, offsets := encodeVectorFile(sets)
	for i, d := range stored {
		d.Offset = &offsets[i]
	}
	if err := t.store.Put(ctx, "deletion_vector_"+id.String()+".bin", file); err != nil {
		return nil, fmt.Errorf("deltalake: write deletion vectors: %w", err)
	}
	return adds, nil
}

// Removal returns the action that takes the file out of the table. dataChange is false if its rows stay in other files.
func (a *AddFile) Removal(at time.Time, dataChange bool) *RemoveFile {
	r := a.remove(at.UnixMilli(), dataChange)
	return &r
}

// Objects returns the paths in the table's store of a data file and of its deletion vector. It leaves out those that
// are not below the table's folder.
func (t *Table) Objects(a *AddFile) (paths []string) {
	if p, ok := t.local(a.Path); ok {
		paths = append(paths, p)
	}
	if p, ok := t.localVector(a.DeletionVector); ok {
		paths = append(paths, p)
	}
	return paths
}

// localVector is local for the file of a deletion vector, which may be nil or inline.
func (t *Table) localVector(d *DeletionVector) (string, bool) {
	if d == nil || d.StorageType == "i" {
		return "", false
	}
	file, err := d.file()
	if err != nil {
		return "", false
	}
	return t.local(file)
}

// Redefinition returns the Metadata and the Protocol of a Commit after which the table is as Create would make it, but
// has its old id. The protocol only grows, and is nil if it stays. Column mapping and clustering are not supported.
func (s *Snapshot) Redefinition(o CreateOptions) (*Metadata, *Protocol, error) {
	m, _, err := newMetadata(&o, s.table.opts.Now())
	if err != nil {
		return nil, nil, err
	}
	if s.spec.mapped || mappingMode(m) != "none" || o.ClusterBy != nil {
		return nil, nil, &UnsupportedError{Op: "written", Feature: "a redefinition with column mapping or clustering"}
	}
	m.ID, m.CreatedTime = s.metadata.ID, s.metadata.CreatedTime
	p, err := s.raised(o.Schema, o.Properties)
	return m, p, err
}

// FileRetention returns how long the files of older versions are kept: delta.deletedFileRetentionDuration, or 7 days.
func (s *Snapshot) FileRetention() time.Duration { return s.tombstoneRetention() }
