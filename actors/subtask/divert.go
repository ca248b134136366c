package subtask

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file buffers the rows of key groups that are in transit during a live rescale (move.go). The new subtask
// already processes rows of the key groups that it has kept. Rows of the other groups must wait until their state has
// arrived, without blocking the channel that carries both kinds.
//
// Each input therefore gets a second queue, its diverted input:
//
//	channel --+--> input i:            rows of kept key groups, and all control items
//	          +--> diverted input n+i: rows of arriving key groups, and a copy of all control items
//
// Control items are watermarks, idleness, barriers and the end of input. A diverted input is read once the state has
// arrived, and it is removed when it is empty.
//
// Invariants:
//   - No watermark, barrier or end of input overtakes a diverted row, because the subtask waits for a diverted input
//     as for any other. The rows of one key stay in order.
//   - Diverted rows count as consumed for flow control. Otherwise their senders would stop, also for other receivers.
//   - The diverted rows are bounded, by seconds of work, because the next barrier has to wait for all of them. Beyond
//     the limit, an input gets no credit while its diverted input holds rows.

const (
	divertedWorkSeconds = 3         // how much work may be diverted
	divertedRampMicros  = 8_000_000 // once the state has arrived, the limit falls to zero within this time
	minDivertedRows     = 2 << 10   // the lowest limit in rows, except for very slow subtasks
	minDivertedBytes    = 16 << 20  // the lowest limit in bytes

	// Regular inputs are read first, but a subtask whose senders have a backlog never runs out of those rows. After a
	// delay in which they can catch up, diverted inputs therefore have priority for a slice of each period.
	priorityDelayMicros  = 250_000
	priorityPeriodMicros = 100_000
	prioritySliceMicros  = 20_000
)

// diversion is the state of all diverted inputs of a subtask.
type diversion struct {
	inputs      int                // number of regular inputs; input i is diverted to input inputs+i
	kept        dataflow.KeyGroups // the key groups whose rows are not diverted
	rows, bytes int64              // currently diverted
	limit       channel.Window     // on rows and bytes
	minWindow   channel.Window     // the least credit window of an input that has a diverted input
	arrivedAt   int64              // when the state arrived, µs
}

// hasPriority reports whether diverted inputs are now read before regular ones.
func (d *diversion) hasPriority(now int64) bool {
	late := now - d.arrivedAt - priorityDelayMicros
	return late >= 0 && late%priorityPeriodMicros < prioritySliceMicros
}

// startDiversion adds a diverted input for each input. speed is the rate of the previous subtasks in rows a second,
// or 0 if it is unknown.
func (m *Machine) startDiversion(kept dataflow.KeyGroups, speed float64) {
	n := len(m.ins)
	m.diversion = &diversion{inputs: n, kept: kept, minWindow: m.window}
	m.diversion.limit = channel.Window{
		Rows:  max(minDivertedRows, int64(speed*divertedWorkSeconds)),
		Bytes: max(minDivertedBytes, m.cfg.MemoryBudget/4),
	}
	m.diversion.minWindow.Rows = max(m.cfg.Window.Rows, min(maxRows, int64(speed*windowNanos/1e9)/int64(n)))
	m.keptNoGroups, m.wasFast = kept.Len() == 0, speed >= fastSpeed
	// With a large store on disk, every row is slow, and rows of kept keys queue behind all rows that are admitted. A
	// small window keeps their latency low.
	if !m.keptNoGroups && !m.wasFast && m.storeIsSparse() {
		m.window.Rows = max(1, max(int64(speed*throttledNanos/1e9), sparseRows)/int64(n))
		m.diversion.minWindow.Rows = m.window.Rows
	}
	// A very slow subtask would need far too long for the minimum sizes above.
	if m.bounded && speed < slowRate {
		m.diversion.limit.Rows = wholeRows(speed * drainNanos / 1e9)
		m.diversion.minWindow.Rows = max(1, m.diversion.limit.Rows/int64(n))
	}
	var upstream []dataflow.Ear
	for _, in := range m.cfg.Ins {
		in.From += ", for key groups that move"
		m.cfg.Ins, upstream = append(m.cfg.Ins, in), append(upstream, in.Ear)
	}
	for _, in := range m.ins {
		in.diverted = &input{recv: channel.NewReceiver(m.cfg.Attempt, m.window), port: in.port, wm: dataflow.MinTime}
		in.needsGrant = true
		m.ins = append(m.ins, in.diverted)
	}
	m.align, m.idleness = NewAligner(2*n), NewIdleness(m.cfg.Sources, slices.Concat(upstream, upstream))
}

// isDiverted reports whether input i is a diverted input.
func (m *Machine) isDiverted(i int) bool { return m.diversion != nil && i >= m.diversion.inputs }

var errNoHashes = errors.New("rows of a keyed input have no hashes")

// divert is called after input i has queued an item. It moves the rows of arriving key groups to the diverted input,
// and copies control items there.
func (m *Machine) divert(i int, it channel.Item) {
	in, d := m.ins[i], m.diversion
	if it.Kind != channel.Rows {
		in.diverted.recv.Add(it)
		return
	}
	// A batch carries a watermark. The side that gets none of its rows still needs that.
	watermark := channel.Item{Kind: channel.Watermark, Time: it.Batch.Head().Watermark}
	kept, diverted := watermark, it
	switch keyed := m.cfg.Ins[i].Keyed; {
	case d.kept.Len() == 0: // all rows are diverted
	case !keyed || d.kept == m.cfg.Groups: // no row is diverted
		kept, diverted = it, watermark
	case len(it.Batch.Head().Hashes) != it.Batch.Len():
		m.fail(0, errNoHashes)
		return
	default:
		isKept := func(hash uint32) bool { return d.kept.Contains(dataflow.GroupOf(hash, m.cfg.KeyGroups)) }
		kept, diverted = splitByHash(it, watermark, isKept)
	}
	if diverted.Kind == channel.Rows {
		d.rows, d.bytes = d.rows+int64(diverted.Batch.Len()), d.bytes+diverted.Bytes
		in.recv.ReplaceLast(kept)
		in.needsGrant = true
	} else if diverted.Time == dataflow.MinTime {
		return // the batch had no watermark to copy
	}
	in.diverted.recv.Add(diverted)
}

// splitByHash splits an item with rows in two. a gets the rows whose hashes satisfy first, and b gets the others. A
// side without rows is the given watermark item.
func splitByHash(it, watermark channel.Item, first func(hash uint32) bool) (a, b channel.Item) {
	rows, n := it.Batch, 0
	hashes := rows.Head().Hashes
	for _, h := range hashes {
		if first(h) {
			n++
		}
	}
	switch n {
	case 0:
		return watermark, it
	case len(hashes):
		return it, watermark
	}
	a = channel.Item{Kind: channel.Rows, Batch: newBatchLike(rows, n), Bytes: it.Bytes * int64(n) / int64(len(hashes))}
	b = channel.Item{Kind: channel.Rows, Batch: newBatchLike(rows, len(hashes)-n), Bytes: it.Bytes - a.Bytes}
	// Adjacent rows of the same side are copied together.
	for from, to := 0, 0; from < len(hashes); from = to {
		side := first(hashes[from])
		for to = from + 1; to < len(hashes) && first(hashes[to]) == side; {
			to++
		}
		if side {
			a.Batch.Append(rows, from, to)
		} else {
			b.Batch.Append(rows, from, to)
		}
	}
	return a, b
}

// newBatchLike returns an empty batch for n rows, with the type, watermark and source position of b.
func newBatchLike(b spi.Batch, n int) spi.Batch {
	c := b.New(n)
	h := c.Head()
	h.Watermark, h.Place, h.Hashes = b.Head().Watermark, b.Head().Place, make([]uint32, 0, n)
	return c
}

// beginReadingDiverted is called when the state of all key groups has arrived.
func (m *Machine) beginReadingDiverted() {
	m.diversion.arrivedAt = m.now
	for i := range m.diversion.inputs {
		m.closeDivertedIfEmpty(i)
	}
}

// closeDivertedIfEmpty removes the diverted input of input i if it is empty. Removing the last one ends the
// diversion.
func (m *Machine) closeDivertedIfEmpty(i int) {
	d := m.diversion
	if d == nil || m.ins[i].diverted == nil || m.ins[i].diverted.recv.Len() > 0 {
		return
	}
	in := m.ins[i]
	diverted := in.diverted
	in.diverted, in.needsGrant = nil, true
	if !diverted.ended {
		// The diverted input has consumed every control item that the regular input has. From here on, the regular
		// input alone holds watermarks and barriers back.
		m.endInput(d.inputs + i)
	}
	if slices.ContainsFunc(m.ins, func(in *input) bool { return in.diverted != nil }) {
		return
	}
	m.ins, m.cfg.Ins, m.diversion, m.nextInput = m.ins[:d.inputs], m.cfg.Ins[:d.inputs], nil, 0
	m.fx.CaughtUp()
}

// withholdsCredit reports whether an input gets no credit because too many rows are diverted. An input that has no
// diverted rows always gets credit, because the others may be waiting for its barrier.
func (m *Machine) withholdsCredit(in *input) bool {
	if in.diverted == nil || in.diverted.recv.Queued() == 0 {
		return false
	}
	d, left := m.diversion, 1.0
	// The state has arrived. A shrinking limit slows the senders down until the diverted rows are gone.
	if m.incoming == nil {
		left -= float64(max(0, m.now-d.arrivedAt)) / divertedRampMicros
	}
	return float64(d.rows) >= left*float64(d.limit.Rows) || float64(d.bytes) >= left*float64(d.limit.Bytes)
}
