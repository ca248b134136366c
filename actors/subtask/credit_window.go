package subtask

import (
	"cmp"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/stream/spi"
)

// speedState is what a machine knows of its speed, and how much it lets wait for it.
type speedState struct {
	window          channel.Window
	speed           float64 // rows a nanosecond, lately
	busy            int64   // ns measured and not yet turned into a window
	busyRows        int64   // rows the head had consumed or foreseen when busy was 0
	rowPriority     int64   // ns that are left of patienceNanos
	throttled       bool    // it had a head start lately, and has not run out of patience since
	keptNoGroups    bool    // all its keys have moved: a barrier may wait behind its rows, but senders have others to serve
	wasFast         bool    // the former subtasks had swiftSpeed
	firstTurnAt     int64   // its first turn, µs
	warmedAt        int64   // when it let state be read ahead last, µs
	workedSinceWarm int64   // ns of its turns since
	contendedAt     int64   // when it left its time for that to threads that waited, µs
}

// The windows of all inputs hold about 100 ms of work together.
const (
	windowNanos     = 100_000_000
	minMeasureNanos = 2_000_000 // least busy time that says something
	maxRows         = 64 << 10
	maxBytes        = 16 << 20 // all inputs together
	minBytes        = 64 << 10

	// coldNanos is for a head that has state to load: the more rows it sees ahead, the fewer
	// times it reads what lies together. A barrier waits behind them, so there is an end to it.
	coldNanos = 200_000_000
	coldRows  = 512 // are let in at least: looking ahead has a price of its own, and so has credit

	// sparseNanos is for such a head whose store is so large that hardly two of the rows that it
	// could see lie together. Nothing is gained by letting them wait.
	sparseNanos = 40_000_000
	sparseRows  = 256

	// throttledNanos is for such a head behind a head start. With its memory empty it has little time to spare, and
	// what it could do in that time takes thrice as long when others want the processor.
	throttledNanos    = 12_000_000
	maxThrottleMicros = 60_000_000 // for so long

	// sparseThrottleMicros is how long it lasts at least. What a large store compacts or reads ahead takes that long to pay
	// for itself: to hurry with it would only take the processors from rows that are behind.
	sparseThrottleMicros = 30_000_000

	// fastSpeed is in rows a second. Only state in memory allows it: a store that looks large then has the same rows many times.
	fastSpeed = 200_000

	// rowPriorityNanos is for how long rows that crowd come before state that is read ahead. A subtask that
	// has fallen behind catches up sooner so; one that does not needs its state in memory first.
	rowPriorityNanos = 3_000_000_000

	// Behind a head start all subtasks of a job have their memory to fill at once, and one that keeps up is in no
	// hurry. Its slices of that are so far apart, and farther while its turns take over half of the time. A slice
	// that finds threads waiting for a processor is left out: each of many subtasks has time to spare when the machine has none.
	minWarmGapMicros = 25_000 // µs
	maxWarmGapMicros = 250_000
)

// A sparseStore tells whether so many rows of it mostly lie in a block each.
type sparseStore interface{ Sparse(rows int) bool }

// An handoverStore knows of handovers.
type handoverStore interface {
	Held() bool // one comes soon: nothing is worth reading ahead
	Hurry()     // one is over, and what the store does in the background is wanted soon
}

// Measure tells how long the last turn took. From it the machine sizes the
// windows of its inputs.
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
		if s, ok := m.cfg.Store.(handoverStore); ok {
			s.Hurry()
		}
	}
	// Rows that were foreseen have cost most of their time. A short measure would miss the rest of it.
	done := m.ops[0].rowsIn + m.prefetchedRows()
	rows := done - m.busyRows
	m.busy += nanos
	if m.busy < minMeasureNanos || done > m.ops[0].rowsIn && (m.busy < sparseNanos || rows <= 0) {
		return
	}
	if rows > 0 {
		live := int64(max(1, m.align.Live()))
		// Move half the way: one slow turn is not a slow operator.
		m.speed = (cmp.Or(m.speed, float64(rows)/float64(m.busy)) + float64(rows)/float64(m.busy)) / 2
		m.window.Rows = min(maxRows, max(1, (m.window.Rows+m.targetRows(float64(rows)/float64(m.busy))/live)/2))
		m.window.Bytes = max(minBytes, min(maxBytes/live, 4<<20))
	}
	m.busy, m.busyRows = 0, done
}

// shouldEndThrottle reports whether rows gain more from a hurry than they lose.
func (m *Machine) shouldEndThrottle() bool {
	since := m.now - m.firstTurnAt
	return since > maxThrottleMicros ||
		m.rowPriority == 0 && (since > sparseThrottleMicros || m.wasFast || !m.storeIsSparse())
}

// targetRows returns how many rows may wait in all inputs if so many take a nanosecond.
func (m *Machine) targetRows(speed float64) int64 {
	if f, ok := m.ops[0].cfg.Runner.(spi.Foreseer); !ok || !f.Foresees() {
		return int64(speed * windowNanos)
	}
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

// throttledAndSparse reports whether a handover comes soon or it has kept up since one, with a store that even a full batch
// finds sparse.
func (m *Machine) throttledAndSparse() bool {
	return (m.throttled || m.handoverSoon()) && m.storeIsSparse()
}

func (m *Machine) storeIsSparse() bool {
	s, ok := m.cfg.Store.(sparseStore)
	return ok && s.Sparse(m.cfg.BatchRows)
}

func (m *Machine) handoverSoon() bool {
	s, ok := m.cfg.Store.(handoverStore)
	return ok && s.Held()
}

// mayWarmCache reports whether it is time for the next slice of state that is read ahead.
func (m *Machine) mayWarmCache() bool {
	if m.throttled && m.warmedAt == 0 { // the first rows come before the first slice
		m.warmedAt, m.workedSinceWarm = m.now, maxWarmGapMicros*1000
	}
	since := m.now - m.warmedAt
	if m.throttled && since >= 0 && since < maxWarmGapMicros {
		if since < max(minWarmGapMicros, 2*m.workedSinceWarm/1000) ||
			m.now >= m.contendedAt && m.now-m.contendedAt < 2*minWarmGapMicros {
			return false
		}
		if m.cfg.Crowded != nil && m.cfg.Crowded() {
			m.contendedAt = m.now
			return false
		}
	}
	m.warmedAt, m.workedSinceWarm = m.now, 0
	return !m.handoverSoon()
}

// prefetchedRows returns how many of the rows that wait the head has seen.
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

// hasQueueBuildup reports whether more rows wait than come while one turn runs: a quarter of what may.
func (m *Machine) hasQueueBuildup() bool { return m.Queued() > m.window.Rows*int64(len(m.ins))/4 }
