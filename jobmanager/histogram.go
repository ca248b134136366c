package jobmanager

import (
	"sync"
	"time"
)

// This file has a latency histogram with fixed buckets. It records how long checkpoints pause a job's subtasks, which
// Flink calls the synchronous duration. Snapshots have cumulative buckets, as Prometheus expects.

// heldBuckets are the upper bounds of the buckets, in seconds.
var heldBuckets = [...]float64{10e-6, 25e-6, 50e-6, 100e-6, 250e-6, 500e-6, 1e-3, 2.5e-3, 5e-3, 10e-3, 25e-3, 50e-3, 100e-3, 250e-3, 1}

// A histogram is safe for concurrent use.
type histogram struct {
	mu     sync.Mutex
	count  uint64
	sum    time.Duration
	counts [len(heldBuckets)]uint64 // not cumulative
}

func (h *histogram) add(d time.Duration) {
	h.mu.Lock()
	defer h.mu.Unlock()
	h.count++
	h.sum += d
	for i, le := range heldBuckets {
		if d.Seconds() <= le {
			h.counts[i]++
			return
		}
	}
}

func (h *histogram) snapshot() Histogram {
	h.mu.Lock()
	defer h.mu.Unlock()
	out := Histogram{Count: h.count, Sum: h.sum.Seconds(), Buckets: map[float64]uint64{}}
	n := uint64(0)
	for i, le := range heldBuckets {
		n += h.counts[i]
		out.Buckets[le] = n
	}
	return out
}
