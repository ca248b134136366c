package stream

import (
	"reflect"
	"time"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// A TimeRule says where the event time of a source's rows comes from and how far
// out of order they may be. Without one, rows keep the time that the connector
// gave them and the source makes no watermarks: it does not hold back the time of
// others, and windows over it alone fire only at its end. Build refuses such windows
// where the connector gives rows no time, and the cluster where the source has no end.
type TimeRule[T any] struct {
	at   func(T) time.Time
	lag  time.Duration
	idle time.Duration
	far  time.Duration
	to   *Tag[T]
	now  bool
	mark func(T) (time.Time, bool)
	near time.Duration
	only func(T) bool
	many func([]T, []int64) bool

	follow   time.Duration // negative: FollowClock was given no delay
	keepLag  bool
	unmarked bool // Punctuated was given no mark
}

// EventTime takes the event time of a row from f. Within a split (a partition, a
// file) rows may be up to lag older than the newest one; what is older is late.
func EventTime[T any](f func(T) time.Time, lag time.Duration) TimeRule[T] {
	return TimeRule[T]{at: f, lag: lag}
}

// Punctuated takes the event time of a row from at, and lets time go on only where a row says so:
// mark returns a time and true when no older row follows in its split. Such a row may be one that
// exists for nothing else; Filter drops it. Rows of that very time may follow, so the watermark stays a
// microsecond before it: to close a window that ends at 12:00, a mark says a microsecond more.
func Punctuated[T any](at func(T) time.Time, mark func(T) (time.Time, bool)) TimeRule[T] {
	return TimeRule[T]{at: at, mark: mark, unmarked: mark == nil}
}

// RecordTime takes the event time from the connector, such as the timestamp of a
// Kafka record.
func RecordTime[T any](lag time.Duration) TimeRule[T] { return TimeRule[T]{lag: lag} }

// ProcessingTime gives each row the time at which it is read, and time goes on with the
// clock, also where no rows come: windows and timers behind the source follow the clock. A
// row that is read again after a failure gets another time, so what a window holds may
// differ from run to run, though every row counts once.
func ProcessingTime[T any]() TimeRule[T] { return TimeRule[T]{now: true} }

// Idle lets time go on without a split that has had nothing to give for d: one whose rows
// wait to be read is not idle, however slow the job is, and a file that was read to its
// end holds nothing back anyway. When all splits of all sources are idle, time goes to the
// highest watermark that one of them reached; that is the time of its newest row once it
// had nothing for the lag, unless the rule has KeepLag. By default time waits for ever for a split
// that has given rows, and a minute for the first row of an empty one.
func (r TimeRule[T]) Idle(d time.Duration) TimeRule[T] {
	r.idle = d
	return r
}

// KeepLag keeps the watermark behind the newest row by the lag also when all splits are idle. A row within the
// lag is then never late, however long the pause before it, and the windows within the lag wait for the next row.
func (r TimeRule[T]) KeepLag() TimeRule[T] {
	r.keepLag = true
	return r
}

// FollowClock lets event time go on in a quiet source, so that windows, patterns and timers fire without a later
// row. When a split has been caught up and silent for delay, its watermark trails the clock by delay plus the
// lag, until rows come again:
//
//	stream.EventTime(func(e Event) time.Time { return e.At }, time.Minute).FollowClock(30 * time.Second)
//
// A split that has a backlog does not follow the clock, and neither does a source that is backpressured,
// reports that its server is unreachable, or was restored less than delay ago. Choose a delay that is longer
// than it takes the connector to notice a lost connection.
//
// Use it only where event times are close to the clock. After a pause, a row that is older than delay plus the
// lag is late, as are those of a producer that was down and sends its buffer. It replaces Idle, since a
// silent split no longer holds time back.
func (r TimeRule[T]) FollowClock(delay time.Duration) TimeRule[T] {
	r.follow = max(delay, time.Microsecond)
	if delay <= 0 {
		r.follow = -1
	}
	return r
}

// Only lets only those rows advance the watermark for which counts is true. The others pass on with their
// event times. Use it for rows that a later operator is going to reject, so that their times make no other
// row late. counts is called only for rows that would advance the watermark, usually once per batch, and
// must have no side effects.
func (r TimeRule[T]) Only(counts func(T) bool) TimeRule[T] {
	r.only = counts
	return r
}

// InBatches gives the rule a faster way to the times of several rows. f sets times[i] to the event time of rows[i],
// in microseconds since 1970. If it returns false, the rule asks its own function for each row. f may be nil.
func (r TimeRule[T]) InBatches(f func(rows []T, times []int64) bool) TimeRule[T] {
	r.many = f
	return r
}

// Ahead sets how far ahead of the clock a row may be and move time; a day by default.
// One that is further ahead is handled like others, but does not make them late. It counts
// in future_records_total.
func (r TimeRule[T]) Ahead(d time.Duration) TimeRule[T] {
	r.far = d
	return r
}

// AheadTo sends rows that are further ahead of the clock than Ahead allows to a tag, which
// Side reads, instead of the main output.
func (r TimeRule[T]) AheadTo(t *Tag[T]) TimeRule[T] {
	r.to = t
	return r
}

// Align leaves a split unread while its watermark is more than d ahead of the slowest source
// whose rows meet its own, so that joins and windows need not keep what is far ahead. It
// waits for nobody who is idle or has ended. Rows are read in batches, so it may get
// further ahead by one. Give it to the sources that are to wait; a d that a few batches
// fill slows them down.
func (r TimeRule[T]) Align(d time.Duration) TimeRule[T] {
	r.near = max(d, time.Microsecond)
	if d <= 0 {
		r.near = min(d, -1)
	}
	return r
}

// asideOutputs returns the side outputs of a rule with this tag of AheadTo.
func asideOutputs(to Use) ([]output, []Use) {
	if isNil(to) {
		return nil, nil
	}
	// Dead letters have port 1, also where there are none.
	return []output{{tag: rejects, name: "rejects", elem: reflect.TypeFor[Rejected](), spare: true}}, []Use{to}
}

// sourceOptions translates the rule for the kernel. owner names the source or operator in faults.
func sourceOptions[T any](r TimeRule[T], g *Graph, owner string) kernel.SourceOptions[T] {
	if r.lag < 0 {
		g.fault("%s has an event-time lag of %v: it must not be negative", owner, r.lag)
	}
	if r.idle < 0 {
		g.fault("%s has an idle time of %v: it must not be negative", owner, r.idle)
	}
	if r.far < 0 || r.far > 0 && r.far < time.Microsecond {
		g.fault("%s lets rows be %v ahead of the clock: give a microsecond or more", owner, r.far)
	}
	if r.near < 0 {
		g.fault("%s is aligned within no time: give more than 0, or leave Align out", owner)
	}
	if r.unmarked {
		g.fault("%s is punctuated by no function: pass one that tells marks, or take EventTime", owner)
	}
	if r.now && (r.idle != 0 || r.far != 0 || r.to != nil || r.near != 0) {
		g.fault("%s follows the clock: Idle, Ahead, AheadTo and Align belong to rows that bring their time", owner)
	}
	switch {
	case r.now && (r.follow != 0 || r.keepLag || r.only != nil):
		g.fault("%s follows the clock: FollowClock, KeepLag and Only belong to rows that bring their time", owner)
	case r.follow < 0:
		g.fault("%s has FollowClock without a delay: give more than 0", owner)
	case r.follow > 0 && r.idle != 0:
		g.fault("%s has both FollowClock and Idle: leave Idle out, since a split that follows the clock does not hold time back", owner)
	}
	return kernel.SourceOptions[T]{
		Follow: r.follow.Microseconds(), KeepLag: r.keepLag, Only: r.only,
		Punctuation: r.mark, At: r.at, AtMany: r.many, Clock: r.now, Watermarks: true, Lag: r.lag.Microseconds(), Idle: r.idle.Microseconds(), Ahead: r.far.Microseconds(), Aside: r.to != nil, Drift: r.near.Microseconds(),
	}
}
