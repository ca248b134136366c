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
	ins    []hearing
	all    []int64 // by source: the watermark at which it is idle, or awake
	told   []int64 // as told to the outputs
	untold bool
}

// hearing is what one input says.
type hearing struct {
	ear   dataflow.Ear
	at    []int64 // by source, as Idleness.all
	awake int     // sources in ear that are awake over all inputs
	ended bool
}

// awake stands for the watermark of a source that is not idle.
const awake = dataflow.MaxTime

// NewIdleness returns an Idleness of inputs that hear of the given sources, all awake.
func NewIdleness(sources int, ears []dataflow.Ear) *Idleness {
	d := &Idleness{all: wide(sources), told: wide(sources)}
	for _, ear := range ears {
		h := hearing{ear: ear}
		for _, hears := range ear {
			if hears {
				h.awake++
			}
		}
		d.ins = append(d.ins, h)
	}
	return d
}

func wide(sources int) []int64 {
	at := make([]int64, sources)
	for i := range at {
		at[i] = awake
	}
	return at
}

// Say files what input i says of a source: it is idle at a watermark, or awake.
func (d *Idleness) Say(i, source int, at int64) {
	in := &d.ins[i]
	if source < 0 || source >= len(d.all) {
		return
	}
	if in.at == nil {
		in.at = wide(len(d.all))
	}
	in.at[source] = at
	d.merge(source)
}

// End tells that input i ended.
func (d *Idleness) End(i int) {
	d.ins[i].ended = true
	for s, hears := range d.ins[i].ear {
		if hears {
			d.merge(s)
		}
	}
}

// merge finds out where a source stands. One that no live input hears of is over.
func (d *Idleness) merge(source int) {
	at, heard := dataflow.MinTime, false
	for i := range d.ins {
		in := &d.ins[i]
		if in.ended || !in.ear[source] {
			continue
		}
		says := int64(awake)
		if in.at != nil {
			says = in.at[source]
		}
		if heard && says != at {
			says = awake
		}
		at, heard = says, true
		if at == awake {
			break
		}
	}
	d.set(source, at)
}

// set says where a source stands.
func (d *Idleness) set(source int, at int64) {
	was := d.all[source]
	if was == at {
		return
	}
	d.all[source], d.untold = at, true
	step := 0
	if was == awake {
		step = -1
	} else if at == awake {
		step = 1
	}
	for i := range d.ins {
		if d.ins[i].ear[source] {
			d.ins[i].awake += step
		}
	}
}

// Holds reports whether time waits for input i.
func (d *Idleness) Holds(i int) bool { return d.ins[i].awake > 0 }

// High returns the highest watermark of the sources that are idle.
func (d *Idleness) High() int64 {
	high := dataflow.MinTime
	for _, at := range d.all {
		if at != awake && at != idleForGood {
			high = max(high, at)
		}
	}
	return high
}

// tell passes on what changed. No row waits in the chain, and every operator has
// reached its watermark; while rows wait for calls, time must not go on behind.
func (m *Machine) tell() (told bool) {
	d, held := m.sources, m.holds()
	d.untold = false
	for s, at := range d.all {
		if at == d.told[s] || m.retiming != nil && s != m.cfg.Source { // behind a retimer only it is heard of
			continue
		}
		if held && at != awake {
			d.untold = true
			continue
		}
		d.told[s], told = at, true
		it := channel.Item{Kind: channel.Idle, Source: s, Time: at}
		if at == awake {
			it = channel.Item{Kind: channel.Awake, Source: s}
		}
		for _, e := range m.outs {
			e.broadcast(it)
		}
	}
	return told
}

// holds reports whether rows wait for calls in some operator.
func (m *Machine) holds() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool { return o.holds() < dataflow.MaxTime })
}
