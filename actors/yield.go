package actors

import (
	"runtime"
	"time"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Go lets a goroutine keep its processor for 10 to 20 ms. With a file of state being written on each
// processor, every turn on the way of a row would wait for that long.
const (
	yieldAfter     = 200 * time.Microsecond // of writing, after which turns that wait come first
	yieldCheckRows = 32                     // between two looks at the clock
	yieldAllowance = 20 * time.Millisecond  // that a write waits in any case
)

// A yielder lets turns come between the rows of one write. Beyond politeGrace it waits for half as long as it
// works, at most: where the turns never end, a checkpoint still does.
type yielder struct {
	clock          clock.Clock
	yield          func()
	rows           int
	sliceStart     time.Duration // when it last looked up from its work
	worked, waited time.Duration
}

// countRow is called for each row.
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

// yieldingFrozen are frozen rows that are read with politeness.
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

// withYields returns the same rows, for one goroutine that reads them from now on.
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
