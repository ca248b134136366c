package kernel

import (
	"math"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
)

// Early results tell what a window has so far. They come when event time has gone on for so
// much since the window's start, or again, and when so many rows have come. The mark of an
// entry counts the rows since the last one, so none is told twice, whatever is restored.

// nextTelling returns the first time after wm at which a window tells early what it has.
func nextTelling(start, every, wm int64) int64 {
	switch {
	case start < math.MinInt64/2:
		return dataflow.MaxTime // of times that have no calendar
	case wm < start:
		return start + every
	}
	return start + ((wm-start)/every+1)*every
}

// hear counts a row of an entry whose window is open.
func (x *windows) hear(h hit, hd *head, acc unsafe.Pointer) {
	hd.name = max(hd.name, told)
	if hd.name < math.MaxUint16 {
		hd.name++
	}
	if x.spec.News > 0 && int(hd.name-told) >= x.spec.News {
		x.emit(h.p, h.p.keyAt(h.id), true, acc)
		hd.name = told
		return
	}
	h.p.news = true
}

// nextEarly returns the next time at which there may be an early result.
func (x *windows) nextEarly() int64 {
	at := int64(dataflow.MaxTime)
	if x.spec.Early == 0 {
		return at
	}
	wm := x.host.Watermark()
	for _, p := range x.panes {
		if p.news && !p.fired {
			at = min(at, nextTelling(p.table.pane, x.spec.Early, wm))
		}
	}
	return at
}

// tell emits the early results that are due when event time reaches wm.
func (x *windows) tell(wm int64, budget *int) (done bool, err error) {
	reached := x.host.Watermark()
	for _, p := range x.panes {
		if !p.news || p.end <= wm || nextTelling(p.table.pane, x.spec.Early, reached) > wm {
			continue
		}
		x.firing, x.telling = p, true
		if done, err := x.fire(p, budget); err != nil || !done {
			return false, err
		}
		p.news, p.away = false, false
		x.told()
	}
	return true, nil
}

// told ends the telling of a pane.
func (x *windows) told() {
	p := x.firing
	p.cursor, p.page, p.from = 0, 0, nil
	x.firing, x.telling = nil, false
}
