package actors

import (
	"runtime"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file keeps the background writing of a checkpoint from adding latency to rows. Go preempts a goroutine only
// after 10 to 20 ms. If every processor is writing a state file, each subtask on a row's path would wait that long for
// its turn. So the frozen rows are wrapped, and the writer yields its processor after every 200 µs of reading them.
//
// Invariant: a write stops yielding while it has waited for longer than yieldAllowance plus half the time that it has
// worked. A checkpoint therefore finishes even if the subtasks are always busy.

const (
	yieldAfter     = 200 * time.Microsecond // of work between two yields
	yieldCheckRows = 32                     // rows between two readings of the clock
	yieldAllowance = 20 * time.Millisecond  // that any write may spend waiting
)

// A yielder decides when one write yields. It is not safe for concurrent use.
type yielder struct {
	clock          clock.Clock
	yield          func()
	rows           int
	sliceStart     time.Duration // when the current stretch of work began
	worked, waited time.Duration
}

// countRow is called for each row, and yields if that is due.
func (p *yielder) countRow() {
	p.rows++
	if p.rows%yieldCheckRows != 0 {
		return
	}
	now := p.clock.Monotonic()
	if now-p.sliceStart < yieldAfter {
		return
	}
	p.worked, p.sliceStart = p.worked+now-p.sliceStart, now
	if p.waited < yieldAllowance+p.worked/2 {
		p.yield()
		p.sliceStart = p.clock.Monotonic()
		p.waited += p.sliceStart - now
	}
}

// A yieldingFrozen is a spi.Frozen that yields the processor between rows.
type yieldingFrozen struct {
	spi.Frozen
	yielder *yielder
}

// Rows implements spi.Frozen.
func (f yieldingFrozen) Rows(yield func(key, value []byte) bool) error {
	return f.Frozen.Rows(func(key, value []byte) bool {
		f.yielder.countRow()
		return yield(key, value)
	})
}

// withYields wraps frozen for one write, which starts now. All wrappers share one yielder, so they must not be read
// concurrently.
func withYields(c clock.Clock, frozen []spi.Frozen) []spi.Frozen {
	p := &yielder{clock: c, yield: runtime.Gosched, sliceStart: c.Monotonic()}
	all := make([]spi.Frozen, len(frozen))
	for i, f := range frozen {
		if f != nil {
			all[i] = yieldingFrozen{f, p}
		}
	}
	return all
}
