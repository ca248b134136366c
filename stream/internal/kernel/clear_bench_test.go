package kernel

import (
	"errors"
	"fmt"
	"runtime"
	"testing"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// epochs measures what epochs cost the actor's own turn: Freeze and Done in held,
// the calls between them in turns.
type epochs struct {
	b           testing.TB
	h           *sortedHost
	r           spi.Runner
	held, turns []time.Duration
}

// cut freezes, writes and ends an epoch.
func (e *epochs) cut(undo error) {
	var f spi.Frozen
	_, froze := heldBy(func() { f, _ = e.r.Freeze() })
	wrote := make(chan *frozenWrite)
	go func() {
		w, err := writeFrozen(f)
		if err != nil {
			e.b.Error(err)
		}
		wrote <- w
	}()
	if w := <-wrote; undo == nil {
		e.h.keys, e.h.rows = w.keys, w.rows // what was there before is not read again
	}
	runtime.GC()
	_, ended := heldBy(func() { f.Done(undo) })
	e.held = append(e.held, froze, ended)
}

// turn measures one call of the host.
func (e *epochs) turn(do func()) {
	_, cpu := heldBy(do)
	e.turns = append(e.turns, cpu)
}

// feed gives the operator n rows of each key, 256 in a call.
func (e *epochs) feed(keys int, n, at int64) {
	in := NewRows[benchEvent[int64]](256)
	for k := 0; k < keys; {
		in.Reset()
		for ; in.Len() < 256 && k < keys; k++ {
			in.Add(benchEvent[int64]{int64(k), n}, at)
		}
		e.turn(func() { e.r.Step(0, in, 0) })
	}
}

func (e *epochs) advance(wm int64) {
	for done := false; !done; {
		e.turn(func() { done, _ = e.r.Advance(wm, 1024) })
	}
	e.h.wm = wm
}

// How long the actor is held by the keys that an epoch cleared, by rows or because
// their sessions ended together: by the epoch itself (held), and by any call before
// and after it (turn).
func BenchmarkCleared(b *testing.B) {
	for _, keys := range []int{100_000, 1_000_000} {
		for _, c := range []struct {
			name string
			open func(b testing.TB) *epochs
			run  func(e *epochs)
		}{
			{"rows", openClearing, func(e *epochs) {
				e.feed(keys, 1, 0)
				e.cut(nil)
				e.feed(keys/2, 0, 0)
				e.cut(nil)
				e.feed(keys, 1, 0)
			}},
			{"rows/undo", openClearing, func(e *epochs) {
				e.feed(keys, 1, 0)
				e.cut(errors.New("disk full"))
				e.feed(keys/2, 0, 0)
				e.cut(errors.New("disk full"))
				e.feed(keys, 1, 0)
			}},
			{"sessions", openSessions, func(e *epochs) {
				e.feed(keys, 1, 0)
				e.cut(nil)
				e.advance(5000)
				e.cut(nil)
				e.feed(keys/2, 1, 6000)
			}},
			{"sessions/young", openSessions, func(e *epochs) {
				e.feed(keys, 1, 0)
				e.advance(5000)
				e.feed(keys/2, 1, 6000)
			}},
		} {
			b.Run(fmt.Sprintf("%d/%s", keys, c.name), func(b *testing.B) {
				var held, turns []time.Duration
				runtime.LockOSThread()
				defer runtime.UnlockOSThread()
				for b.Loop() {
					e := c.open(b)
					c.run(e)
					held, turns = append(held, e.held...), append(turns, e.turns...)
				}
				if len(held) > 0 {
					reportHeld(b, "held", held)
				}
				reportHeld(b, "turn", turns)
			})
		}
	}
}

func openRunner(b testing.TB, r spi.Runner, err error, states []spi.StateType) *epochs {
	if err != nil {
		b.Fatal(err)
	}
	h := &sortedHost{memHost: memHost{states: states, owned: dataflow.KeyGroups{To: 128}, total: 128, wm: dataflow.MinTime, room: 1 << 40}}
	if err := r.Open(h, nil); err != nil {
		b.Fatal(err)
	}
	return &epochs{b: b, h: h, r: r}
}

// openClearing opens an actor operator that clears a key by a row of 0.
func openClearing(b testing.TB) *epochs {
	r, err := actorsOf(typedActors[*benchFlat, int64]{
		Init: func() *benchFlat { return new(benchFlat) },
		Inputs: []ActorInput{inputOf(
			func(e benchEvent[int64]) int64 { return e.Key },
			func(a *benchFlat, r *Run, e *benchEvent[int64]) {
				if a.N += e.N; e.N == 0 {
					r.Clear()
				}
			})},
	}, new(Sides))
	e := openRunner(b, r, err, actorStatesOf[*benchFlat](false))
	r.(*actors).table.lay.codec = fixedCodec{16}
	return e
}

func openSessions(b testing.TB) *epochs {
	r, err := windowsOf(typedWindows[int64, benchEvent[int64], benchFlat, int64]{
		Key: func(e benchEvent[int64]) int64 { return e.Key }, Gap: 1000,
		Add:    func(a *benchFlat, e benchEvent[int64]) { a.N += e.N },
		Result: func(k int64, start, end int64, _ bool, a *benchFlat) int64 { return a.N },
	}, new(Sides))
	return openRunner(b, r, err, actorStatesOf[*Sessions[benchFlat]](true))
}
