// Package channel implements credit-based flow control for one channel, the ordered stream of items from one subtask
// to another. It follows Flink's design, but counts credit in rows and bytes instead of buffers. The transport is not
// part of this package.
//
// A Sender starts with one window of credit, and spends it on rows. The Receiver queues the items, and grants new
// credit when its subtask has consumed half a window. Watermarks, idleness, barriers and the end of input need no
// credit, so a lack of credit never keeps them from being sent. Credit is the only form of backpressure.
//
// Invariants:
//   - Items are received in the order in which they were sent. A gap or a duplicate is an error.
//   - The rows in transit plus the queued rows never exceed the credit granted. The exception is the first window of a
//     sender of the previous release. Bytes are only estimated, so the credit in bytes may be overdrawn.
//   - A receiver that has consumed its queue always grants credit again, so a channel cannot deadlock.
//
// Concurrency: a Sender and a Receiver are each used only by their own subtask. This package starts no goroutine and
// reads no clock.
//
// Durability: none.
package channel

import (
	"fmt"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Kind says what an Item is.
type Kind uint8

// The kinds of items.
const (
	Rows      Kind = iota + 1 // a Batch; its Head().Watermark applies after its last row
	Watermark                 // event time has reached Time
	Idle                      // Source is idle, at watermark Time
	Barrier                   // the checkpoint barrier of Epoch
	End                       // no item follows
	Awake                     // Source is active again
)

// String returns the kind's name.
func (k Kind) String() string {
	switch k {
	case Rows:
		return "rows"
	case Watermark:
		return "watermark"
	case Idle:
		return "idle"
	case Barrier:
		return "barrier"
	case End:
		return "end"
	case Awake:
		return "awake"
	}
	return fmt.Sprintf("kind(%d)", uint8(k))
}

// An Item is one element of a channel.
type Item struct {
	Kind    Kind
	Seq     uint64 // 1, 2, ... per channel and attempt
	Attempt dataflow.Attempt
	Batch   spi.Batch      // Rows
	Bytes   int64          // Rows: the byte credit that the sender spent
	Time    int64          // Watermark, Idle
	Source  int            // Idle, Awake: the number of a source subtask (see dataflow.Hearing)
	Epoch   dataflow.Epoch // Barrier: the id of the checkpoint
	// The remaining fields belong to a Barrier. It carries them because it may overtake the job manager's messages.
	//
	// Complete is the newest checkpoint that was complete when this one was triggered. The receiver must not
	// acknowledge that checkpoint's output again.
	Complete dataflow.Epoch
	// Moves says that this is the final barrier before a rescale, at which keyed operators are handed over.
	Moves bool
	// Behind is the distance from Epoch back to the newest epoch whose input is fully read; see spi.Batcher.
	Behind uint32
	// Flush is what the checkpoint asks of sinks that buffer rows.
	Flush spi.Flush
	// Clock is the job's clock for this checkpoint.
	Clock dataflow.Clock
}

// A Credit is the message from a receiver to its sender. It allows further rows and bytes.
type Credit struct {
	Rows  int64
	Bytes int64
	// Timer is the earliest event-time timer downstream, or dataflow.MaxTime. The sender does not delay a watermark
	// that reaches it.
	Timer int64
	// Time is the event time that all downstream subtasks have reached, for watermark alignment. It is valid only if
	// Timed is set, which it never is in a job without alignment.
	Time  int64
	Timed bool
	// Free are consumed, empty batches for the sender to fill again. They reach it only within a process.
	Free []spi.Batch
}

// A Window is how much may be in transit or queued on a channel.
type Window struct {
	Rows  int64 // at least 1
	Bytes int64 // at least 1
}

// Initial is the window of a new channel. It has a single row, because the receiver has not measured
// itself yet, and the first barrier waits for every row that was sent.
func Initial() Window { return Window{Rows: 1, Bytes: 1 << 20} }

// A Sender is the sending end of a channel.
type Sender struct {
	attempt dataflow.Attempt
	seq     uint64
	rows    int64 // credit left
	bytes   int64 // credit left; may be overdrawn, because sizes are estimates
	window  int64 // rows of credit after the last grant
	timer   int64 // the last Credit.Timer
	time    int64 // the highest Credit.Time
	ended   bool
}

// NewSender returns the sending end of a channel. Its first credit is the window w, which both ends know.
func NewSender(attempt dataflow.Attempt, w Window) *Sender {
	return &Sender{attempt: attempt, rows: w.Rows, bytes: w.Bytes, window: w.Rows, timer: dataflow.MaxTime, time: dataflow.MinTime}
}

// Room returns how many rows of about rowBytes each may be sent: at least one
// whenever there is credit at all.
func (s *Sender) Room(rowBytes int64) int64 {
	if s.rows <= 0 || s.bytes <= 0 {
		return 0
	}
	return min(s.rows, max(1, s.bytes/max(1, rowBytes)))
}

// Credit returns the rows and bytes left.
func (s *Sender) Credit() (rows, bytes int64) { return s.rows, s.bytes }

// Window estimates the rows of the receiver's window by the credit that was left after the last grant. That is
// all of the window if the receiver keeps up, and about half of it otherwise.
func (s *Sender) Window() int64 { return s.window }

// Timer returns the earliest timer downstream, as the receiver last announced it.
func (s *Sender) Timer() int64 { return s.timer }

// Time returns the event time that all downstream subtasks have reached, as the receiver last announced it.
func (s *Sender) Time() int64 { return s.time }

// Grant adds credit that the receiver has sent.
func (s *Sender) Grant(c Credit) {
	s.rows += c.Rows
	s.bytes += c.Bytes
	if c.Rows > 0 {
		s.window = s.rows
	}
	s.timer = c.Timer
	if c.Timed {
		s.time = max(s.time, c.Time)
	}
}

// Stamp gives an item the next sequence number and spends credit for it. It panics if the item has more rows than
// there is credit for, or follows End.
func (s *Sender) Stamp(it Item) Item {
	if s.ended {
		panic(fmt.Sprintf("channel: %s sent after the end", it.Kind))
	}
	if it.Kind == Rows {
		n := int64(it.Batch.Len())
		if n > s.rows {
			panic(fmt.Sprintf("channel: %d rows sent with credit for %d", n, s.rows))
		}
		s.rows -= n
		s.bytes -= it.Bytes
	}
	s.ended = it.Kind == End
	s.seq++
	it.Seq, it.Attempt = s.seq, s.attempt
	return it
}

// A Receiver is the receiving end of a channel. It queues the items that are not consumed yet, and computes credit.
type Receiver struct {
	attempt        dataflow.Attempt
	seq            uint64
	queue          []Item // queue[head:] are waiting
	head           int
	queued         int64 // rows waiting
	window         Window
	rows           int64 // credit that was granted, and whose rows are not consumed yet
	bytes          int64 // likewise
	timer          int64 // for the next Credit
	announcedTimer int64 // of the last Credit
	time           int64 // for the next Credit
	announcedTime  int64 // of the last Credit
	free           []spi.Batch
	ended          bool
}

// NewReceiver returns the receiving end of a channel. w is the window that its sender starts with.
func NewReceiver(attempt dataflow.Attempt, w Window) *Receiver {
	return &Receiver{
		attempt: attempt, window: w, rows: w.Rows, bytes: w.Bytes,
		timer: dataflow.MaxTime, announcedTimer: dataflow.MaxTime,
		time: dataflow.MinTime, announcedTime: dataflow.MinTime,
	}
}

// A GapError reports that items of a channel were lost or duplicated. It fails the attempt.
type GapError struct {
	Want, Got uint64
}

func (e *GapError) Error() string {
	return fmt.Sprintf("channel: item %d came where %d was due", e.Got, e.Want)
}

// Push queues an item that has arrived. It drops items of another attempt, and returns a *GapError for a wrong
// sequence number.
func (r *Receiver) Push(it Item) error {
	if it.Attempt != r.attempt {
		return nil
	}
	if it.Seq != r.seq+1 {
		return &GapError{Want: r.seq + 1, Got: it.Seq}
	}
	if r.ended {
		return fmt.Errorf("channel: %s came after the end", it.Kind)
	}
	r.seq++
	r.ended = it.Kind == End
	if it.Kind == Rows {
		r.queued += int64(it.Batch.Len())
		// A sender of the previous release may start with more credit, and exceed the window.
		// That excess must not be granted again.
		r.rows = max(r.rows, r.queued)
	}
	// The space of consumed items is reclaimed when the queue is empty, or when they take over half of it.
	if r.head > 0 && r.head == len(r.queue) {
		r.queue, r.head = r.queue[:0], 0
	} else if r.head > 32 && r.head > len(r.queue)/2 {
		n := copy(r.queue, r.queue[r.head:])
		clear(r.queue[n:])
		r.queue, r.head = r.queue[:n], 0
	}
	r.queue = append(r.queue, it)
	return nil
}

// Len returns the number of items waiting.
func (r *Receiver) Len() int { return len(r.queue) - r.head }

// Queued returns the number of rows waiting.
func (r *Receiver) Queued() int64 { return r.queued }

// Head returns the first item, nil if there is none. It is valid until the next
// Push or Pop.
func (r *Receiver) Head() *Item {
	if r.head == len(r.queue) {
		return nil
	}
	return &r.queue[r.head]
}

// Waiting returns the items that wait, the first of them Head. It is valid until the next
// Push or Pop.
func (r *Receiver) Waiting() []Item { return r.queue[r.head:] }

// Pop removes the first item, which has been consumed. free is its batch if that may be reused, and otherwise nil.
func (r *Receiver) Pop(free spi.Batch) {
	it := &r.queue[r.head]
	if it.Kind == Rows {
		r.rows -= int64(it.Batch.Len())
		r.bytes -= it.Bytes
		r.queued -= int64(it.Batch.Len())
	}
	if free != nil {
		free.Reset()
		if len(r.free) < maxFree {
			r.free = append(r.free, free)
		}
	}
	*it = Item{}
	r.head++
}

// ReplaceLast replaces the newest item, which must have rows, by rest, which has some of them or none. The caller has
// moved the other rows to another queue, and they count as consumed.
func (r *Receiver) ReplaceLast(rest Item) {
	it := &r.queue[len(r.queue)-1]
	removed := int64(it.Batch.Len())
	if rest.Kind == Rows {
		removed -= int64(rest.Batch.Len())
	}
	r.rows -= removed
	r.queued -= removed
	r.bytes -= it.Bytes - rest.Bytes
	*it = rest
}

// Add queues an item that was diverted from another Receiver. It spends no credit.
func (r *Receiver) Add(it Item) {
	it.Attempt, it.Seq = r.attempt, r.seq+1
	if it.Kind == Rows {
		r.rows += int64(it.Batch.Len())
		r.bytes += it.Bytes
	}
	_ = r.Push(it) // cannot fail: the other Receiver has already rejected any item after the end
}

// maxFree bounds the empty batches that are returned with one Credit.
const maxFree = 64

// Resize changes the window for future grants. Credit that was already granted stays valid.
func (r *Receiver) Resize(w Window) {
	r.window = Window{Rows: max(1, w.Rows), Bytes: max(1, w.Bytes)}
}

// Window returns the window in force.
func (r *Receiver) Window() Window { return r.window }

// Announce sets the Timer and the Time of the next Credit.
func (r *Receiver) Announce(timer, time int64) { r.timer, r.time = timer, max(r.time, time) }

// Due returns the credit to send now, if a message is worthwhile. That is so if half a window was consumed, if the
// timer has changed in a way that matters, or if the time has advanced. watermark is that of the receiving subtask.
func (r *Receiver) Due(watermark int64) (c Credit, ok bool) {
	rows, bytes := r.window.Rows-r.rows, r.window.Bytes-r.bytes
	// A blocked sender has spent all its rows or all its bytes. Once those are consumed, a whole window of one of the
	// two is free, so the sender is never left waiting.
	enough := rows >= max(1, r.window.Rows/2) || bytes >= max(1, r.window.Bytes/2)
	// An earlier timer is always announced. A later one can wait until the announced one has passed.
	timerChanged := r.timer < r.announcedTimer || r.timer > r.announcedTimer && watermark >= r.announcedTimer
	if !enough && !timerChanged && r.time <= r.announcedTime || r.ended && r.Len() == 0 {
		return Credit{}, false
	}
	c = Credit{Timer: r.timer, Time: r.time, Timed: r.time != dataflow.MinTime, Rows: max(0, rows), Bytes: max(0, bytes), Free: r.free}
	r.rows += c.Rows
	r.bytes += c.Bytes
	r.announcedTimer, r.announcedTime, r.free = r.timer, r.time, nil
	return c, true
}
