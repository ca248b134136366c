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

// slowest returns the event time that all from here on have reached, in steps. They are the
// same everywhere, or what is kept back at each of many subtasks would add up.
func (m *Machine) slowest() int64 {
	if m.cfg.Drift == 0 {
		return dataflow.MinTime
	}
	t := int64(dataflow.MaxTime)
	if m.retiming != nil { // its time is not that of the sources, and may need their next rows to go on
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

// waits reports whether the source is too far ahead to be read. Where its reader can leave
// out single splits, only those wait.
func (s *source) waits() bool {
	if s.drift == 0 {
		return false
	}
	most := s.m.slowest()
	if most >= dataflow.MaxTime-s.drift {
		most = dataflow.MaxTime
	} else {
		most += s.drift
	}
	r, ok := readerAs[spi.Holder](s.reader)
	if !ok {
		if s.low <= most {
			s.early = false
			return false
		}
		s.early = true
		s.gave = true // nobody knows: it is not asked
		return true
	}
	s.assign()
	changed := len(s.ahead) != len(s.ids)
	if changed {
		s.ahead = make([]bool, len(s.ids))
	}
	for i, was := range s.ahead {
		s.ahead[i] = s.gen.Mark(i) > most
		changed = changed || s.ahead[i] != was
	}
	if changed {
		s.early = slices.Contains(s.ahead, true)
		r.Hold(s.ahead)
		s.dry = false
	}
	return false
}
