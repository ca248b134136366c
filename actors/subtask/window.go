package subtask

import (
	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/stream/spi"
)

// speedState is what a machine knows of its speed, and how much it lets wait for it.
type speedState struct {
	window   channel.Window
	busy     int64 // ns measured and not yet turned into a window
	busyRows int64 // rows the head had consumed or foreseen when busy was 0
	patience int64 // ns that are left of patienceNanos
}

// The windows of all inputs hold about 100 ms of work together.
const (
	windowNanos = 100_000_000
	measureNano = 2_000_000 // least busy time that says something
	maxRows     = 64 << 10
	maxBytes    = 16 << 20 // all inputs together
	minBytes    = 64 << 10

	// coldNanos is for a head that has state to load: the more rows it sees ahead, the fewer
	// times it reads what lies together. A barrier waits behind them, so there is an end to it.
	coldNanos = 200_000_000
	coldRows  = 512 // are let in at least: looking ahead has a price of its own, and so has credit

	// sparseNanos is for such a head whose store is so large that hardly two of the rows that it
	// could see lie together. Nothing is gained by letting them wait.
	sparseNanos = 40_000_000
	sparseRows  = 256

	// patienceNanos is for how long rows that crowd come before state that is read ahead. A subtask that
	// has fallen behind catches up sooner so; one that does not needs its state in memory first.
	patienceNanos = 3_000_000_000
)

// A sparseStore tells whether so many rows of it mostly lie in a block each.
type sparseStore interface{ Sparse(rows int) bool }

// Measure tells how long the last turn took. From it the machine sizes the
// windows of its inputs.
func (m *Machine) Measure(nanos int64) {
	if len(m.ins) == 0 {
		return
	}
	if m.crowded() {
		m.patience = max(0, m.patience-nanos)
	} else {
		m.patience = min(patienceNanos, m.patience+nanos)
	}
	// Rows that were foreseen have cost most of their time. A short measure would miss the rest of it.
	done := m.ops[0].rowsIn + m.foreseen()
	rows := done - m.busyRows
	if m.busy += nanos; m.busy < measureNano || done > m.ops[0].rowsIn && (m.busy < sparseNanos || rows <= 0) {
		return
	}
	if rows > 0 {
		live := int64(max(1, m.align.Live()))
		// Move half the way: one slow turn is not a slow operator.
		m.window.Rows = min(maxRows, max(1, (m.window.Rows+m.wanted(float64(rows)/float64(m.busy))/live)/2))
		m.window.Bytes = max(minBytes, min(maxBytes/live, 4<<20))
	}
	m.busy, m.busyRows = 0, done
}

// wanted returns how many rows may wait in all inputs if so many take a nanosecond.
func (m *Machine) wanted(speed float64) int64 {
	if f, ok := m.ops[0].cfg.Runner.(spi.Foreseer); !ok || !f.Foresees() {
		return int64(speed * windowNanos)
	}
	cold := max(int64(speed*coldNanos), coldRows)
	if s, ok := m.cfg.Store.(sparseStore); ok && s.Sparse(int(cold)) {
		return max(int64(speed*sparseNanos), sparseRows)
	}
	return cold
}

// foreseen returns how many of the rows that wait the head has seen.
func (m *Machine) foreseen() (rows int64) {
	for _, in := range m.ins {
		seen := in.seen
		for _, it := range in.recv.Waiting() {
			if seen == 0 {
				break
			}
			if it.Kind == channel.Rows {
				rows, seen = rows+int64(it.Batch.Len()), seen-1
			}
		}
		if in.seen > 0 {
			rows -= int64(in.from)
		}
	}
	return rows
}

// crowded reports whether more rows wait than come while one turn runs: a quarter of what may.
func (m *Machine) crowded() bool { return m.Queued() > m.window.Rows*int64(len(m.ins))/4 }
