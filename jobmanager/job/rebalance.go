package job

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The rebalancer moves a running job by a handover to the same plan on other nodes:
//
//   - It vacates nodes that are drained, as soon as the others have room, and retries until that succeeds.
//   - It carries out a Move, which the job manager plans for all jobs together (package balance). For that it says
//     whether the job can move. After a node has joined, the job waits for Times.Join, because more may come. After the
//     loss of a node it waits for Times.JoinAfterLoss instead, because the new one may be the same machine, and be lost
//     again.
//
// Invariant: it begins a handover only while the attempt runs and is in no other transition.

const (
	vacateRetryDelay = 5 * time.Second // after a handover that was aborted
	moveRetryDelay   = 5 * time.Minute // likewise, for a move that is not necessary
	lossMemoryFactor = 5               // the loss of a node is remembered for so many times Times.JoinAfterLoss
)

type rebalancer struct {
	*env
	attempt      attemptView
	placer       *placer
	inTransition func() bool
	isUnsteady   func() bool // reports a transition, an ending or failing commits
	handOver     func(*pendingHandover)

	vacateAt      time.Time // the earliest time for the next try to leave drained nodes
	vacateFailure string    // why the last try failed
	moveAt        time.Time // the earliest time for a Move
	lostAt        time.Time // when the job last lost a node
}

// onStart is called when an attempt has begun to run.
func (r *rebalancer) onStart() { r.vacateAt, r.vacateFailure = r.now, "" }

func (r *rebalancer) onNodeLost() {
	r.lostAt = r.now
	r.postpone(r.opts.Times.JoinAfterLoss)
}

func (r *rebalancer) postpone(d time.Duration) {
	if r.now.Add(d).After(r.moveAt) {
		r.moveAt = r.now.Add(d)
	}
}

func (r *rebalancer) onHandoverAborted(n *pendingHandover, reason string) {
	r.vacateAt, r.vacateFailure = r.now.Add(vacateRetryDelay), reason
	if n.isMove {
		r.placer.wanted = nil
		r.postpone(moveRetryDelay)
	}
}

// onNodesChanged postpones moves if a node takes subtasks that did not before.
func (r *rebalancer) onNodesChanged(before []Node) {
	isNew := func(n Node) bool {
		tookSubtasks := func(b Node) bool { return b.Name == n.Name && takesSubtasks(b) }
		return takesSubtasks(n) && !slices.ContainsFunc(before, tookSubtasks)
	}
	if !slices.ContainsFunc(r.opts.Nodes, isNew) {
		return
	}
	t := &r.opts.Times
	r.postpone(t.Join)
	if r.now.Sub(r.lostAt) < lossMemoryFactor*t.JoinAfterLoss {
		r.postpone(t.JoinAfterLoss)
	}
}

func (r *rebalancer) mayMove() bool { return r.attempt.isIn(running) && !r.inTransition() }

func (r *rebalancer) usesDrainedNode() bool {
	placed := r.attempt.current().placed
	// A sick node cannot take the checkpoint of a handover, so the job fails over from it (evacuation.go).
	isDrained := func(n Node) bool { return n.Drained && !n.OnlySick && runsOn(placed, n.Name) }
	return slices.ContainsFunc(r.opts.Nodes, isDrained)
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

// A Standing is what the planning of moves must know about a job.
type Standing struct {
	Placed []Placement
	Slots  map[string]int // by node
	Stays  string         // why the job is never moved as it is now; "": it may be
	MoveAt time.Time      // the earliest time for a Move
	Avoid  []string       // the nodes that must get none of it
}

// Standing returns the job's Standing. It is empty if the job does not run.
func (d *Driver) Standing() (s Standing) {
	if !d.Runs() {
		return s
	}
	s = Standing{Placed: d.Placed(), Slots: map[string]int{}, Stays: d.rebalancer.whyPinned(), MoveAt: d.rebalancer.moveAt}
	for _, p := range s.Placed {
		s.Slots[p.Node] = len(groupBySlot(p.Subtasks, &d.job.Plan))
	}
	for _, n := range d.opts.Nodes {
		// No standby attempt is possible on a foreign node, so all rows would wait.
		if n.Foreign || d.rebalancer.exclusionOf(n) != nil {
			s.Avoid = append(s.Avoid, n.Name)
		}
	}
	return s
}

// Steady reports whether the job runs, and nothing is going on that a Move would disturb.
func (d *Driver) Steady() bool { return d.Runs() && !d.isUnsteady() }

// whyPinned says why the job moves only when it must, or returns "".
func (r *rebalancer) whyPinned() string {
	switch {
	case r.job.Options.Checkpoint.Interval < 0:
		return "the job takes no checkpoints by itself"
	case firstForeignNode(r.env, r.attempt.current().placed) != "":
		return "a task manager of the job runs another weir than the job manager"
	case r.localSource() != "":
		return fmt.Sprintf("the input of its source %q is on its own node", r.localSource())
	}
	// A job with several slots has always needed its folders on all nodes. One with a single slot may not have them.
	for _, op := range r.job.Plan.Graph.Operators {
		isSink := op.Kind == dataflow.KindSink && op.Connector != nil
		if isSink && r.opts.WritesOnNode != nil && r.opts.WritesOnNode(*op.Connector) && Slots(&r.job.Plan) == 1 {
			return fmt.Sprintf("the output of its sink %q is on its own node", op.Name)
		}
	}
	return ""
}

// exclusionOf returns the newest exclusion that counts against a node, or nil.
func (r *rebalancer) exclusionOf(n Node) *fsm.Apart {
	for _, x := range slices.Backward(r.placer.exclusions) {
		if r.now.UnixMicro() < x.Until && (x.A == n.Process() || x.B == n.Process()) {
			return &x
		}
	}
	return nil
}

// move begins the handover of a Move. The plan was made from a copy of the job's status, so it is checked again.
func (r *rebalancer) move(ev Move) {
	placed, err := r.placer.placeAs(r.job, ev.Slots)
	switch {
	case !r.attempt.isIn(running) || r.isUnsteady() || r.now.Before(r.moveAt):
		err = errors.New("the job cannot move now")
	case r.whyPinned() != "" || firstForeignNode(r.env, placed) != "":
		err = errors.New(cmp.Or(r.whyPinned(), describeForeignBuild(firstForeignNode(r.env, placed))))
	case err != nil:
		r.postpone(vacateRetryDelay) // the nodes have just changed
	}
	if err != nil {
		r.reject(ev.ID, err)
		return
	}
	r.log(Info, "moving to balance the task managers", "attempt", r.job.Attempt, "slots", ev.Slots)
	r.placer.wanted = ev.Slots
	r.handOver(&pendingHandover{job: *r.job, requestID: ev.ID, isMove: true})
}
