package kernel

import (
	"time"
	"unsafe"
)

// With windows of so many rows, a key has one at a time, as a session that counts its rows. Its timer is there for
// the end of the input, and moved on until then.

func (x *keyedWindows) addToRows(s *sessionList, r *Run, e unsafe.Pointer) {
	if s.len == 0 {
		x.open(s, session{Start: r.Now, End: r.Now + 1})
		r.SetTimer(sessionTimer, max(r.Now, r.Watermark())+restTimer)
	}
	w := x.at(s, 0)
	w.Start, w.End, w.News = min(w.Start, r.Now), max(w.End, r.Now+1), w.News+1
	x.add(x.accOf(w), e)
	if w.News == x.Rows {
		x.emitSession(w, r, false)
		r.Clear()
	}
}

// restTimer is how far ahead the timer is set: so long may the index of timers name a key that
// is gone.
const restTimer = int64(30 * 24 * time.Hour / time.Microsecond)

// fireRest emits the rows that are left at the end of the input, no earlier than event time
// is, so that they are not late for whatever reads them.
func (x *keyedWindows) fireRest(s *sessionList, r *Run, _ int64) {
	if !r.Ending() {
		r.SetTimer(sessionTimer, r.Watermark()+restTimer)
		return
	}
	x.emitSessionAt(x.at(s, 0), r, false, max(x.at(s, 0).End-1, r.host.Watermark()))
	r.Clear()
}
