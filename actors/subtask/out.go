package subtask

import (
	"math"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the sending side of an edge between two chains of operators, like Flink's RecordWriter. It chooses the
// receiver of each row (by key, round-robin or broadcast) and collects the rows in one open batch for each channel. A
// batch is sent when it is full, when it has lingered for flushMicros, or when the subtask runs out of work. Package
// actors does the transport.
//
// Invariants:
//   - The rows in a channel's open batch never exceed the channel's credit. A batch can therefore always be sent at
//     once, for example in front of a barrier. Rows without credit wait in the edge's queue.
//   - No watermark, barrier or end of input overtakes a row.

// out is one outgoing edge.
type out struct {
	m         *Machine
	cfg       *Out
	chans     []*outChan
	waiting   rowQueue       // rows for which there was no credit
	wm        int64          // the watermark after all rows taken; each channel gets it when that is due
	finiteWM  int64          // the newest watermark below dataflow.MaxTime
	next      int            // the next receiver in the round-robin
	rowBytes  int64          // estimated size of a row
	sizer     *channel.Sizer // for the rows taken
	sentSizer *channel.Sizer // for the rows sent; a router may change their type
	free      []spi.Batch    // empty batches for reuse

	// Scratch space of route, by channel.
	rooms []int
	open  []spi.Batch

	rows, bytes, batches int64
}

// A batch with fewer than Config.BatchRows / smallBatchDivisor rows is not worth a buffer of full size.
const smallBatchDivisor = 8

// outChan is the sending end of one channel.
type outChan struct {
	i      int // index among all output channels of the subtask
	send   *channel.Sender
	open   spi.Batch // the batch that is being filled; may be nil or empty
	since  int64     // when its first row was added, µs
	wm     int64     // the last watermark sent
	wmAt   int64     // when that was sent, µs
	recent int64     // rows sent lately; see Machine.decayRecentCounts
	closed bool
}

func (e *out) setWatermark(wm int64) {
	e.wm = max(e.wm, wm)
	if wm < dataflow.MaxTime {
		e.finiteWM = max(e.finiteWM, wm)
	}
}

// room returns how many rows the edge takes without queueing any, whichever receivers they are for. The number is
// exact if there is one receiver, or if any receiver will do. It can be higher by an overdraft (inflight.go).
func (e *out) room(horizon int64) int {
	if !e.waiting.empty() {
		return 0
	}
	switch e.cfg.Exchange {
	case dataflow.Rebalance:
		var n, most int64
		for _, c := range e.chans {
			n, most = n+e.creditLeft(c), max(most, e.overdraft(c, horizon/int64(len(e.chans))))
		}
		return int(min(max(n, most), math.MaxInt32))
	default:
		n := int64(math.MaxInt32)
		for _, c := range e.chans {
			n = min(n, e.overdraft(c, horizon))
		}
		return int(n)
	}
}

// creditLeft returns how many more rows fit into the credit of c.
func (e *out) creditLeft(c *outChan) int64 {
	n := c.send.Room(e.rowBytes)
	if c.open != nil {
		n -= int64(c.open.Len())
	}
	return max(0, n)
}

func (e *out) take(b spi.Batch, owned bool) (kept bool) {
	if e.m.err != nil {
		return false
	}
	if e.sizer == nil {
		e.sizer = channel.NewSizer(b.Elem())
		e.sentSizer = e.sizer
		r := e.cfg.Router
		if r != nil {
			elem := r.NewBatch(0).Elem()
			if elem != b.Elem() {
				e.sentSizer = channel.NewSizer(elem)
			}
		}
	}
	from := 0
	if e.waiting.empty() {
		from, kept = e.distribute(b, 0, owned)
		if kept || from == b.Len() {
			return kept
		}
	}
	e.waiting.add(b, from, owned)
	e.m.checkOverflow(&e.waiting, e.cfg.Op)
	return owned
}

// drain distributes queued rows. It reports whether none is left.
func (e *out) drain() (drained bool) {
	for !e.waiting.empty() {
		r := &e.waiting.batches[0]
		var kept bool
		r.from, kept = e.distribute(r.b, r.from, r.from == 0)
		if kept {
			e.waiting.pop()
			continue
		}
		if r.from < r.b.Len() {
			return false
		}
		e.recycle(e.waiting.pop())
	}
	return true
}

// distribute moves rows [from, Len) of b into open batches, as far as credit allows, and sends the batches that are
// full. at is the first row that is left. kept reports that b itself was taken.
func (e *out) distribute(b spi.Batch, from int, owned bool) (at int, kept bool) {
	n := b.Len() - from
	e.m.readPosition(b)
	// The size of a row is estimated again every 64 batches.
	if e.rowBytes == 0 || e.batches&63 == 0 {
		e.rowBytes = max(1, e.sizer.Bytes(b, from, b.Len())/int64(max(1, n)))
	}
	switch {
	case e.cfg.Exchange == dataflow.Hash && len(e.chans) >= 1 && e.cfg.Router != nil:
		return e.route(b, from), false
	case e.cfg.Exchange == dataflow.Broadcast && len(e.chans) > 1:
		return e.copyToAll(b, from), false
	}
	return e.sendToOne(b, from, owned)
}

// route copies rows to the open batches of their receivers.
func (e *out) route(b spi.Batch, from int) int {
	full := e.m.cfg.BatchRows
	for from < b.Len() {
		stuck := true
		for i, c := range e.chans {
			if c.open == nil {
				c.open = e.newRouterBatch()
			}
			e.open[i] = c.open
			e.rooms[i] = int(min(e.creditLeft(c), int64(full-c.open.Len())))
		}
		n := e.cfg.Router.Route(b, from, e.cfg.Owner, e.rooms, e.open)
		from += n
		for _, c := range e.chans {
			if c.since < 0 && c.open.Len() > 0 {
				c.since = e.m.now
			}
			if c.open.Len() >= full {
				e.flush(c)
				stuck = false
			}
		}
		// The router stops at the first row whose receiver has no room. If no full batch was sent, credit is lacking.
		if n == 0 && stuck {
			break
		}
	}
	return from
}

// copyToAll appends rows to the open batch of every channel.
func (e *out) copyToAll(b spi.Batch, from int) int {
	for from < b.Len() {
		n := int64(b.Len() - from)
		for _, c := range e.chans {
			n = min(n, e.creditLeft(c))
		}
		if n == 0 {
			break
		}
		for _, c := range e.chans {
			e.append(c, b, from, from+int(n))
		}
		from += int(n)
	}
	return from
}

// sendToOne gives each row to one receiver, in round-robin order, skipping receivers without credit.
func (e *out) sendToOne(b spi.Batch, from int, owned bool) (at int, kept bool) {
	end := b.Len() // read once: after a flush, b belongs to the receiver, which may empty it
	for tries := 0; from < end && tries < len(e.chans); {
		c := e.chans[e.next]
		left, n := e.creditLeft(c), end-from
		if left == 0 {
			e.rotate()
			tries++
			continue
		}
		// A large batch is passed on as it is, which saves copying its rows.
		if owned && from == 0 && left >= int64(n) && n >= e.m.cfg.BatchRows/smallBatchDivisor {
			if c.open == nil || c.open.Len() == 0 || n >= e.m.cfg.BatchRows/2 {
				e.flush(c)
				e.reuse(c.open)
				c.open, c.since = b, e.m.now
				if n >= e.m.cfg.BatchRows {
					e.flush(c)
				}
				return end, true
			}
		}
		n = int(min(int64(n), left))
		if c.open != nil && c.open.Len() > 0 {
			n = min(n, max(1, e.m.cfg.BatchRows-c.open.Len()))
		}
		e.append(c, b, from, from+n)
		from += n
	}
	return from, false
}

func (e *out) rotate() { e.next = (e.next + 1) % len(e.chans) }

func (e *out) append(c *outChan, b spi.Batch, from, to int) {
	if c.open == nil {
		c.open = e.popFree()
		if c.open == nil {
			c.open = b.New(e.m.cfg.BatchRows)
		}
	}
	if c.open.Len() == 0 {
		c.since = e.m.now
	}
	c.open.Append(b, from, to)
	if c.open.Len() >= e.m.cfg.BatchRows {
		e.flush(c)
	}
}

// newRouterBatch returns an empty batch of the router's row type.
func (e *out) newRouterBatch() spi.Batch {
	b := e.popFree()
	if b != nil {
		return b
	}
	return e.cfg.Router.NewBatch(e.m.cfg.BatchRows)
}

// popFree returns a spare batch, or nil.
func (e *out) popFree() spi.Batch {
	n := len(e.free)
	if n > 0 {
		b := e.free[n-1]
		e.free[n-1] = nil
		e.free = e.free[:n-1]
		return b
	}
	return nil
}

// reuse keeps an empty batch for later, up to a limit.
func (e *out) reuse(b spi.Batch) {
	if b != nil && len(e.free) < 8*len(e.chans)+64 {
		e.free = append(e.free, b)
	}
}

// recycle returns a consumed batch to the operator's port. The edge's own spare batches may have another row type.
func (e *out) recycle(b spi.Batch) {
	p := &e.m.ops[e.cfg.Op].outs[e.cfg.Port]
	if len(p.free) < 4 {
		b.Reset()
		p.free = append(p.free, b)
	}
}

// flush sends the open batch of c, if it has rows.
func (e *out) flush(c *outChan) {
	if c.open == nil || c.open.Len() == 0 {
		return
	}
	if c == e.chans[e.next] {
		e.rotate() // also after a partial batch, or one receiver would get all of a slow stream
	}
	b := c.open
	c.open, c.since = nil, -1
	// A few rows are copied to a batch of their own size, so that a slow stream does not use a full buffer for each.
	rows := b.Len()
	if rows < e.m.cfg.BatchRows/smallBatchDivisor {
		s := b.New(rows)
		s.Append(b, 0, rows)
		b.Reset()
		c.open, b = b, s
	}
	h := b.Head()
	e.m.stampPosition(b)
	h.Watermark = dataflow.MinTime
	// The watermark travels with the batch, unless it would overtake queued rows.
	if e.finiteWM > c.wm && e.waiting.empty() {
		h.Watermark = e.finiteWM
		c.wm, c.wmAt = e.finiteWM, e.m.now
	}
	n := e.sentSizer.Bytes(b, 0, b.Len())
	e.rows += int64(b.Len())
	c.recent += int64(b.Len())
	e.bytes += n
	e.batches++
	e.m.fx.Send(c.i, c.send.Stamp(channel.Item{Kind: channel.Rows, Batch: b, Bytes: n}))
}

// flushDue sends the batches that have lingered long enough, and the watermarks that are due. quiet says that the
// subtask has run out of work, so lingering gains nothing. It returns the time of its next call, or math.MaxInt64.
func (e *out) flushDue(quiet bool) (wakeAt int64) {
	wakeAt = math.MaxInt64
	drained := e.waiting.empty()
	for _, c := range e.chans {
		if c.closed {
			continue
		}
		// A time in the future, here and below, means that the wall clock was set back.
		if c.open != nil && c.open.Len() > 0 && (quiet || e.m.now-c.since >= flushMicros || e.m.now < c.since) {
			e.flush(c)
		}
		if !drained {
			continue // the watermark must not overtake the queued rows
		}
		if e.wm > c.wm && (c.open == nil || c.open.Len() == 0) {
			// Watermarks are rate-limited, except one that fires a timer downstream, and the end of time.
			due := c.wmAt + watermarkIntervalMicros
			if e.wm >= c.send.Timer() || e.m.now >= due || e.m.now < c.wmAt || e.wm == dataflow.MaxTime {
				e.sendWatermark(c)
			} else if quiet {
				wakeAt = min(wakeAt, due)
			}
		}
	}
	return wakeAt
}

// sendWatermark sends the current watermark on c. The end of time is preceded by the last finite watermark, because
// timers that fire at the end of input behave differently from those that were due before it.
func (e *out) sendWatermark(c *outChan) {
	for _, wm := range [2]int64{e.finiteWM, e.wm} {
		if wm > c.wm {
			c.wm, c.wmAt = wm, e.m.now
			e.m.fx.Send(c.i, c.send.Stamp(channel.Item{Kind: channel.Watermark, Time: wm}))
		}
	}
}

// broadcast sends a control item on every channel, after all rows taken. The edge's queue must be empty.
func (e *out) broadcast(it channel.Item) {
	for _, c := range e.chans {
		if c.closed {
			continue
		}
		e.flush(c)
		// A barrier may overtake an unsent watermark, with two exceptions. In a checkpoint, either all receivers have
		// the final watermark or none has. A materialized view needs that of every watermark.
		if (it.Kind != channel.Barrier || e.wm == spi.FinalWatermark || e.m.cfg.FeedsView) && e.wm > c.wm {
			e.sendWatermark(c)
		}
		e.m.fx.Send(c.i, c.send.Stamp(it))
		c.closed = it.Kind == channel.End
	}
}
