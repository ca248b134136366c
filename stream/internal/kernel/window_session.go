package kernel

import (
	"cmp"
	"math"
	"reflect"
	"slices"

	"github.com/weirstream/weir/dataflow"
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

// SessionStates lists the states of a session-window operator.
func SessionStates[Acc any]() []spi.StateType {
	return []spi.StateType{
		{Name: ActorState, Kind: dataflow.ValueState, Value: reflect.TypeFor[Sessions[Acc]]()},
		{Name: ActorTimers, Kind: dataflow.TimerIndex, Panes: true},
	}
}

// NewSessions makes the runner of one subtask of a session-window operator.
func NewSessions[K comparable, In, Acc, Out any](spec WindowSpec[K, In, Acc, Out], sides *Sides) (spi.Runner, error) {
	return newKeyedWindows(&spec, addToSession[K, In, Acc, Out], fireSessions[K, In, Acc, Out], sides)
}

// newKeyedWindows makes a runner that keeps the open windows of a key as its state: add puts
// a row into them, and fire does what is due at a time.
func newKeyedWindows[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out],
	add func(*WindowSpec[K, In, Acc, Out], *Sessions[Acc], *Run[Out], *In),
	fire func(*WindowSpec[K, In, Acc, Out], *Sessions[Acc], *Run[Out], int64), sides *Sides) (spi.Runner, error) {
	type sessions = Sessions[Acc]
	return NewActors(ActorSpec[K, *sessions, Out]{
		Init:   func() *sessions { return new(sessions) },
		Inputs: []ActorInput[K, *sessions, Out]{NewActorInput(spec.Key, func(s *sessions, r *Run[Out], e *In) { add(spec, s, r, e) })},
		Timer:  func(s *sessions, r *Run[Out], _ string, at int64) { fire(spec, s, r, at) },
	}, sides)
}

// plusLate returns the watermark at which a window that ends at t takes no more
// rows.
func (s *WindowSpec[K, In, Acc, Out]) plusLate(t int64) int64 {
	if t > math.MaxInt64-s.Late {
		return math.MaxInt64
	}
	return t + s.Late
}

// addToSession adds a row to the sessions of its key, merging those that it joins.
func addToSession[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], s *Sessions[Acc], r *Run[Out], e *In) {
	wm := r.Watermark()
	w := SessionWindow[Acc]{Start: r.Now, End: r.Now + spec.Gap}
	from := len(s.Open)
	for i := range s.Open {
		if o := &s.Open[i]; o.Start <= w.End && w.Start <= o.End {
			from = i
			break
		}
	}
	to := from
	for to < len(s.Open) && s.Open[to].Start <= w.End && w.Start <= s.Open[to].End {
		to++
	}
	if from < to {
		w.Start, w.End = min(w.Start, s.Open[from].Start), max(w.End, s.Open[to-1].End)
	}
	if spec.plusLate(w.End) <= wm {
		lateForAll(spec, s, r, e)
		return
	}
	if from < to {
		w.Acc, w.News = s.Open[from].Acc, s.Open[from].News
		for i := from + 1; i < to; i++ {
			spec.Merge(&w.Acc, s.Open[i].Acc)
			w.News += s.Open[i].News
		}
		s.Open = slices.Replace(s.Open, from, to, w)
	} else {
		from, _ = slices.BinarySearchFunc(s.Open, w.Start, func(o SessionWindow[Acc], t int64) int { return cmp.Compare(o.Start, t) })
		s.Open = slices.Insert(s.Open, from, w)
	}
	spec.Add(&s.Open[from].Acc, *e)
	if spec.Early > 0 || spec.News > 0 {
		s.Open[from].News++
	}
	if w.End <= wm || spec.News > 0 && s.Open[from].News >= spec.News {
		emitSession(spec, &s.Open[from], r, w.End > wm)
	}
	setSessionTimer(spec, s, r)
}

// lateForAll handles a row that came after its window had closed.
func lateForAll[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], s *Sessions[Acc], r *Run[Out], e *In) {
	if spec.TooLate != nil {
		r.Sides.Watermark = r.Watermark()
		spec.TooLate(r.Sides, e)
	}
	if spec.TooLate == nil || spec.CountLate {
		r.host.Count(LateDropped, rowsOf(e))
	}
	if len(s.Open) == 0 {
		r.Clear() // the key was made for this row
	}
}

func emitSession[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], w *SessionWindow[Acc], r *Run[Out], early bool) {
	emitSessionAt(spec, w, r, early, w.End-1)
}

func emitSessionAt[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], w *SessionWindow[Acc], r *Run[Out], early bool, at int64) {
	w.Fired, w.News = !early, 0
	k, _ := CurrentKey[K](&r.Core)
	now := r.Now
	r.Now = at
	r.Emit(spec.Result(k, w.Start, w.End, early, &w.Acc))
	r.Now = now
}

// fireSessions emits the sessions that end by at and drops those that take no more
// rows.
func fireSessions[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], s *Sessions[Acc], r *Run[Out], at int64) {
	if r.Ending() {
		at = math.MaxInt64 // no row comes any more, and the timer is not set again
	}
	for i := range s.Open {
		switch w := &s.Open[i]; {
		case w.Fired:
		case w.End <= at:
			emitSession(spec, w, r, false)
		case w.End > r.Watermark() && spec.tellsBy(w, at-1) <= r.Watermark():
			emitSession(spec, w, r, true)
		}
	}
	s.Open = slices.DeleteFunc(s.Open, func(w SessionWindow[Acc]) bool { return spec.plusLate(w.End) <= at })
	if len(s.Open) == 0 {
		r.Clear()
		return
	}
	setSessionTimer(spec, s, r)
}

// tellsBy returns the next time after wm at which a session tells early what it has.
func (s *WindowSpec[K, In, Acc, Out]) tellsBy(w *SessionWindow[Acc], wm int64) int64 {
	if s.Early == 0 || w.News == 0 {
		return math.MaxInt64
	}
	return nextTelling(w.Start, s.Early, wm)
}

func setSessionTimer[K comparable, In, Acc, Out any](spec *WindowSpec[K, In, Acc, Out], s *Sessions[Acc], r *Run[Out]) {
	at := int64(math.MaxInt64)
	for i := range s.Open {
		if w := &s.Open[i]; w.Fired {
			at = min(at, spec.plusLate(w.End))
		} else {
			at = min(at, w.End, spec.tellsBy(w, r.Watermark()))
		}
	}
	r.SetTimer(sessionTimer, at)
}
