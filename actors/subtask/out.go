package subtask

import (
	"math"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// out is an outgoing edge: it decides who gets a row and gathers rows into
// batches. How bytes move is the driver's business.
type out struct {
	m         *Machine
	cfg       *Out
	chans     []*outChan
	waiting   rowQueue
	wm        int64 // reached behind all rows taken; sent to each channel in time
	finiteWM  int64 // the last before the end of time, which each channel gets too: what fires at the end fires otherwise
	next      int   // Rebalance: whose turn it is
	rowBytes  int64
	sizer     *channel.Sizer // of rows taken
	sentSizer *channel.Sizer // of rows sent, which a router may make of them
	free      []spi.Batch

	// scratch of route
	rooms []int
	open  []spi.Batch

	rows, bytes, batches int64
}

// smallBatchDivisor of a full batch is too little to be worth a container of full size.
const smallBatchDivisor = 8

// outChan is the sending end of one channel.
type outChan struct {
	i      int // index among all output channels of the subtask
	send   *channel.Sender
	open   spi.Batch // being filled; nil or empty if nothing waits
	since  int64     // when its first row came, µs
	wm     int64     // last sent
	wmAt   int64     // when
	recent int64     // rows sent lately; see Machine.forget
	closed bool
}

func (e *out) setWatermark(wm int64) {
	e.wm = max(e.wm, wm)
	if wm < dataflow.MaxTime {
		e.finiteWM = max(e.finiteWM, wm)
	}
}

// room is how many rows may come without one having to wait, whoever they are
// for; with one receiver (or when any receiver will do) it is exact. An overdraft comes on top of that.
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

// creditLeft is how many more rows fit into c's credit.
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

// drain places waiting rows. It reports whether none is left.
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

// distribute moves rows [from, Len) of b into open batches, as far as credit goes, and
// sends batches that are full. kept tells that b itself was taken.
func (e *out) distribute(b spi.Batch, from int, owned bool) (at int, kept bool) {
	n := b.Len() - from
	e.m.readPosition(b)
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

// sendToOne gives rows to one receiver, the whole container if it may.
func (e *out) sendToOne(b spi.Batch, from int, owned bool) (at int, kept bool) {
	end := b.Len() // a container that was flushed is the receiver's, who may have emptied it
	for tries := 0; from < end && tries < len(e.chans); {
		c := e.chans[e.next]
		left, n := e.creditLeft(c), end-from
		if left == 0 {
			e.rotate()
			tries++
			continue
		}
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

// newRouterBatch returns an empty batch of the router.
func (e *out) newRouterBatch() spi.Batch {
	b := e.popFree()
	if b != nil {
		return b
	}
	return e.cfg.Router.NewBatch(e.m.cfg.BatchRows)
}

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

// reuse keeps an empty container of this edge for later.
func (e *out) reuse(b spi.Batch) {
	if b != nil && len(e.free) < 8*len(e.chans)+64 {
		e.free = append(e.free, b)
	}
}

// recycle gives a consumed container of the operator back to its port, if what
// the channels return cannot be of use there.
func (e *out) recycle(b spi.Batch) {
	p := &e.m.ops[e.cfg.Op].outs[e.cfg.Port]
	if len(p.free) < 4 {
		b.Reset()
		p.free = append(p.free, b)
	}
}

// flush sends the open batch of c, if it holds rows. A few rows travel in a
// container of their size, so that a trickle does not cost a full one each.
func (e *out) flush(c *outChan) {
	if c.open == nil || c.open.Len() == 0 {
		return
	}
	if c == e.chans[e.next] {
		e.rotate() // also after a partial batch, or one receiver would get all of a slow stream
	}
	b := c.open
	c.open, c.since = nil, -1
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
	if e.finiteWM > c.wm && e.waiting.empty() { // no watermark overtakes waiting rows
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

// flushDue does what time asks for: it sends rows that waited long enough and
// watermarks that are due. quiet tells that nothing else is to be done now, so
// nothing is gained by waiting. It returns when it wants to be called again,
// math.MaxInt64 for never.
func (e *out) flushDue(quiet bool) (wakeAt int64) {
	wakeAt = math.MaxInt64
	drained := e.waiting.empty()
	for _, c := range e.chans {
		if c.closed {
			continue
		}
		if c.open != nil && c.open.Len() > 0 && (quiet || e.m.now-c.since >= flushMicros || e.m.now < c.since) {
			e.flush(c)
		}
		if !drained {
			continue // rows wait that the watermark must not overtake
		}
		if e.wm > c.wm && (c.open == nil || c.open.Len() == 0) {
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

func (e *out) sendWatermark(c *outChan) {
	for _, wm := range [2]int64{e.finiteWM, e.wm} {
		if wm > c.wm {
			c.wm, c.wmAt = wm, e.m.now
			e.m.fx.Send(c.i, c.send.Stamp(channel.Item{Kind: channel.Watermark, Time: wm}))
		}
	}
}

// broadcast sends it on every channel, behind all rows taken; for items before which
// nothing may wait.
func (e *out) broadcast(it channel.Item) {
	for _, c := range e.chans {
		if c.closed {
			continue
		}
		e.flush(c)
		// In a checkpoint, either all receivers have the final watermark or none has. A view needs that of every one.
		if (it.Kind != channel.Barrier || e.wm == spi.FinalWatermark || e.m.cfg.FeedsView) && e.wm > c.wm {
			e.sendWatermark(c)
		}
		e.m.fx.Send(c.i, c.send.Stamp(it))
		c.closed = it.Kind == channel.End
	}
}
