package job

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The deployment machine takes a job through its attempts: it starts one, stops it, and records what follows. It is
// the counterpart of Flink's scheduler and ExecutionGraph. This file has its state. deploy.go starts an attempt,
// takeover.go takes over one that an earlier leader started, and deployment_end.go ends one.
//
//	from        to          when
//	idle        adopting    the job starts from a savepoint of another pipeline, which is copied first
//	adopting    idle        the copy is in the Raft log
//	idle        recording   the backoff is over and there are slots, so a new attempt is proposed
//	recording   deploying   the Raft log has the attempt
//	claiming    deploying   the nodes have reported every subtask of an earlier leader's attempt
//	deploying   running     all nodes are ready, and the Raft log and the journal have the job as running
//	claiming, deploying, running
//	            halting     the attempt has failed, or is to end for another reason
//	halting     recording   all nodes have stopped, are lost or have timed out
//	idle, adopting
//	            recording   the job is to end or change although no attempt exists
//	recording   idle        the Raft log has what follows; if that is the job's end, the Driver is over instead
//
// Invariant: at most one attempt runs, because a new one starts only from idle, and every way there from a deployed
// attempt leads through halting. A node that timed out may still run, but is fenced by its attempt's number.

// A stage is a state of the deployment machine. It is finer than the job's fsm.Phase, and is not stored.
type stage int

const (
	idle      stage = iota // there is no attempt; the next one starts at retryAt
	claiming               // an earlier leader may have left an attempt running
	recording              // there is no attempt; the Raft log is recording what comes next
	adopting               // the savepoint that the job starts from is being copied
	deploying              // the attempt is being restored, and no new epoch is opened
	running                // the checkpoint coordinator is active
	halting                // Cancel was sent, and not every node has answered Stopped
)

func (s stage) String() string {
	return []string{"idle", "claiming", "recording", "adopting", "deploying", "running", "halting"}[s]
}

// attemptState is the part of the deployment's state that other machines may read.
type attemptState struct {
	stage stage
	since time.Time // when the stage began, or the last region failover within it

	placed  []Placement
	regions control.Regions // the failover regions, as the nodes reported them
	evicted []string        // lost nodes whose subtasks were relocated; replaced, never modified

	restoredFrom *checkpoint.Ref // nil: the attempt started without state, or under an earlier leader
	fromStandby  bool            // the attempt was a standby attempt, and is not running yet
	outcome      *outcome        // what follows when the attempt has stopped; nil: it is not ending
}

// An attemptView is how the other machines see the deployment.
type attemptView interface {
	current() attemptState
	isIn(stage) bool
}

type deployment struct {
	*env
	checkpoints interface {
		start(checkpoint.Deployed)
		step(checkpoint.Event)
		stop(reason string)
		takeCachedManifest(checkpoint.Ref) *checkpoint.Manifest
		replaceCoordinator()
	}
	handover interface {
		checkStandby() dataflow.Attempt
		promoteStandby() ([]Placement, []dataflow.Part)
		cancelStandby(reason string)
		onAttemptEnding(*outcome)
	}
	failover interface {
		fail(control.Failed)
		onProcessGone(node string, f control.Failed)
		wantsTrace() bool
		recordUptime()
		nextBackoff() time.Duration
		forgetFailures()
	}
	stopper interface {
		preferCancel(outcome) outcome
		isStopping() bool
		onAttemptEnding(*outcome)
		onAttemptStopped()
		answerDrains(*outcome, error)
	}
	journal        *journal
	placer         *placer
	restore        *restorePoints
	clock          *jobClock
	scaleDownToFit func() bool // reports whether it has begun a rescale to the slots that are left
	onStageChange  func()
	onStart        func() // an attempt has entered the stage running

	attemptState
	answered map[string]bool // the nodes that are ready while deploying, or have stopped while halting
	sentAt   time.Time       // when Cancel or Drain was last sent
	over     bool

	// The next attempt.
	retryAt    time.Time
	claimUntil time.Time // until then, nodes may still be connecting to this new leader
	planned    bool      // it does not count as a restart
	startsSoon bool      // nothing is known that would delay it, so users' requests wait for it
	lostNode   string    // the node whose loss ended the last attempt, until the job runs again

	// The start of the current attempt.
	restoredEpoch  dataflow.Epoch       // as its nodes were told
	restoredOutput bool                 // restoredFrom lists output, which sinks may have committed
	wasStarted     bool                 // rows already flow in the attempt that is being taken over
	schemas        []dataflow.StateInfo // as the ready nodes have compiled them
	standbyParts   []dataflow.Part      // the nodes have these from their time as standby, so Deploy omits them
	lagging        []string             // nodes that have a backlog of rows for key groups that moved
}

// resume sets the first stage from the job's record in the Raft log.
func (d *deployment) resume() {
	j := d.job
	d.since, d.answered, d.evicted = d.now, map[string]bool{}, j.Left
	d.planned = j.Phase != fsm.Restarting || j.Planned // a change of leader is not a failure of the job
	d.claimUntil, d.startsSoon = d.now.Add(d.opts.Claim), true
	d.awaitMoreNodes()
	if (j.Phase == fsm.Running || j.Phase == fsm.Stopping) && d.opts.Claim > 0 {
		d.stage = claiming
	}
	if j.Phase == fsm.Cancelling {
		// Its checkpoints may be dropped already, so it must not be deployed again. Any node may still run it.
		d.outcome, d.stage = &outcome{phase: fsm.Canceled}, halting
		for _, n := range d.opts.Nodes {
			d.placed = append(d.placed, Placement{Node: n.Name})
		}
	}
}

func (d *deployment) current() attemptState { return d.attemptState }

func (d *deployment) isIn(s stage) bool { return d.stage == s }

// isBusy reports whether the deployment is about to reach the stage running or to wait in the stage idle.
func (d *deployment) isBusy() bool {
	return d.startsSoon || d.stage == recording || d.stage == deploying || d.stage == halting
}

func (d *deployment) enter(s stage) {
	d.stage, d.since, d.schemas = s, d.now, nil
	clear(d.answered)
	d.onStageChange()
}

// ifUnchanged wraps a callback, so that it is skipped if the attempt or its stage has changed by then.
func (d *deployment) ifUnchanged(then func(Done)) func(Done) {
	stage, attempt := d.stage, d.job.Attempt
	return func(a Done) {
		if d.stage == stage && d.job.Attempt == attempt {
			then(a)
		}
	}
}

// tick handles the timeouts and repetitions of each stage.
func (d *deployment) tick() {
	switch t := &d.opts.Times; d.stage {
	case idle:
		switch {
		case d.now.Before(d.retryAt):
		case d.pipe.Adopting(d.job):
			d.adoptSavepoint()
		default:
			d.deploy()
		}
	case claiming:
		if d.now.Sub(d.since) > d.opts.Claim {
			d.abandonTakeover()
		}
	case recording, adopting: // these have no timeout
	case deploying:
		if d.now.Sub(d.since) > t.Ready {
			missing := listMissing(d.placed, d.answered)
			reason := fmt.Sprintf("the task manager was not ready within %v%s", t.Ready, missing)
			d.failover.fail(control.Failed{Reason: reason})
		}
	case running:
		if d.job.Drain && d.now.Sub(d.sentAt) > t.Repeat {
			d.sendDrain()
		}
	case halting:
		// A node whose disk hangs may never stop. It gets no longer than a node that is lost.
		if d.now.Sub(d.since) > t.Stopped || d.now.Sub(d.since) > d.opts.Lease && d.onlySickNodesRemain() {
			d.log(Error, "attempt did not stop in time", "attempt", d.job.Attempt)
			d.recordOutcome()
		} else if d.now.Sub(d.sentAt) > t.Repeat {
			d.sendCancel()
		}
	}
}

// retryNow ends the backoff before the next attempt.
func (d *deployment) retryNow() { d.retryAt = d.now }

// recordAnswer notes that a node has answered in this stage, and reports whether it was the last one to do so.
func (d *deployment) recordAnswer(node string) bool {
	if d.answered[node] || !runsOn(d.placed, node) {
		return false
	}
	d.answered[node] = true
	return len(d.answered) == len(d.placed)
}

// listMissing returns the nodes that have not answered, as the end of a message: ": a, b".
func listMissing(placed []Placement, answered map[string]bool) (names string) {
	for _, p := range placed {
		if !answered[p.Node] && p.Node != "" {
			names += ", " + p.Node
		}
	}
	return strings.Replace(names, ",", ":", 1)
}

// onNodeLost handles the loss of a node of the attempt. It reports whether that was the last node to stop.
func (d *deployment) onNodeLost(node string) (stopped bool) {
	d.lostNode = node
	reason := fmt.Sprintf("task manager %s is lost", node)
	o := d.outcome
	if o != nil && o.phase == fsm.Restarting && o.unreachable != "" && o.unreachable == node {
		o.reason = reason // the broken connection that ended the attempt was only a symptom
	}
	d.failover.onProcessGone(node, control.Failed{Reason: reason})
	return d.onStopped(node)
}

// onRegionFailover restarts the uptime, and applies the relocation that the failover needs. moved may be nil.
func (d *deployment) onRegionFailover(moved *relocation) {
	d.since = d.now
	if moved == nil {
		return
	}
	d.placed, d.lostNode = moved.placed, ""
	d.placer.onRelocation(moved.placed)
	if moved.evicted != "" {
		d.evicted = append(slices.Clone(d.evicted), moved.evicted)
	}
}

// setPhase records the job's phase in the Raft log. then may be nil.
func (d *deployment) setPhase(p fsm.Phase, reason string, then func(error)) {
	c := &fsm.SetPhase{Job: d.job.ID, Phase: p, Reason: reason, Keep: d.opts.KeepJobs}
	if p == fsm.Restarting { // another leader may be the one that deploys the next attempt
		c.Planned, c.Apart = d.planned, d.placer.currentExclusions()
	}
	d.propose(fsm.Command{Phase: c}, func(a Done) {
		if a.Err != nil {
			d.log(Error, "phase was not recorded", "phase", p, "err", a.Err)
		}
		if then != nil {
			then(a.Err)
		}
	})
}

// broadcast sends a message to every node of the attempt.
func (d *deployment) broadcast(build func(control.To) control.Message) {
	for _, p := range d.placed {
		d.emit(Send{build(d.address(p.Node))})
	}
}

func (d *deployment) sendCancel() {
	d.sentAt = d.now
	final := d.outcome != nil && d.outcome.phase != fsm.Restarting
	d.broadcast(func(to control.To) control.Message { return control.Cancel{To: to, Final: final} })
}

func (d *deployment) sendDrain() {
	d.sentAt = d.now
	d.broadcast(func(to control.To) control.Message {
		return control.Drain{To: to, Epoch: d.pipe.Epoch, Targets: d.job.Targets}
	})
}
