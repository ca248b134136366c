package local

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

// The names are those of this Go's metrics, and a round has its pauses.
func TestHeapNow(t *testing.T) {
	before := heapNow()
	runtime.GC()
	if h := heapNow(); h.rounds <= before.rounds || h.pauses <= before.pauses || h.live == 0 || h.used == 0 || h.goal == 0 {
		t.Errorf("%+v before a round, %+v after it", before, h)
	}
}
