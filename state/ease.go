package state

import (
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Around a handover every store of a job has its files to put in order at once, on processors that rows need
// more than ever, for none of their state is in memory. That is seconds of work for each GiB, which nobody
// waits for while the subtasks keep up. A store that is at ease does it with rests.
const (
	easeRun   = time.Millisecond // of work, before a rest
	easeRest  = 7                // times as long
	aheadRest = 3                // where the handover waits for the work

	easeFor       = time.Minute          // in which memory has filled, as a rule
	easeSubLevels = 2 * compactSubLevels // sorted runs that may be added meanwhile: each makes every read dearer
)

// aheadFor is how long each kind of work goes on that a handover waits for, and could do without.
const aheadFor = 5 * time.Second

// inTime returns what tells whether that time is not over yet.
func (s *Store) inTime() func() bool {
	until := s.opts.Clock.Monotonic() + aheadFor
	return func() bool { return s.opts.Clock.Monotonic() < until }
}

// An ease lasts until either is passed.
type ease struct {
	until     time.Duration // monotonic
	subLevels int           // 0 until the next epoch; guarded by Store.write
}

// Ahead says whether the store is opened before any row waits for it. It then takes its time
// to make the reads of those rows cheap, and is at ease when they come. Any goroutine.
func (s *Store) Ahead(on bool) {
	s.ahead.Store(on)
	s.beginEase()
}

func (s *Store) beginEase() { s.ease.Store(&ease{until: s.opts.Clock.Monotonic() + easeFor}) }

// Hurry ends the ease: rows would be faster with the work done. Any goroutine.
func (s *Store) Hurry() { s.ease.Store(nil) }

func (s *Store) atEase() bool {
	e := s.ease.Load()
	return s.ahead.Load() || e != nil && s.opts.Clock.Monotonic() < e.until
}

// tendEase is called after each epoch. s.write is held.
func (s *Store) tendEase() {
	switch e := s.ease.Load(); {
	case e == nil:
	case e.subLevels == 0:
		e.subLevels = s.SubLevels() + easeSubLevels
	case !s.atEase() || s.SubLevels() > e.subLevels:
		s.ease.CompareAndSwap(e, nil)
	}
}

// A pace is that of one goroutine's work for a store.
type pace struct {
	s     *Store
	since time.Duration // it works; 0: it was not at ease
}

// step is called every 100 µs of the work or so, and rests when that is due.
func (p *pace) step() {
	if !p.s.atEase() || p.s.opts.NoBackground {
		p.since = 0
		return
	}
	c, rest := p.s.opts.Clock, time.Duration(easeRest)
	if p.s.ahead.Load() {
		rest = aheadRest
	}
	switch ran := c.Monotonic() - p.since; {
	case p.since == 0:
	case ran < easeRun:
		return
	default:
		_ = clock.Sleep(p.s.ctx, c, rest*min(ran, 4*easeRun)) // the work finds the store closed
	}
	p.since = c.Monotonic()
}
