package job

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the failover machine (failover.go) that takes a job away from a node which is alive but of
// no use to it: one that is sick, or one on which the job keeps failing. A handover needs a checkpoint from that node,
// so the job restarts from its last one instead.
//
// Invariant: a job is taken away only if the other nodes have room for it, and if it leaves no input behind.

// failuresToMove is how many failures in a row on one node make a job try another.
const failuresToMove = 3

// A streak counts a job's consecutive failures on one node.
type streak struct {
	node     string
	failures int
	until    int64 // in microseconds; a later failure begins a new streak
}

// leaveSickNodes restarts the job elsewhere if it uses a sick node. That does not count against its restart strategy.
// Without periodic checkpoints a restart could lose hours of work, so such a job stays until it fails.
func (f *failover) leaveSickNodes() {
	attempt := f.attempt.current()
	i := slices.IndexFunc(attempt.placed, f.isSick)
	if i < 0 || attempt.stage != running && attempt.stage != deploying || f.stopper.isCancelling() ||
		f.stopper.awaitsCommit() || f.job.Options.Checkpoint.Interval < 0 || f.localSource() != "" {
		return
	}
	f.placer.forgetExpired()
	if !f.placer.hasRoom() {
		return
	}
	node := f.node(attempt.placed[i].Node)
	reason := describeFailure(control.Failed{To: control.To{Node: node.Name}, Reason: node.Sick})
	f.log(Warn, "leaving a sick task manager", "attempt", f.job.Attempt, "reason", reason)
	f.attempt.end(outcome{phase: fsm.Restarting, reason: reason, immediate: true})
}

// avoidAfterStreak counts a failure against its node. It excludes the node, and reports that, if the job has failed
// there too often. An error in the job's code counts too, because it may come from a file that only this node lacks.
func (f *failover) avoidAfterStreak(m control.Failed) bool {
	// A failure that joins a region failover is part of the one before, and a lost connection has two ends.
	if m.Node == "" || m.Apart != "" || m.Unfit || m.Moved || m.Corrupt != "" || f.canJoin() {
		return false
	}
	if f.streak.node != m.Node || f.now.UnixMicro() > f.streak.until {
		f.streak = streak{node: m.Node}
	}
	f.streak.failures++
	f.streak.until = f.now.Add(exclusionTime).UnixMicro()
	if f.streak.failures < failuresToMove || f.localSource() != "" {
		return false
	}
	f.placer.forgetExpired()
	x := f.placer.excludeNode(m.Node)
	if !f.placer.hasRoom() {
		f.placer.removeExclusions([]fsm.Apart{x})
		return false
	}
	f.log(Warn, "the job keeps failing on one task manager, and is tried on others", "node", m.Node)
	return true
}

// localSource returns a source of the job whose input is on its own node, or "".
func (e *env) localSource() dataflow.OperatorID {
	for _, op := range e.job.Plan.Graph.Operators {
		isSource := op.Kind == dataflow.KindSource && op.Connector != nil
		if isSource && e.opts.OnNode != nil && e.opts.OnNode(*op.Connector) {
			return op.Name
		}
	}
	return ""
}

// OrSick returns the nodes with the sick ones in service again. They are the last resort for work that has no room
// elsewhere: it may need no disk, and it continues as soon as the disk has room.
func OrSick(nodes []Node) []Node {
	nodes = slices.Clone(nodes)
	for i, n := range nodes {
		nodes[i].Drained = n.Drained && !n.OnlySick
	}
	return nodes
}

func (e *env) isSick(p Placement) bool { return e.node(p.Node).Sick != "" }

// onlySickNodesRemain reports whether all nodes that have not answered in this stage are sick.
func (d *deployment) onlySickNodesRemain() bool {
	isAwaited := func(p Placement) bool { return !d.answered[p.Node] && !d.isSick(p) }
	return !slices.ContainsFunc(d.placed, isAwaited)
}
