package subtask

import (
	"encoding/json"
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// source reads the splits of a subtask whose head is a source.
type source struct {
	m                  *Machine
	runner             spi.SourceRunner
	reader             spi.Reader
	ids                []string
	version            int
	assigned           bool // ids are assigned
	batch              spi.Batch
	bad                []spi.Rejected
	dry                bool // the last Poll gave nothing; Wake ends it
	backpressured      bool // there was no room for rows
	supply             []spi.Supply
	supplier           spi.Supplier // reader, if it is one
	inTransaction      func() bool  // of a spi.Transactor: no barrier may come now
	hasWatermarks      bool         // the job takes watermarks from it
	mayHaveRows        bool         // the last Poll gave rows, or there was none yet
	limiter            rateLimiter
	drift              int64  // how far it may be ahead of the slowest, µs; 0: it does not wait
	low                int64  // its watermark
	pausedSplits       []bool // splits that are left unread
	pausedForAlignment bool   // some are, or all
	followsClock       bool   // its watermark follows the clock while it is caught up
	caughtUp           bool   // see spi.Progress
	checkedAt          int64  // when it last asked whether it is, µs
	activeAt           int64  // when it last read rows or moved its watermark, µs

	catchUpBy   int64 // when barriers stop waiting for caughtUp, µs; 0 before the first
	caughtUpAt  int64 // µs
	settledAt   int64 // µs; 0 until its idle timeout was seen to be over
	pastBacklog bool  // as caughtUp, for Stats and micro-batches
}

// A dry source looks every idleTick µs whether it became idle. All of a process do at once, so that it wakes
// seldom, and idlePhase behind the round times at which windows are due.
const idleTick, idlePhase = 200_000, 10_000

func nextIdleTick(now int64) int64 { return now + idleTick - (now+idleTick-idlePhase)%idleTick }

// A source that has not moved for restedMicros looks only every restedTick µs.
const dormantMicros, dormantTick = 90_000_000, 5 * idleTick

// staleMicros without a turn mean that the process was suspended or the clock has jumped, so that what the
// reader knows of its backlog may be out of date.
const staleMicros = 5_000_000

// syncSplits follows changes of the set of splits and keeps the watermarks of those
// that stay.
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

// poll reads one batch and gives it to the chain.
func (s *source) poll() (moved bool) {
	if s.reader == nil {
		return false
	}
	head := s.m.ops[0]
	room := head.host.Room(0)
	s.backpressured = room == 0
	if s.backpressured || !s.m.sourceDelaysBarrier() && s.pauseIfAhead() || s.dry { // those it waits for may wait for the barrier
		return false
	}
	room = s.limiter.available(s.m.now, min(room, s.m.pollRows()))
	if room == 0 && !s.reader.Ended() {
		s.mayHaveRows = true // nobody knows: it is not asked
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
			return 0, true // that there are rows again is told before them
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

// fill polls splits until the batch holds rows rows or nothing is there.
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
			s.syncSplits() // the reader found a split since
		}
		if split < 0 || split >= len(s.ids) {
			return n, fmt.Errorf("its reader polled split %d of %d", split, len(s.ids))
		}
		if s.m.normalBatchRows > 0 { // before Stamp, which calls the job's code
			s.m.position = s.positionOf(split)
		}
		if err := s.runner.Stamp(split, s.batch, n, s.m.now); err != nil {
			return n, err
		}
		n, s.mayHaveRows = s.batch.Len(), true // Stamp may have put rows aside
		if s.m.dueEpoch != 0 && !s.m.sourceDelaysBarrier() {
			break
		}
	}
	return n, nil
}

// positionOf says where the last row of a split comes from.
func (s *source) positionOf(split int) (position string) {
	if p, ok := readerAs[spi.Placer](s.reader); ok {
		position = p.Place(split)
	}
	if position == "" {
		position = fmt.Sprintf("split %q", s.ids[split])
	}
	return position
}

// updateEventTime moves event time to where the splits are.
func (s *source) updateEventTime() {
	t := s.runner.Watermark(s.m.now, s.supplies())
	if t.Low == spi.FinalWatermark {
		t = finalTime(t)
	}
	s.m.idle, s.m.slowestInput = t.Idle, t.Last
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

// applyEventTime moves event time in a subtask whose head makes it: a source or a retimer.
func (m *Machine) applyEventTime(t spi.EventTime) {
	if t.Ahead > 0 {
		m.fx.Count(0, spi.FutureRecords, t.Ahead)
	}
	wm, at := t.Low, int64(active)
	if t.Idle {
		at = min(t.High, dataflow.MaxTime-1)
		if m.cfg.Alike && wm != spi.FinalWatermark {
			wm = t.High
		}
	}
	// The end of time is told by the end of the reader, or of the inputs, alone.
	m.ops[0].setWatermark(min(wm, dataflow.MaxTime-1))
	if m.cfg.Source < len(m.idleness.idleAt) {
		m.idleness.set(m.cfg.Source, at)
	}
}

// supplyUnknown reports whether splits that seem dry may have rows: the source is backpressured, its server does
// not answer, or it has not run for a while.
func (s *source) supplyUnknown() bool {
	stale := s.m.now-s.checkedAt > staleMicros
	s.checkedAt = s.m.now
	a, ok := readerAs[spi.Awaiting](s.reader)
	return stale || s.backpressured || ok && a.Awaits() != ""
}

// supplies returns what the splits have to give.
func (s *source) supplies() []spi.Supply {
	s.supply = s.supply[:0]
	if !s.hasWatermarks {
		return nil
	}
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
	for range s.ids {
		if s.mayHaveRows {
			s.supply = append(s.supply, spi.Waiting)
		} else {
			s.supply = append(s.supply, spi.Dry)
		}
	}
	return s.supply
}

// nextWakeup is asked when there is nothing to do: when to look again.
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
	if s.m.idle && s.m.dueEpoch == 0 { // a reader does not tell when it has caught up
		wakeAt = math.MaxInt64
	}
	if s.limiter.exhausted && !s.backpressured && !s.dry {
		wakeAt = min(wakeAt, s.limiter.nextRefill())
	}
	return wakeAt
}

// emitRejected sends records that could not be decoded to port 1.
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
	if s.reader == nil { // it had ended before
		if s.m.cfg.Subtask.Index == 0 { // it speaks for all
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

// ParseMarks reads what the source of a subtask stored in OpState.Extra: the
// watermark of each of its splits.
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
