package memtune

import (
	"context"
	"runtime"
	"runtime/metrics"
	"sync"
	"time"

	"github.com/weirstream/weir/internal/clock"
)

// The collector begins a round as late as the last ones let it expect to end in time. Around a handover it gets less of the
// processors and more is allocated, so it is late: whoever allocates then has to do its work, and rows wait for the whole
// round, a third of a second with a full budget. An earlyCollector begins rounds while there is room for them.
type earlyCollector struct {
	clock   clock.Clock
	heap    func() heapState
	collect func()
	lend    func(bytes int64) // makes the room larger until the next round is over

	mu    sync.Mutex
	until time.Duration // monotonic; 0: it does not watch
	idle  heapState     // when it saw last that a round had ended
}

const (
	earlyEvery = 100 * time.Millisecond
	earlyLive  = 64 << 20 // a round over less is short

	calmBytes  = 48 << 20 // are allocated from a head start's last word until the rows behind it have caught up, as a rule
	calmEvery  = 10 * time.Millisecond
	calmWithin = time.Second
)

// early is that of this process.
var early = earlyCollector{clock: clock.Wall(), heap: heapNow, collect: runtime.GC, lend: heap.lend}

// CollectEarly is told of a handover. It leaves the collector alone where that is not Weir's to tune, as in a program that embeds it.
func CollectEarly(d time.Duration) {
	heap.mu.Lock()
	defer heap.mu.Unlock()
	if heap.now != 0 {
		early.watchFor(d)
	}
}

// AwaitGC keeps garbage collections away from the last barrier of a handover. It returns within a second.
func AwaitGC(ctx context.Context) { early.calm(ctx) }

// A heapState is what the runtime tells of its heap.
type heapState struct {
	used, live, goal uint64 // bytes: now, after the last round, at the end of the next
	rounds, pauses   uint64 // that have ended; a round begins and ends with a pause
}

func heapNow() heapState {
	s := []metrics.Sample{
		{Name: "/memory/classes/heap/objects:bytes"}, {Name: "/gc/heap/live:bytes"}, {Name: "/gc/heap/goal:bytes"},
		{Name: "/gc/cycles/total:gc-cycles"}, {Name: "/sched/pauses/total/gc:seconds"},
	}
	metrics.Read(s)
	h := heapState{used: s[0].Value.Uint64(), live: s[1].Value.Uint64(), goal: s[2].Value.Uint64(), rounds: s[3].Value.Uint64()}
	for _, n := range s[4].Value.Float64Histogram().Counts {
		h.pauses += n
	}
	return h
}

// due reports whether two thirds of the room are used. The runtime begins at seven tenths at the earliest.
func (h heapState) due() bool {
	return h.live >= earlyLive && h.goal > h.live && h.used > h.live+(h.goal-h.live)/3*2
}

// watchFor lets it do so for that long from now. Any goroutine.
func (e *earlyCollector) watchFor(d time.Duration) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.until == 0 {
		e.idle = e.heap()
		go e.watch()
	}
	e.until = e.clock.Monotonic() + d
}

func (e *earlyCollector) watch() {
	for e.watches() {
		if h, collects := e.look(); !collects && h.due() { // one that is under way would be followed by another
			e.collect()
		}
		_ = clock.Sleep(context.Background(), e.clock, earlyEvery) // nothing ends it
	}
}

// look returns how the heap is, and whether a round is under way. That is known only while it watches.
func (e *earlyCollector) look() (h heapState, collects bool) {
	e.mu.Lock()
	defer e.mu.Unlock()
	if h = e.heap(); h.rounds != e.idle.rounds {
		e.idle = h
	}
	return h, e.until != 0 && h.pauses != e.idle.pauses
}

// calm keeps rounds away from the last barrier: it waits for one that is under way, and makes room so that the next is not due soon.
func (e *earlyCollector) calm(ctx context.Context) {
	h, collects := e.look()
	for until := e.clock.Monotonic() + calmWithin; collects && h.live >= earlyLive; h, collects = e.look() {
		if e.clock.Monotonic() >= until || clock.Sleep(ctx, e.clock, calmEvery) != nil {
			return
		}
	}
	if h.used += calmBytes; h.due() {
		e.lend(int64((h.used-h.live)/2*3 - (h.goal - h.live)))
	}
}

func (e *earlyCollector) watches() bool {
	e.mu.Lock()
	defer e.mu.Unlock()
	if e.clock.Monotonic() >= e.until {
		e.until = 0
	}
	return e.until != 0
}
