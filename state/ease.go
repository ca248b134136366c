package state

import (
	"context"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// Around a handover every store of a job has its files to put in order at once, on processors that rows need
// more than ever, for none of their state is in memory. That is seconds of work for each GiB, which nobody
// waits for while the subtasks keep up. A store that is at ease does it with rests.
const (
	easeRun = time.Millisecond // of work, before a rest

	easeFor       = time.Minute          // in which memory has filled, as a rule
	easeSubLevels = 2 * compactSubLevels // sorted runs that may be added meanwhile: each makes every read dearer
)

// A rest lasts so many times as long as the work before it: least, and up to most while threads wait for a processor.
type rest struct{ least, most time.Duration }

var (
	easeRest  = rest{7, 31}
	aheadRest = rest{1, 5} // where the handover waits for the work
)

// lookEvery is how often a rest asks whether they still do.
const lookEvery = 2 * time.Millisecond

// How long work goes on that a handover waits for, and could do without. Together it is well within the
// minute that a head start has to be ready.
const (
	foldFor = 14 * time.Second // each file that is left makes every read dearer, for a minute
	warmFor = 4 * time.Second  // three times
)

// inTime returns what tells whether so much time is not over yet.
func (s *Store) inTime(d time.Duration) func() bool {
	until := s.opts.Clock.Monotonic() + d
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

// Hurry ends the ease: rows would be faster with the work done. Those of a store that is held would not live to see it.
// Any goroutine.
func (s *Store) Hurry() {
	if !s.Held() {
		s.ease.Store(nil)
	}
}

func (s *Store) atEase() bool {
	e := s.ease.Load()
	return s.ahead.Load() || e != nil && s.opts.Clock.Monotonic() < e.until
}

// The first rows behind a handover have no time to spare. A store of lingerBytes or more that was left lets them come before it gives back
// its blocks and files.
const (
	lingerFor   = time.Second
	lingerBytes = 16 << 20
)

func (s *Store) linger() {
	if s.Held() && !s.opts.NoBackground && s.fileBytes() >= lingerBytes {
		_ = clock.Sleep(context.Background(), s.opts.Clock, lingerFor) // nothing ends it
	}
}

// tendEase is called after each epoch. s.write is held.
func (s *Store) tendEase() {
	switch e := s.ease.Load(); {
	case e == nil || s.Held():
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
	c := p.s.opts.Clock
	switch ran := c.Monotonic() - p.since; {
	case p.since == 0:
	case ran < easeRun:
		return
	default:
		p.rest(min(ran, 4*easeRun))
	}
	p.since = c.Monotonic()
}

// rest ends early where the store is closed, which the work then finds.
func (p *pace) rest(ran time.Duration) {
	c, r, crowded := p.s.opts.Clock, easeRest, p.s.opts.Shared.opts.Crowded
	if p.s.ahead.Load() {
		r = aheadRest
	}
	until := c.Monotonic() + r.most*ran
	err := clock.Sleep(p.s.ctx, c, r.least*ran)
	for err == nil && c.Monotonic() < until && crowded() {
		err = clock.Sleep(p.s.ctx, c, lookEvery)
	}
}
