package subtask

import (
	"errors"
	"fmt"
	"iter"
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements spi.Host, the interface through which one operator uses the engine. It combines the roles of
// Flink's Output and RuntimeContext: the operator emits rows, reads keyed state, and asks for the time and the
// watermark. All methods run on the subtask's own turn, and spi.Host documents their contracts.
//
// Backpressure never blocks a call. An operator asks Room how many rows it may emit, and stops at 0. Send accepts a
// batch in any case, and queues the rows that a consumer cannot take yet, in order.

// host is the spi.Host of one operator.
type host struct{ o *op }

var _ spi.Host = host{}

func (h host) Subtask() (index, parallelism int) {
	return h.o.m.cfg.Subtask.Index, h.o.cfg.Parallelism
}

func (h host) Groups() (owned dataflow.KeyGroups, total int) {
	return h.o.m.cfg.Groups, h.o.m.cfg.KeyGroups
}

// Room returns the least room among the consumers of port p. A port without consumers has unlimited room.
func (h host) Room(p int) int {
	m := h.o.m
	if m.err != nil {
		return 0
	}
	if p >= len(h.o.outs) {
		return math.MaxInt32
	}
	n, horizon := math.MaxInt32, h.o.horizon()
	for _, c := range h.o.outs[p].to {
		n = min(n, c.room(horizon))
	}
	return n
}

// Send passes b to all consumers of port p, and returns an empty batch for the operator to fill next.
func (h host) Send(p int, b spi.Batch) spi.Batch {
	if p >= len(h.o.outs) {
		b.Reset()
		return b
	}
	if b.Len() == 0 {
		return b
	}
	o, pt := h.o, &h.o.outs[p]
	if len(pt.to) == 0 {
		pt.feedTap(b)
		b.Reset()
		return b
	}
	o.m.changed = true
	o.m.stampPosition(b)
	pt.feedTap(b)
	o.rowsOut += int64(b.Len())
	o.emitted += int64(b.Len())
	kept := false
	for i, c := range pt.to {
		// Only the last consumer may keep the batch itself. The others copy the rows that they have to queue.
		kept = c.take(b, i == len(pt.to)-1)
	}
	if !kept {
		b.Reset()
		return b
	}
	// The batch is gone, so the operator needs another. A recycled one is preferred.
	n := len(pt.free)
	if n > 0 {
		f := pt.free[n-1]
		pt.free = pt.free[:n-1]
		return f
	}
	// The edge's spare batches fit only if its router does not change the row type.
	if e, ok := pt.to[len(pt.to)-1].(*out); ok && e.sentSizer == e.sizer {
		f := e.popFree()
		if f != nil {
			return f
		}
	}
	return b.New(o.m.cfg.BatchRows)
}

func (h host) State(name string) (id dataflow.StateID, key, value spi.Codec, err error) {
	if h.o.cfg.State == nil {
		return 0, nil, nil, fmt.Errorf("subtask: operator %q has no state %q", h.o.cfg.Name, name)
	}
	return h.o.cfg.State(name)
}

var errNoStore = errors.New("subtask: the chain has no store: its operators declare no state")

// Load reads keyed state from the store. Its time is recorded separately; see op.processingNanos.
func (h host) Load(probes []uint64, keys [][]byte, got func(i int, row []byte) error) error {
	cfg := &h.o.m.cfg
	if cfg.Store == nil {
		return errNoStore
	}
	began := cfg.Monotonic()
	err := cfg.Store.Load(probes, keys, h.o.countLoad(got))
	h.o.loading += cfg.Monotonic() - began
	return err
}

func (h host) Scan(from, to []byte) iter.Seq2[[]byte, []byte] {
	s := h.o.m.cfg.Store
	if s != nil {
		return s.Scan(from, to)
	}
	return func(func([]byte, []byte) bool) {}
}

func (h host) ScanErr() error {
	s := h.o.m.cfg.Store
	if s != nil {
		return s.ScanErr()
	}
	return errNoStore
}

func (h host) Empty(id dataflow.StateID, group int) bool {
	s := h.o.m.cfg.Store
	return s == nil || s.Empty(id, group)
}

// Settled reports whether the operator may now warm its cache, by reading state that no row has asked for yet.
// Besides the store's own answer, it is false whenever that work would delay rows or a checkpoint.
func (h host) Settled() bool {
	m := h.o.m
	_, aligning := m.align.Epoch()
	// During alignment, the blocked inputs stand still. Older credit may have admitted more rows than the windows now
	// allow. And queued rows have priority for a limited time; see rowPriorityNanos.
	if aligning || m.Queued() > m.window.Rows*int64(len(m.ins)) || m.rowPriority > 0 && m.hasQueueBuildup() {
		return false
	}
	return m.mayWarmCache() && (m.cfg.Store == nil || m.cfg.Store.Settled())
}

// AtEase implements spi.Easy. It asks for short slices of cache warming, around the handover of a large store.
func (h host) AtEase() bool { return h.o.m.throttledAndSparse() }

func (h host) Now() int64 {
	clock := h.o.m.cfg.Clock
	if clock != nil {
		return clock()
	}
	return h.o.m.now
}

// Watermark returns the operator's input watermark. During a rescale that may be the one of its previous subtask.
func (h host) Watermark() int64 { return max(h.o.reached, h.o.inheritedWatermark) }

func (h host) Count(metric string, n int64) {
	// The balance of these two counters is checkpointed, so that a wrong result stays visible after a restart.
	switch metric {
	case spi.UnmatchedRetractions:
		h.o.unmatched += n
	case spi.EarlyRetractions:
		h.o.unmatched -= n
	}
	h.o.m.fx.Count(h.o.i, metric, n)
}
