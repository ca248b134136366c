package actors

import (
	"maps"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
)

// This file supports region failover. A failover region is a set of subtasks that exchange rows with each other, and
// must restart together. A worker runs one Attempt for each region of a job, so that it can replace one while the
// others keep running. They share the links to other workers, and the Group routes each incoming frame to the attempt
// that now runs its subtask.
//
// Invariant: each subtask maps to the newest attempt that was put for it. The membership is copied on write, so readers
// need no lock and always see a consistent version.

// A Group is the attempts of one plan in this worker. The zero value is empty. Only one goroutine may call Put. Any
// goroutine may call the other methods.
type Group struct{ current atomic.Pointer[members] }

// members is one immutable version of a Group.
type members struct {
	all       []*Attempt
	bySubtask map[dataflow.SubtaskID]*Attempt
}

// Put adds an attempt. It replaces those that had any of its subtasks, which must have been stopped.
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

// All returns every attempt. The caller must not modify the slice.
func (g *Group) All() []*Attempt {
	current := g.current.Load()
	if current != nil {
		return current.all
	}
	return nil
}

// Live returns the attempts on which neither Stop nor Halt was called.
func (g *Group) Live() []*Attempt {
	return slices.DeleteFunc(slices.Clone(g.All()), func(a *Attempt) bool { return a.ctx.Err() != nil })
}

// Of returns the attempt of a subtask, or nil if that subtask never ran here.
func (g *Group) Of(s dataflow.SubtaskID) *Attempt {
	current := g.current.Load()
	if current != nil {
		return current.bySubtask[s]
	}
	return nil
}

// Deliver is like Attempt.Deliver, but gives each frame to the attempt of its subtask. The group must not be empty.
func (g *Group) Deliver(frames []byte) error {
	current := g.current.Load()
	return current.all[0].deliverTo(frames, func(s dataflow.SubtaskID) *Attempt { return current.bySubtask[s] })
}
