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
type Group struct{ now atomic.Pointer[members] }

type members struct {
	all []*Attempt
	of  map[dataflow.SubtaskID]*Attempt
}

// Put adds an Attempt, in the place of the one that had some of its subtasks and is stopped.
func (g *Group) Put(a *Attempt) {
	next := &members{of: map[dataflow.SubtaskID]*Attempt{}}
	was := g.now.Load()
	if was != nil {
		replaced := map[*Attempt]bool{}
		for _, s := range a.opts.Subtasks {
			replaced[was.of[s]] = true
		}
		next.all = slices.DeleteFunc(slices.Clone(was.all), func(o *Attempt) bool { return replaced[o] })
		next.of = maps.Clone(was.of)
	}
	next.all = append(next.all, a)
	for _, s := range a.opts.Subtasks {
		next.of[s] = a
	}
	g.now.Store(next)
}

// All returns every Attempt. The slice is not to be changed.
func (g *Group) All() []*Attempt {
	now := g.now.Load()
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
	now := g.now.Load()
	if now != nil {
		return now.of[s]
	}
	return nil
}

// Deliver is Attempt.Deliver for all of them, of which there is at least one.
func (g *Group) Deliver(frames []byte) error {
	now := g.now.Load()
	return now.all[0].deliverTo(frames, func(s dataflow.SubtaskID) *Attempt { return now.of[s] })
}

// Number returns Options.Attempt.
func (a *Attempt) Number() dataflow.Attempt { return a.opts.Attempt }
