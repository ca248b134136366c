package kernel

import (
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// clockedBlocks is blocks whose keys expire by the job's clock, and may emit when they do.
type clockedBlocks struct{ *blocks }

func newClockedBlocks(of *blocks) spi.Clocked {
	x := clockedBlocks{of}
	x.spec.Timer = x.expire
	return x
}

// Clock returns the job's clock.
func (c *Core) Clock() int64 { return c.host.(spi.ClockHost).Clock() }

func (x clockedBlocks) expire(unsafe.Pointer, *Run, string, int64) {
	x.Now, x.Sides.At = x.latest, x.latest
	x.ids = append(x.ids[:0], x.id)
	x.InPortions(func() { x.of.Expire(&x.Run, x.over(x.ids)) })
}

// NextTick implements spi.Ticker.
func (x clockedBlocks) NextTick() int64 { return x.releaseAt() }

// Tick implements spi.Ticker.
func (x clockedBlocks) Tick(int) (done bool, err error) { return x.Release() }

// AdvanceClock implements spi.Clocked.
func (x clockedBlocks) AdvanceClock(budget int) (done bool, err error) {
	if done, err := x.Release(); !done || err != nil { // a key that is held cannot be dropped
		return false, err
	}
	return x.actors.Advance(x.Clock(), budget)
}

// DueAt implements spi.Clocked. The timer index and the queue only have lower bounds, so it loads the keys that they
// name and looks at their timers.
func (x clockedBlocks) DueAt(micros int64) (due bool, err error) {
	for more := true; more && err == nil; {
		more, err = x.popStored(micros)
	}
	for err == nil && x.asleep.queue.next() <= micros {
		err = x.recall(x.asleep.take(micros, wakeBatch))
	}
	for t := &x.table; err == nil && x.timer.next() <= micros; {
		first := x.timer.items[0]
		if !t.stale(first) && t.groups.owns(t.head(first.id).hash) && t.timersOf(t.at(first.id)).at <= micros {
			return true, nil
		}
		x.popTimer() // which drops or moves the item, and fires nothing
	}
	return false, err
}
