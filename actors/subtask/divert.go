package subtask

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Rows of key groups that are on their way wait aside: each input has a twin, which gets these rows and a
// copy of all that is no row. So time, idleness, barriers and the end wait for a twin as for any input.
// It is read when the groups have come, in time that other rows leave or in a share of its own, and goes once it is empty.
//
// Such rows count as consumed, or their senders would stop for all receivers. That has a limit, beyond which an input
// gets no credit until its twin is empty. The next barrier has to wait for all of them, so the limit is one of time.

const (
	divertedWorkSeconds = 3         // of work may wait aside
	divertedRampMicros  = 8_000_000 // after the groups have come the limit has sunk to nothing: there is no time to spare
	minDivertedRows     = 2 << 10
	minDivertedBytes    = 16 << 20

	// A subtask whose senders are behind is never out of other rows. When these have had the time to
	// make up for the barrier, twins come first for a part of each period. All in µs.
	priorityDelayMicros  = 250_000
	priorityPeriodMicros = 100_000
	prioritySliceMicros  = 20_000
)

// diversion is what a machine knows of twins. Those of n inputs are inputs n to 2n-1.
type diversion struct {
	inputs      int
	kept        dataflow.KeyGroups // whose rows do not wait
	rows, bytes int64              // that do
	limit       channel.Window
	minWindow   channel.Window // the least of an input with a twin
	arrivedAt   int64          // µs at which the groups came
}

// hasPriority reports whether twins are read before other inputs now.
func (d *diversion) hasPriority(now int64) bool {
	late := now - d.arrivedAt - priorityDelayMicros
	return late >= 0 && late%priorityPeriodMicros < prioritySliceMicros
}

// startDiversion gives the inputs their twins. speed is as in Passage.
func (m *Machine) startDiversion(kept dataflow.KeyGroups, speed float64) {
	n := len(m.ins)
	m.diversion = &diversion{inputs: n, kept: kept, minWindow: m.window}
	m.diversion.limit = channel.Window{
		Rows:  max(minDivertedRows, int64(speed*divertedWorkSeconds)),
		Bytes: max(minDivertedBytes, m.cfg.MemoryBudget/4),
	}
	m.diversion.minWindow.Rows = max(m.cfg.Window.Rows, min(maxRows, int64(speed*windowNanos/1e9)/int64(n)))
	m.keptNoGroups, m.wasFast = kept.Len() == 0, speed >= fastSpeed
	if !m.keptNoGroups && !m.wasFast && m.storeIsSparse() { // rows of keys that stay wait behind what is let in
		m.window.Rows = max(1, max(int64(speed*throttledNanos/1e9), sparseRows)/int64(n))
		m.diversion.minWindow.Rows = m.window.Rows
	}
	if m.bounded && speed < slowRate { // the least sizes above would take it far too long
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

// isDiverted reports whether input i is one.
func (m *Machine) isDiverted(i int) bool { return m.diversion != nil && i >= m.diversion.inputs }

var errNoHashes = errors.New("rows of a keyed input have no hashes")

// divert gives the twin of input i its part of the item that came last.
func (m *Machine) divert(i int, it channel.Item) {
	in, d := m.ins[i], m.diversion
	if it.Kind != channel.Rows {
		in.diverted.recv.Add(it)
		return
	}
	watermark := channel.Item{Kind: channel.Watermark, Time: it.Batch.Head().Watermark}
	kept, diverted := watermark, it
	switch keyed := m.cfg.Ins[i].Keyed; {
	case d.kept.Len() == 0:
	case !keyed || d.kept == m.cfg.Groups:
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
		in.recv.Lighten(kept)
		in.needsGrant = true
	} else if diverted.Time == dataflow.MinTime {
		return
	}
	in.diverted.recv.Add(diverted)
}

// splitByHash makes two items of one with rows. Where one would have none it is mark.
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

// newBatchLike returns an empty batch for n rows of b.
func newBatchLike(b spi.Batch, n int) spi.Batch {
	c := b.New(n)
	h := c.Head()
	h.Watermark, h.Place, h.Hashes = b.Head().Watermark, b.Head().Place, make([]uint32, 0, n)
	return c
}

// beginReadingDiverted lets twins be read.
func (m *Machine) beginReadingDiverted() {
	m.diversion.arrivedAt = m.now
	for i := range m.diversion.inputs {
		m.closeDivertedIfEmpty(i)
	}
}

// closeDivertedIfEmpty ends the twin of input i if that is empty, and forgets all with the last.
func (m *Machine) closeDivertedIfEmpty(i int) {
	d := m.diversion
	if d == nil || m.ins[i].diverted == nil || m.ins[i].diverted.recv.Len() > 0 {
		return
	}
	in := m.ins[i]
	diverted := in.diverted
	in.diverted, in.needsGrant = nil, true
	if !diverted.ended {
		m.endInput(d.inputs + i) // the input itself is not ahead of it
	}
	if slices.ContainsFunc(m.ins, func(in *input) bool { return in.diverted != nil }) {
		return
	}
	m.ins, m.cfg.Ins, m.diversion, m.nextInput = m.ins[:d.inputs], m.cfg.Ins[:d.inputs], nil, 0
	m.fx.CaughtUp()
}

// withholdsCredit reports whether an input gets no credit, for too much waits aside. One whose twin is
// empty does: the others may be waiting for its barrier.
func (m *Machine) withholdsCredit(in *input) bool {
	if in.diverted == nil || in.diverted.recv.Queued() == 0 {
		return false
	}
	d, left := m.diversion, 1.0
	if m.incoming == nil {
		left -= float64(max(0, m.now-d.arrivedAt)) / divertedRampMicros
	}
	return float64(d.rows) >= left*float64(d.limit.Rows) || float64(d.bytes) >= left*float64(d.limit.Bytes)
}
