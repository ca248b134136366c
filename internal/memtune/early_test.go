package memtune

import (
	"runtime"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

func TestEarlyCollector(t *testing.T) {
	const mib = 1 << 20
	var mu sync.Mutex
	now, collected := heapState{used: 300 * mib, live: 300 * mib, goal: 390 * mib, rounds: 1, pauses: 2}, 0
	c := clock.NewFake(time.Unix(0, 0))
	e := &earlyCollector{clock: c}
	e.heap = func() heapState { mu.Lock(); defer mu.Unlock(); return now }
	e.collect = func() { mu.Lock(); defer mu.Unlock(); collected++ }
	rests := func() {
		t.Helper()
		if err := c.AwaitPending(t.Context(), 1); err != nil {
			t.Fatal(err)
		}
	}
	e.watchFor(time.Second)
	e.watchFor(time.Minute)
	rests()
	for _, tt := range []struct {
		name   string
		change func()
		want   int
	}{
		{"half of the room is used", func() { now.used = 345 * mib }, 0},
		{"over two thirds are", func() { now.used = 361 * mib }, 1},
		{"a round is under way", func() { now.pauses++ }, 0},
		{"it is over", func() { now.used, now.rounds, now.pauses = now.live, 2, 4 }, 0},
		{"the room is used again", func() { now.used = 380 * mib }, 1},
		{"more lives than the limit allows", func() { now.goal = now.live }, 0},
		{"little lives", func() { now.used, now.live, now.goal = 39*mib, 30*mib, 40*mib }, 0},
	} {
		mu.Lock()
		tt.change()
		collected = 0
		mu.Unlock()
		c.Advance(time.Second)
		rests()
		mu.Lock()
		if collected != tt.want {
			t.Errorf("%s: %d rounds were begun, want %d", tt.name, collected, tt.want)
		}
		mu.Unlock()
	}
	if c.Advance(time.Minute); e.watches() {
		t.Error("it watches beyond its time")
	}
}

// Before the last barrier a round that is under way is waited for, and the next is put off.
func TestCalm(t *testing.T) {
	const mib = 1 << 20
	idle := heapState{used: 300 * mib, live: 300 * mib, goal: 390 * mib, rounds: 1, pauses: 2}
	for _, tt := range []struct {
		name   string
		used   uint64
		lasts  int // looks, for which a round is under way
		waited time.Duration
		lent   int64
	}{
		{"there is room", 305, 0, 0, 0},
		{"a round is due soon", 352, 0, 0, 60 * mib},
		{"one is under way", 380, 3, 3 * calmEvery, 0},
		{"it does not end", 380, 1 << 30, calmWithin, 0},
	} {
		c, looks, lent := &hasty{Clock: clock.Wall()}, 0, int64(0)
		e := &earlyCollector{clock: c, until: time.Minute, idle: idle, lend: func(n int64) { lent += n }}
		e.heap = func() heapState {
			h := idle
			if looks++; looks <= tt.lasts {
				h.used, h.pauses = tt.used*mib, 3
			} else if tt.lasts > 0 {
				h.rounds, h.pauses = 2, 4
			} else {
				h.used = tt.used * mib
			}
			return h
		}
		if e.calm(t.Context()); c.now != tt.waited || lent != tt.lent {
			t.Errorf("%s: it waits for %v and lends %d MiB, want %v and %d", tt.name, c.now, lent/mib, tt.waited, tt.lent/mib)
		}
	}
}

// hasty is a clock whose time passes at once for who would wait.
type hasty struct {
	clock.Clock
	now time.Duration
}

func (c *hasty) Monotonic() time.Duration { return c.now }

func (c *hasty) NewTimer(d time.Duration) clock.Timer {
	c.now += d
	return c.Clock.NewTimer(0)
}

// The names are those of this Go's metrics, and a round has its pauses.
func TestHeapNow(t *testing.T) {
	before := heapNow()
	runtime.GC()
	if h := heapNow(); h.rounds <= before.rounds || h.pauses <= before.pauses || h.live == 0 || h.used == 0 || h.goal == 0 {
		t.Errorf("%+v before a round, %+v after it", before, h)
	}
}
