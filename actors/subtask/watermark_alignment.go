package subtask

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Sources that wait for each other learn from credit how far the others are: what a join
// has reached is the time of the slowest source that holds it. Every subtask tells the
// least of what it and all behind it have reached, so a source waits for those alone whose
// rows meet its own, and an idle or ended one holds nobody back.

// driftSteps is how often time is told while the slowest source goes on by the drift.
const driftSteps = 4

// alignmentWatermark returns the event time that all from here on have reached, in steps. They are the
// same everywhere, or what is kept back at each of many subtasks would add up.
func (m *Machine) alignmentWatermark() int64 {
	if m.cfg.Drift == 0 {
		return dataflow.MinTime
	}
	t := int64(dataflow.MaxTime)
	if m.generator != nil { // its time is not that of the sources, and may need their next rows to go on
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
	return t - (t%step+step)%step
}

// pauseIfAhead reports whether the source is too far ahead to be read. Where its reader can leave
// out single splits, only those wait.
func (s *source) pauseIfAhead() bool {
	if s.drift == 0 {
		return false
	}
	limit := s.m.alignmentWatermark()
	if limit >= dataflow.MaxTime-s.drift {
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
		s.mayHaveRows = true // nobody knows: it is not asked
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
		s.dry = false
	}
	return false
}
