package memtune

import (
	"runtime"
	"runtime/debug"
	"runtime/metrics"
	"sync"
)

// A heapLimit keeps the collector's limit above what lives. A collector that cannot get below its limit never stops: it takes
// half of the processors and frees nothing. More than the budget lives in a job with caches of its own, and in a worker
// whose subtask has given key groups away and keeps their room.
type heapLimit struct {
	set func(int64) int64

	mu               sync.Mutex
	least, most, now int64 // now is 0 until it is first set
	lent             int64 // beyond now, until the next round is over
}

// heap is that of this process.
var heap = heapLimit{set: debug.SetMemoryLimit}

// between says how low and how high the limit may be from now on.
func (h *heapLimit) between(least, most int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.now == 0 {
		runtime.SetFinalizer(&round{h}, (*round).over)
	}
	h.least, h.most = least, most
	h.now, h.lent = h.wanted(), 0
	h.set(h.now)
}

// lend raises the limit until the next round is over, by a quarter in all at most.
func (h *heapLimit) lend(bytes int64) {
	h.mu.Lock()
	defer h.mu.Unlock()
	if h.now != 0 {
		h.lent = min(h.lent+bytes, h.now/4, h.most-h.now)
		h.set(h.now + h.lent)
	}
}

// wanted lets what lives grow by a quarter and some until the collector works again. The limit also covers
// the stacks, which are large in a process with hundreds of state stores.
func (h *heapLimit) wanted() int64 {
	live := []metrics.Sample{{Name: "/gc/heap/live:bytes"}, {Name: "/memory/classes/heap/stacks:bytes"}}
	metrics.Read(live)
	return min(h.most, max(h.least, int64(live[0].Value.Uint64())/4*5+int64(live[1].Value.Uint64())+10<<20))
}

// A round of the collector is over when it has found this, which nobody uses.
type round struct{ *heapLimit }

func (r *round) over() {
	r.mu.Lock()
	defer r.mu.Unlock()
	if limit := r.wanted(); limit > r.now || limit < r.now/8*7 || r.lent != 0 {
		r.now, r.lent = limit, 0
		r.set(limit)
	}
	runtime.SetFinalizer(r, (*round).over)
}
