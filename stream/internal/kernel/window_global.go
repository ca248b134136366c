package kernel

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Global is the state of a key of an operator whose one window is all time. Times are microseconds.
type Global[Acc any] struct {
	Latest int64 // event time of its rows
	News   int   // rows since the last result
	Due    int64 // when they are told, if there are some
	Acc    Acc
}

const (
	globalTimer = "global"
	afterAll    = int64(1) << 62 // a time that only the end of the input reaches
)

// global has the layout of a Global up to its accumulator.
type global struct {
	Latest int64
	News   int
	Due    int64
}

// newGlobal makes the runner of one subtask of such an operator. The timer of a key stands at its next early
// result, or else at the end of the input.
func newGlobal(spec WindowSpec, sides *Sides) spi.Runner {
	offset := offsetOf(spec.global, "Acc")
	initial := reflect.New(spec.global).UnsafePointer()
	(*global)(initial).Latest = dataflow.MinTime
	emit := func(g *global, r *Run, early bool) {
		spec.Result(r.out.rows, r.tab.keyAt(r.id), unsafe.Add(unsafe.Pointer(g), offset), 0, 0, r.Now, early)
	}
	tell := func(g *global, r *Run) {
		emit(g, r, true)
		g.News = 0
		r.SetTimer(globalTimer, afterAll)
	}
	add := func(state unsafe.Pointer, r *Run, e unsafe.Pointer) {
		g := (*global)(state)
		spec.add(unsafe.Add(state, offset), e)
		g.Latest = max(g.Latest, r.Now)
		due := afterAll
		if spec.Early > 0 {
			due = floorTo(max(r.Now, r.Watermark()), spec.Early) + spec.Early
		}
		if g.News++; spec.News > 0 && g.News >= spec.News {
			tell(g, r)
		} else if g.News == 1 || due < g.Due {
			g.Due = due
			r.SetTimer(globalTimer, due)
		}
	}
	var loaded func(state unsafe.Pointer)
	if spec.Loaded != nil {
		loaded = func(state unsafe.Pointer) { spec.Loaded(unsafe.Add(state, offset)) }
	}
	return NewActors(ActorSpec{
		State: spec.global, Out: spec.Out, Inputs: []ActorInput{{Keys: spec.Keys, Call: add}},
		Loaded: loaded,
		Init:   func() unsafe.Pointer { return initial },
		Timer: func(state unsafe.Pointer, r *Run, _ string, at int64) {
			g := (*global)(state)
			if !r.Ending() {
				r.Now = at - 1
				tell(g, r)
				return
			}
			r.Now = max(g.Latest, r.host.Watermark()) // so that it is not late for whatever reads it
			emit(g, r, false)
			r.Clear()
		},
	}, sides)
}
