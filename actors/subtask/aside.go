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
	asideSeconds = 3         // of work may wait aside
	asideMicros  = 8_000_000 // after the groups have come the limit has sunk to nothing: there is no time to spare

	// A subtask whose senders are behind is never out of other rows. When these have had the time to
	// make up for the barrier, twins come first for a part of each period. All in µs.
	shareAfter = 250_000
	shareEvery = 100_000
	shareFor   = 20_000
)

// aside is what a machine knows of twins. Those of n inputs are inputs n to 2n-1.
type aside struct {
	n           int
	stays       dataflow.KeyGroups // whose rows do not wait
	rows, bytes int64              // that do
	most        channel.Window
	window      channel.Window // the least of an input with a twin
	since       int64          // µs at which the groups came
}

// first reports whether twins are read before other inputs now.
func (a *aside) first(now int64) bool {
	late := now - a.since - shareAfter
	return late >= 0 && late%shareEvery < shareFor
}

// setAside gives the inputs their twins. speed is as in Passage.
func (m *Machine) setAside(stays dataflow.KeyGroups, speed float64) {
	n := len(m.ins)
	m.aside = &aside{n: n, stays: stays, window: m.window}
	m.aside.most = channel.Window{Rows: max(aheadRows, int64(speed*asideSeconds)), Bytes: max(aheadBytes, m.cfg.MemoryBudget/4)}
	m.aside.window.Rows = max(m.cfg.Window.Rows, min(maxRows, int64(speed*windowNanos/1e9)/int64(n)))
	m.newcomer, m.swift = stays.Len() == 0, speed >= swiftSpeed
	if !m.newcomer && !m.swift && m.sparse() { // rows of keys that stay wait behind what is let in
		m.window.Rows = max(1, max(int64(speed*easedNanos/1e9), sparseRows)/int64(n))
		m.aside.window.Rows = m.window.Rows
	}
	if m.bounded && speed < slowRate { // the least sizes above would take it far too long
		m.aside.most.Rows = wholeRows(speed * drainNanos / 1e9)
		m.aside.window.Rows = max(1, m.aside.most.Rows/int64(n))
	}
	var ears []dataflow.Ear
	for _, in := range m.cfg.Ins {
		in.From += ", for key groups that move"
		m.cfg.Ins, ears = append(m.cfg.Ins, in), append(ears, in.Ear)
	}
	for _, in := range m.ins {
		in.twin, in.touched = &input{recv: channel.NewReceiver(m.cfg.Attempt, m.window), port: in.port, wm: dataflow.MinTime}, true
		m.ins = append(m.ins, in.twin)
	}
	m.align, m.sources = NewAligner(2*n), NewIdleness(m.cfg.Sources, slices.Concat(ears, ears))
}

// isTwin reports whether input i is one.
func (m *Machine) isTwin(i int) bool { return m.aside != nil && i >= m.aside.n }

var errNoHashes = errors.New("rows of a keyed input have no hashes")

// divert gives the twin of input i its part of the item that came last.
func (m *Machine) divert(i int, it channel.Item) {
	in, a := m.ins[i], m.aside
	if it.Kind != channel.Rows {
		in.twin.recv.Add(it)
		return
	}
	mark := channel.Item{Kind: channel.Watermark, Time: it.Batch.Head().Watermark}
	stays, waits := mark, it
	switch keyed := m.cfg.Ins[i].Keyed; {
	case a.stays.Len() == 0:
	case !keyed || a.stays == m.cfg.Groups:
		stays, waits = it, mark
	case len(it.Batch.Head().Hashes) != it.Batch.Len():
		m.fail(0, errNoHashes)
		return
	default:
		stays, waits = divide(it, mark, func(hash uint32) bool { return a.stays.Contains(dataflow.GroupOf(hash, m.cfg.KeyGroups)) })
	}
	if waits.Kind == channel.Rows {
		a.rows, a.bytes = a.rows+int64(waits.Batch.Len()), a.bytes+waits.Bytes
		in.recv.Lighten(stays)
		in.touched = true
	} else if waits.Time == dataflow.MinTime {
		return
	}
	in.twin.recv.Add(waits)
}

// divide makes two items of one with rows. Where one would have none it is mark.
func divide(it, mark channel.Item, first func(hash uint32) bool) (a, b channel.Item) {
	rows, n := it.Batch, 0
	hashes := rows.Head().Hashes
	for _, h := range hashes {
		if first(h) {
			n++
		}
	}
	switch n {
	case 0:
		return mark, it
	case len(hashes):
		return it, mark
	}
	a = channel.Item{Kind: channel.Rows, Batch: like(rows, n), Bytes: it.Bytes * int64(n) / int64(len(hashes))}
	b = channel.Item{Kind: channel.Rows, Batch: like(rows, len(hashes)-n), Bytes: it.Bytes - a.Bytes}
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

// like returns an empty batch for n rows of b.
func like(b spi.Batch, n int) spi.Batch {
	c := b.New(n)
	h := c.Head()
	h.Watermark, h.Place, h.Hashes = b.Head().Watermark, b.Head().Place, make([]uint32, 0, n)
	return c
}

// openAside lets twins be read.
func (m *Machine) openAside() {
	m.aside.since = m.now
	for i := range m.aside.n {
		m.tendTwin(i)
	}
}

// tendTwin ends the twin of input i if that is empty, and forgets all with the last.
func (m *Machine) tendTwin(i int) {
	a := m.aside
	if a == nil || m.ins[i].twin == nil || m.ins[i].twin.recv.Len() > 0 {
		return
	}
	in := m.ins[i]
	twin := in.twin
	in.twin, in.touched = nil, true
	if !twin.ended {
		m.endInput(a.n + i) // the input itself is not ahead of it
	}
	if slices.ContainsFunc(m.ins, func(in *input) bool { return in.twin != nil }) {
		return
	}
	m.ins, m.cfg.Ins, m.aside, m.next = m.ins[:a.n], m.cfg.Ins[:a.n], nil, 0
	m.fx.CaughtUp()
}

// withholds reports whether an input gets no credit, for too much waits aside. One whose twin is
// empty does: the others may be waiting for its barrier.
func (m *Machine) withholds(in *input) bool {
	if in.twin == nil || in.twin.recv.Queued() == 0 {
		return false
	}
	a, left := m.aside, 1.0
	if m.coming == nil {
		left -= float64(max(0, m.now-a.since)) / asideMicros
	}
	return float64(a.rows) >= left*float64(a.most.Rows) || float64(a.bytes) >= left*float64(a.most.Bytes)
}
