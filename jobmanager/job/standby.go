package job

import (
	"cmp"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the handover machine (handover.go) that keeps rows flowing during a rescale or an upgrade.
// If all nodes support it, the next attempt is deployed as a standby attempt while the current one still runs. Messages
// to users call this a head start.
//
//  1. The job takes a checkpoint, the Raft log reserves an attempt number, and the standby restores that checkpoint.
//  2. If that was slow, the standby is given up to maxCatchUpRounds newer checkpoints, so that little is left to load.
//  3. The job takes its last checkpoint. Each part is forwarded to the standby as soon as it is written. A new subtask
//     thus waits only for its own state, and not for other subtasks, the manifest, the Raft log or the sinks' commits.
//  4. When that checkpoint is committed and the old attempt has stopped, the deployment promotes the standby.
//
// Invariants:
//   - a standby opens no sink before it is promoted, so cancelling it never affects the output. If state has already
//     moved to it, the job restarts (successors.go);
//   - it is promoted only if the checkpoint to restore is exactly the one whose parts it was forwarded;
//   - the number of a cancelled standby is never used again.

// A standbyAttempt is the next attempt of a job, from its deployment until the Raft log has it as the current one.
type standbyAttempt struct {
	*env
	deploy     control.Deploy // for all its nodes
	placed     []Placement
	successors []control.Heir

	ready   map[string]bool // the nodes that have restored the checkpoint of deploy
	givenAt time.Time       // when it was given that checkpoint
	sentAt  time.Time       // when Deploy was last sent
	rounds  int             // how many checkpoints it was given after the first
	known   []dataflow.Part // of the previous checkpoint; all nodes have these files, so Deploy omits them

	lastEpoch dataflow.Epoch              // the epoch whose parts are forwarded; 0: it is not triggered yet
	forwarded map[dataflow.SubtaskID]bool // the parts that were forwarded with all files in the checkpoint store
}

// maxCatchUpRounds limits step 2. What changes while a standby restores must be written and loaded while rows wait,
// so a restore that took longer than Times.Follow is followed by another, shorter one.
const maxCatchUpRounds = 3

// FromCheckpoint is the text of the Note that a handover has no standby attempt, so that rows wait until it is over.
const FromCheckpoint = "rows wait until the last checkpoint is committed, for the next attempt has no head start"

func (s *standbyAttempt) isReady() bool { return len(s.ready) == len(s.placed) }

// hasAllNodes reports whether all its nodes are still members of the cluster, and none is drained.
func (s *standbyAttempt) hasAllNodes() bool {
	return !slices.ContainsFunc(s.placed, func(p Placement) bool {
		return !slices.ContainsFunc(s.opts.Nodes, func(n Node) bool { return n.Name == p.Node && !n.Drained })
	})
}

// heldParts returns the parts that all its nodes have, and need not be sent again.
func (s *standbyAttempt) heldParts() []dataflow.Part {
	if len(s.ready) < len(s.placed) {
		return nil
	}
	return s.deploy.Parts
}

// restoreFrom tells the standby to restore a checkpoint of the running attempt.
func (s *standbyAttempt) restoreFrom(m *checkpoint.Manifest) {
	s.known = s.heldParts()
	s.ready, s.givenAt = map[string]bool{}, s.now
	s.deploy.Parts = m.Parts
	s.deploy.Beside = &control.Beside{Attempt: s.job.Attempt, Plan: s.job.Plan, Epoch: m.Epoch, Heirs: s.successors}
	s.sendDeploy()
}

func (s *standbyAttempt) sendDeploy() {
	s.sentAt = s.now
	sendToPlacement(s.env, s.deploy.Without(s.known), s.placed)
}

func (s *standbyAttempt) broadcast(build func(control.To) control.Message) {
	to := s.deploy.To
	for _, p := range s.placed {
		to.Node = p.Node
		s.emit(Send{build(to)})
	}
}

// advanceStandby takes the standby's next step for a prepared handover. It reports whether the last checkpoint may be
// requested: the standby is ready, or there will be none.
func (h *handover) advanceStandby(n *pendingHandover) (done bool) {
	s, t := h.standby, &h.opts.Times
	switch {
	case n.warming:
	case s == nil:
		if n.whyNoStandby == "" {
			n.whyNoStandby = h.ruleOutStandby(n)
		}
		if n.whyNoStandby != "" {
			return true
		}
		h.warmStandby(n)
	case s.isReady():
		if s.rounds == maxCatchUpRounds || h.now.Sub(s.givenAt) <= t.Follow {
			return true
		}
		h.warmStandby(n)
	case h.now.Sub(s.givenAt) > t.Ready/2 || n.deadline.Sub(h.now) < t.Ready/8:
		// There must be time left to go on without a standby, or the whole handover would be aborted.
		h.cancelStandby("it was not ready in time" + listMissing(s.placed, s.ready))
	case h.now.Sub(s.sentAt) > t.Repeat:
		s.sendDeploy()
	}
	return false
}

// ruleOutStandby says why a handover cannot have a standby attempt, or returns "".
func (h *handover) ruleOutStandby(n *pendingHandover) string {
	foreign := firstForeignNode(h.env, h.attempt.current().placed, n.placed)
	switch {
	case h.job.Drain:
		return "the job is being drained"
	case len(n.placed) == 0:
		return "the job was not running"
	case foreign != "":
		return describeForeignBuild(foreign)
	}
	return ""
}

// firstForeignNode returns the name of a node that runs another build than the job manager, or "".
func firstForeignNode(e *env, placements ...[]Placement) string {
	for _, p := range slices.Concat(placements...) {
		if e.node(p.Node).Foreign {
			return p.Node
		}
	}
	return ""
}

func describeForeignBuild(node string) string {
	return cmp.Or(node, "a worker") +
		" runs the job with another weir than the job manager's: give both that of the job manager"
}

// warmStandby takes a checkpoint, which leaves little for the last one to write, and gives it to the standby. The first
// time, it reserves the standby's number and deploys it.
func (h *handover) warmStandby(n *pendingHandover) {
	n.warming = true
	s := h.standby
	// Between two steps the handover may end, be placed again or lose its standby.
	onSuccess := func(then func(Done)) func(Done) {
		return func(a Done) {
			switch {
			case h.pending != n || !h.attempt.isIn(running) || !n.isPrepared() || h.standby != s:
				n.warming = false
			case a.Err != nil:
				n.warming, n.whyNoStandby = false, a.Err.Error()
				h.cancelStandby(n.whyNoStandby)
			default:
				then(a)
			}
		}
	}
	onLoaded := onSuccess(func(a Done) {
		m := a.Manifest
		if s != nil {
			s.rounds++
			n.warming = false
			s.restoreFrom(m)
			return
		}
		h.propose(fsm.Command{Reserve: &fsm.Reserve{Job: h.job.ID, Attempt: h.nextAttempt()}}, func(a Done) {
			deploy := onSuccess(func(a Done) { h.deployStandby(n, a.Result.Attempt, m) })
			if a.Err != nil {
				deploy(a)
				return
			}
			h.journal.persist(BeforeDeploy, func(err error) {
				a.Err = err
				deploy(a)
				if h.pending == n && h.standby == nil { // the number that the nodes are prepared for is used up
					h.prepareAgain()
				}
			})
		})
	})
	h.checkpoints.request(checkpoint.OnDemand, false, func(_ checkpoint.Ref, failure string) {
		if failure != "" {
			n.warming, n.checkpointFailure, n.retryAt = false, failure, h.now.Add(checkpointRetryDelay)
			return
		}
		ref := h.pipe.Latest().Ref
		m := h.checkpoints.cachedManifest(ref)
		if m != nil {
			onLoaded(Done{Manifest: m})
			return
		}
		h.loadManifest(ref, onLoaded)
	})
}

// deployStandby deploys the next attempt under a reserved number, with the parts of m.
func (h *handover) deployStandby(n *pendingHandover, attempt dataflow.Attempt, m *checkpoint.Manifest) {
	j := &n.job
	deploy := control.Deploy{
		To: control.To{Job: j.ID, Attempt: attempt}, Pipeline: h.job.Pipeline, Term: h.opts.Term, Pack: j.Pack,
		Params: j.Params, Settings: j.Settings, Plan: j.Plan, States: h.pipe.StatesWith(&j.Plan.Graph),
		Periodic: j.Options.Checkpoint.Interval >= 0, Clock: h.clock.read(&j.Plan),
	}
	successors, kept, total := h.successorsOf(n)
	h.log(Info, "the next attempt gets a head start", "attempt", attempt)
	if len(successors) > 0 {
		h.log(Info, "only key groups that move will wait", "move", total-kept, "stay", kept)
	}
	n.warming = false
	h.standby = &standbyAttempt{
		env: h.env, deploy: deploy, placed: n.placed, successors: successors, forwarded: map[dataflow.SubtaskID]bool{},
	}
	h.standby.restoreFrom(m)
}

func (h *handover) isStandby(attempt dataflow.Attempt) bool {
	return h.standby != nil && h.standby.deploy.Attempt == attempt
}

// onStandbyMessage handles a message from a node of the standby attempt.
func (h *handover) onStandbyMessage(m control.Message) {
	switch m := m.(type) {
	case control.Running:
		s := h.standby
		// A report for an earlier checkpoint is stale.
		if m.Poised && runsOn(s.placed, m.Node) && m.Holds == s.deploy.Beside.Epoch {
			s.ready[m.Node] = true
			h.advance()
		}
	case control.Failed:
		h.cancelStandby("it failed: " + m.Reason)
	}
}

// buildTrigger returns the Trigger message for an epoch. If that is the attempt's last and the standby is ready, the
// standby is bound to it.
func (h *handover) buildTrigger(t checkpoint.Trigger) control.Trigger {
	n, s := h.pending, h.standby
	m := control.Trigger{Epoch: t.Epoch, Complete: t.Complete, Followed: n != nil && !n.trial && n.whyNoStandby == ""}
	if s != nil && t.Last && s.lastEpoch == 0 && s.isReady() {
		s.lastEpoch, m.Last, m.Moves = t.Epoch, true, len(s.successors) > 0
		m.Since = s.deploy.Beside.Epoch
	}
	return m
}

// forwardPart sends a part of the last epoch to the standby. A part may come several times: when the barrier has
// passed, when its files are on the local disk, and when they are uploaded.
func (h *handover) forwardPart(c control.Cut) {
	s := h.standby
	if s == nil || s.lastEpoch != c.Epoch || s.forwarded[c.Part.Subtask] {
		return
	}
	if _, ok := c.Whole(s.deploy.Parts); !ok {
		return // it omits files that the standby does not know; the Acked that follows lists all
	}
	c.Part.Commits = nil // the old attempt commits its own output
	isLocal := func(f dataflow.FileRef) bool { return f.Object == "" }
	s.forwarded[c.Part.Subtask] = !c.Passed && !slices.ContainsFunc(c.Part.Files, isLocal)
	s.broadcast(func(to control.To) control.Message { c.To = to; return c })
}

// onEpochAborted cancels a standby that may have started from the parts of that epoch.
func (h *handover) onEpochAborted(epoch dataflow.Epoch) {
	if h.standby != nil && h.standby.lastEpoch == epoch {
		h.cancelStandby("")
	}
}

// cancelStandby cancels the standby attempt, if there is one. With a reason, the handover continues without a standby.
// With "", it may get a new one.
func (h *handover) cancelStandby(reason string) {
	if h.standby == nil {
		return
	}
	h.standby.broadcast(func(to control.To) control.Message { return control.Cancel{To: to} })
	h.standby = nil
	n := h.pending
	if reason != "" && (n == nil || n.finalizing) { // otherwise finalize logs it
		h.log(Warn, FromCheckpoint, "reason", reason)
	}
	if n != nil {
		n.whyNoStandby = reason
		h.prepareAgain()
	}
}

// prepareAgain prepares the nodes for a new attempt number, because a standby has used up the previous one.
func (h *handover) prepareAgain() {
	n := h.pending
	n.mustPrepareAgain = n.finalizing
	if n.finalizing {
		h.prepareNodes() // no answer is awaited, but the nodes can start their processes meanwhile
		return
	}
	clear(n.prepared)
	h.onNodesChanged()
}

// checkStandby returns the standby's number if it can become the next attempt. Otherwise it cancels it, and returns 0.
func (h *handover) checkStandby() dataflow.Attempt {
	s, from := h.standby, h.restore.newest()
	if s == nil || !s.hasAllNodes() || from == nil || from.Epoch != s.lastEpoch {
		h.cancelStandby("the job failed meanwhile, or lost a task manager")
		return 0
	}
	return s.deploy.Attempt
}

// promoteStandby passes the standby to the deployment. It returns its placement, and the parts that its nodes have.
func (h *handover) promoteStandby() ([]Placement, []dataflow.Part) {
	s := h.standby
	h.standby = nil
	return s.placed, s.heldParts()
}
