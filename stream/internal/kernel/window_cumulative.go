package kernel

import (
	"math"
	"unsafe"
)

// Cumulative windows keep, like sessions, a list for each key. Of each window of length Size
// it has what was emitted last, which covers the time up to its End, and an accumulator for
// each later step that has rows. When event time reaches the end of a step, the first takes
// that of the step over and is emitted again: so a row is one update however many steps
// there are.

// addToStep adds a row to its step or, if that is over, to the first that is not. Once the
// last one is over, its result is emitted anew.
func (x *keyedWindows) addToStep(s *sessionList, r *Run, e unsafe.Pointer) {
	wm := r.Watermark()
	var w session
	if x.Cut != nil {
		w.Start, w.End = x.Cut(r.Now)
	} else {
		w.Start = floorTo(r.Now-x.Offset, x.Size) + x.Offset
		w.End = w.Start + x.Size
	}
	if x.plusLate(w.End) <= wm {
		x.lateForAll(s, r, e)
		return
	}
	w.End = min(w.End, x.stepEnd(w.Start, max(r.Now, wm)))
	at := x.open(s, w)
	x.add(x.accOf(x.at(s, at)), e)
	if w.End <= wm {
		x.emitSession(x.at(s, at), r, false)
	}
	x.setStepTimer(s, r)
}

// stepEnd returns the end of the step that contains t, in the window that begins at start.
func (s *WindowSpec) stepEnd(start, t int64) int64 {
	if s.CutStep == nil {
		return nextTelling(start, s.Step, t)
	}
	_, to := s.CutStep(t)
	return to
}

// stepDue returns when a window has something to do: to emit or, behind its last step, to go.
func (s *WindowSpec) stepDue(start, end int64, fired bool) (at int64, gone bool) {
	switch {
	case !fired:
		return end, false
	case end < s.windowEnd(start):
		return s.stepEnd(start, end), false
	}
	return s.plusLate(end), true
}

func (x *keyedWindows) fireSteps(s *sessionList, r *Run, at int64) {
	if r.Ending() {
		at = math.MaxInt64 // no row comes any more, and the timer is not set again
	}
	for i := 0; i < s.len; {
		w := x.at(s, i)
		due, gone := x.stepDue(w.Start, w.End, w.Fired)
		switch {
		case due > at:
			i++
			for i < s.len && x.at(s, i).Start == x.at(s, i-1).Start {
				i++ // later steps
			}
			continue
		case gone:
			x.deleteSessions(s, i, i+1)
			continue
		}
		if next := i + 1; w.Fired && next < s.len && x.at(s, next).Start == w.Start && x.at(s, next).End == due {
			x.merge(x.accOf(w), x.accOf(x.at(s, next)))
			x.deleteSessions(s, next, next+1)
		}
		w.End = due
		x.emitSession(w, r, false)
	}
	if s.len == 0 {
		r.Clear()
		return
	}
	x.setStepTimer(s, r)
}

func (x *keyedWindows) setStepTimer(s *sessionList, r *Run) {
	at := int64(math.MaxInt64)
	for i := range s.len {
		due, _ := x.stepDue(x.at(s, i).Start, x.at(s, i).End, x.at(s, i).Fired)
		at = min(at, due)
	}
	r.SetTimer(sessionTimer, at)
}
