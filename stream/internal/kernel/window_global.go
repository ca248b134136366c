package kernel

import (
	"reflect"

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

// GlobalStates lists the states of such an operator.
func GlobalStates[Acc any]() []spi.StateType {
	return []spi.StateType{
		{Name: ActorState, Kind: dataflow.ValueState, Value: reflect.TypeFor[Global[Acc]]()},
		{Name: ActorTimers, Kind: dataflow.TimerIndex, Panes: true},
	}
}

// NewGlobal makes the runner of one subtask of it. The timer of a key stands at its next early
// result, or else at the end of the input.
func NewGlobal[K comparable, In, Acc, Out any](spec WindowSpec[K, In, Acc, Out], sides *Sides) (spi.Runner, error) {
	type global = Global[Acc]
	tell := func(g *global, r *Run[Out], early bool) {
		k, _ := CurrentKey[K](&r.Core)
		r.Emit(spec.Result(k, 0, 0, early, &g.Acc))
		g.News = 0
		r.SetTimer(globalTimer, afterAll)
	}
	add := func(g *global, r *Run[Out], e *In) {
		spec.Add(&g.Acc, *e)
		g.Latest = max(g.Latest, r.Now)
		due := afterAll
		if spec.Early > 0 {
			due = floorTo(max(r.Now, r.Watermark()), spec.Early) + spec.Early
		}
		if g.News++; spec.News > 0 && g.News >= spec.News {
			tell(g, r, true)
		} else if g.News == 1 || due < g.Due {
			g.Due = due
			r.SetTimer(globalTimer, due)
		}
	}
	return NewActors(ActorSpec[K, *global, Out]{
		Init:   func() *global { return &global{Latest: dataflow.MinTime} },
		Inputs: []ActorInput[K, *global, Out]{NewActorInput(spec.Key, add)},
		Timer: func(g *global, r *Run[Out], _ string, at int64) {
			if !r.Ending() {
				r.Now = at - 1
				tell(g, r, true)
				return
			}
			k, _ := CurrentKey[K](&r.Core)
			r.Now = max(g.Latest, r.host.Watermark()) // so that it is not late for whatever reads it
			r.Emit(spec.Result(k, 0, 0, false, &g.Acc))
			r.Clear()
		},
	}, sides)
}
