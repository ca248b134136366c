package state

import (
	"bytes"
	"container/heap"
	"context"
	"errors"
	"fmt"
	"math/bits"
	"slices"

	"github.com/cockroachdb/pebble/v2"
	"github.com/cockroachdb/pebble/v2/sstable"
	"github.com/cockroachdb/pebble/v2/vfs"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps the chain, which is the list of files that a checkpoint refers to, short enough for a fast restore.
// When it has more than Options.MergeFiles epoch files, Options.MergeFanIn consecutive ones are merged in the
// background. The merge is size-tiered: it prefers small files of similar size, so that each row is rewritten and
// uploaded only a few times.
//
// The result serves only checkpoints. Pebble already has the rows, and compacts them on its own.
//
// Invariants:
//   - The chain restores the same rows before and after a merge. Only consecutive files are merged, the newest version
//     of each key wins, and the result takes their place.
//   - Tombstones and drops (range tombstones) are kept, unless the merge includes the oldest file of the chain.
//   - The merge runs without a lock, so its result is installed only if its inputs are still in the chain, unchanged.

// mergeTierUnit is the unit of tier, in bytes.
const mergeTierUnit = 64 << 10

// maybeMerge starts a merge if the chain is too long and no merge is running. s.mu must not be held.
func (s *Store) maybeMerge() {
	s.mu.Lock()
	run, isOldest := pickRun(s.chain, s.opts.MergeFiles, s.opts.MergeFanIn)
	if len(run) == 0 || s.merging || s.downloading > 0 || s.closed || s.heldLocked() {
		s.mu.Unlock()
		return
	}
	s.merging = true
	s.mu.Unlock()
	s.spawn(func() {
		again := s.mergeRun(run, isOldest)
		s.mu.Lock()
		s.merging = false
		s.mu.Unlock()
		if again {
			s.maybeMerge()
		}
	})
}

// tier returns the size class of an epoch file: 0 below 1 MiB, 1 below 16 MiB, and so on by factors of 16.
func tier(length int64) int { return max(0, bits.Len64(uint64(length/mergeTierUnit))-1) / 4 }

// pickRun chooses fanIn consecutive epoch files to merge, or none if the chain has at most limit of them. It takes the
// oldest run of equal tier in the lowest tier that has one. isOldest reports that the run begins the chain.
func pickRun(chain []dataflow.FileRef, limit, fanIn int) (run []dataflow.FileRef, isOldest bool) {
	first := slices.IndexFunc(chain, func(f dataflow.FileRef) bool { return f.Level < 0 })
	if first < 0 || len(chain)-first <= limit {
		return nil, false
	}
	best, at, size := -1, 0, int64(0)
	for i, n := first, 0; i < len(chain); i++ {
		if chain[i].Level >= 0 { // after a rescale, another part's tables can follow epoch files
			n = 0
			continue
		}
		t := tier(chain[i].Length)
		if n > 0 && tier(chain[i-1].Length) == t {
			n++
		} else {
			n = 1
		}
		if n >= fanIn && (best < 0 || t < best) {
			best, at = t, i+1-fanIn
		}
	}
	// No tier has enough consecutive files, but the chain is twice too long. Take the run with the fewest bytes.
	if best < 0 && len(chain)-first > 2*limit {
		for i := first; i+fanIn <= len(chain); i++ {
			var sum int64
			for _, f := range chain[i : i+fanIn] {
				if f.Level >= 0 {
					sum = 1 << 62 // disqualifies a run that contains a table
				}
				sum += f.Length / int64(fanIn)
			}
			if sum < 1<<58 && (best < 0 || sum < size) {
				best, at, size = 0, i, sum
			}
		}
	}
	if best < 0 {
		return nil, false
	}
	return slices.Clone(chain[at : at+fanIn]), at == 0
}

// errHandingOver aborts a merge in a store that is about to be replaced.
var errHandingOver = errors.New("another store is about to take over")

// mergeRun merges run, replaces it in the chain, and reports whether it did. A failure is only logged, because the
// chain is correct without the merge.
func (s *Store) mergeRun(run []dataflow.FileRef, isOldest bool) bool {
	s.mu.Lock()
	w := s.newRunWriter(s.epoch)
	s.mu.Unlock()
	err := s.mergeInto(s.ctx, w, run, isOldest)
	if err != nil {
		w.abort()
		if s.ctx.Err() == nil && !errors.Is(err, errHandingOver) {
			s.opts.Log.Warn("epoch files not merged", "dir", s.opts.Dir, "error", err)
		}
		return false
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	at := slices.IndexFunc(s.chain, func(f dataflow.FileRef) bool { return sameFile(f, run[0]) })
	if s.closed || s.heldLocked() || at < 0 || at+len(run) > len(s.chain) ||
		!slices.EqualFunc(s.chain[at:at+len(run)], run, sameFile) {
		w.abort() // Hold or a rebase came in between
		return false
	}
	for _, f := range w.files {
		s.ownedFiles[f.Local] = struct{}{}
		s.written.MergeBytes += f.Length
	}
	s.written.Merges++
	s.chain = slices.Replace(s.chain, at, at+len(run), w.files...)
	return true
}

// sameFile reports whether two references have the same content, level and key groups, wherever they are stored.
func sameFile(a, b dataflow.FileRef) bool {
	return a.Epoch == b.Epoch && a.Seq == b.Seq && a.Length == b.Length && a.CRC32C == b.CRC32C &&
		a.Level == b.Level && a.Groups == b.Groups
}

// mergeInto merges files, which are ordered oldest first, into w and finishes it. With isOldest, there is nothing older
// to hide, so tombstones and drops are left out.
func (s *Store) mergeInto(ctx context.Context, w *runWriter, files []dataflow.FileRef, isOldest bool) error {
	readers := make([]*fileReader, len(files))
	for i, f := range files {
		r, err := s.openFile(ctx, f)
		if err != nil {
			return err
		}
		defer r.close()
		readers[i], r.order = r, i
		if !isOldest {
			for _, d := range r.drops {
				w.drops = append(w.drops, spi.Span{From: bytes.Clone(d.From), To: bytes.Clone(d.To)})
			}
		}
	}
	w.drops = normalizeSpans(w.drops)
	dropping := slices.DeleteFunc(slices.Clone(readers), func(r *fileReader) bool { return len(r.drops) == 0 })
	next := readerHeap(slices.DeleteFunc(readers, func(r *fileReader) bool { return !r.valid }))
	heap.Init(&next)
	var last []byte
	for n := 1; len(next) > 0; n++ {
		if n&127 == 0 {
			if ctx.Err() != nil {
				return context.Cause(ctx)
			} else if s.compactionPaused.Load() {
				return errHandingOver
			}
		}
		r := next[0]
		// The heap yields the newest version of a key first. A drop never hides rows of its own file, so the rows that
		// it covers must be left out here.
		if n == 1 || !bytes.Equal(r.key, last) {
			last = append(last[:0], r.key...)
			if !isDropped(dropping, r) && !(isOldest && r.value == nil) {
				if err := w.add(r.key, r.value); err != nil {
					return err
				}
			}
		}
		if err := r.advance(); err != nil {
			return err
		}
		if r.valid {
			heap.Fix(&next, 0)
		} else {
			heap.Pop(&next)
		}
	}
	_, err := w.finish()
	return err
}

// readerHeap is a min-heap of readers by current key. Among equal keys, the newest file comes first.
type readerHeap []*fileReader

func (h readerHeap) Len() int      { return len(h) }
func (h readerHeap) Swap(i, j int) { h[i], h[j] = h[j], h[i] }
func (h *readerHeap) Push(r any)   { *h = append(*h, r.(*fileReader)) }

func (h readerHeap) Less(i, j int) bool {
	c := bytes.Compare(h[i].key, h[j].key)
	return c < 0 || c == 0 && h[i].order > h[j].order
}

func (h *readerHeap) Pop() any {
	r := (*h)[len(*h)-1]
	*h = (*h)[:len(*h)-1]
	return r
}

// isDropped reports whether a drop in a newer file covers the current row of at. Successive calls must have ascending
// keys, because it discards the drops that it has passed.
func isDropped(files []*fileReader, at *fileReader) bool {
	key := at.key
	for _, r := range files {
		if r.order <= at.order {
			continue
		}
		for len(r.dropsAhead) > 0 && bytes.Compare(r.dropsAhead[0].To, key) <= 0 {
			r.dropsAhead = r.dropsAhead[1:]
		}
		if len(r.dropsAhead) > 0 && bytes.Compare(r.dropsAhead[0].From, key) <= 0 {
			return true
		}
	}
	return false
}

// A fileReader iterates over the rows and tombstones of a local sorted file, within the bounds of its FileRef.
type fileReader struct {
	r          *sstable.Reader
	it         sstable.Iterator
	order      int // its position among the inputs of a merge; 0 is the oldest
	started    bool
	valid      bool
	key        []byte
	value      []byte     // nil for a tombstone
	drops      []spi.Span // sorted and disjoint
	dropsAhead []spi.Span // the drops that isDropped has not passed yet
}

// openFile returns a reader that is positioned at the first row of a local file.
func (s *Store) openFile(ctx context.Context, f dataflow.FileRef) (*fileReader, error) {
	path := s.pathOf(f)
	backing := s.storage.lookup(&f)
	if backing != nil {
		path = backing.localPath()
	}
	if path == "" {
		return nil, fmt.Errorf("state: file %s is not on this disk", fileName(f))
	}
	file, err := s.fs.Open(path, vfs.SequentialReadsOption)
	if err != nil {
		return nil, fmt.Errorf("state: opening a file to merge: %w", err)
	}
	readable, err := sstable.NewSimpleReadable(file)
	if err != nil {
		file.Close()
		return nil, fmt.Errorf("state: opening %s: %w", path, err)
	}
	r, err := sstable.NewReader(ctx, readable, sstable.ReaderOptions{})
	if err != nil {
		readable.Close()
		return nil, fmt.Errorf("state: opening %s: %w", path, err)
	}
	fr := &fileReader{r: r}
	from, to := bounds(f)
	if err := fr.readDrops(ctx, from, to); err != nil {
		fr.close()
		return nil, fmt.Errorf("state: reading %s: %w", path, err)
	}
	if fr.it, err = r.NewIter(sstable.NoTransforms, from, to, sstable.AssertNoBlobHandles); err != nil {
		fr.close()
		return nil, fmt.Errorf("state: reading %s: %w", path, err)
	}
	if err := fr.advance(); err != nil {
		fr.close()
		return nil, fmt.Errorf("state: reading %s: %w", path, err)
	}
	return fr, nil
}

// readDrops loads the file's range tombstones, clipped to [from, to).
func (r *fileReader) readDrops(ctx context.Context, from, to []byte) error {
	drops, err := dropsOf(ctx, r.r)
	for i := range drops {
		drops[i] = intersectSpans(drops[i], spi.Span{From: from, To: to})
	}
	r.drops = normalizeSpans(drops)
	r.dropsAhead = r.drops
	return err
}

// advance moves to the next row.
func (r *fileReader) advance() error {
	step := r.it.Next
	if !r.started {
		step, r.started = r.it.First, true
	}
	kv := step()
	if kv == nil {
		r.valid = false
		return r.it.Error()
	}
	r.valid, r.key, r.value = true, kv.K.UserKey, nil
	switch kv.K.Kind() {
	case pebble.InternalKeyKindDelete:
		return nil
	case pebble.InternalKeyKindSet:
		v, _, err := kv.Value(nil)
		// An empty value must not look like a tombstone.
		if v == nil {
			v = []byte{}
		}
		r.value = v
		return err
	}
	return fmt.Errorf("row %x is of unknown kind %s", r.key, kv.K.Kind())
}

func (r *fileReader) close() {
	if r.it != nil {
		r.it.Close()
	}
	r.r.Close()
}
