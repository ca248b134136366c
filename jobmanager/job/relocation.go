package job

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file is the part of the failover machine (failover.go) that handles the loss of a node, or of the job's process
// on it, without restarting the whole job. Every region that had a subtask there restarts, on all of its nodes. The
// subtasks of a lost node are relocated to nodes with free slots, and all other subtasks stay where they are. If no
// region would survive, or the slots do not suffice, the whole job restarts.
//
// Invariant: a lost node never becomes part of the attempt again. It may still run its subtasks for a while, fenced by
// their new number as an earlier attempt is. It may also report them to the next leader, so the Raft log records its
// name as evicted.

// A relocation says where the subtasks of a lost process are to run.
type relocation struct {
	subtasks  []dataflow.SubtaskID // all that restart because of the loss
	placed    []Placement          // the new placement of the whole attempt
	receivers []string             // the nodes that must be sent subtasks
	evicted   string               // the lost node; "": only the job's process on it has ended
}

// onProcessGone handles the loss of a node, or of the job's process on it.
func (f *failover) onProcessGone(node string, m control.Failed) {
	var moved *relocation
	i := indexOfNode(f.attempt.current().placed, node)
	if i >= 0 && !m.Unfit {
		moved = f.planRelocation(i)
		if moved != nil {
			m.Region = moved.subtasks
		}
	}
	if moved == nil && f.canJoin() && slices.Contains(f.region.unreachable, node) {
		// The broken connection that began the region failover was a symptom of this, so it is the same failure.
		f.escalate(describeFailure(m))
		return
	}
	f.handleFailure(m, moved)
}

// planRelocation returns how the regions on the attempt's i-th node can restart alone, or nil if they cannot.
func (f *failover) planRelocation(i int) *relocation {
	attempt, plan := f.attempt.current(), &f.job.Plan
	lost, others := attempt.placed[i], slices.Delete(slices.Clone(attempt.placed), i, i+1)
	isLost := func(s dataflow.SubtaskID) bool { return slices.Contains(lost.Subtasks, s) }
	regions := slices.DeleteFunc(slices.Clone(attempt.regions), func(region []dataflow.SubtaskID) bool {
		return !slices.ContainsFunc(region, isLost)
	})
	moved := &relocation{subtasks: slices.Concat(regions...), placed: others, evicted: lost.Node}
	survives := func(s dataflow.SubtaskID) bool { return !slices.Contains(moved.subtasks, s) }
	hasSurvivor := func(p Placement) bool {
		return isMember(f.opts.Nodes, p.Node) && slices.ContainsFunc(p.Subtasks, survives)
	}
	if len(regions) == 0 || !slices.ContainsFunc(others, hasSurvivor) {
		return nil
	}
	if isMember(f.opts.Nodes, lost.Node) { // the node starts a new process for the same subtasks
		return &relocation{subtasks: moved.subtasks, placed: attempt.placed, receivers: []string{lost.Node}}
	}
	unusable := func(n Node) bool { return n.Drained || n.Foreign }
	nodes := sortBusyLast(slices.DeleteFunc(f.placer.allowedNodes(), unusable))
	for _, region := range regions {
		unplaced := slices.DeleteFunc(slices.Clone(region), func(s dataflow.SubtaskID) bool { return !isLost(s) })
		// A region that was all on the lost node stays together if it can, so that its rows need no network.
		if len(unplaced) == len(region) && moved.assign(region, plan, nodes) {
			continue
		}
		for _, slot := range groupBySlot(unplaced, plan) {
			if !moved.assign(slot, plan, nodes) {
				return nil
			}
		}
	}
	return moved
}

// assign puts subtasks on a node where they need no new slot, or else on the one that ends up with the fewest slots
// in use. It reports whether any node has room.
func (r *relocation) assign(subtasks []dataflow.SubtaskID, plan *dataflow.Plan, nodes []Node) bool {
	slots := func(some []dataflow.SubtaskID) int { return len(groupBySlot(some, plan)) }
	var best Placement
	at, least := -1, -1
	for _, n := range nodes {
		var has []dataflow.SubtaskID
		i := indexOfNode(r.placed, n.Name)
		if i >= 0 {
			has = r.placed[i].Subtasks
		}
		all := slices.Concat(has, subtasks)
		cost := slots(all)
		if cost > n.Slots {
			continue
		}
		if cost == slots(has) {
			cost = 0
		}
		if least < 0 || cost < least {
			best, at, least = Placement{n.Name, all}, i, cost
		}
	}
	switch {
	case least < 0:
		return false
	case at < 0:
		r.placed = append(r.placed, best)
	default:
		r.placed[at] = best
	}
	r.receivers = append(r.receivers, best.Node)
	return true
}
