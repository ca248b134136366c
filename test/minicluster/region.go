package minicluster

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/stream/spi"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// The input of a sliced run is partitioned as the counter's keys are at one parallelism. A plan with
// that one needs no exchange, and so has as many regions. In other plans all of the job is restarted as a
// region would be.

// slice makes a shape one with so many regions.
func (sh *shape) slice(n int) {
	sh.job, sh.two, sh.early, sh.splits, sh.keys = nil, false, false, max(sh.splits, n), max(sh.keys, 8)
	sh.slices, sh.par = n, [3]int{n, n, n}
}

// keyOf draws a key for a split; ok is false if it can have none.
func (s *sim) keyOf(split int) (key uint64, ok bool) {
	sh := &s.shape
	first := s.r.IntN(sh.keys)
	for i := range sh.keys {
		key = uint64((first + i) % sh.keys)
		if sh.slices == 0 || spi.OwnsSplit("in", split, dataflow.OwnerOf(dataflow.GroupOf(keyHash(key), sh.groups), sh.groups, sh.slices), sh.slices) {
			return key, true
		}
	}
	return 0, false
}

var errBreaks = errors.New("its code panics")

// breakOne lets some subtask of a worker fail.
func (s *sim) breakOne(w *worker) {
	a := w.attempts[s.r.IntN(len(w.attempts))]
	if n := a.nodes[s.r.IntN(len(a.nodes))]; n.m != nil {
		n.m.Kill(errBreaks)
		n.check()
	}
}

// regions returns those of the attempt. Every other run ties the first and the last of three together, as a connector
// may, so that one lies on several workers.
func (a *attempt) regions() [][]dataflow.SubtaskID {
	all := decide.Regions(&a.deploy.Plan, func(*dataflow.Operator) bool { return false })
	if len(all) > 2 && a.s.seed%2 == 0 {
		last := len(all) - 1
		all[0] = slices.Concat(all[0], all[last])
		all = all[:last]
	}
	return all
}

// regionOf returns the subtasks that restart with one.
func (a *attempt) regionOf(s dataflow.SubtaskID) []dataflow.SubtaskID {
	if a.s.without == WholeRegion {
		return []dataflow.SubtaskID{s}
	}
	all := a.regions()
	if i := slices.IndexFunc(all, func(r []dataflow.SubtaskID) bool { return slices.Contains(r, s) }); i >= 0 {
		return all[i]
	}
	return nil
}

// own adds subtasks that do nothing.
func (a *attempt) own(e decide.Own) {
	for _, id := range e.Subtasks {
		if !slices.ContainsFunc(a.nodes, func(n *node) bool { return n.id == id }) {
			a.s.stats.Moved++
			a.nodes = append(a.nodes, &node{s: a.s, at: a, id: id, halted: true})
		}
	}
}

// halt puts subtasks that do nothing in the place of some. What these asked of the outside is not taken back.
func (a *attempt) halt(e decide.Halt) {
	for i, n := range a.nodes {
		if !slices.Contains(e.Subtasks, n.id) {
			continue
		}
		a.s.input.readers = slices.DeleteFunc(a.s.input.readers, func(r *reader) bool { return r.n == n })
		a.commits = slices.DeleteFunc(a.commits, func(c *commits) bool { return c.with == n })
		n.dead, a.nodes[i] = true, &node{s: a.s, at: a, id: n.id, as: e.As, halted: true}
	}
	a.inbox = append(a.inbox, decide.Halted{As: e.As})
}

// resume opens them again.
func (a *attempt) resume(e decide.Resume) {
	if a.s.stats.Mended++; len(e.Subtasks) < len(a.nodes) {
		a.s.stats.WentOn++
	}
	if a.Regions != nil && slices.ContainsFunc(a.regionOf(e.Subtasks[0]), func(s dataflow.SubtaskID) bool { return !slices.Contains(e.Subtasks, s) }) {
		a.s.stats.Spanned++
	}
	if !slices.ContainsFunc(e.Peers, func(p control.Peer) bool {
		return p.Node == a.w.ledger.Node && slices.Contains(p.Subtasks, e.Subtasks[0])
	}) {
		a.s.violate("%s opens %s again, and others are told that it runs elsewhere", a.w.p.name, e.Subtasks[0])
	}
	a.deploy.Restored, a.deploy.LastEpoch = e.Restored, e.LastEpoch
	for _, n := range a.nodes {
		if !slices.Contains(e.Subtasks, n.id) {
			continue
		}
		n.halted = false
		n.connect()
		n.opens(func() error {
			err := n.open(e.Restored, e.Parts)
			if err == nil {
				a.inbox = append(a.inbox, decide.Ready{Subtask: n.id})
			}
			if err == nil && a.s.without == RegionWaits {
				n.start()
			}
			return err
		})
	}
}

// startRegion starts the subtasks that a Start with a number is for.
func (a *attempt) startRegion(m control.Start) {
	for _, n := range a.nodes {
		if n.as == m.As {
			n.order(n.start)
		}
	}
}
