package subtask

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file runs the source at the start of a subtask's chain, like Flink's SourceOperator. It polls the connector's
// reader for a batch, has event times assigned, and passes the batch down the chain. It also derives the source's
// watermark and idleness from its splits, and snapshots their positions for checkpoints.
//
// Polling never blocks. When the reader has no rows, the source is dry, and it is not polled until Machine.Wake.
//
// Invariants:
//   - Every row that was polled enters the chain in the same step, before the watermark that it causes. A snapshot of
//     the positions therefore covers exactly the rows in front of the barrier.
//   - The source reads no more rows than the chain has room for.
//   - A split that is known to have unread rows is not idle, even while backpressure or the rate limit keeps it from
//     being read. Otherwise the watermark would advance, and those rows would be late.

// A TimeHolder is a spi.Reader whose rows come in sets without an order, such as files.
type TimeHolder interface {
	// HoldsTime reports whether the reader is within such a set. Until its end, the source is not idle, and its
	// watermark stays where it is.
	HoldsTime() bool
}

// source is the state of a subtask whose first operator, the head, is a source.
type source struct {
	m                  *Machine
	runner             spi.SourceRunner // assigns event times, and keeps a watermark for each split
	reader             spi.Reader       // nil if the source had ended in the restored checkpoint
	ids                []string         // of the splits
	version            int              // of ids, as the reader numbers it
	assigned           bool             // ids have been read at least once
	batch              spi.Batch
	bad                []spi.Rejected // records that could not be decoded
	dry                bool           // the last Poll returned no rows; Wake resets it
	backpressured      bool           // the chain had no room for rows
	supply             []spi.Supply
	supplier           spi.Supplier // the reader, if it implements this
	timeHolder         TimeHolder   // likewise
	inTransaction      func() bool  // the reader is within a transaction, which no barrier may split
	hasWatermarks      bool         // the job takes watermarks from this source
	mayHaveRows        bool         // the last Poll returned rows, or the reader has not been asked
	limiter            rateLimiter
	drift              int64  // how far it may be ahead of the slowest source, µs; 0: no limit
	low                int64  // its watermark
	pausedSplits       []bool // by split: paused by watermark alignment
	pausedForAlignment bool   // some or all splits are paused
	followsClock       bool   // its watermark follows the wall clock while it is caught up
	caughtUp           bool   // it has read its initial backlog; see spi.Progress
	checkedAt          int64  // last call of supplyUnknown, µs
	activeAt           int64  // when it last had rows or moved its watermark, µs

	catchUpBy   int64 // when barriers stop waiting for caughtUp, µs; 0 before the first barrier
	caughtUpAt  int64 // µs
	settledAt   int64 // when it stops settling, µs; 0 while its idle timeout runs
	pastBacklog bool  // like caughtUp, for Stats and micro-batches
}

// A dry source checks every idleTick µs whether it has become idle. All sources use the same instants, so that the
// process wakes up less often. Those are idlePhase µs after the round times at which windows are due.
const idleTick, idlePhase = 200_000, 10_000

func nextIdleTick(now int64) int64 { return now + idleTick - (now+idleTick-idlePhase)%idleTick }

// A source that has been inactive for dormantMicros checks only every dormantTick µs.
const dormantMicros, dormantTick = 90_000_000, 5 * idleTick

// staleMicros without a turn mean that the process was suspended or the clock has jumped, so that what the
// reader knows of its backlog may be out of date.
const staleMicros = 5_000_000

// syncSplits follows changes of the reader's set of splits. A split that stays keeps its watermark, and a new one
// starts with its restored watermark, if it has one.
func (s *source) syncSplits() {
	ids, version := s.reader.Splits()
	if s.assigned && version == s.version {
		return
	}
	marks := make([]int64, len(ids))
	for i, id := range ids {
		marks[i] = dataflow.MinTime
		k := slices.Index(s.ids, id)
		if k >= 0 {
			marks[i] = s.runner.Mark(k)
		} else if wm, ok := s.m.ops[0].cfg.Marks[id]; ok {
			marks[i] = wm
		}
	}
	s.runner.Assign(ids, marks)
	s.ids, s.version, s.assigned = slices.Clone(ids), version, true
}

// poll reads one batch and passes it down the chain. It reports whether it made progress.
func (s *source) poll() (moved bool) {
	if s.reader == nil {
		return false
	}
	head := s.m.ops[0]
	room := head.host.Room(0)
	s.backpressured = room == 0
	// A source that delays a barrier ignores watermark alignment. The slower sources may be blocked by that barrier,
	// which would be a deadlock.
	if s.backpressured || !s.m.sourceDelaysBarrier() && s.pauseIfAhead() || s.dry {
		return false
	}
	room = s.limiter.available(s.m.now, min(room, s.m.pollRows()))
	if room == 0 && !s.reader.Ended() {
		s.mayHaveRows = true // the reader is not polled, so its splits must not seem idle
		return false
	}
	was := s.m.enter(0)
	before := head.processingNanos()
	n, moved := s.read(head, room)
	s.m.leave(was)
	if n > 0 {
		head.recordConsumed(int64(n), before)
	}
	return moved
}

// read reads at most room rows, and returns how many it gave to the chain.
func (s *source) read(head *op, room int) (n int, moved bool) {
	s.syncSplits()
	if s.hasWatermarks && s.m.idle {
		s.updateEventTime()
		if !s.m.idle {
			return 0, true // the end of idleness is announced downstream before the first row
		}
	}
	s.mayHaveRows = false
	n, err := s.fill(room)
	if err != nil {
		s.m.fail(0, err)
		return 0, false
	}
	s.emitRejected()
	if n > 0 {
		s.batch = head.host.Send(0, s.batch)
	}
	before := head.target
	s.updateEventTime()
	if !s.mayHaveRows {
		if s.reader.Ended() {
			s.m.phase, s.m.idle = ending, false
			head.setWatermark(dataflow.MaxTime)
			return n, true
		}
		s.dry = true
		s.noteCaughtUp()
		s.noteDrained()
	}
	return n, s.mayHaveRows || head.target > before
}

// fill polls splits until the batch has the given number of rows, or the reader has no more.
func (s *source) fill(rows int) (n int, err error) {
	if s.batch == nil {
		s.batch = s.runner.NewBatch(s.m.cfg.BatchRows)
	}
	for n < rows {
		split, k, err := s.reader.Poll(s.batch, rows-n, &s.bad)
		if err != nil {
			return n, err
		}
		if k == 0 {
			break
		}
		s.limiter.spend(k)
		if split >= len(s.ids) {
			s.syncSplits() // the reader has just discovered a split
		}
		if split < 0 || split >= len(s.ids) {
			return n, fmt.Errorf("its reader polled split %d of %d", split, len(s.ids))
		}
		// While rows are traced, the position is set before Stamp, which calls the job's code and may fail.
		if s.m.normalBatchRows > 0 {
			s.m.position = s.positionOf(split)
		}
		if err := s.runner.Stamp(split, s.batch, n, s.m.now); err != nil {
			return n, err
		}
		n, s.mayHaveRows = s.batch.Len(), true // Stamp may have removed rows that are too far in the future
		// The barrier has waited for the end of a transaction. It must pass before the next one begins.
		if s.m.dueEpoch != 0 && !s.m.sourceDelaysBarrier() {
			break
		}
	}
	return n, nil
}

// positionOf describes the source position of the last row that was polled from a split, for error messages.
func (s *source) positionOf(split int) (position string) {
	if p, ok := readerAs[spi.Placer](s.reader); ok {
		position = p.Place(split)
	}
	if position == "" {
		position = fmt.Sprintf("split %q", s.ids[split])
	}
	return position
}

// updateEventTime recomputes the watermark and the idleness of the source from its splits.
func (s *source) updateEventTime() {
	t := s.runner.Watermark(s.m.now, s.supplies())
	if t.Low == spi.FinalWatermark {
		t = finalTime(t)
	}
	byClock := !t.Idle && t.Last < 0 // as processing time is, which waits for no rows
	if !byClock && s.holdsTime() {
		t.Low, t.Idle = s.low, false
	}
	s.m.idle, s.m.slowestInput = t.Idle, t.Last
	// Rows that are too far in the future leave through a port of their own, if the job asks for that.
	if t.Aside != nil {
		s.m.ops[0].rowsIn += int64(t.Aside.Len())
		s.m.ops[0].host.Send(spi.AsidePort, t.Aside)
	}
	if s.mayHaveRows || s.backpressured || s.low != t.Low || s.activeAt == 0 {
		s.activeAt = s.m.now
	}
	s.low = t.Low
	s.m.applyEventTime(t)
}

// holdsTime reports whether the reader keeps the watermark from following the rows.
func (s *source) holdsTime() bool {
	return s.timeHolder != nil && s.hasWatermarks && s.timeHolder.HoldsTime()
}

// applyEventTime sets the watermark and the idleness of a subtask whose head is a source or a watermark generator.
func (m *Machine) applyEventTime(t spi.EventTime) {
	if t.Ahead > 0 {
		m.fx.Count(0, spi.FutureRecords, t.Ahead)
	}
	wm, at := t.Low, int64(active)
	if t.Idle {
		at = min(t.High, dataflow.MaxTime-1)
		// If the chain has parallel subtasks, another one may be active, so only a downstream subtask can decide to
		// advance to the highest watermark.
		if m.cfg.Alike && wm != spi.FinalWatermark {
			wm = t.High
		}
	}
	// The end of time comes only from the end of the reader or of the inputs.
	m.ops[0].setWatermark(min(wm, dataflow.MaxTime-1))
	if m.cfg.Source < len(m.idleness.idleAt) {
		m.idleness.set(m.cfg.Source, at)
	}
}

// supplyUnknown reports whether splits that seem dry may have rows: the source is backpressured, its server does not
// respond, or it has not run for a while.
func (s *source) supplyUnknown() bool {
	stale := s.m.now-s.checkedAt > staleMicros
	s.checkedAt = s.m.now
	a, ok := readerAs[spi.Awaiting](s.reader)
	return stale || s.backpressured || ok && a.Awaits() != ""
}

// supplies returns for each split whether it has unread rows, has none for now, or has ended.
func (s *source) supplies() []spi.Supply {
	s.supply = s.supply[:0]
	if !s.hasWatermarks {
		return nil
	}
	// Every split holds the watermark back if it would follow the clock past rows that may exist, or if the source
	// stops at fixed offsets and leaves the rest unread.
	if s.followsClock && s.supplyUnknown() || s.m.ops[0].cfg.Until != nil {
		for range s.ids {
			s.supply = append(s.supply, spi.Waiting)
		}
		return s.supply
	}
	if s.supplier != nil {
		s.supply = s.supplier.Supply(s.supply)
		return s.supply
	}
	// The reader cannot tell for single splits, so the last Poll stands for all of them.
	for range s.ids {
		if s.mayHaveRows {
			s.supply = append(s.supply, spi.Waiting)
		} else {
			s.supply = append(s.supply, spi.Dry)
		}
	}
	return s.supply
}

// nextWakeup is called when the subtask has run out of work. It updates event time, and returns when the source needs
// its next turn, or math.MaxInt64.
func (s *source) nextWakeup() (wakeAt int64) {
	if s.reader == nil || s.m.phase != running {
		return math.MaxInt64
	}
	head := s.m.ops[0]
	s.backpressured = s.backpressured || s.m.blocked()
	before := head.target
	s.updateEventTime()
	if s.m.idleness.hasUnannounced && !s.m.awaitsCalls() || head.target > before && !s.backpressured {
		return s.m.now
	}
	wakeAt = nextIdleTick(s.m.now)
	if s.m.now-s.activeAt > dormantMicros {
		wakeAt += (dormantTick - (wakeAt-idlePhase)%dormantTick) % dormantTick
	}
	// An idle source can sleep until Wake, unless a barrier waits for it to catch up. No reader signals that.
	if s.m.idle && s.m.dueEpoch == 0 {
		wakeAt = math.MaxInt64
	}
	if s.limiter.exhausted && !s.backpressured && !s.dry {
		wakeAt = min(wakeAt, s.limiter.nextRefill())
	}
	return wakeAt
}

// emitRejected sends records that could not be decoded to the dead-letter port.
func (s *source) emitRejected() {
	if len(s.bad) == 0 {
		return
	}
	s.m.ops[0].emitDeadLetters(s.bad, func(int) int64 { return s.m.now })
	clear(s.bad)
	s.bad = s.bad[:0]
}

// snapshot returns positions and watermarks of the splits.
func (s *source) snapshot() dataflow.OpState {
	st := dataflow.OpState{}
	marks := map[string]int64{}
	// The source had already ended, so its restored state is stored again. Every subtask has the positions of all
	// splits, and only the first stores them.
	if s.reader == nil {
		if s.m.cfg.Subtask.Index == 0 {
			st.Splits = slices.Clone(s.m.ops[0].cfg.Splits)
		}
		marks = s.m.ops[0].cfg.Marks
	} else {
		s.syncSplits() // nothing may have been read yet
		st.Splits = slices.Clone(s.reader.Snapshot())
	}
	for i, id := range s.ids {
		wm := s.runner.Mark(i)
		if wm != dataflow.MinTime {
			marks[id] = wm
		}
	}
	if len(marks) > 0 {
		st.Extra, _ = json.Marshal(marks) // strings and numbers cannot fail
	}
	return st
}

// ParseMarks decodes the watermarks of the splits, which a source subtask stores in OpState.Extra.
func ParseMarks(extra []byte) (map[string]int64, error) {
	marks := map[string]int64{}
	if len(extra) == 0 {
		return marks, nil
	}
	if err := json.Unmarshal(extra, &marks); err != nil {
		return nil, fmt.Errorf("subtask: watermarks of a source's splits: %w", err)
	}
	return marks, nil
}

// readerAs returns a reader as one of its optional interfaces. It looks through wrappers that have an Unwrap method.
func readerAs[T any](r spi.Reader) (T, bool) {
	for {
		t, ok := r.(T)
		wrapper, wraps := r.(interface{ Unwrap() spi.Reader })
		if ok || !wraps {
			return t, ok
		}
		r = wrapper.Unwrap()
	}
}
