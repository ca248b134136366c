package local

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

	mu    sync.Mutex
	until time.Duration // monotonic; 0: it does not watch
}

const (
	earlyEvery = 100 * time.Millisecond
	earlyLive  = 64 << 20 // a round over less is short
)

// early is that of this process.
var early = earlyCollector{clock: clock.Wall(), heap: heapNow, collect: runtime.GC}

// collectEarly is told of a handover. It leaves the collector alone where that is not Weir's to tune, as in a program that embeds it.
func collectEarly(d time.Duration) {
	heap.mu.Lock()
	defer heap.mu.Unlock()
	if heap.now != 0 {
		early.watchFor(d)
	}
}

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
		go e.watch()
	}
	e.until = e.clock.Monotonic() + d
}

func (e *earlyCollector) watch() {
	for idle := e.heap(); e.watches(); {
		if h := e.heap(); h.rounds != idle.rounds {
			idle = h
		} else if h.pauses == idle.pauses && h.due() { // one that is under way would be followed by another
			e.collect()
		}
		_ = clock.Sleep(context.Background(), e.clock, earlyEvery) // nothing ends it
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
