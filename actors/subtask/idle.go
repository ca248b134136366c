package subtask

import (
	"slices"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
)

// An Idleness keeps which sources have nothing to give, as a subtask hears of it over
// its inputs. Time goes on without an input when all sources behind it are idle, and to
// the highest watermark that they reached when all sources are.
//
// Word of one source may come over several inputs, and over some of them late: rows may
// be under way there. So a source is idle here only when every live input that hears of
// it says so, and names the same watermark.
type Idleness struct {
	ins            []inputIdleness
	idleAt         []int64 // by source: the watermark at which it is idle, or awake
	announced      []int64 // as told to the outputs
	hasUnannounced bool
}

// inputIdleness is what one input says.
type inputIdleness struct {
	upstream      dataflow.Ear
	idleAt        []int64 // by source, as Idleness.all
	activeSources int     // sources in ear that are awake over all inputs
	ended         bool
}

// active stands for the watermark of a source that is not idle.
const active = dataflow.MaxTime

// NewIdleness returns an Idleness of inputs that hear of the given sources, all awake.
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

// Say files what input i says of a source: it is idle at a watermark, or awake.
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

// End tells that input i ended.
func (d *Idleness) End(i int) {
	d.ins[i].ended = true
	for s, isUpstream := range d.ins[i].upstream {
		if isUpstream {
			d.merge(s)
		}
	}
}

// merge finds out where a source stands. One that no live input hears of is over.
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

// set says where a source stands.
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

// Holds reports whether time waits for input i.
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

// announceIdleness passes on what changed. No row waits in the chain, and every operator has
// reached its watermark; while rows wait for calls, time must not go on behind.
func (m *Machine) announceIdleness() (sent bool) {
	d, held := m.idleness, m.awaitsCalls()
	d.hasUnannounced = false
	for s, at := range d.idleAt {
		if at == d.announced[s] || m.generator != nil && s != m.cfg.Source { // behind a retimer only it is heard of
			continue
		}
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

// awaitsCalls reports whether rows wait for calls in some operator.
func (m *Machine) awaitsCalls() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool { return o.watermarkHold() < dataflow.MaxTime })
}
