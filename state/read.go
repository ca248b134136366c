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

// Load reads the rows keys[i], whose filter hashes are probes[i]
// (dataflow.FilterHash). got is called once for each, in any order, with nil for
// rows that are absent; row is valid during the call only. An error of got ends
// Load and is returned as it is. Any other error means that the attempt must fail.
func (s *Store) Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error {
	if err := s.Err(); err != nil {
		return err
	}
	f := s.filter.Load()
	indexes := s.loadBuffer[:0]
	s.loadBuffer = nil // got may call Load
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

// loadFromPebble reads rows with the cursors of the shelf, and one by one what those do not give.
func (s *Store) loadFromPebble(indexes []int, keys [][]byte, useL6Filters bool, got func(i int, row []byte) error) error {
	slices.SortFunc(indexes, func(a, b int) int { return cmp.Or(bytes.Compare(keys[a], keys[b]), cmp.Compare(a, b)) })
	if s.Sparse(len(indexes)) {
		slices.Reverse(indexes) // Pebble takes look-ups that go forward for a scan, and reads up to a MiB of a file ahead of each
	}
	done := 0
	if s.pointGetsLeft <= 0 && (len(indexes) >= smallLoadRows || s.Settled()) {
		var err error
		if done, err = s.loadWithCursors(indexes, keys, useL6Filters, got); err != nil {
			return err
		}
	}
	s.pointGetsLeft = max(0, s.pointGetsLeft-(len(indexes)-done))
	for _, i := range indexes[done:] { // as a rule none
		if err := s.get(keys[i], i, got); err != nil {
			return err
		}
	}
	return nil
}

// Sparse reports whether so many rows lie so far from each other, in files of this disk, that
// most blocks are not asked for.
func (s *Store) Sparse(rows int) bool {
	return rows >= smallLoadRows && s.Settled() && s.fileBytes()/int64(rows) > 4*blockBytes
}

// fileBytes returns the size of the files that the chain names, with the rows of other key groups.
func (s *Store) fileBytes() (all int64) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for i := range s.chain {
		all += s.chain[i].Length
	}
	return all
}

// smallLoadRows is the number below which it does not matter how rows lie. They are got one by one while files are
// not here yet: an iterator reads a block of every file that has a row, a get only that of the newest.
const smallLoadRows = 4

// Rows that change often lie in many files. When an iterator has twice read more than dearBytes for each of dearRows,
// the last of which had dearVersions, the next singlyRows are got one by one. Other rows would be slower so: a get
// has to find the index and the filter of each file again, which a small cache does not keep.
const (
	costlyVersions    = 4
	costlyBytesPerRow = 2 * blockBytes
	costSampleRows    = 32
	pointGetRows      = 8192
)

// loadWithCursors reads rows in one pass and returns how many of ask it has done: all, or
// those before a read that failed or before it became too dear. doubt tells that absence is likely: the filters of
// level 6, where most rows are, are worth asking then.
func (s *Store) loadWithCursors(indexes []int, keys [][]byte, useL6Filters bool, got func(i int, row []byte) error) (done int, err error) {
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

// isFiltered reports whether the rows of key's state are in the filter.
func (s *Store) isFiltered(key []byte) bool {
	if len(key) < 4 {
		return false
	}
	_, state := dataflow.RowGroup(key)
	_, ok := s.hasPanes[state]
	return ok
}

// readRetries is how often a read is repeated that may have met a bad local copy: the
// second may still join another's attempt, begun before, to open the file.
const readRetries = 2

// awaitVerification is asked after a failed read. It waits until every restored file has
// been compared with its checksum: the fault may have been a bad local copy, which
// has then been replaced. It returns nil if the read is worth repeating.
func (s *Store) awaitVerification() error {
	select {
	case <-s.Local():
		return s.Err()
	case <-s.ctx.Done():
		return ErrClosed
	}
}

func (s *Store) readError(doing string, err error) error {
	if errors.Is(err, pebble.ErrCancelledCompaction) { // what files answer when the store is closed
		return ErrClosed
	}
	if errors.Is(err, ErrClosed) || errors.As(err, new(*CorruptError)) {
		return err
	}
	return fmt.Errorf("state: %s in %s: %w", doing, s.opts.Dir, err)
}

// Scan yields the rows in [from, to), sorted; a nil to means no bound. Slices are
// valid until the next row. An error ends the sequence and is what ScanErr then
// returns. Rows ingested after the start of the loop are not seen.
func (s *Store) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	return func(yield func(key, row []byte) bool) {
		s.scanErr = s.Err()
		if s.scanErr != nil {
			return
		}
		s.mu.Lock()
		resume := s.unverified > 0 || s.replacedBadCopy.Load() // every row moves from, if a file can be bad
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

// scan yields the rows in [*from, to). With resume it moves from behind each.
func (s *Store) scan(from *[]byte, to []byte, resume bool, yield func(key, row []byte) bool) error {
	it, err := s.db.NewIter(&pebble.IterOptions{LowerBound: *from, UpperBound: to})
	if err != nil {
		return err
	}
	for ok := it.First(); ok; ok = it.Next() {
		row, err := it.ValueAndErr()
		if err != nil {
			break // Close returns it, too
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
