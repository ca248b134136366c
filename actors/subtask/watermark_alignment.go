package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file implements watermark alignment: a source, or a single split, pauses while its watermark is more than the
// allowed drift ahead of the slowest source. That keeps the state of joins and windows small.
//
// Unlike in Flink, no coordinator is involved. With the credit that it grants, each subtask sends upstream the lowest
// event time that it and all subtasks downstream of it have reached. The event time of a join is that of its slowest
// input, so the fast source learns how far the slow one is:
//
//	fast source (12:30) --> join (12:00) <-- slow source (12:00)
//	            <-- credit with 12:00 --
//
// A source therefore waits only for sources whose rows meet its own. A source that is idle or has ended holds no
// other source back.

// driftSteps is how many updates are sent upstream while the slowest source advances by the drift.
const driftSteps = 4

// alignmentWatermark returns the event time that this subtask and all downstream subtasks have reached, rounded down
// to a step. All subtasks round to the same steps, or the rounding errors would add up along a path.
func (m *Machine) alignmentWatermark() int64 {
	if m.cfg.Drift == 0 {
		return dataflow.MinTime
	}
	t := int64(dataflow.MaxTime)
	// This subtask generates its own watermarks. They are not comparable to those of the sources, and may need
	// further rows from the sources to advance.
	if m.generator != nil {
		return t
	}
	for _, o := range m.ops {
		t = min(t, o.reached)
	}
	for _, c := range m.chans {
		if !c.closed {
			t = min(t, c.send.Time())
		}
	}
	step := max(1, m.cfg.Drift/driftSteps)
	if t < dataflow.MinTime+step || t == dataflow.MaxTime {
		return t
	}
	return t - (t%step+step)%step // rounds down for negative times too
}

// pauseIfAhead reports whether the whole source is too far ahead to be read. If the reader can pause single splits,
// it pauses those that are ahead instead, and returns false.
func (s *source) pauseIfAhead() bool {
	if s.drift == 0 {
		return false
	}
	limit := s.m.alignmentWatermark()
	if limit >= dataflow.MaxTime-s.drift { // the sum would overflow
		limit = dataflow.MaxTime
	} else {
		limit += s.drift
	}
	r, ok := readerAs[spi.Holder](s.reader)
	if !ok {
		if s.low <= limit {
			s.pausedForAlignment = false
			return false
		}
		s.pausedForAlignment = true
		s.mayHaveRows = true // the reader is not polled, so its splits must not seem idle
		return true
	}
	s.syncSplits()
	changed := len(s.pausedSplits) != len(s.ids)
	if changed {
		s.pausedSplits = make([]bool, len(s.ids))
	}
	for i, was := range s.pausedSplits {
		s.pausedSplits[i] = s.runner.Mark(i) > limit
		changed = changed || s.pausedSplits[i] != was
	}
	if changed {
		s.pausedForAlignment = slices.Contains(s.pausedSplits, true)
		r.Hold(s.pausedSplits)
		s.dry = false // a resumed split may have rows
	}
	return false
}
