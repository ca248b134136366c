package kernel

import (
	"cmp"
	"errors"
	"math"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// SourceOptions says how a source stamps its rows. Times are microseconds.
type SourceOptions[T any] struct {
	// At returns the event time of a row; nil keeps the times that the reader gave.
	At func(T) time.Time
	// AtMany, unless it is nil or returns false, sets the times of rows in place of At.
	AtMany func(rows []T, times []int64) bool
	// Punctuation returns the time that no row after this one is older than, if it says so; with it
	// nothing else moves time.
	Punctuation func(T) (time.Time, bool)
	// Clock gives rows the time at which they are read, and lets time go on with the clock.
	Clock bool
	// Watermarks says whether the source keeps watermarks at all.
	Watermarks bool
	// Lag is how much older than the newest row of its split a row may be.
	Lag int64
	// Idle is how long a split may have nothing to give before time goes on without
	// it; 0 means for ever once it gave a row, and emptyIdle before.
	Idle int64
	// Ahead is how far ahead of the clock a row may be that moves time; a day if 0.
	Ahead int64
	// Aside tells that rows further ahead leave by a port of their own.
	Aside bool
	// Fill generates rows: dst[i] becomes row first+i×step of the whole. nil for
	// sources that read.
	Fill func(dst []T, first, step int64)
	// Rate is how many rows a second all subtasks may read; 0: no limit.
	Rate float64
	// Drift is how far a split may be ahead of the slowest source; 0: no limit.
	Drift int64
	// Follow is how long a split is dry before its watermark follows the clock; 0: it never does.
	Follow int64
	// KeepLag keeps the watermark of an idle split behind its newest row by Lag.
	KeepLag bool
	// Only tells whether a row may move time; nil: all may.
	Only func(T) bool
}

// emptyIdle is how long time waits by default for the first row of an empty split.
const emptyIdle = 60_000_000

// defaultAhead is how far ahead of the clock a row may be by default that moves time.
const defaultAhead = int64(24 * time.Hour / time.Microsecond)

// clockStep is how finely time follows the clock: each step is told to all that is behind.
const clockStep = 10_000

// source implements spi.SourceRunner.
type source[T any] struct {
	o      SourceOptions[T]
	splits []split
	out    int64 // least watermark last returned
	most   int64 // how far ahead of the clock a row may be
	ahead  int64 // rows that were further, since Watermark was last called
	aside  *Rows[T]
	order  []int // scratch of newestCounted

	steering spi.Steering
	byRows   int64 // the watermark that the rows would have given the first split while it was steered
	writerAt int64 // clock when a writer of that split last started

	// The clock by which splits are idle: processing time, but it never goes back.
	clock int64
	now   int64 // processing time of the last tick; 0 before the first
}

type split struct {
	id   string
	mark int64
	seen int64 // clock when it last had something to give
}

// NewSource returns the typed half of one source subtask.
func NewSource[T any](o SourceOptions[T]) spi.SourceRunner {
	return &source[T]{o: o, out: dataflow.MinTime, byRows: dataflow.MinTime, most: cmp.Or(o.Ahead, defaultAhead)}
}

// Unbounded lets rows move time however far ahead of the clock they are, unless the job
// asks for a bound: its clock is a made-up one.
func (s *source[T]) Unbounded() {
	if s.o.Ahead == 0 {
		s.most = math.MaxInt64
	}
}

// NewBatch implements spi.SourceRunner.
func (*source[T]) NewBatch(capacity int) spi.Batch { return NewRows[T](capacity) }

// Assign implements spi.SourceRunner. Splits that stay keep their watermark if it
// is ahead of the restored one.
func (s *source[T]) Assign(ids []string, marks []int64) {
	old := make(map[string]split, len(s.splits))
	for _, p := range s.splits {
		old[p.id] = p
	}
	s.splits = make([]split, len(ids))
	for i, id := range ids {
		p := split{id: id, mark: dataflow.MinTime, seen: s.clock}
		if i < len(marks) {
			p.mark = marks[i]
		}
		if o, ok := old[id]; ok {
			p.mark, p.seen = max(p.mark, o.mark), o.seen
		}
		if s.o.Clock {
			s.out = max(s.out, p.mark) // the clock may have been set back since
		}
		s.splits[i] = p
	}
}

// Stamp implements spi.SourceRunner.
func (s *source[T]) Stamp(n int, b spi.Batch, from int, now int64) error {
	rows := b.(*Rows[T])
	s.tick(now)
	s.splits[n].seen = s.clock
	newest := dataflow.MinTime
	times := rows.Meta.Times[from:]
	if s.o.Clock {
		at := max(now, s.out+1)
		for i := range times {
			times[i] = at
		}
		return nil
	}
	if values := rows.Values[from:]; s.o.At != nil && (s.o.AtMany == nil || !s.o.AtMany(values, times)) {
		for i := range values {
			t := s.o.At(values[i]).UnixMicro()
			times[i] = t
			newest = max(newest, t)
		}
	} else {
		for _, t := range times {
			newest = max(newest, t)
		}
	}
	if s.o.Punctuation != nil {
		s.punctuate(&s.splits[n], rows.Values[from:], now)
	}
	if s.o.Watermarks && newest > now && newest-now > s.most {
		newest = s.future(rows, from, now+s.most)
	}
	mark := &s.splits[n].mark
	if s.steering.On && n == 0 {
		mark = &s.byRows
	}
	if s.o.Only != nil && s.o.Punctuation == nil {
		newest = s.newestCounted(rows, from, *mark+s.o.Lag+1, newest)
	}
	// A watermark of w promises that no row of time w or less follows; rows of the
	// newest time less the lag still may.
	if s.o.Watermarks && s.o.Punctuation == nil && newest > dataflow.MinTime+s.o.Lag+1 {
		*mark = max(*mark, newest-s.o.Lag-1)
	}
	return nil
}

// punctuate lets time go on in a split as far as its rows say, if that is not too far ahead of the
// clock.
func (s *source[T]) punctuate(p *split, rows []T, now int64) {
	for _, row := range rows {
		if at, ok := s.o.Punctuation(row); ok && (at.UnixMicro() <= now || at.UnixMicro()-now <= s.most) && (s.o.Only == nil || s.o.Only(row)) {
			p.mark = max(p.mark, at.UnixMicro()-1)
		}
	}
}

// future counts rows [from, Len) that are later than limit, or takes them out, and
// returns the newest time of the others.
func (s *source[T]) future(rows *Rows[T], from int, limit int64) (newest int64) {
	newest = dataflow.MinTime
	kept := from
	for i := from; i < len(rows.Values); i++ {
		v, t := rows.Values[i], rows.Meta.Times[i]
		if t > limit {
			s.ahead++
			if s.o.Aside {
				if s.aside == nil {
					s.aside = NewRows[T](0)
				}
				s.aside.Add(v, t)
				continue
			}
		} else {
			newest = max(newest, t)
		}
		rows.Values[kept], rows.Meta.Times[kept] = v, t
		kept++
	}
	rows.Truncate(kept)
	return newest
}

// Steer implements spi.Steerable.
func (s *source[T]) Steer(to spi.Steering) {
	if to.Writers > s.steering.Writers {
		s.writerAt = s.clock
	}
	s.steering = to
	if !to.On {
		to.Watermark = s.byRows
	}
	if p := &s.splits[0]; to.Watermark > p.mark {
		p.mark, p.seen = to.Watermark, s.clock
	}
}

// Mark implements spi.SourceRunner.
func (s *source[T]) Mark(n int) int64 { return s.splits[n].mark }

// Lag implements spi.SourceRunner.
func (s *source[T]) Lag() (lag int64, ok bool) { return s.o.Lag, s.o.Watermarks }

// Rate implements spi.Limited.
func (s *source[T]) Rate() float64 { return s.o.Rate }

// Drift implements spi.Limited.
func (s *source[T]) Drift() int64 { return s.o.Drift }

// Watermark implements spi.SourceRunner. A source without watermarks is always idle,
// so that it does not hold back others.
func (s *source[T]) Watermark(now int64, supply []spi.Supply) spi.EventTime {
	s.tick(now)
	t := spi.EventTime{Low: s.out, High: s.out, Idle: true, Last: -1, Ahead: s.ahead}
	if s.ahead = 0; s.aside != nil {
		t.Aside, s.aside = s.aside, nil
	}
	if !s.o.Watermarks {
		return t
	}
	if s.o.Clock {
		s.out = max(s.out, now-now%clockStep-1)
		for i := range s.splits {
			s.splits[i].mark = s.out
		}
		t.Low, t.High, t.Idle = s.out, s.out, false
		return t
	}
	if s.o.Follow > 0 {
		s.follow(&t, now, supply)
		return t
	}
	least := dataflow.MaxTime
	for i := range s.splits {
		p := &s.splits[i]
		t.High = max(t.High, p.mark)
		if i >= len(supply) || supply[i] == spi.Waiting {
			p.seen = s.clock
		} else if supply[i] == spi.Over {
			continue
		} else if s.idle(p) {
			t.High = max(t.High, s.settled(p))
			continue
		}
		if t.Idle || p.mark < least {
			least, t.Last = p.mark, i
		}
		t.Idle = false
	}
	if !t.Idle {
		s.out = max(s.out, least)
		t.Low = s.out
	}
	return t
}

// idle tells whether time goes on without a dry split.
func (s *source[T]) idle(p *split) bool {
	after := s.o.Idle
	steered := s.steering.On && p == &s.splits[0]
	if steered && (s.steering.Idle || s.steering.NoTimeout) {
		return s.steering.Idle
	}
	if after == 0 && p.mark == dataflow.MinTime && !steered {
		after = emptyIdle
	}
	return after > 0 && s.clock-p.seen >= after
}

// IdleTimeout implements spi.IdleTimer.
func (s *source[T]) IdleTimeout(supply []spi.Supply) int64 {
	timeout := max(s.o.Idle, s.o.Follow)
	if s.steering.On && !s.steering.Idle {
		// A writer without a timeout waits emptyIdle for an empty split. Any other gets that long to report its watermark.
		return max(timeout, s.writerAt+s.steering.WriterTimeout+emptyIdle)
	}
	for i, p := range s.splits {
		if p.mark == dataflow.MinTime && i < len(supply) && supply[i] != spi.Over {
			return cmp.Or(timeout, emptyIdle)
		}
	}
	return timeout
}

// settled returns where an idle split lets time go: when it was silent for as long as its
// rows may be out of order, none comes any more that is older than its newest.
func (s *source[T]) settled(p *split) int64 {
	if p.mark == dataflow.MinTime || s.o.Idle < s.o.Lag || s.o.Punctuation != nil || s.o.KeepLag {
		return p.mark
	}
	return p.mark + 1 + s.o.Lag
}

func (s *source[T]) tick(now int64) {
	if s.now != 0 && now > s.now {
		s.clock += now - s.now
	}
	s.now = now
}

var errNoGenerator = errors.New("stream: rows were to be generated, but the source has no generator: declare it with gen.Sequence")

// Generate implements spi.SourceRunner. Row i of split k is row i×total+k of the
// whole.
func (s *source[T]) Generate(b spi.Batch, k, total int, at int64, n int) error {
	if s.o.Fill == nil {
		return errNoGenerator
	}
	rows := b.(*Rows[T])
	first := len(rows.Values)
	rows.Extend(n)
	s.o.Fill(rows.Values[first:], at*int64(total)+int64(k), int64(total))
	return nil
}
