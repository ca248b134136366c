package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"

	"github.com/cockroachdb/pebble/v2"

	"github.com/weirstream/weir/dataflow"
)

// This file has the store's read path. Load reads a batch of rows by key, and Scan reads a range. Both run on the
// subtask's turn, and see every epoch whose WriteEpoch has returned.
//
// Load tries the cheapest way first:
//   - The absence filter rules out keys that were never written, without touching Pebble.
//   - The other keys are sorted, and read with a reused iterator (see cursor.go).
//   - Point gets read what remains if the iterator has failed or has proved too costly.
//
// Invariant: a corrupt local file does not fail a read while the checkpoint store has a good copy. Restored files are
// used before their checksums are verified, and Pebble checks each block that it reads. A failed read therefore waits
// for the verification, which replaces bad copies, and is then retried. The caller still gets each row only once.

// Load reads the rows of keys. probes[i] is the dataflow.FilterHash of keys[i]. Load calls got once for each key, in
// any order, with a nil row if it is absent. The row is valid only during that call. An error from got ends Load and is
// returned unchanged. Any other error means that the attempt must fail.
func (s *Store) Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error {
	if err := s.Err(); err != nil {
		return err
	}
	f := s.filter.Load()
	indexes := s.loadBuffer[:0] // of the keys that Pebble must be asked for
	s.loadBuffer = nil          // got may call Load, which must not reuse the buffer
	defer func() { s.loadBuffer = indexes[:0] }()
	for i, key := range keys {
		if f != nil && i%prefetchKeys == 0 {
			f.prefetch(probes[i:])
		}
		if f != nil && s.isFiltered(key) && !f.has(probes[i]) {
			if err := got(i, nil); err != nil {
				return err
			}
			continue
		}
		indexes = append(indexes, i)
	}
	if len(indexes) == 0 {
		return nil
	}
	// There is no filter after a restore. The number of misses decides when it pays to build one.
	if f == nil {
		report, misses := got, int64(0)
		got = func(i int, row []byte) error {
			if row == nil {
				misses++
			}
			return report(i, row)
		}
		defer func() {
			if misses > 0 {
				s.recordMisses(misses)
			}
		}()
	}
	return s.loadFromPebble(indexes, keys, f == nil, got)
}

// loadFromPebble reads keys[i] for each i in indexes. useL6Filters makes Pebble consult the Bloom filters of its last
// level too, which pays only if absent keys are likely.
func (s *Store) loadFromPebble(
	indexes []int, keys [][]byte, useL6Filters bool, got func(i int, row []byte) error,
) error {
	slices.SortFunc(indexes, func(a, b int) int { return cmp.Or(bytes.Compare(keys[a], keys[b]), cmp.Compare(a, b)) })
	if s.Sparse(len(indexes)) {
		// Pebble takes ascending lookups for a scan, and reads up to 1 MiB ahead of each.
		slices.Reverse(indexes)
	}
	done := 0
	if s.pointGetsLeft <= 0 && (len(indexes) >= smallLoadRows || s.Settled()) {
		var err error
		if done, err = s.loadWithCursors(indexes, keys, useL6Filters, got); err != nil {
			return err
		}
	}
	s.pointGetsLeft = max(0, s.pointGetsLeft-(len(indexes)-done))
	for _, i := range indexes[done:] { // usually none
		if err := s.get(keys[i], i, got); err != nil {
			return err
		}
	}
	return nil
}

// Sparse reports whether a load of that many rows would skip most blocks of the store's files. It is false for very few
// rows, and while files are still being downloaded.
func (s *Store) Sparse(rows int) bool {
	return rows >= smallLoadRows && s.Settled() && s.fileBytes()/int64(rows) > 4*blockBytes
}

// fileBytes returns the size of the chain's files, including their rows of other key groups.
func (s *Store) fileBytes() (all int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.chain {
		all += s.chain[i].Length
	}
	return all
}

// A load of fewer than smallLoadRows rows is never sparse, and uses point gets while files are still being downloaded.
// An iterator reads a block from every file that has the key, while a get stops at the newest one.
const smallLoadRows = 4

// Rows that change often have versions in many files, all of which an iterator reads. The cost is therefore sampled
// every costSampleRows rows. A sample is costly if it read more than costlyBytesPerRow for each row, and its last row
// had at least costlyVersions versions. After two costly samples in a row, the next pointGetRows rows are read with
// point gets. For other rows, gets are slower: each must find the index and filter of every file again, which a small
// block cache does not keep.
const (
	costlyVersions    = 4
	costlyBytesPerRow = 2 * blockBytes
	costSampleRows    = 32
	pointGetRows      = 8192
)

// loadWithCursors reads rows with cached iterators, and returns how many of indexes it has done. It stops early if the
// iterator becomes too costly or fails. It does not return such a failure, because get repeats the read and handles it.
func (s *Store) loadWithCursors(
	indexes []int, keys [][]byte, useL6Filters bool, got func(i int, row []byte) error,
) (done int, err error) {
	var it *cursor
	defer func() { s.cursors.put(it) }()
	for n, i := range indexes {
		g := keyGroup(keys[i])
		if it == nil || !it.groups.Contains(g) {
			s.cursors.put(it)
			if it, err = s.cursors.take(g, useL6Filters); err != nil {
				return n, nil
			}
		}
		var row []byte
		if it.SeekPrefixGE(keys[i]) && bytes.Equal(it.Key(), keys[i]) {
			// A row with an empty value must not look absent.
			if row, err = it.ValueAndErr(); row == nil {
				row = []byte{}
			}
		}
		if err != nil || it.Error() != nil {
			return n, nil
		}
		if err := got(i, row); err != nil {
			return n, err
		}
		if it.tooCostly() {
			s.pointGetsLeft = pointGetRows
			return n + 1, nil
		}
	}
	return len(indexes), nil
}

// get reads one row with a point get, and passes it to got with the index i.
func (s *Store) get(key []byte, i int, got func(i int, row []byte) error) error {
	row, closer, err := s.db.Get(key)
	for try := 0; try < readRetries && err != nil && !errors.Is(err, pebble.ErrNotFound); try++ {
		if err = s.awaitVerification(); err == nil {
			row, closer, err = s.db.Get(key)
		}
	}
	switch {
	case errors.Is(err, pebble.ErrNotFound):
		return got(i, nil)
	case err != nil:
		return s.readError("reading a row", err)
	}
	if row == nil {
		row = []byte{}
	}
	err = got(i, row)
	if cerr := closer.Close(); err == nil && cerr != nil {
		err = s.readError("reading a row", cerr)
	}
	return err
}

// isFiltered reports whether the absence filter covers the key. It covers only the states in Options.Infos.
func (s *Store) isFiltered(key []byte) bool {
	if len(key) < 4 {
		return false
	}
	_, state := dataflow.RowGroup(key)
	_, ok := s.hasPanes[state]
	return ok
}

// readRetries is how often a read is retried that may have hit a bad local copy. One retry is not enough: it may still
// join another goroutine's attempt to open the file, which began before the copy was replaced.
const readRetries = 2

// awaitVerification is called after a failed read. It waits until every restored file is verified, and so until any bad
// local copy is replaced. It returns nil if the read should be retried.
func (s *Store) awaitVerification() error {
	select {
	case <-s.Local():
		return s.Err()
	case <-s.ctx.Done():
		return ErrClosed
	}
}

// readError converts an error of Pebble into the one that the caller gets.
func (s *Store) readError(doing string, err error) error {
	if errors.Is(err, pebble.ErrCancelledCompaction) { // what files return once the store is closed
		return ErrClosed
	}
	if errors.Is(err, ErrClosed) || errors.As(err, new(*CorruptError)) {
		return err
	}
	return fmt.Errorf("state: %s in %s: %w", doing, s.opts.Dir, err)
}

// Scan yields the rows in [from, to) in key order. A nil to means no upper bound. The slices are valid until the next
// row. An error ends the sequence, and ScanErr then returns it. Rows that are ingested after the loop has started are
// not seen.
func (s *Store) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		s.scanErr = s.Err()
		if s.scanErr != nil {
			return
		}
		s.mu.Lock()
		// A retry must continue behind the last row that was yielded. Tracking that costs an allocation for each row,
		// so it is done only if a file may be bad.
		resume := s.unverified > 0 || s.replacedBadCopy.Load()
		s.mu.Unlock()
		err := s.scan(&from, to, resume, yield)
		for try := 0; try < readRetries && resume && err != nil; try++ {
			if err = s.awaitVerification(); err == nil {
				err = s.scan(&from, to, resume, yield)
			}
		}
		if err != nil {
			s.scanErr = s.readError("scanning", err)
		}
	}
}

// scan yields the rows in [*from, to). With resume, it advances *from past each row that it yields.
func (s *Store) scan(from *[]byte, to []byte, resume bool, yield func(key, row []byte) bool) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: *from, UpperBound: to})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		row, err := it.ValueAndErr()
		if err != nil {
			break // it.Close returns the same error
		}
		if row == nil {
			row = []byte{}
		}
		if resume {
			*from = append(append(make([]byte, 0, len(it.Key())+1), it.Key()...), 0)
		}
		if !yield(it.Key(), row) {
			break
		}
	}
	return it.Close()
}

// ScanErr returns the error of the last Scan.
func (s *Store) ScanErr() error { return s.scanErr }
