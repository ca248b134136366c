package state

import (
	"hash/maphash"
	"sync"
	"sync/atomic"
	"time"

	"github.com/cockroachdb/pebble/v2"
)

// A store that is at ease gains a sorted run with every epoch, and a look-up asks each of them: forty cost as much as
// reading the row. But hardly a row that is loaded lies in one. So it keeps its past, the files as they were when the
// ease began, and a filter of the keys that were written since. All other rows are read there.
type past struct {
	shelf     shelf
	since     *filter
	seed      maphash.Seed
	subLevels int          // that it has
	until     atomic.Int64 // monotonic; files that were compacted meanwhile stay on disk for so long

	hashes []uint64 // not in since yet; guarded by Store.write

	mu   sync.Mutex
	root *pebble.Iterator // of which cursors are clones; nil: it is over
}

const (
	pastFirst = 64 << 10 // keys that the filter has room for at first
	pastKeys  = 1 << 20  // with more, in 2 MiB, it is over
)

// tendPast is called before an epoch is written, and returns the past that is to hear of its keys, if there is one.
// drops tells that the epoch has some. s.write is held.
func (s *Store) tendPast(drops bool) *past {
	p, wanted := s.past.Load(), s.loaded.Swap(false) && s.atEase()
	if p == nil && !wanted {
		return nil
	}
	subLevels := s.SubLevels()
	if p != nil && (drops || subLevels <= p.subLevels) { // compactions have caught up
		s.endPast()
		p = nil
	}
	if drops || !wanted {
		return p
	}
	until := int64(s.opts.Clock.Monotonic() + easeFor)
	if p != nil {
		p.until.Store(until)
		return p
	}
	root, err := s.db.NewIter(nil)
	if err != nil {
		return nil
	}
	p = &past{since: newFilter(pastFirst), seed: maphash.MakeSeed(), subLevels: subLevels, root: root}
	p.until.Store(until)
	p.shelf.open, p.shelf.seams = p.clone, s.shelf.sides()
	s.past.Store(p)
	return p
}

// agePast ends one that is kept for long enough. Any goroutine.
func (s *Store) agePast() {
	p := s.past.Load()
	if p != nil && s.opts.Clock.Monotonic() >= time.Duration(p.until.Load()) {
		s.end(p)
	}
}

// endPast lets all rows be read where they are now. Any goroutine.
func (s *Store) endPast() {
	p := s.past.Load()
	if p != nil {
		s.end(p)
	}
}

// end lets go of its files before the store forgets it, which is not closed before they are.
func (s *Store) end(p *past) {
	p.mu.Lock()
	if p.root != nil {
		_ = p.root.Close() // it has read nothing
		p.root = nil
	}
	p.mu.Unlock()
	p.shelf.clear()
	s.past.CompareAndSwap(p, nil)
}

func (p *past) clone(o *pebble.IterOptions) (*pebble.Iterator, error) {
	p.mu.Lock()
	defer p.mu.Unlock()
	if p.root == nil {
		return nil, ErrClosed
	}
	return p.root.Clone(pebble.CloneOptions{IterOptions: o})
}

// note tells p of a key that is written or deleted, and returns it unless that was one too many. s.write is held.
func (s *Store) note(p *past, key []byte) *past {
	p.hashes = append(p.hashes, maphash.Bytes(p.seed, key))
	if len(p.hashes) < hashBatch {
		return p
	}
	return s.noted(p)
}

// noted is called behind the last key of an epoch, before its rows are visible.
func (s *Store) noted(p *past) *past {
	p.since.add(p.hashes)
	p.hashes = p.hashes[:0]
	keys, _ := p.since.stats()
	if keys > pastKeys {
		s.end(p)
		return nil
	}
	return p
}

// divide puts those of ask first whose rows are as they were, and returns how many they are.
func (p *past) divide(ask []int, keys [][]byte) (same int) {
	for n, i := range ask {
		if !p.since.has(maphash.Bytes(p.seed, keys[i])) {
			ask[same], ask[n] = i, ask[same]
			same++
		}
	}
	return same
}
