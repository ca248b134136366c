package job

import (
	"errors"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the deployment machine (deployment.go) that ends an attempt. Every cause, such as a
// failure, a stop, a cancel, a handover or the end of the input, takes the same path with a different outcome:
//
//	end            tells the nodes to cancel, and stops the checkpoint coordinator
//	recordOutcome  proposes the job's next phase, when all nodes have stopped, are lost or have timed out
//	becomeIdle     waits for the next attempt, if the job restarts
//	recordJobEnd   writes the journal and answers the users, if it does not
//
// Invariants:
//   - an attempt has one outcome. The first one stands, unless a user requests another, and a request that is
//     replaced in this way is answered with an error;
//   - the phase Cancelling is in the Raft log before any checkpoint is dropped, so no later leader deploys the job.

// An outcome is what becomes of the job when its attempt has stopped.
type outcome struct {
	phase       fsm.Phase // Restarting means that another attempt follows
	reason      string
	unreachable string         // the node to which a connection broke, if that is the reason
	requestID   int            // the user's request that it answers; 0: none
	ref         checkpoint.Ref // the epoch after which the job stops, if there is one

	handover  *pendingHandover // for Restarting: what changes; nil: nothing
	immediate bool             // for Restarting: there is no backoff, and it does not count as a restart
	flushed   bool             // for Canceled: the last checkpoint has left no buffered rows in the sinks
}

var errSuperseded = errors.New("superseded by a later command")

// rejectSuperseded answers the requests that wait for an outcome which another one replaces.
func rejectSuperseded(e *env, o *outcome) {
	e.reject(o.requestID, errSuperseded)
	if o.handover != nil {
		e.reject(o.handover.requestID, errSuperseded)
	}
}

// end stops the attempt, if there is one, and then takes the job to the phase of o.
func (d *deployment) end(o outcome) {
	o = d.stopper.preferCancel(o)
	if d.outcome != nil && o.requestID == 0 {
		return
	}
	if d.outcome != nil {
		rejectSuperseded(d.env, d.outcome)
	}
	if o.phase == fsm.Canceled && (d.stopper.isStopping() || d.job.Phase == fsm.Stopping) {
		o.reason = "before its stop had finished" // replaces the reason that says how it was to stop
	}
	d.handover.onAttemptEnding(&o)
	d.outcome, d.startsSoon = &o, o.handover != nil
	switch d.stage {
	case idle, adopting:
		d.recordOutcome()
	case recording, halting: // the transition in progress picks the outcome up
	case claiming, deploying, running:
		d.wasStarted = false
		if o.phase == fsm.Canceled {
			d.setPhase(fsm.Cancelling, "", nil)
		}
		if d.stage == running {
			d.failover.recordUptime()
		}
		d.sendCancel()
		d.enter(halting)
		d.checkpoints.stop("the attempt ended: " + string(o.phase))
		d.stopper.onAttemptEnding(&o)
		if len(d.placed) == 0 { // nothing was deployed yet
			d.recordOutcome()
		}
	}
}

// endEscalated ends the attempt in place of a region failover. If the Raft log has counted that as a restart already,
// the next attempt does not count as another.
func (d *deployment) endEscalated(reason string, counted bool) {
	d.planned = counted
	d.end(outcome{phase: fsm.Restarting, reason: reason})
}

// onFenced fails the job, because another cluster has taken its pipeline over.
func (d *deployment) onFenced(err error) {
	if d.outcome == nil {
		d.log(Error, "the job stops", "reason", err)
	}
	d.end(outcome{phase: fsm.Failed, reason: err.Error()})
}

// onStopped notes that nothing of the attempt is left on a node, and reports whether that was the last node.
func (d *deployment) onStopped(node string) (last bool) {
	if d.stage != halting || !d.recordAnswer(node) {
		return false
	}
	d.recordOutcome()
	return true
}

// recordOutcome proposes what follows, now that nothing of the attempt is left.
func (d *deployment) recordOutcome() {
	if d.stage == adopting {
		d.emit(StopAdopt{})
	}
	d.placed, d.fromStandby = nil, false
	d.stopper.onAttemptStopped()
	d.enter(recording)
	o := d.outcome
	d.outcome = nil
	switch {
	case o == nil:
		d.becomeIdle()
	case o.handover != nil:
		d.recordHandover(o)
	case o.immediate:
		d.planned, d.startsSoon, d.retryAt = true, true, d.now
		d.setPhase(fsm.Restarting, o.reason, func(error) { d.becomeIdle() })
	case o.phase == fsm.Restarting:
		d.retryAt = d.now.Add(d.failover.nextBackoff())
		d.setPhase(fsm.Restarting, o.reason, func(error) { d.becomeIdle() })
	case o.phase == fsm.Canceled:
		d.setPhase(fsm.Cancelling, "", func(error) {
			dropCheckpointsOnCancel(d.env, o)
			d.recordJobEnd(o)
		})
	case o.phase == fsm.Failed:
		// The true cause may be that another cluster owns the pipeline, and a sink noticed it first.
		d.journal.persist(BeforeReply, func(err error) {
			if errors.Is(err, fsm.ErrNotOwner) {
				o.reason = err.Error()
			}
			d.recordJobEnd(o)
		})
	default:
		d.recordJobEnd(o)
	}
}

// becomeIdle leaves the stage recording, and carries out an outcome that has arrived meanwhile.
func (d *deployment) becomeIdle() {
	d.enter(idle)
	if d.outcome != nil {
		d.recordOutcome()
	}
}

// recordHandover proposes the new plan or code of a handover. The next attempt is deployed from that record.
func (d *deployment) recordHandover(o *outcome) {
	n := o.handover
	d.planned = o.reason == "" || o.immediate // otherwise the handover takes the place of a restart after a failure
	d.setPhase(fsm.Restarting, o.reason, nil)
	c := fsm.Command{Rescale: &fsm.Rescale{Job: d.job.ID, Plan: n.job.Plan, Scaling: n.scaling}}
	if n.newCode {
		c = fsm.Command{Replace: &fsm.Replace{Job: n.job}}
	}
	d.propose(c, func(a Done) {
		if n.newCode && a.Err == nil { // the options may be new, and failures of the old code no longer count
			d.checkpoints.replaceCoordinator()
			d.failover.forgetFailures()
			d.placer.replaceExclusions(n.exclusions)
		}
		d.startsSoon, d.retryAt = true, d.now
		ref := d.restore.newest()
		if ref != nil { // a checkpoint may have completed since the attempt failed
			o.ref = *ref
		}
		if a.Err != nil {
			d.handover.cancelStandby("")
		}
		d.reply(n.requestID, o.ref, a.Err)
		d.becomeIdle()
	})
}

// recordJobEnd records that the job has ended or is suspended, answers the users who wait for that, and ends the
// Driver.
func (d *deployment) recordJobEnd(o *outcome) {
	exit := func(err error) {
		d.over = true
		d.reply(o.requestID, o.ref, err)
		d.stopper.answerDrains(o, err)
	}
	d.setPhase(o.phase, o.reason, func(err error) {
		if err != nil || o.phase == fsm.Suspended { // the journal has a suspended job as live, which it still is
			exit(err)
			return
		}
		d.journal.persist(BeforeReply, func(err error) {
			if err != nil { // the job manager retries the write without this Driver
				exit(nil)
				return
			}
			if o.phase == fsm.Canceled {
				// If this sweep is interrupted, the Raft log still lists the garbage for the next one.
				d.emit(Sweep{d.pipe, d.now})
			}
			markLastCheckpoint(d.env, func() { exit(nil) })
		})
	})
}
