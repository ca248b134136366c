package actors

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
)

// A Group is Attempts of one plan that share the links to other workers, each with the subtasks of one region.
// One may be stopped and replaced while the others run. The zero value has none.
//
// Put belongs to one goroutine; the rest may be called from any.
type Group struct{ current atomic.Pointer[members] }

type members struct {
	all       []*Attempt
	bySubtask map[dataflow.SubtaskID]*Attempt
}

// Put adds an Attempt, in the place of the one that had some of its subtasks and is stopped.
func (g *Group) Put(a *Attempt) {
	next := &members{bySubtask: map[dataflow.SubtaskID]*Attempt{}}
	previous := g.current.Load()
	if previous != nil {
		replaced := map[*Attempt]bool{}
		for _, s := range a.opts.Subtasks {
			replaced[previous.bySubtask[s]] = true
		}
		next.all = slices.DeleteFunc(slices.Clone(previous.all), func(o *Attempt) bool { return replaced[o] })
		next.bySubtask = maps.Clone(previous.bySubtask)
	}
	next.all = append(next.all, a)
	for _, s := range a.opts.Subtasks {
		next.bySubtask[s] = a
	}
	g.current.Store(next)
}

// All returns every Attempt. The slice is not to be changed.
func (g *Group) All() []*Attempt {
	now := g.current.Load()
	if now != nil {
		return now.all
	}
	return nil
}

// Live returns those that were not told to stop.
func (g *Group) Live() []*Attempt {
	return slices.DeleteFunc(slices.Clone(g.All()), func(a *Attempt) bool { return a.ctx.Err() != nil })
}

// Of returns the Attempt of a subtask; nil if it was never opened here.
func (g *Group) Of(s dataflow.SubtaskID) *Attempt {
	now := g.current.Load()
	if now != nil {
		return now.bySubtask[s]
	}
	return nil
}

// Deliver is Attempt.Deliver for all of them, of which there is at least one.
func (g *Group) Deliver(frames []byte) error {
	now := g.current.Load()
	return now.all[0].deliverTo(frames, func(s dataflow.SubtaskID) *Attempt { return now.bySubtask[s] })
}
