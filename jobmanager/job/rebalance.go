package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// The rebalancer moves a running job when the cluster changes, by a handover to the same plan on other nodes:
//
//   - It vacates nodes that are drained, as soon as the others have room, and retries until that succeeds.
//   - It spreads the job over a node that has joined or is no longer drained, if that is more even. It first waits
//     for Times.Join, because more nodes may come. After the loss of a node it waits for Times.JoinAfterLoss instead,
//     because the new one may be the same machine, and be lost again.
//
// Invariant: it begins a handover only while the attempt runs and is in no other transition.

const (
	vacateRetryDelay = 5 * time.Second // after a handover that was aborted
	lossMemoryFactor = 5               // the loss of a node is remembered for so many times Times.JoinAfterLoss
)

type rebalancer struct {
	*env
	attempt      attemptView
	placer       *placer
	inTransition func() bool
	handOver     func(*pendingHandover)

	vacateAt      time.Time // the earliest time for the next try to leave drained nodes
	vacateFailure string    // why the last try failed
	rebalanceAt   time.Time // when to check whether new nodes are of use; zero: there are none
	lostAt        time.Time // when the job last lost a node
}

// onStart is called when an attempt has begun to run.
func (r *rebalancer) onStart() { r.vacateAt, r.vacateFailure = r.now, "" }

func (r *rebalancer) onNodeLost() { r.lostAt = r.now }

func (r *rebalancer) onHandoverAborted(reason string) {
	r.vacateAt, r.vacateFailure = r.now.Add(vacateRetryDelay), reason
}

// onNodesChanged schedules a rebalance if a node takes subtasks that did not before.
func (r *rebalancer) onNodesChanged(before []Node) {
	isNew := func(n Node) bool {
		tookSubtasks := func(b Node) bool { return b.Name == n.Name && takesSubtasks(b) }
		return takesSubtasks(n) && !slices.ContainsFunc(before, tookSubtasks)
	}
	if r.opts.StayPut || !slices.ContainsFunc(r.opts.Nodes, isNew) {
		return
	}
	t := &r.opts.Times
	r.rebalanceAt = r.now.Add(t.Join)
	if r.now.Sub(r.lostAt) < lossMemoryFactor*t.JoinAfterLoss {
		r.rebalanceAt = r.now.Add(t.JoinAfterLoss)
	}
}

func (r *rebalancer) mayMove() bool { return r.attempt.isIn(running) && !r.inTransition() }

func (r *rebalancer) usesDrainedNode() bool {
	placed := r.attempt.current().placed
	return slices.ContainsFunc(r.opts.Nodes, func(n Node) bool { return n.Drained && runsOn(placed, n.Name) })
}

// vacate moves the job away from drained nodes, if it uses any.
func (r *rebalancer) vacate() {
	if !r.mayMove() || r.now.Before(r.vacateAt) || !r.usesDrainedNode() {
		return
	}
	if _, err := r.placer.place(r.job); err != nil {
		r.vacateFailure = err.Error()
		return
	}
	r.log(Info, "moving to other task managers", "attempt", r.job.Attempt)
	r.handOver(&pendingHandover{job: *r.job})
}

// whyNotVacated returns why the last try to leave a drained node failed. It forgets that once the job uses none.
func (r *rebalancer) whyNotVacated() string {
	if r.vacateFailure != "" && !r.usesDrainedNode() {
		r.vacateFailure = ""
	}
	return r.vacateFailure
}

// rebalance spreads the job over new nodes when that is due. It is optional, so it is tried only once. It is left out
// for a job without periodic checkpoints, and where rows would wait because no standby attempt is possible.
func (r *rebalancer) rebalance() {
	if r.rebalanceAt.IsZero() || r.now.Before(r.rebalanceAt) || !r.mayMove() {
		return
	}
	r.rebalanceAt = time.Time{}
	j, current := r.job, r.attempt.current().placed
	placed, err := r.placer.place(j)
	if err != nil || j.Together || j.Drain || j.Options.Checkpoint.Interval < 0 {
		return
	}
	moreEven := slotImbalance(placed, &j.Plan) < slotImbalance(current, &j.Plan)
	if moreEven && firstForeignNode(r.env, current, placed) == "" {
		r.log(Info, "spreading over task managers that have joined", "attempt", j.Attempt)
		r.handOver(&pendingHandover{job: *j})
	}
}

// slotImbalance returns the sum of the squares of each node's slots. It is lowest for an even spread.
func slotImbalance(placed []Placement, plan *dataflow.Plan) (sum int) {
	for _, p := range placed {
		slots := len(groupBySlot(p.Subtasks, plan))
		sum += slots * slots
	}
	return sum
}
