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
	politeRun   = 200 * time.Microsecond // of writing, after which turns that wait come first
	politeRows  = 32                     // between two looks at the clock
	politeGrace = 20 * time.Millisecond  // that a write waits in any case
)

// A politeness lets turns come between the rows of one write. Beyond politeGrace it waits for half as long as it
// works, at most: where the turns never end, a checkpoint still does.
type politeness struct {
	clock          clock.Clock
	yield          func()
	rows           int
	since          time.Duration // when it last looked up from its work
	worked, waited time.Duration
}

// row is called for each row.
func (p *politeness) row() {
	p.rows++
	if p.rows%politeRows != 0 {
		return
	}
	now := p.clock.Monotonic()
	if now-p.since < politeRun {
		return
	}
	p.worked, p.since = p.worked+now-p.since, now
	if p.waited < politeGrace+p.worked/2 {
		p.yield()
		p.since = p.clock.Monotonic()
		p.waited += p.since - now
	}
}

// politeFrozen are frozen rows that are read with politeness.
type politeFrozen struct {
	spi.Frozen
	p *politeness
}

// Rows implements spi.Frozen.
func (f politeFrozen) Rows(yield func(key, value []byte) bool) error {
	return f.Frozen.Rows(func(key, value []byte) bool {
		f.p.row()
		return yield(key, value)
	})
}

// politely returns the same rows, for one goroutine that reads them from now on.
func politely(c clock.Clock, frozen []spi.Frozen) []spi.Frozen {
	p := &politeness{clock: c, yield: runtime.Gosched, since: c.Monotonic()}
	all := make([]spi.Frozen, len(frozen))
	for i, f := range frozen {
		if f != nil {
			all[i] = politeFrozen{f, p}
		}
	}
	return all
}
