package state

import (
	"bytes"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/objstorage"
	"github.com/cockroachdb/pebble/v2/sstable"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file reads the rows of a checkpoint directly from its files in the object store, without a Pebble database or a
// local copy. Tools use it to inspect state, like Flink's State Processor API. A scan merges the files that overlap its
// range, and reads only the blocks that it needs. Pebble's table reader verifies the checksum of each block.
//
// Invariant: a scan yields the same rows as a Store that is restored from the same files. Files are listed oldest
// first, and count only within their bounds. The newest version of a key wins. It is omitted if it is a tombstone, or
// if a drop (a range tombstone) in a newer file covers it.

// A Snapshot is a read-only view of a checkpoint's files.
//
// Scans are cheapest in the order of key groups, because a scan closes the files that end before its first key group.
// For the same reason, all cursors of a key group must be closed before a later one is scanned. A Snapshot is not safe
// for concurrent use.
type Snapshot struct {
	files   []dataflow.FileRef
	open    func(dataflow.FileRef) (objstorage.Readable, error)
	readers map[int]*snapshotFile // by index into files
}

type snapshotFile struct {
	reader *sstable.Reader
	drops  []spi.Span
}

// ReadAtFunc fills p from an offset of an object.
type ReadAtFunc func(ctx context.Context, object string, p []byte, offset int64) error

// NewSnapshot returns a Snapshot of files, which are listed as for Store.Restore.
func NewSnapshot(files []dataflow.FileRef, read ReadAtFunc) *Snapshot {
	return newSnapshot(files, func(f dataflow.FileRef) (objstorage.Readable, error) { return &pagedFile{ref: f, read: read}, nil })
}

func newSnapshot(files []dataflow.FileRef, open func(dataflow.FileRef) (objstorage.Readable, error)) *Snapshot {
	return &Snapshot{files: files, open: open, readers: map[int]*snapshotFile{}}
}

// Close releases the files. No cursor may be open.
func (s *Snapshot) Close() error { return s.closeBefore(dataflow.MaxKeyGroups + 1) }

// closeBefore closes the files that end before a key group.
func (s *Snapshot) closeBefore(group int) error {
	var errs []error
	for i, f := range s.readers {
		if s.files[i].Groups.To <= group {
			errs = append(errs, f.reader.Close())
			delete(s.readers, i)
		}
	}
	return errors.Join(errs...)
}

// file returns the open file with index i, and opens it if necessary.
func (s *Snapshot) file(ctx context.Context, i int) (*snapshotFile, error) {
	if f, ok := s.readers[i]; ok {
		return f, nil
	}
	readable, err := s.open(s.files[i])
	if err != nil {
		return nil, err
	}
	r, err := sstable.NewReader(ctx, readable, sstable.ReaderOptions{})
	if err != nil {
		return nil, errors.Join(err, readable.Close())
	}
	f := &snapshotFile{reader: r}
	if f.drops, err = dropsOf(ctx, r); err != nil {
		return nil, errors.Join(err, r.Close())
	}
	s.readers[i] = f
	return f, nil
}

// dropsOf returns the range tombstones of a file.
func dropsOf(ctx context.Context, r *sstable.Reader) (drops []spi.Span, err error) {
	it, err := r.NewRawRangeDelIter(ctx, sstable.NoFragmentTransforms, sstable.NoReadEnv)
	if err != nil || it == nil {
		return nil, err
	}
	defer it.Close()
	span, err := it.First()
	for ; span != nil && err == nil; span, err = it.Next() {
		drops = append(drops, spi.Span{From: bytes.Clone(span.Start), To: bytes.Clone(span.End)})
	}
	return drops, err
}

// A Rows is a cursor over the live rows of a range, in the order of their keys.
type Rows struct {
	Key, Value []byte // valid until the next call of Next

	heads    fileHeads
	drops    []fileDrop
	repeated bool // more than one file has Key, which the Sorter rejects
	err      error
}

// A fileHead is the current row or tombstone of one file.
type fileHead struct {
	order      int // index of the file; a higher one is newer
	object     string
	iter       sstable.Iterator
	key, value []byte
	live       bool // false for a tombstone
}

// A fileDrop is a range tombstone, which hides the rows of files with a lower order.
type fileDrop struct {
	order int
	spi.Span
}

// Scan returns a cursor before the first row of [from, to). The caller must close it.
func (s *Snapshot) Scan(ctx context.Context, from, to []byte) (*Rows, error) {
	if err := s.closeBefore(keyGroup(from)); err != nil {
		return nil, err
	}
	rows := new(Rows)
	for i, ref := range s.files {
		within := spi.Span{From: from, To: to}
		first, end := bounds(ref)
		within = intersectSpans(within, spi.Span{From: first, To: end})
		if within.From == nil {
			continue
		}
		f, err := s.file(ctx, i)
		if err == nil {
			err = rows.add(&fileHead{order: i, object: ref.Object}, f, within)
		}
		if err != nil {
			return nil, errors.Join(fmt.Errorf("state: reading %s: %w", ref.Object, err), rows.Close())
		}
	}
	heap.Init(&rows.heads)
	return rows, nil
}

// add adds a file's rows and drops within a span to the merge.
func (r *Rows) add(h *fileHead, f *snapshotFile, within spi.Span) (err error) {
	for _, d := range f.drops {
		d = intersectSpans(d, within)
		if d.From != nil {
			r.drops = append(r.drops, fileDrop{h.order, d})
		}
	}
	if h.iter, err = f.reader.NewIter(sstable.NoTransforms, within.From, within.To, sstable.AssertNoBlobHandles); err != nil {
		return err
	}
	more, err := h.step(within.From)
	if more {
		r.heads = append(r.heads, h)
	}
	return err
}

// step seeks to the first entry at or after from. If from is nil, it moves to the next entry. It closes the iterator at
// the end of the file and after an error.
func (h *fileHead) step(from []byte) (more bool, err error) {
	next := h.iter.Next
	if from != nil {
		next = seekFunc(h.iter.SeekGE, from)
	}
	kv := next()
	if kv == nil {
		return false, h.iter.Close() // which returns the iterator's error
	}
	kind := kv.K.Kind()
	h.key, h.live = kv.K.UserKey, kind == pebble.InternalKeyKindSet || kind == pebble.InternalKeyKindSetWithDelete
	if h.value, _, err = kv.Value(nil); err != nil {
		return false, errors.Join(err, h.iter.Close())
	}
	return true, nil
}

// seekFunc binds a seek to its key. It is generic, because the types of the flags and of the result are internal to
// Pebble, and cannot be named here.
func seekFunc[Flags, KV any](seek func([]byte, Flags) KV, key []byte) func() KV {
	var none Flags
	return func() KV { return seek(key, none) }
}

// Next moves to the next row. It returns false at the end, or after an error that Close returns.
func (r *Rows) Next() bool {
	for r.err == nil && len(r.heads) > 0 {
		newest := r.heads[0]
		r.Key, r.Value = append(r.Key[:0], newest.key...), append(r.Value[:0], newest.value...)
		live := newest.live && !slices.ContainsFunc(r.drops, func(d fileDrop) bool {
			return d.order > newest.order && bytes.Compare(d.From, r.Key) <= 0 && bytes.Compare(r.Key, d.To) < 0
		})
		// Skip this key in all files, including its older versions.
		versions := 0
		for ; r.err == nil && len(r.heads) > 0 && bytes.Equal(r.heads[0].key, r.Key); versions++ {
			r.advance()
		}
		r.repeated = versions > 1
		if live && r.err == nil {
			return true
		}
	}
	return false
}

func (r *Rows) advance() {
	h := r.heads[0]
	more, err := h.step(nil)
	if err != nil {
		r.err = fmt.Errorf("state: reading %s: %w", h.object, err)
	}
	if more {
		heap.Fix(&r.heads, 0)
	} else {
		heap.Pop(&r.heads)
	}
}

// Close releases the cursor, and returns the error that ended it early, if any.
func (r *Rows) Close() error {
	for _, h := range r.heads {
		r.err = errors.Join(r.err, h.iter.Close())
	}
	r.heads = nil
	return r.err
}

// fileHeads is a min-heap by key. Among equal keys, the newest file comes first.
type fileHeads []*fileHead

func (h fileHeads) Len() int      { return len(h) }
func (h fileHeads) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *fileHeads) Push(x any)   { *h = append(*h, x.(*fileHead)) }

func (h fileHeads) Less(i, j int) bool {
	c := bytes.Compare(h[i].key, h[j].key)
	return c < 0 || c == 0 && h[i].order > h[j].order
}

func (h *fileHeads) Pop() any {
	last := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return last
}

// A file in an object store is read in pages, because a request for each block would be slow.
const (
	pageBytes = 128 << 10
	keptPages = 8
)

// A pagedFile is an objstorage.Readable with a small LRU cache of pages.
type pagedFile struct {
	ref   dataflow.FileRef
	read  ReadAtFunc
	pages []page // the most recently used is last
}

type page struct {
	start int64
	data  []byte
}

func (f *pagedFile) ReadAt(ctx context.Context, p []byte, off int64) error {
	if off < 0 || off+int64(len(p)) > f.ref.Length {
		return fmt.Errorf("the file is damaged: it has no %d bytes at %d", len(p), off)
	}
	for len(p) > 0 {
		at := page{start: off - off%pageBytes}
		i := slices.IndexFunc(f.pages, func(have page) bool { return have.start == at.start })
		if i >= 0 {
			at = f.pages[i]
			f.pages = slices.Delete(f.pages, i, i+1)
		} else {
			at.data = make([]byte, min(pageBytes, f.ref.Length-at.start))
			if err := f.read(ctx, f.ref.Object, at.data, f.ref.Offset+at.start); err != nil {
				return err
			}
			f.pages = slices.Delete(f.pages, 0, max(0, len(f.pages)+1-keptPages))
		}
		f.pages = append(f.pages, at)
		n := copy(p, at.data[off-at.start:])
		p, off = p[n:], off+int64(n)
	}
	return nil
}

func (f *pagedFile) Close() error { return nil }
func (f *pagedFile) Size() int64  { return f.ref.Length }

func (f *pagedFile) NewReadHandle(objstorage.ReadBeforeSize) objstorage.ReadHandle {
	h := objstorage.MakeNoopReadHandle(f)
	return &h
}
