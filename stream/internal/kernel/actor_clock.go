package kernel

import (
	"fmt"
	"math"
	"reflect"
	"slices"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Processing-time timers are the timers of a second, hidden actor operator with the same keys, whose
// watermark is the clock. So they are cached, evicted, checkpointed and rescaled as event-time timers are,
// in two states of their own, and operators without them pay nothing.

// The states of those timers, as named in StateTypes and manifests.
const (
	ProcessingTimers     = "processing_timers"
	ProcessingTimerIndex = "processing_timer_index"
)

// timerOwner is the hidden actor. It lives while its key has processing-time timers.
type timerOwner struct{ Set bool }

// ProcessingTimerStates lists the states that an operator with processing-time timers has in addition.
func ProcessingTimerStates() []spi.StateType {
	return []spi.StateType{
		{Name: ProcessingTimers, Kind: dataflow.ValueState, Value: reflect.TypeFor[timerOwner]()},
		{Name: ProcessingTimerIndex, Kind: dataflow.TimerIndex, Panes: true},
	}
}

// clockHost is the host of the hidden operator, which sends nothing.
type clockHost struct{ spi.Host }

func (h clockHost) State(name string) (dataflow.StateID, spi.Codec, spi.Codec, error) {
	if name == ActorTimers {
		return h.Host.State(ProcessingTimerIndex)
	}
	return h.Host.State(ProcessingTimers)
}

func (clockHost) Room(int) int { return math.MaxInt32 }

// clockTimers is the hidden operator as a handle of the user's, which thus clears, freezes and evicts it.
type clockTimers struct {
	*actors
	user   *Core
	drops  []spi.Span // of the last freeze
	due    dueTimer
	dueKey unsafe.Pointer // a copy of its key
}

// A dueTimer is a timer that was taken out of the state, and whose call comes next.
type dueTimer struct {
	hash uint32
	name string
	at   int64
	set  bool
}

func (t *clockTimers) open(c *Core, _ ownerTable) (handleImpl, error) {
	t.user = c
	err := t.Open(clockHost{c.host}, nil)
	if c.transaction != nil {
		return deferredTimers{t, t, c.transaction}, err
	}
	return t, err
}

// take is the timer function of the hidden operator.
func (t *clockTimers) take(_ unsafe.Pointer, _ *Run, name string, at int64) {
	t.table.lay.key.copy(t.dueKey, t.table.keyAt(t.id))
	t.due = dueTimer{(*head)(t.entry).hash, name, at, true}
	t.endIfEmpty()
}

func (t *clockTimers) endIfEmpty() { t.cleared = t.table.timersOf(t.entry).at == noTimer }

// edit runs change on the timers of the key that the user's call is for.
func (t *clockTimers) edit(change func()) {
	id, err := t.entryOf(t.user.tab.keyAt(t.user.id), (*head)(t.user.entry).hash)
	if err != nil {
		t.user.err = err
		return
	}
	t.begin(id, 0)
	change()
	t.endIfEmpty()
	t.finish()
}

func (t *clockTimers) setTimer(name string, at int64) { t.edit(func() { t.SetTimer(name, at) }) }

func (t *clockTimers) clearTimer(name string) { t.edit(func() { t.ClearTimer(name) }) }

func (t *clockTimers) clear() { t.edit(t.Clear) }

func (t *clockTimers) settle() { t.actors.settle(0) }

func (t *clockTimers) freeze(runs []*run) []*run {
	t.drops = nil
	frozen, _ := t.Freeze() // that of actors has no error
	if f, ok := frozen.(*frozenRows); ok {
		runs, t.drops = append(runs, f.runs...), f.drops
	}
	return runs
}

func (t *clockTimers) memory() (total, dirty int64) { return t.Memory() }

func (t *clockTimers) evict(n int64) int64 { return t.Evict(n) }

// entryOf returns the entry of one key, which it loads if it is not cached.
func (x *actors) entryOf(key unsafe.Pointer, hash uint32) (uint32, error) {
	t := &x.table
	if id := t.find(hash, key); id != 0 {
		return id, nil
	}
	id := t.add(hash, key)
	if t.groups.known(hash) {
		return id, nil
	}
	x.miss.reset()
	x.miss.add(t, hash, x.miss.key(t, id))
	x.miss.ids = append(x.miss.ids, id)
	return id, x.fetch()
}

// timerEditor is clockTimers, or the deferredTimers that stand for them.
type timerEditor interface {
	setTimer(name string, at int64)
	clearTimer(name string)
}

// processingTimers returns nil if the operator has none.
func (c *Core) processingTimers() timerEditor {
	if n := len(c.handles); n > 0 {
		t, _ := c.handles[n-1].impl.(timerEditor)
		return t
	}
	return nil
}

// ProcessingTime returns the clock's time in microseconds.
func (c *Core) ProcessingTime() int64 { return c.host.Now() }

// SetProcessingTimer sets the named processing-time timer of the current key.
func (c *Core) SetProcessingTimer(name string, at int64) {
	switch t := c.processingTimers(); {
	case t == nil:
		panic(fmt.Sprintf("stream: SetProcessingTimer(%q) on an operator that would never see it: give the actor an OnProcessingTimer method", name))
	case c.ending:
		c.host.Count(TimersDropped, 1)
	default:
		t.setTimer(name, at)
	}
}

// ClearProcessingTimer drops the named processing-time timer of the current key.
func (c *Core) ClearProcessingTimer(name string) {
	if t := c.processingTimers(); t != nil {
		t.clearTimer(name)
	}
}

// clocked is the runner of an actor operator with processing-time timers.
type clocked struct {
	*actors
	clock *clockTimers
	call  TimerCall
}

// NewClockedActors is NewActors for actors with processing-time timers, which call handles.
func NewClockedActors(spec ActorSpec, call TimerCall, sides *Sides) spi.Runner {
	keys, owner := spec.Inputs[0].Keys, &timerOwner{Set: true}
	clock := &clockTimers{dueKey: keys.key.new()}
	clock.actors = newActors(ActorSpec{
		State: reflect.TypeFor[timerOwner](), Out: spec.Out, Inputs: []ActorInput{{Keys: keys}},
		Init:  func() unsafe.Pointer { return unsafe.Pointer(owner) },
		Timer: clock.take,
	}, new(Sides))
	spec.States = append(slices.Clone(spec.States), clock)
	return &clocked{newActors(spec, sides), clock, call}
}

// NextTick implements spi.Ticker.
func (x *clocked) NextTick() int64 { return x.clock.NextTimer() }

// Tick implements spi.Ticker.
func (x *clocked) Tick(budget int) (done bool, err error) {
	return x.fireClock(x.host.Now(), budget)
}

// Advance implements spi.Runner. At the end of the input the processing-time timers fire first, so that the
// event-time timers that they set fire too.
func (x *clocked) Advance(wm int64, budget int) (done bool, err error) {
	if wm == dataflow.MaxTime {
		x.reach(wm)
		done, err = x.fireClock(wm, budget)
		if x.reached(); !done || err != nil {
			return false, err
		}
	}
	return x.actors.Advance(wm, budget)
}

// fireClock fires the timers that are due at now. It takes one at a time, since a call may clear the next.
func (x *clocked) fireClock(now int64, budget int) (done bool, err error) {
	defer x.flush()
	fired := 0
	defer func() { x.settle(fired) }()
	if !x.resume() {
		return false, x.err
	}
	for ; fired < budget && x.err == nil && x.out.len() < x.room(); fired++ {
		x.clock.due = dueTimer{}
		done, err = x.clock.Advance(now, 1)
		due := x.clock.due
		if err != nil || !due.set {
			return done, err
		}
		id, err := x.entryOf(x.clock.dueKey, due.hash)
		if err != nil {
			return false, err
		}
		x.Core.timer = "" // no event-time timer led here
		x.call(x.begin(id, x.onTime()), &x.Run, due.name, due.at)
		if x.rest != nil && !x.goOn() {
			break
		}
		x.finish()
	}
	return false, x.err
}

// onTime returns the event time of what a processing-time timer emits: the earliest that is not late, or the
// clock's where there is no watermark.
func (x *clocked) onTime() int64 {
	if wm := x.Watermark(); wm != dataflow.MinTime && wm != dataflow.MaxTime {
		return wm + 1
	}
	return x.host.Now()
}

// Freeze implements spi.Runner.
func (x *clocked) Freeze() (spi.Frozen, error) {
	frozen, err := x.actors.Freeze()
	if err != nil || len(x.clock.drops) == 0 {
		return frozen, err
	}
	f, ok := frozen.(*frozenRows)
	if !ok {
		f = &frozenRows{done: x.thaw}
	}
	f.drops = append(f.drops, x.clock.drops...)
	return f, nil
}

// Movable implements spi.Mover.
func (x *clocked) Movable() bool { return x.actors.Movable() && x.clock.Movable() }

// Move implements spi.Mover.
func (x *clocked) Move(h spi.Host) {
	x.actors.Move(h)
	x.clock.Move(clockHost{h})
}

// Regroup implements spi.Mover.
func (x *clocked) Regroup() error {
	if err := x.actors.Regroup(); err != nil {
		return err
	}
	return x.clock.Regroup()
}

// Shed implements spi.Mover.
func (x *clocked) Shed() (done bool) { return x.actors.Shed() && x.clock.Shed() }
