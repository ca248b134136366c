package streamtest

import (
	"math"
	"slices"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Idleness is simple here: subtasks see the sources themselves, and only when nothing is
// on its way any more.

// awake tells whether some source behind t has something to give.
func (t *task) awake() bool {
	return slices.ContainsFunc(t.behind, func(s *task) bool { return !s.ended && !s.idle })
}

// silent returns the watermark to which time goes as all sources behind t are idle:
// nowhere, if other subtasks of its operator hear of others.
func (t *task) silent() int64 {
	high := dataflow.MinTime
	if !t.alike {
		return high
	}
	for _, s := range t.behind {
		if !s.ended {
			high = max(high, s.high)
		}
	}
	return high
}

// release lets the first operator that holds results back emit them, and reports whether there was one. An operator
// without processing-time timers does so only at a barrier.
func (h *Harness) release(barrier bool) bool {
	for _, n := range h.order {
		for _, t := range n.tasks {
			if t.processDeferred() {
				return true
			}
			_, ticks := t.runner.(spi.Ticker)
			if r, ok := t.runner.(spi.Releaser); ok && (ticks || barrier) && r.Holding() {
				t.until("release", r.Release)
				return true
			}
		}
	}
	return false
}

// goOn releases results that are held back, or else moves event time where the silence of sources lets it, or else
// fires processing-time timers; false if none of that happens anywhere.
func (h *Harness) goOn() bool {
	if h.release(false) {
		return true
	}
	if len(h.calls) > 0 {
		return false // rows wait for them
	}
	for _, n := range h.order {
		for _, t := range n.tasks {
			if t.source == nil && t.advance(true) {
				return true
			}
		}
	}
	return slices.ContainsFunc(h.order, func(n *node) bool { return slices.ContainsFunc(n.tasks, (*task).tick) })
}

// listen finds out which sources each subtask hears of.
func (h *Harness) listen() {
	hearing := subtask.Hearing(&h.plan)
	sources := make([]*task, hearing.Sources)
	for _, c := range h.plan.Chains {
		for i := range c.Parallelism {
			id := dataflow.SubtaskID{Chain: c.ID, Index: i}
			if k := hearing.Number(id); k >= 0 {
				sources[k] = h.nodes[c.ID].tasks[i]
			}
			for _, op := range c.Operators {
				t := h.nodes[op].tasks[i]
				t.alike, t.behind = hearing.Alike(c.ID), nil
				for k, hears := range hearing.Ear(id) {
					if hears {
						t.behind = append(t.behind, sources[k])
					}
				}
			}
		}
	}
}

// supply says that all splits are read to their end, but for those that fed at now or
// later.
func (t *task) supply(now int64) []spi.Supply {
	all := make([]spi.Supply, len(t.splits))
	for i := range all {
		if t.fed[i] < now {
			all[i] = spi.Dry
		}
	}
	return all
}

// remember lets a restored source know since when its splits are dry.
func (t *task) remember() {
	for _, at := range slices.Sorted(slices.Values(t.fed)) {
		t.source.Watermark(at, t.supply(at))
	}
}

// mark sends the watermark of a source when it has changed, and rows that are ahead.
func (h *Harness) mark(t *task) {
	if t.ended {
		return
	}
	now := t.source.Watermark(h.now, t.supply(math.MaxInt64))
	if now.Ahead > 0 {
		t.Count(spi.FutureRecords, now.Ahead)
	}
	if now.Aside != nil {
		t.Send(spi.AsidePort, now.Aside)
	}
	wm, idle := now.Low, now.Idle
	if t.forced > dataflow.MinTime {
		if len(t.splits) > 0 {
			idle = idle && wm > t.forced
		} else {
			idle = slices.ContainsFunc(t.node.tasks, func(o *task) bool { return len(o.splits) > 0 })
		}
		wm = max(wm, t.forced)
	}
	t.idle, t.high = idle, max(now.High, t.forced)
	if wm > t.out {
		t.out = wm
		t.signal()
	}
}
