package window

import (
	"cmp"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file implements the window table function SESSION, which gives each row the bounds of its session. Two
// neighboring rows of a partition are in the same session if they are at most the gap apart. With a gap of 5:
//
//	times 1, 4, 20  =>  (1, start 1, end 9), (4, start 1, end 9), (20, start 20, end 25)
//
// The state of a partition is its rows, sorted by time. Sessions are not stored, but derived from the gaps, so they
// merge and split by themselves when rows are added and retracted.
//
// If the output is append-only, the rows of a session are emitted once, when the watermark closes it. Otherwise each
// change is emitted at once: if it moves the bounds of a session, all rows of that session are retracted and emitted
// again. If the watermark cannot close sessions, only the TTL frees them.

// sessionConfig is a compiled plan.Windows with session windows.
type sessionConfig struct {
	layout   *column.Layout
	time     int   // the position of the time column
	gap, lag int64 // in microseconds; the watermark closes a session lag after its end
	closes   bool  // the watermark closes and frees sessions
	changes  bool  // the rows of a session are emitted before it closes
	late     operator.LateRows
	ttl      time.Duration
}

// A sessionRow is an output row: an input row with the bounds of its session.
//
// Stored: schemas have the name sessionRow and its exported fields. Never rename them.
type sessionRow struct {
	Kind       stream.ChangeKind
	Row        column.Packed
	Start, End int64
}

func addSessions(b *operator.Builder, n *plan.Node, op plan.Windows, rows Rows) (Rows, error) {
	in, w := n.Inputs[0], op.Window
	partition, err := in.Indexes(op.Partition)
	if err != nil {
		return rows, err
	}
	s := &sessionConfig{
		layout: column.NewLayout(in.Schema), time: in.Schema.Index(w.Time),
		gap: w.Gap.Microseconds(), lag: w.Lag(in).Microseconds(),
		closes: op.Closes(in), changes: n.Mode == plan.Retract, late: b.LateRows(n.Name, in.Schema), ttl: b.TTL,
	}
	if in.TimeOf(w.Time) == plan.ProcessingTime {
		rows = operator.FillProcessingTime(rows, n.Name, in, w.Time)
	} else if s.closes {
		rows, _ = b.AssignTime(rows, n.Name, in, w.Time)
	}
	partitions := stream.KeyBy(rows, rowkey.BinaryOf(partition))
	results := stream.Actors(partitions, n.Name, func() *sessions { return &sessions{of: s} }, s.late.Tags()...)
	operator.CollectLate(s.late, results.Keeps(fmt.Sprint(op.Signature(), ", ", rowkey.LayoutOf(in.Schema))))
	split := len(in.Schema.Fields)
	kind := func(r sessionRow) stream.ChangeKind { return r.Kind }
	return operator.Unpack(results, n.Name, n.Schema, kind, func(to []*column.Vector, rows []sessionRow) error {
		for _, r := range rows {
			to[split].AppendLong(r.Start)
			to[split+1].AppendLong(r.End)
		}
		return operator.UnpackEach(to[:split], s.layout, rows, func(r *sessionRow) column.Packed { return r.Row })
	}), nil
}

// sessions is the actor (the keyed state and its callbacks) of one partition.
//
// Stored: schemas have the name sessions and its exported fields. Never rename them.
type sessions struct {
	Rows  []rowAt // sorted by rowAt.compare
	Alarm operator.Alarm

	of *sessionConfig `state:"-"`
}

// A rowAt is an input row with its time in microseconds.
//
// Stored: schemas have the name rowAt and its exported fields. Never rename them.
type rowAt struct {
	At  int64
	Row column.Packed
}

func (r rowAt) compare(other rowAt) int {
	return cmp.Or(cmp.Compare(r.At, other.At), cmp.Compare(r.Row, other.Row))
}

// boundsOf returns the positions [from, to) of the session that contains row i.
func (s *sessions) boundsOf(i int) (from, to int) {
	for from = i; from > 0 && s.Rows[from].At-s.Rows[from-1].At <= s.of.gap; from-- {
	}
	for to = i + 1; to < len(s.Rows) && s.Rows[to].At-s.Rows[to-1].At <= s.of.gap; to++ {
	}
	return from, to
}

// closesAt returns the watermark that closes the session whose last row is before position to.
func (s *sessions) closesAt(to int) int64 { return s.Rows[to-1].At + s.of.gap + s.of.lag }

// Receive implements stream.Actor.
func (s *sessions) Receive(ctx stream.Context[sessionRow], r Row) {
	times := r.Batch.Columns[s.of.time]
	if times.Null(int(r.At)) {
		// A row without a time is in no session.
		s.setTimerOrClear(ctx)
		return
	}
	row := rowAt{times.Longs[r.At], column.Packed(s.of.layout.Append(make([]byte, 0, 512), r.Batch.Columns, int(r.At)))}
	i, found := slices.BinarySearchFunc(s.Rows, row, rowAt.compare)
	// The row is inserted first, because only its session shows whether it is late.
	if !r.Gone() {
		s.Rows = slices.Insert(s.Rows, i, row)
	}
	switch {
	case r.Gone() && !found:
		ctx.Count(operator.UnmatchedRetractionsMetric, 1)
	case s.isLate(i, ctx.Watermark().UnixMicro()):
		s.Rows = slices.Delete(s.Rows, i, i+1)
		s.of.late.Drop(ctx, r)
	case s.of.changes:
		operator.InPortionsIf(ctx, len(s.Rows) > operator.FewRows, func() { s.emitChange(ctx, i, r.Gone()) })
		return
	}
	s.setTimerOrClear(ctx)
}

// isLate reports whether the watermark has closed the session of row i. It first tests the row alone, which avoids a
// scan of the session for all rows that are on time.
func (s *sessions) isLate(i int, watermark int64) bool {
	if !s.of.closes || s.closesAt(i+1) > watermark {
		return false
	}
	_, to := s.boundsOf(i)
	return s.closesAt(to) <= watermark
}

// emitChange emits the difference between the result with row i and the result without it. If gone is set, the row was
// retracted, and emitChange removes it.
func (s *sessions) emitChange(ctx stream.Context[sessionRow], i int, gone bool) {
	from, to := s.boundsOf(i)
	with, without := stream.Insert, stream.Delete
	if gone {
		with, without = without, with
	}
	start, end := s.Rows[from].At, s.Rows[to-1].At+s.of.gap
	others := (sessions{Rows: slices.Delete(slices.Clone(s.Rows[from:to]), i-from, i-from+1), of: s.of})
	// If the bounds stay the same, only row i changes. Otherwise the retractions come before the insertions.
	if others.isOneSession(start, end) {
		ctx.Emit(sessionRow{with, s.Rows[i].Row, start, end})
	} else if gone {
		s.emit(ctx, with, from, to)
		others.emit(ctx, without, 0, len(others.Rows))
	} else {
		others.emit(ctx, without, 0, len(others.Rows))
		s.emit(ctx, with, from, to)
	}
	if gone {
		s.Rows = slices.Delete(s.Rows, i, i+1)
	}
	s.setTimerOrClear(ctx)
}

// isOneSession reports whether all rows form one session with these bounds.
func (s *sessions) isOneSession(start, end int64) bool {
	if len(s.Rows) == 0 {
		return false
	}
	_, to := s.boundsOf(0)
	return to == len(s.Rows) && s.Rows[0].At == start && s.Rows[to-1].At+s.of.gap == end
}

// emit emits the rows [from, to), which are whole sessions.
func (s *sessions) emit(ctx stream.Context[sessionRow], kind stream.ChangeKind, from, to int) {
	for from < to {
		_, next := s.boundsOf(from)
		for _, r := range s.Rows[from:next] {
			ctx.Emit(sessionRow{kind, r.Row, s.Rows[from].At, s.Rows[next-1].At + s.of.gap})
		}
		from = next
	}
}

// setTimerOrClear frees a partition without rows. Otherwise it sets the timer to the earliest time at which the first
// session can close, or renews the TTL if sessions do not close.
func (s *sessions) setTimerOrClear(ctx stream.Context[sessionRow]) {
	if len(s.Rows) == 0 {
		ctx.Clear()
	} else if s.of.closes {
		s.Alarm.FireBy(ctx, s.closesAt(1))
	} else {
		operator.RenewTTL(ctx, s.of.ttl)
	}
}

// OnProcessingTimer implements stream.ProcessingTimed. It frees a partition whose TTL has expired.
func (s *sessions) OnProcessingTimer(ctx stream.Context[sessionRow], _ string, _ time.Time) {
	ctx.Clear()
}

// OnTimer implements stream.Timed. It frees the sessions that have closed, and emits them unless that is done already.
func (s *sessions) OnTimer(ctx stream.Context[sessionRow], _ string, _ time.Time) {
	now, closed, next := operator.TimerWatermark(ctx), 0, operator.Never
	for closed < len(s.Rows) {
		_, to := s.boundsOf(closed)
		next = s.closesAt(to)
		if next > now {
			break
		}
		closed = to
	}
	operator.InPortionsIf(ctx, closed > operator.FewRows, func() {
		if !s.of.changes {
			s.emit(ctx, stream.Insert, 0, closed)
		}
		s.Rows = slices.Delete(s.Rows, 0, closed)
		s.Alarm.Reset(ctx, next, len(s.Rows) > 0)
	})
}
