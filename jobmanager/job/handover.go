package job

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The handover machine gives a running job new code, another plan or other nodes: an upgrade, a rescale or a move.
// Flink would stop with a savepoint and then deploy. Here the nodes of the next attempt load its code and download its
// state while the current attempt still runs. That one then takes a last checkpoint and stops, and the next one starts
// from there. With a standby attempt (standby.go), rows do not even wait for those last steps.
//
//	state       fields                 left when
//	none        pending == nil         a user, the autoscaler or the rebalancer begins a handover
//	preparing   !pending.isPrepared()  all nodes have answered Prepare; a trial ends here
//	warming     pending.warming        a checkpoint is taken and sent to the standby attempt
//	restoring   !standby.isReady()     the standby has restored it; if that was slow, warming is repeated
//	finalizing  pending.finalizing     the last checkpoint is committed, and the deployment ends the attempt
//
// Without a standby attempt, finalizing follows preparing. A last checkpoint that fails is retried. A handover is
// aborted when a node refuses it and cannot be replaced, or after Times.Ready unless it is finalizing.
//
// Invariants:
//   - at most one handover is pending;
//   - a prepared node reads no input, writes no output and holds no slot, and a Deploy works without a Prepare. So an
//     aborted handover leaves the running attempt as it was;
//   - the job's record gets the new plan or code only after the current attempt has stopped.

type handover struct {
	*env
	attempt interface {
		attemptView
		end(outcome)
	}
	checkpoints interface {
		checkpointView
		request(kind checkpoint.Kind, last bool, then func(checkpoint.Ref, string))
		cachedManifest(checkpoint.Ref) *checkpoint.Manifest
		isSlow() bool
		stalledEpoch() dataflow.Epoch
	}
	stopper interface {
		endAfterEpoch(kind checkpoint.Kind, o outcome, onFailure func(reason string))
		awaitsCommit() bool
		isStopping() bool
	}
	journal        *journal
	placer         *placer
	restore        *restorePoints
	clock          *jobClock
	queuedFromLast func() bool // reports whether a queued request allows skipping a stalled checkpoint
	onAbort        func(n *pendingHandover, reason string)

	pending *pendingHandover // until the current attempt ends
	standby *standbyAttempt  // until the deployment promotes it, which is after that
}

// A pendingHandover is a requested change of a job, and the progress of its preparation.
type pendingHandover struct {
	job       fsm.Job      // as it is to be
	newCode   bool         // it is an upgrade, with other code and settings
	isMove    bool         // it balances the cluster, and need not succeed
	trial     bool         // it only checks whether the nodes could run the job
	requestID int          // the user's request that it answers; 0: none
	fromLast  bool         // it may skip a stalled checkpoint
	scaling   *fsm.Scaling // what it changes about autoscaling; nil: nothing

	unprobed          []dataflow.OperatorID // as in Upgrade
	recomputesRemoved bool                  // likewise

	placed     []Placement     // of the next attempt; nil: no node is prepared for it
	prepared   map[string]bool // the nodes that have answered Prepare
	exclusions []fsm.Apart     // the nodes that cannot run its code
	sentAt     time.Time       // when Prepare was last sent
	deadline   time.Time

	warming           bool
	finalizing        bool
	checkpointFailure string    // why its most recent failed checkpoint was not taken
	retryAt           time.Time // when the next one may be requested
	mustPrepareAgain  bool      // the standby was cancelled while finalizing; it matters if the last checkpoint fails
	whyNoStandby      string    // "": it has a standby attempt, or may get one
	noSuccessors      bool      // some node cannot pass state on in memory
}

func (n *pendingHandover) isPrepared() bool {
	return !slices.ContainsFunc(n.placed, func(p Placement) bool { return !n.prepared[p.Node] })
}

// checkpointRetryDelay is how long a handover waits after one of its checkpoints has failed.
const checkpointRetryDelay = time.Second

// ErrFailed is the answer to a handover whose job failed before the next attempt was prepared. A trial gets it
// whenever the attempt ends first, as when an apply suspends the job, because that says nothing about the new code.
var ErrFailed = errors.New("the job failed meanwhile and restarts as it was")

func (h *handover) isActive() bool { return h.pending != nil }

// awaitsCheckpoint reports whether the handover waits for its last checkpoint, or for a further one for its standby.
func (h *handover) awaitsCheckpoint() bool {
	return h.pending != nil && (h.pending.finalizing || h.standby != nil && h.pending.warming)
}

// upgrade begins a handover to new code, unless that could not restore the running attempt's next checkpoint. The check
// is made here because the request may have been queued, and another version may be running by now.
func (h *handover) upgrade(ev Upgrade) {
	if h.attempt.isIn(running) {
		err := CheckRestore(Coming(h.job, h.pipe), &ev.Job.Plan, !ev.Strict)
		if err == nil {
			err = h.checkDisplacedSinks(&ev.Job.Plan.Graph)
		}
		if err != nil {
			h.reject(ev.ID, err)
			return
		}
	}
	h.beginRequested(&pendingHandover{
		requestID: ev.ID, job: ev.Job, newCode: true, trial: ev.Trial, fromLast: ev.FromLast, unprobed: ev.Unprobed,
		recomputesRemoved: ev.RecomputesRemoved,
	})
}

// rescale begins a handover to another parallelism. The request also turns autoscaling on or off.
func (h *handover) rescale(ev Rescale) {
	n := &pendingHandover{requestID: ev.ID, job: *h.job, fromLast: ev.FromLast}
	n.job.Options.Autoscale = ev.Autoscale
	if ev.Plan.Chains != nil {
		n.job.Plan = ev.Plan
	} else if ev.Autoscale == nil {
		next, err := h.job.At(ev.Parallelism)
		if err != nil {
			h.reject(ev.ID, err)
			return
		}
		n.job.Plan = next.Plan
	}
	if ev.Autoscale != nil {
		n.scaling = &fsm.Scaling{Bounds: ev.Autoscale, Reason: "the parallelism was set to " + ev.Autoscale.String()}
	} else if h.job.Options.Autoscale != nil {
		n.scaling = &fsm.Scaling{Reason: fsm.AutoscalingOff}
	}
	h.beginRequested(n)
}

// beginRequested begins a user's handover. With autoscaling, the job keeps the parallelism that it has now, which may
// have changed since the request was made.
func (h *handover) beginRequested(n *pendingHandover) {
	bounds := n.job.Options.Autoscale
	if bounds != nil {
		to := bounds.Clamp(h.job.Parallelism())
		j, err := n.job.At(to)
		// A job that waits for slots has a parallelism that does not fit, but its new bounds may allow one that does.
		for ; err == nil && !n.newCode && bounds.Clamp(to-1) < to; to-- {
			if _, noRoom := h.placer.placeAnywhere(&j); noRoom == nil {
				break
			}
			j, err = n.job.At(to - 1)
		}
		if err != nil {
			h.reject(n.requestID, err)
			return
		}
		n.job = j
	}
	h.begin(n)
}

// begin places the next attempt, and tells its nodes to prepare.
func (h *handover) begin(n *pendingHandover) {
	n.prepared, n.deadline = map[string]bool{}, h.now.Add(h.opts.Times.Ready)
	stage := h.attempt.current().stage
	ending := stage != running && stage != idle || h.stopper.awaitsCommit()
	var err error
	switch {
	case stage == adopting && n.newCode, ending && n.trial:
		err = ErrFailed
	case ending:
		err = fmt.Errorf("job %s is %s: it cannot be changed now", h.job.ID, h.job.Phase)
	default:
		n.placed, err = h.placer.placeAnywhere(&n.job)
	}
	if err != nil {
		h.reject(n.requestID, err)
		return
	}
	h.pending = n
	if stage == idle && !n.newCode {
		// An idle job has no downtime to save.
		n.placed = nil
	}
	h.log(Info, "preparing the next attempt", "attempt", h.nextAttempt(), "nodes", len(n.placed))
	h.prepareNodes()
	h.advance()
}

// prepareNodes sends Prepare with the files of the newest checkpoint, most of which the last one will list too. Nodes
// that run a standby attempt need none.
func (h *handover) prepareNodes() {
	n := h.pending
	n.sentAt = h.now
	if h.standby != nil {
		return
	}
	last := h.pipe.Latest()
	if last == nil || len(n.placed) == 0 || n.trial {
		h.sendPrepare(nil)
		return
	}
	h.loadManifest(last.Ref, func(a Done) {
		if h.pending == n && h.standby == nil {
			h.sendPrepare(a.Manifest) // nil after an error: the nodes then download the state when they deploy
		}
	})
}

func (h *handover) sendPrepare(m *checkpoint.Manifest) {
	n, j := h.pending, &h.pending.job
	msg := control.Deploy{
		Pipeline: h.job.Pipeline, Term: h.opts.Term, Pack: j.Pack, Params: j.Params, Settings: j.Settings, Plan: j.Plan,
	}
	if m != nil {
		msg.Restored, msg.Parts = m.Committed(), m.Parts
	}
	successors, _, _ := h.successorsOf(n)
	for _, p := range n.placed {
		msg.To, msg.Subtasks = control.To{Job: h.job.ID, Attempt: h.nextAttempt(), Node: p.Node}, p.Subtasks
		stays := hasSuccessor(p, successors)
		h.emit(Send{control.Prepare{Deploy: msg, Probe: n.newCode, Stays: stays, Unprobed: n.unprobed}})
	}
}

// keepPrepared repeats Prepare, because a node forgets it after control.PreparedFor. That also applies while the last
// checkpoint is taken and committed.
func (h *handover) keepPrepared() {
	if h.now.Sub(h.pending.sentAt) > control.PreparedFor/3 {
		h.prepareNodes()
	}
}

// onPrepared handles a node's answer to Prepare.
func (h *handover) onPrepared(m control.Prepared) {
	n := h.pending
	switch {
	case n == nil || n.finalizing || m.Attempt != h.nextAttempt(): // it is late, or answers a repetition
	case m.Refused != "" && (m.Unfit || h.node(m.Node).Foreign) && h.placeWithout(m.Node):
		h.prepareNodes() // the node may be at fault and not the job, so others are asked
	case m.Refused != "" && m.Node != "":
		h.abort("task manager " + m.Node + ": " + m.Refused)
	case m.Refused != "":
		h.abort(m.Refused)
	default:
		n.prepared[m.Node] = true
		if !m.Ahead {
			n.whyNoStandby = describeForeignBuild(m.Node)
		}
		n.noSuccessors = n.noSuccessors || !m.Moves
		h.advance()
	}
}

// placeWithout excludes a node that has refused the next attempt, and reports whether the others have room for it.
func (h *handover) placeWithout(node string) bool {
	n := h.pending
	n.exclusions = append(n.exclusions, h.placer.excludeNode(node))
	hasRefused := func(p Placement) bool {
		return slices.ContainsFunc(n.exclusions, func(x fsm.Apart) bool { return x.A == h.node(p.Node).Process() })
	}
	placed, err := h.placer.place(&n.job)
	if err != nil || slices.ContainsFunc(placed, hasRefused) { // place ignores exclusions when it lacks room
		return false
	}
	n.placed = placed
	return true
}

// advance takes the next step that is due. The order of the cases is their priority.
func (h *handover) advance() {
	n := h.pending
	if n == nil || !h.attempt.isIn(running) && !h.attempt.isIn(idle) {
		return
	}
	expired := !h.now.Before(n.deadline)
	switch {
	case n.newCode && !n.trial && n.isPrepared() && h.repairsSink(n):
		h.attempt.end(outcome{phase: fsm.Restarting, immediate: true}) // onAttemptEnding adds the handover
	case h.maySkipCheckpoint(n):
		h.skipCheckpoint()
	case n.finalizing:
		h.keepPrepared()
	case expired && n.isPrepared() && h.checkpoints.stalledEpoch() != 0:
		h.abort(h.explainStall(n))
	case expired && n.checkpointFailure != "":
		h.abort("no checkpoint was taken: " + n.checkpointFailure)
	case expired:
		missing := listMissing(n.placed, n.prepared)
		h.abort(fmt.Sprintf("the next attempt was not prepared within %v%s", h.opts.Times.Ready, missing))
	case n.isPrepared() && n.trial:
		h.pending = nil
		h.reply(n.requestID, checkpoint.Ref{}, nil)
	case n.isPrepared() && h.attempt.isIn(idle): // there is no attempt that could take a last checkpoint
		h.pending = nil
		h.log(Info, WhileWaiting, "what", "another plan")
		h.attempt.end(outcome{phase: fsm.Restarting, handover: n})
	case n.isPrepared() && !h.now.Before(n.retryAt) && h.advanceStandby(n):
		h.finalize(n)
	case h.pending != nil: // the checkpoint that advanceStandby requests can end the attempt, and the handover with it
		h.keepPrepared()
	}
}

// finalize requests the last checkpoint, after which the attempt ends.
func (h *handover) finalize(n *pendingHandover) {
	n.finalizing = true
	if h.standby == nil {
		h.log(Warn, FromCheckpoint, "reason", n.whyNoStandby)
	}
	h.stopper.endAfterEpoch(checkpoint.OnDemand, outcome{phase: fsm.Restarting, handover: n}, func(reason string) {
		n.finalizing, n.checkpointFailure, n.retryAt = false, reason, h.now.Add(checkpointRetryDelay)
		if h.pending == n && n.mustPrepareAgain {
			h.prepareAgain()
		}
	})
}

// abort gives the handover up, and leaves the job as it is.
func (h *handover) abort(reason string) {
	n := h.pending
	h.pending = nil
	h.cancelStandby("")
	if n.newCode { // a node that refused the new code can still run the old one
		h.placer.removeExclusions(n.exclusions)
	}
	if n.trial {
		h.reject(n.requestID, errors.New(reason))
		return
	}
	h.log(Warn, "the job goes on as it was", "reason", reason)
	h.onAbort(n, reason)
	h.reject(n.requestID, errors.New("the job goes on as it was: "+reason))
}

// onNodesChanged places the next attempt again, unless it has a standby that still has all its nodes.
func (h *handover) onNodesChanged() {
	n := h.pending
	switch {
	case h.standby != nil && h.standby.hasAllNodes():
	case n == nil || n.finalizing:
		h.cancelStandby("a task manager of it is gone")
	case h.standby != nil:
		h.cancelStandby("") // it calls this method again
	default:
		var err error
		n.placed, err = h.placer.placeAnywhere(&n.job)
		if err != nil {
			h.abort(err.Error())
			return
		}
		h.prepareNodes()
	}
}

// onAttemptEnding resolves the pending handover when the attempt ends. If the job restarts anyway, a prepared handover
// becomes part of the outcome. Otherwise it is rejected.
func (h *handover) onAttemptEnding(o *outcome) {
	n := h.pending
	h.pending = nil
	switch {
	case n == nil || o.handover != nil:
	case o.phase == fsm.Restarting && !n.trial && h.strandsOutput(n):
		h.reject(n.requestID, fmt.Errorf("the job failed before its sinks had published their rows, and "+
			"restarts unchanged (%s): repeat the upgrade, or lose those rows and the job's state with "+
			"weir cancel and weir run", o.reason))
	case o.phase == fsm.Restarting && n.isPrepared() && !n.trial:
		o.handover = n
	case o.phase == fsm.Restarting || n.trial:
		h.reject(n.requestID, fmt.Errorf("%w: %s", ErrFailed, o.reason))
	default:
		h.reject(n.requestID, errSuperseded)
	}
	if o.handover == nil {
		h.cancelStandby("")
	}
}
