package subtask

import (
	"cmp"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/stream/spi"
)

// This file sizes the credit window of a subtask's inputs, which is how many rows its senders may have in flight. A
// large window gives throughput, but rows and checkpoint barriers wait behind all that it admits. As in Flink's
// buffer debloating, the subtask therefore measures its speed and admits a fixed amount of working time over all
// inputs:
//
//	100 ms  normally
//	200 ms  if the first operator, the head, loads state from disk; more rows at once share more blocks
//	 40 ms  if the store is so large (sparse) that even those rows would hardly share a block
//	 12 ms  for such a store around a handover, when little state is in memory and the CPU is busy
//
// The file also throttles cache warming, which loads state that no row has asked for yet. After a handover (a live
// rescale or upgrade), all subtasks have a cold cache at once, and warming it at full speed would delay the rows.
//
// These are heuristics that affect only latency and throughput. A window is always between 1 and maxRows rows, and
// the throttle ends after maxThrottleMicros at the latest. inflight.go may lower the window further.

// speedState holds the measured speed of a subtask, and the state of its throttle.
type speedState struct {
	window          channel.Window // of each input
	speed           float64        // rows a nanosecond, smoothed
	busy            int64          // ns of work in the current measurement
	busyRows        int64          // rows that the head had consumed or prefetched when that began
	rowPriority     int64          // ns that are left of rowPriorityNanos
	throttled       bool           // it began as a standby in a handover, and its throttle has not ended
	keptNoGroups    bool           // all its key groups came from other subtasks
	wasFast         bool           // the previous subtasks reached fastSpeed
	firstTurnAt     int64          // µs
	warmedAt        int64          // start of the last slice of cache warming, µs
	workedSinceWarm int64          // ns of its turns since then
	contendedAt     int64          // when it last skipped a slice because of CPU contention, µs
}

const (
	windowNanos     = 100_000_000 // the work that the windows of all inputs normally hold together
	minMeasureNanos = 2_000_000   // shorter measurements are too noisy
	maxRows         = 64 << 10    // of one input
	maxBytes        = 16 << 20    // of all inputs together
	minBytes        = 64 << 10    // of one input

	// coldNanos replaces windowNanos for a head that has to load state. It is still bounded, because a barrier waits
	// behind those rows.
	coldNanos = 200_000_000
	coldRows  = 512 // admitted at least, because each prefetch and each credit message has a fixed cost

	// sparseNanos replaces coldNanos if the store is sparse. Letting rows queue up then gains nothing.
	sparseNanos = 40_000_000
	sparseRows  = 256

	// throttledNanos replaces sparseNanos around a handover. With a cold cache the head has little time to spare, and
	// its work takes three times as long while other threads compete for the CPU.
	throttledNanos    = 12_000_000
	maxThrottleMicros = 60_000_000 // the longest duration of the throttle

	// sparseThrottleMicros is the shortest duration of the throttle for a sparse store. Compacting or warming a large
	// store takes that long to pay off, so hurrying would only take CPU time from rows that are already behind.
	sparseThrottleMicros = 30_000_000

	// fastSpeed is in rows a second, and is possible only with the state in memory. If the store of such a subtask
	// looks large, it just has many versions of the same keys.
	fastSpeed = 200_000

	// rowPriorityNanos is how long queued rows have priority over cache warming. A subtask that has fallen behind
	// catches up sooner that way. If it has not caught up by then, it needs its state in memory first.
	rowPriorityNanos = 3_000_000_000

	// While throttled, slices of cache warming are this far apart. The gap is longer than the minimum while turns
	// take over half of the time, or while the CPU is contended. Each of many subtasks can seem to have time to spare
	// when the machine has none.
	minWarmGapMicros = 25_000
	maxWarmGapMicros = 250_000
)

// A sparseStore reports whether a given number of random rows would mostly lie in different blocks.
type sparseStore interface{ Sparse(rows int) bool }

// A handoverStore is a store that takes part in handovers.
type handoverStore interface {
	Held() bool // reports that a handover is imminent, so cache warming is wasted
}

// Measure records how long the last turn took, and resizes the windows of the inputs.
func (m *Machine) Measure(nanos int64) {
	if len(m.ins) == 0 {
		return
	}
	m.workedSinceWarm += nanos
	if m.hasQueueBuildup() {
		m.rowPriority = max(0, m.rowPriority-nanos)
	} else {
		m.rowPriority = min(rowPriorityNanos, m.rowPriority+nanos)
	}
	m.firstTurnAt = cmp.Or(m.firstTurnAt, m.now)
	if m.throttled && m.shouldEndThrottle() {
		m.throttled = false
	}
	// Prefetched rows count as done, because loading their state is most of their cost. While there are any, the
	// measurement runs longer, or it would miss the rest of that cost.
	done := m.ops[0].rowsIn + m.prefetchedRows()
	rows := done - m.busyRows
	m.busy += nanos
	if m.busy < minMeasureNanos || done > m.ops[0].rowsIn && (m.busy < sparseNanos || rows <= 0) {
		return
	}
	if rows > 0 {
		live := int64(max(1, m.align.Live()))
		// Both values move only halfway, because one slow turn does not mean a slow operator.
		m.speed = (cmp.Or(m.speed, float64(rows)/float64(m.busy)) + float64(rows)/float64(m.busy)) / 2
		m.window.Rows = min(maxRows, max(1, (m.window.Rows+m.targetRows(float64(rows)/float64(m.busy))/live)/2))
		m.window.Bytes = max(minBytes, min(maxBytes/live, 4<<20))
	}
	m.busy, m.busyRows = 0, done
}

// shouldEndThrottle reports whether the throttle has expired, or whether rows have queued up for so long that they
// would gain from unthrottled warming.
func (m *Machine) shouldEndThrottle() bool {
	since := m.now - m.firstTurnAt
	return since > maxThrottleMicros ||
		m.rowPriority == 0 && (since > sparseThrottleMicros || m.wasFast || !m.storeIsSparse())
}

// targetRows returns how many rows may be in flight over all inputs, at a speed in rows a nanosecond.
func (m *Machine) targetRows(speed float64) int64 {
	if f, ok := m.ops[0].cfg.Runner.(spi.Foreseer); !ok || !f.Foresees() {
		return int64(speed * windowNanos)
	}
	// A subtask without kept key groups has no rows whose latency a small window would protect. Such a window would
	// only block its senders, which serve other subtasks too.
	if m.throttledAndSparse() && m.keptNoGroups && !m.handoverSoon() {
		return max(int64(speed*windowNanos), coldRows)
	} else if m.throttledAndSparse() {
		return max(int64(speed*throttledNanos), sparseRows)
	}
	cold := max(int64(speed*coldNanos), coldRows)
	if s, ok := m.cfg.Store.(sparseStore); ok && s.Sparse(int(cold)) {
		return max(int64(speed*sparseNanos), sparseRows)
	}
	return cold
}

// throttledAndSparse reports whether the store is sparse, and a handover is imminent or has just happened.
func (m *Machine) throttledAndSparse() bool {
	return (m.throttled || m.handoverSoon()) && m.storeIsSparse()
}

// storeIsSparse reports whether even the rows of a full batch would mostly lie in different blocks.
func (m *Machine) storeIsSparse() bool {
	s, ok := m.cfg.Store.(sparseStore)
	return ok && s.Sparse(m.cfg.BatchRows)
}

func (m *Machine) handoverSoon() bool {
	s, ok := m.cfg.Store.(handoverStore)
	return ok && s.Held()
}

// mayWarmCache reports whether the next slice of cache warming may run now.
func (m *Machine) mayWarmCache() bool {
	// The first rows go before the first slice, so that slice waits for the longest gap.
	if m.throttled && m.warmedAt == 0 {
		m.warmedAt, m.workedSinceWarm = m.now, maxWarmGapMicros*1000
	}
	since := m.now - m.warmedAt
	if m.throttled && since >= 0 && since < maxWarmGapMicros {
		if since < max(minWarmGapMicros, 2*m.workedSinceWarm/1000) ||
			m.now >= m.contendedAt && m.now-m.contendedAt < 2*minWarmGapMicros {
			return false
		}
		if m.cfg.CPUContended != nil && m.cfg.CPUContended() {
			m.contendedAt = m.now
			return false
		}
	}
	m.warmedAt, m.workedSinceWarm = m.now, 0
	return !m.handoverSoon()
}

// prefetchedRows returns the number of queued rows whose state has been prefetched.
func (m *Machine) prefetchedRows() (rows int64) {
	for _, in := range m.ins {
		seen := in.prefetched
		for _, it := range in.recv.Waiting() {
			if seen == 0 {
				break
			}
			if it.Kind == channel.Rows {
				rows, seen = rows+int64(it.Batch.Len()), seen-1
			}
		}
		if in.prefetched > 0 {
			rows -= int64(in.offset)
		}
	}
	return rows
}

// hasQueueBuildup reports whether the queued rows fill over a quarter of the windows. That is more than arrive during
// one turn, so the subtask is falling behind.
func (m *Machine) hasQueueBuildup() bool { return m.Queued() > m.window.Rows*int64(len(m.ins))/4 }
