package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// timedBlocks is blocks with the timers of actors, which are stored in the same way. The keys whose event-time timers
// are due are collected, and go to the processor in one call.
//
// Invariant: that call begins in the Step or Advance that took the timers, so no freeze or eviction comes between.
type timedBlocks struct {
	*blocks
	timerRunner
	ticker spi.Ticker // nil without processing-time timers
}

// A timerRunner is actors, or clocked if there are processing-time timers too.
type timerRunner interface {
	Advance(wm int64, budget int) (done bool, err error)
	Freeze() (spi.Frozen, error)
	Movable() bool
	Move(h spi.Host)
	Regroup() error
	Shed() (done bool)
}

// dueKeys are the entries whose timers were taken, and the times of those timers.
type dueKeys struct {
	ids   []uint32
	times []int64
}

func newTimedBlocks(of *blocks, spec ActorSpec, sides *Sides) spi.Mover {
	x := &timedBlocks{blocks: of}
	if x.of.Fire != nil {
		spec.Timer = x.takeTimer
	}
	if x.of.FireProcessing == nil {
		x.attach(newActors(spec, sides))
		x.timerRunner = x.actors
		return x
	}
	c := NewClockedActors(spec, x.fireProcessing, sides).(*clocked)
	x.attach(c.actors)
	x.timerRunner, x.ticker = c, c
	return x
}

// dueTimerName is the name of a key's only event-time timer. One that an actor has stored may have another.
const dueTimerName = "due"

// SetTimer sets the event-time timer of the current key, unless it is set to an earlier time.
func (b *Block) SetTimer(at int64) {
	c := b.core
	switch at = min(at, noTimer-1); {
	case !b.timers:
		panic("stream: SetTimer in an operator without timers: set KeyedSpec.Timers")
	case (*head)(c.entry).flags&flagAbsent != 0:
		panic("stream: SetTimer of a key without state: call Change first")
	case c.ending:
		c.host.Count(TimersDropped, 1)
	case at < c.tab.timersOf(c.entry).at:
		c.tab.touch(c.entry, c.id)
		c.tab.dropTimers(c.entry)
		c.SetTimer(dueTimerName, at)
		c.queue.enqueue(c.tab.timersOf(c.entry), c.id)
	}
}

func (x *blocks) takeTimer(_ unsafe.Pointer, _ *Run, _ string, at int64) {
	x.due.ids, x.due.times = append(x.due.ids, x.id), append(x.due.times, at)
}

// takeOverdue takes the timers of the keys x.ids that are due before their rows.
func (x *blocks) takeOverdue() {
	wm := x.overdue()
	if wm == dataflow.MinTime {
		return
	}
	for _, id := range x.ids {
		if x.table.timersOf(x.table.at(id)).at <= wm {
			x.fire(id)
		}
	}
}

// fireDue passes the keys whose timers were taken to the processor. It is part of a call.
func (x *blocks) fireDue(wm int64) error {
	if len(x.due.ids) == 0 {
		return nil
	}
	x.reach(wm)
	err := x.of.Fire(&x.Run, x.overAt(x.due.ids, x.due.times))
	x.reached()
	x.due.ids, x.due.times = x.due.ids[:0], x.due.times[:0]
	return err
}

// fireProcessing handles a processing-time timer. That of a key that is held waits for the release.
func (x *blocks) fireProcessing(_ unsafe.Pointer, _ *Run, name string, _ int64) {
	if x.block.Held() {
		x.SetProcessingTimer(name, x.host.Now()+HoldMicros)
		return
	}
	x.ids = append(x.ids[:0], x.id)
	x.InPortions(func() {
		if err := x.of.FireProcessing(&x.Run, x.over(x.ids), name); err != nil {
			x.fail(err)
		}
	})
}

// Advance implements spi.Runner.
func (x *timedBlocks) Advance(wm int64, budget int) (done bool, err error) {
	defer x.flush()
	if x.Paused() && (!x.resume() || x.err != nil) {
		return false, x.err
	}
	if wm == dataflow.MaxTime && x.Holding() { // the last timers cannot wait for a release
		_, err := x.Release()
		return false, err
	}
	done, err = x.timerRunner.Advance(wm, budget)
	if err != nil || len(x.due.ids) == 0 {
		return done, err
	}
	if !x.call(func() error { return x.fireDue(wm) }) {
		return false, x.err
	}
	x.settle(0)
	return done && x.NextTimer() > wm, x.err
}

// NextTimer implements spi.Runner.
func (x *timedBlocks) NextTimer() int64 { return x.actors.NextTimer() }

// Overtake implements spi.Overtaker.
func (x *timedBlocks) Overtake(wm int64) bool { return x.actors.Overtake(wm) }

// NextTick implements spi.Ticker.
func (x *timedBlocks) NextTick() int64 {
	if x.ticker == nil {
		return x.releaseAt()
	}
	return min(x.releaseAt(), x.ticker.NextTick())
}

// Tick implements spi.Ticker.
func (x *timedBlocks) Tick(budget int) (done bool, err error) {
	if done, err := x.releaseIfDue(); !done || err != nil || x.ticker == nil {
		return done, err
	}
	return x.ticker.Tick(budget)
}
