package kernel

import (
	"cmp"
	"math"
	"sort"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// Session windows are actors: a key's open sessions are its state, and a timer
// stands at the next end.

// Sessions is the state of a key of a session-window operator.
type Sessions[Acc any] struct {
	Open []SessionWindow[Acc] // by start; no two overlap or touch
}

// A SessionWindow is one session of a key. Times are microseconds.
type SessionWindow[Acc any] struct {
	Start, End int64
	Fired      bool // its result was emitted
	News       int  // rows since the last result, where there are early ones
	Acc        Acc
}

const sessionTimer = "session"

// A sessionList has the layout of a Sessions. Only the functions of accType change it.
type sessionList struct {
	base   unsafe.Pointer
	len, _ int
}

// A session has the layout of a SessionWindow up to its accumulator.
type session struct {
	Start, End int64
	Fired      bool
	News       int
}

// keyedWindows is the code of the actors whose state is a Sessions.
type keyedWindows struct {
	WindowSpec
	size, offset uintptr // of a SessionWindow, and of the accumulator in it
}

// newKeyedWindows makes the runner of session windows, cumulative windows or windows of rows.
func newKeyedWindows(spec WindowSpec, sides *Sides) spi.Runner {
	window := spec.sessions.Field(0).Type.Elem()
	x := &keyedWindows{spec, window.Size(), offsetOf(window, "Acc")}
	add, fire := (*keyedWindows).addToSession, (*keyedWindows).fireSessions
	switch {
	case spec.Step > 0:
		add, fire = (*keyedWindows).addToStep, (*keyedWindows).fireSteps
	case spec.Rows > 0:
		add, fire = (*keyedWindows).addToRows, (*keyedWindows).fireRest
	}
	call := func(s unsafe.Pointer, r *Run, e unsafe.Pointer) { add(x, (*sessionList)(s), r, e) }
	return NewActors(ActorSpec{
		State: spec.sessions, Out: spec.Out, Init: zeroInit(spec.sessions), Loaded: x.loaded,
		Inputs: []ActorInput{{Keys: spec.Keys, Call: call}},
		Timer:  func(s unsafe.Pointer, r *Run, _ string, at int64) { fire(x, (*sessionList)(s), r, at) },
	}, sides)
}

func (x *keyedWindows) loaded(state unsafe.Pointer) {
	s := (*sessionList)(state)
	for i := 0; x.Loaded != nil && i < s.len; i++ {
		x.Loaded(x.accOf(x.at(s, i)))
	}
}

func (x *keyedWindows) at(s *sessionList, i int) *session {
	if uint(i) >= uint(s.len) {
		panic("stream: the index of a session window is out of range")
	}
	return (*session)(array{s.base, x.size}.at(i))
}

func (x *keyedWindows) accOf(w *session) unsafe.Pointer {
	return unsafe.Add(unsafe.Pointer(w), x.offset)
}

// open returns the index of the window with the times of w. It inserts w if there is none.
func (x *keyedWindows) open(s *sessionList, w session) int {
	i, found := sort.Find(s.len, func(i int) int {
		o := x.at(s, i)
		return cmp.Or(cmp.Compare(w.Start, o.Start), cmp.Compare(w.End, o.End))
	})
	if !found {
		x.insertSession(s, i)
		*x.at(s, i) = w
	}
	return i
}

// plusLate returns the watermark at which a window that ends at t takes no more
// rows.
func (s *WindowSpec) plusLate(t int64) int64 {
	if t > math.MaxInt64-s.Late {
		return math.MaxInt64
	}
	return t + s.Late
}

// addToSession adds a row to the sessions of its key, merging those that it joins.
func (x *keyedWindows) addToSession(s *sessionList, r *Run, e unsafe.Pointer) {
	wm := r.Watermark()
	w := session{Start: r.Now, End: r.Now + x.Gap}
	from := s.len
	for i := range s.len {
		if o := x.at(s, i); o.Start <= w.End && w.Start <= o.End {
			from = i
			break
		}
	}
	to := from
	for to < s.len && x.at(s, to).Start <= w.End && w.Start <= x.at(s, to).End {
		to++
	}
	if from < to {
		w.Start, w.End = min(w.Start, x.at(s, from).Start), max(w.End, x.at(s, to-1).End)
	}
	if x.plusLate(w.End) <= wm {
		x.lateForAll(s, r, e)
		return
	}
	if from < to {
		first := x.at(s, from)
		first.Start, first.End, first.Fired = w.Start, w.End, false
		for i := from + 1; i < to; i++ {
			x.merge(x.accOf(first), x.accOf(x.at(s, i)))
			first.News += x.at(s, i).News
		}
		if from+1 < to {
			x.deleteSessions(s, from+1, to)
		}
	} else {
		from = x.open(s, w)
	}
	x.add(x.accOf(x.at(s, from)), e)
	if x.Early > 0 || x.News > 0 {
		x.at(s, from).News++
	}
	if w.End <= wm || x.News > 0 && x.at(s, from).News >= x.News {
		x.emitSession(x.at(s, from), r, w.End > wm)
	}
	x.setSessionTimer(s, r)
}

// lateForAll handles a row that came after its window had closed.
func (x *keyedWindows) lateForAll(s *sessionList, r *Run, e unsafe.Pointer) {
	x.tooLate(r.host, r.Sides, e, r.Watermark())
	if s.len == 0 {
		r.Clear() // the key was made for this row
	}
}

func (x *keyedWindows) emitSession(w *session, r *Run, early bool) {
	x.emitSessionAt(w, r, early, w.End-1)
}

func (x *keyedWindows) emitSessionAt(w *session, r *Run, early bool, at int64) {
	w.Fired, w.News = !early, 0
	x.Result(r.out.rows, r.tab.keyAt(r.id), x.accOf(w), w.Start, w.End, at, early)
}

// fireSessions emits the sessions that end by at and drops those that take no more
// rows.
func (x *keyedWindows) fireSessions(s *sessionList, r *Run, at int64) {
	if r.Ending() {
		at = math.MaxInt64 // no row comes any more, and the timer is not set again
	}
	for i := range s.len {
		switch w := x.at(s, i); {
		case w.Fired:
		case w.End <= at:
			x.emitSession(w, r, false)
		case w.End > r.Watermark() && x.tellsBy(w, at-1) <= r.Watermark():
			x.emitSession(w, r, true)
		}
	}
	closed := 0 // sessions do not overlap, so they close in order
	for closed < s.len && x.plusLate(x.at(s, closed).End) <= at {
		closed++
	}
	x.deleteSessions(s, 0, closed)
	if s.len == 0 {
		r.Clear()
		return
	}
	x.setSessionTimer(s, r)
}

// tellsBy returns the next time after wm at which a session tells early what it has.
func (s *WindowSpec) tellsBy(w *session, wm int64) int64 {
	if s.Early == 0 || w.News == 0 {
		return math.MaxInt64
	}
	return nextTelling(w.Start, s.Early, wm)
}

func (x *keyedWindows) setSessionTimer(s *sessionList, r *Run) {
	at := int64(math.MaxInt64)
	for i := range s.len {
		if w := x.at(s, i); w.Fired {
			at = min(at, x.plusLate(w.End))
		} else {
			at = min(at, w.End, x.tellsBy(w, r.Watermark()))
		}
	}
	r.SetTimer(sessionTimer, at)
}
