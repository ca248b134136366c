package minicluster

import (
	"slices"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// Passed keeps the legacy, and tells the attempt.
func (n *node) Passed(e dataflow.Epoch, p subtask.HandoverReport) {
	n.legacy, n.leftAt = p.HandedOver, e
	n.at.inbox = append(n.at.inbox, decide.Passed{Epoch: e, Part: p.Part, Speed: p.Speed})
}

// CaughtUp tells the attempt.
func (n *node) CaughtUp() { n.at.inbox = append(n.at.inbox, decide.CaughtUp{Subtask: n.id}) }

// await opens a keyed subtask without its store, and with what the one before has left on this worker.
func (a *attempt) await(e decide.Await) {
	n := a.nodes[slices.IndexFunc(a.nodes, func(n *node) bool { return n.id == e.Subtask })]
	n.awaited, n.awaits = &subtask.Awaited{Speed: e.Speed}, true
	for _, old := range a.w.attempts {
		if old.deploy.Job != a.deploy.Job || old.deploy.Attempt != a.deploy.Beside.Attempt || e.Of == nil {
			continue
		}
		for _, o := range old.nodes {
			if o.id == *e.Of && o.leftAt == e.Epoch && o.legacy != nil {
				n.awaited.HandedOver, o.legacy = o.legacy, nil
				a.s.stats.Heirs++
			}
		}
	}
	a.openAhead(n, e.Epoch, e.Parts)
}

// bring opens the store of a subtask that awaits it, and reports whether it did.
func (n *node) bring(from dataflow.Epoch, parts []dataflow.Part) bool {
	if !n.awaits {
		return false
	}
	n.awaits = false
	n.order(func() {
		n.opens(func() error {
			err := n.openStore(from, parts)
			if err == nil {
				n.answers = append(n.answers, n.arrive)
			}
			return err
		})
	})
	return true
}

func (n *node) arrive() {
	if n.awaited.HandedOver != nil && n.m.Stats().Ops[0].RowsIn > 0 {
		n.s.stats.Stayed++
	}
	n.m.Arrive(n.store)
	n.awaited, n.orders, n.later = nil, append(n.later, n.orders...), nil
}

// whole files an order for when the subtask has its store.
func (n *node) whole(f func()) {
	n.order(func() {
		if n.awaited != nil {
			n.later = append(n.later, f)
		} else {
			f()
		}
	})
}
