package state

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"iter"
	"slices"
	"sync"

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
	ask := s.ask[:0]
	s.ask = nil // got may call Load
	defer func() { s.ask = ask[:0] }()
	for i, key := range keys {
		if f != nil && i%warmKeys == 0 {
			f.warm(probes[i:])
		}
		if f != nil && s.filtered(key) && !f.has(probes[i]) {
			if err := got(i, nil); err != nil {
				return err
			}
			continue
		}
		ask = append(ask, i)
	}
	if len(ask) == 0 {
		return nil
	}
	if f == nil {
		told, misses := got, int64(0)
		got = func(i int, row []byte) error {
			if row == nil {
				misses++
			}
			return told(i, row)
		}
		defer func() {
			if misses > 0 {
				s.missed(misses)
			}
		}()
	}
	return s.loadFrom(ask, keys, s.Sparse(len(ask)), f == nil, got)
}

// loadFrom reads rows with the cursors of the shelf, and one by one what those do not give.
func (s *Store) loadFrom(ask []int, keys [][]byte, sparse, doubt bool, got func(i int, row []byte) error) error {
	slices.SortFunc(ask, func(a, b int) int {
		c := bytes.Compare(keys[a], keys[b])
		if c != 0 {
			return c
		}
		return cmp.Compare(a, b)
	})
	if sparse {
		slices.Reverse(ask) // Pebble takes look-ups that go forward for a scan, and reads up to a MiB of a file ahead of each
	}
	done := 0
	if s.singly <= 0 && (len(ask) >= fewRows || s.Settled()) {
		var err error
		if done, err = s.loadSorted(ask, keys, doubt, got); err != nil {
			return err
		}
	}
	s.singly = max(0, s.singly-(len(ask)-done))
	for _, i := range ask[done:] { // as a rule none
		if err := s.get(keys[i], i, got); err != nil {
			return err
		}
	}
	return nil
}

// Sparse reports whether so many rows lie so far from each other, in files of this disk, that
// most blocks are not asked for.
func (s *Store) Sparse(rows int) bool {
	return rows >= fewRows && s.Settled() && s.fileBytes()/int64(rows) > 4*blockBytes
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

// fewRows is the number below which it does not matter how rows lie. They are got one by one while files are
// not here yet: an iterator reads a block of every file that has a row, a get only that of the newest.
const fewRows = 4

// Rows that change often lie in many files. When an iterator has twice read more than dearBytes for each of dearRows,
// the last of which had dearVersions, the next singlyRows are got one by one. Other rows would be slower so: a get
// has to find the index and the filter of each file again, which a small cache does not keep.
const (
	dearVersions = 4
	dearBytes    = 2 * blockBytes
	dearRows     = 32
	singlyRows   = 8192
)

// loadSorted reads rows in one pass and returns how many of ask it has done: all, or
// those before a read that failed or before it became too dear. doubt tells that absence is likely: the filters of
// level 6, where most rows are, are worth asking then.
func (s *Store) loadSorted(ask []int, keys [][]byte, doubt bool, got func(i int, row []byte) error) (done int, err error) {
	var it *cursor
	defer func() { s.shelf.put(it) }()
	for n, i := range ask {
		g := keyGroup(keys[i])
		if it == nil || !it.groups.Contains(g) {
			s.shelf.put(it)
			if it, err = s.shelf.take(g, doubt); err != nil {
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
		if it.dear() {
			s.singly = singlyRows
			return n + 1, nil
		}
	}
	return len(ask), nil
}

func (s *Store) get(key []byte, i int, got func(i int, row []byte) error) error {
	row, closer, err := s.db.Get(key)
	for try := 0; try < rereads && err != nil && !errors.Is(err, pebble.ErrNotFound); try++ {
		if err = s.readFailed(); err == nil {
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

// filtered reports whether the rows of key's state are in the filter.
func (s *Store) filtered(key []byte) bool {
	if len(key) < 4 {
		return false
	}
	_, state := dataflow.RowGroup(key)
	_, ok := s.panes[state]
	return ok
}

// rereads is how often a read is repeated that may have met a bad local copy: the
// second may still join another's attempt, begun before, to open the file.
const rereads = 2

// readFailed is asked after a failed read. It waits until every restored file has
// been compared with its checksum: the fault may have been a bad local copy, which
// has then been replaced. It returns nil if the read is worth repeating.
func (s *Store) readFailed() error {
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
		resume := s.unsure > 0 || s.mended.Load() // every row moves from, if a file can be bad
		s.mu.Unlock()
		err := s.scan(&from, to, resume, yield)
		for try := 0; try < rereads && resume && err != nil; try++ {
			if err = s.readFailed(); err == nil {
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

// Empty reports whether the store surely holds no row of the state in the group.
// False may mean that it did once, or that restored files were not looked at yet.
func (s *Store) Empty(state dataflow.StateID, group int) bool { return !s.present.has(state, group) }

// presence knows in which groups a state may have rows.
type presence struct {
	mu     sync.RWMutex
	states map[dataflow.StateID][]uint64 // bitmap of groups
	any    []uint64                      // groups in which any state may have rows
}

func bit(b []uint64, g int) bool { return g>>6 < len(b) && b[g>>6]&(1<<(g&63)) != 0 }

func setBit(b []uint64, g int) []uint64 {
	for g>>6 >= len(b) {
		b = append(b, 0)
	}
	b[g>>6] |= 1 << (g & 63)
	return b
}

func (p *presence) has(state dataflow.StateID, group int) bool {
	p.mu.RLock()
	defer p.mu.RUnlock()
	return bit(p.any, group) || bit(p.states[state], group)
}

// A place is a state in a group.
type place struct {
	state dataflow.StateID
	group int
}

// add says that there are rows at these places.
func (p *presence) add(places []place) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.states == nil {
		p.states = map[dataflow.StateID][]uint64{}
	}
	for _, x := range places {
		p.states[x.state] = setBit(p.states[x.state], x.group)
	}
}

// addAll says that any state may have rows in these groups.
func (p *presence) addAll(r dataflow.KeyGroups) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := r.From; g < r.To; g++ {
		p.any = setBit(p.any, g)
	}
}

// replace says that there are rows at these places only.
func (p *presence) replace(places []place) {
	states := map[dataflow.StateID][]uint64{}
	for _, x := range places {
		states[x.state] = setBit(states[x.state], x.group)
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.any, p.states = nil, states
}

// clear says that the groups are empty.
func (p *presence) clear(r dataflow.KeyGroups) {
	p.mu.Lock()
	defer p.mu.Unlock()
	for g := r.From; g < r.To; g++ {
		if g>>6 < len(p.any) {
			p.any[g>>6] &^= 1 << (g & 63)
		}
		for _, b := range p.states {
			if g>>6 < len(b) {
				b[g>>6] &^= 1 << (g & 63)
			}
		}
	}
}
