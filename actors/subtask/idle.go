package subtask

import (
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
)

// This file tracks which sources are idle, so that a silent source does not hold the watermark back. It corresponds
// to Flink's WatermarkStatus, with one difference: idleness is announced for each source subtask, and not for each
// channel. An announcement names the source and the watermark that it has reached, and every subtask forwards it.
//
// An input stops holding the watermark back when all sources upstream of it are idle. When all sources are idle,
// event time advances to the highest watermark that any of them has reached.
//
// Invariants:
//   - A source counts as idle only when every live input that is downstream of it has announced so, with the same
//     watermark. An announcement can be delayed on a path that still has rows of that source in flight, and those
//     rows must not become late.
//   - A subtask forwards idleness only after all earlier rows, including those that wait for asynchronous calls.

// An Idleness merges the announcements of a subtask's inputs. Sources are identified by the numbers of their
// subtasks.
type Idleness struct {
	ins            []inputIdleness
	idleAt         []int64 // by source: the watermark at which it is idle, or active
	announced      []int64 // by source: what was last sent downstream
	hasUnannounced bool    // idleAt may differ from announced
}

// inputIdleness is what one input has announced.
type inputIdleness struct {
	upstream      dataflow.Ear // the set of sources that are upstream of it
	idleAt        []int64      // by source, as Idleness.idleAt; nil before the first announcement
	activeSources int          // upstream sources that are active according to Idleness.idleAt
	ended         bool
}

// active takes the place of the watermark for a source that is not idle.
const active = dataflow.MaxTime

// NewIdleness returns an Idleness in which all sources are active. upstream has the set of sources of each input.
func NewIdleness(sources int, upstream []dataflow.Ear) *Idleness {
	d := &Idleness{idleAt: allActive(sources), announced: allActive(sources)}
	for _, set := range upstream {
		in := inputIdleness{upstream: set}
		for _, isUpstream := range set {
			if isUpstream {
				in.activeSources++
			}
		}
		d.ins = append(d.ins, in)
	}
	return d
}

func allActive(sources int) []int64 {
	at := make([]int64, sources)
	for i := range at {
		at[i] = active
	}
	return at
}

// Say records an announcement from input i: the source is idle at watermark at, or active if at is dataflow.MaxTime.
func (d *Idleness) Say(i, source int, at int64) {
	in := &d.ins[i]
	if source < 0 || source >= len(d.idleAt) {
		return
	}
	if in.idleAt == nil {
		in.idleAt = allActive(len(d.idleAt))
	}
	in.idleAt[source] = at
	d.merge(source)
}

// End records that input i has ended, so that its announcements no longer count.
func (d *Idleness) End(i int) {
	d.ins[i].ended = true
	for s, isUpstream := range d.ins[i].upstream {
		if isUpstream {
			d.merge(s)
		}
	}
}

// merge recomputes the state of a source from all inputs. A source that is upstream of no live input has ended, and
// counts as idle at dataflow.MinTime.
func (d *Idleness) merge(source int) {
	at, seen := dataflow.MinTime, false
	for i := range d.ins {
		in := &d.ins[i]
		if in.ended || !in.upstream[source] {
			continue
		}
		reported := int64(active)
		if in.idleAt != nil {
			reported = in.idleAt[source]
		}
		// Two inputs disagree, so one of them has yet to deliver a newer announcement, and perhaps rows.
		if seen && reported != at {
			reported = active
		}
		at, seen = reported, true
		if at == active {
			break
		}
	}
	d.set(source, at)
}

// set changes the state of a source, and updates the inputs' counts of active sources.
func (d *Idleness) set(source int, at int64) {
	was := d.idleAt[source]
	if was == at {
		return
	}
	d.idleAt[source], d.hasUnannounced = at, true
	step := 0
	if was == active {
		step = -1
	} else if at == active {
		step = 1
	}
	for i := range d.ins {
		if d.ins[i].upstream[source] {
			d.ins[i].activeSources += step
		}
	}
}

// Holds reports whether input i holds the watermark back, because one of its sources is active.
func (d *Idleness) Holds(i int) bool { return d.ins[i].activeSources > 0 }

// High returns the highest watermark of the sources that are idle.
func (d *Idleness) High() int64 {
	high := dataflow.MinTime
	for _, at := range d.idleAt {
		if at != active && at != idleForever {
			high = max(high, at)
		}
	}
	return high
}

// announceIdleness sends the changes downstream, and reports whether it sent any. It may be called only when no row
// is queued in the chain and every operator has reached its watermark.
func (m *Machine) announceIdleness() (sent bool) {
	d, held := m.idleness, m.awaitsCalls()
	d.hasUnannounced = false
	for s, at := range d.idleAt {
		// A subtask that generates watermarks acts as a source, and hides the sources upstream of it.
		if at == d.announced[s] || m.generator != nil && s != m.cfg.Source {
			continue
		}
		// Downstream watermarks must not advance while rows still wait for asynchronous calls here.
		if held && at != active {
			d.hasUnannounced = true
			continue
		}
		d.announced[s], sent = at, true
		it := channel.Item{Kind: channel.Idle, Source: s, Time: at}
		if at == active {
			it = channel.Item{Kind: channel.Awake, Source: s}
		}
		for _, e := range m.outs {
			e.broadcast(it)
		}
	}
	return sent
}

// awaitsCalls reports whether rows wait for asynchronous calls in some operator.
func (m *Machine) awaitsCalls() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool { return o.watermarkHold() < dataflow.MaxTime })
}
