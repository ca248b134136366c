package job

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The failover machine decides what follows a failure, as Flink's ExecutionFailureHandler does. This file classifies
// the failure, and region_failover.go has the states of a partial restart. The first line that applies wins:
//
//	failure                                            what follows
//	a cancel is waiting for the sinks                  the job is cancelled now
//	a region fails during another's failover           it joins that failover, unless that has begun to resume
//	the attempt has passed its state to a standby      a restart at once, which is not counted
//	a promoted standby fails before it runs            likewise
//	a node cannot start the job, and others have room  likewise, on those nodes
//	the checkpoint being deployed is corrupt           a restart from the one before if that is safe, or the job fails
//	no restart can cure it, or none is left            the job fails
//	it is confined to a region                         that region restarts, if checkpoints can wait for it
//	anything else                                      the whole job restarts after its backoff
//
// evacuation.go takes the job away from a node that is sick, or on which it keeps failing.
//
// Invariant: a failure counts against the restart strategy at most once. Failures are ignored while the attempt is
// already ending, and so are reports of subtasks that have been restarted since.

type failover struct {
	*env
	attempt interface {
		attemptView
		end(outcome)
		endEscalated(reason string, counted bool)
		skipCorruptCheckpoint() error
		onRegionFailover(*relocation)
		relocationDeploy(control.Halt) control.Deploy
	}
	checkpoints interface {
		checkpointView
		step(checkpoint.Event)
		isInDoubt() bool
	}
	handover interface {
		isActive() bool
		restartAfterLostState()
	}
	stopper interface {
		isCancelling() bool
		isDraining() bool
		awaitsCommit() bool
	}
	journal *journal
	placer  *placer
	restore *restorePoints

	policy           restartPolicy
	streak           streak
	failedInUserCode bool // the last failure was in the job's own code

	region       *regionFailover                         // nil: none is in progress
	restartedAs  map[dataflow.SubtaskID]dataflow.Attempt // the number of each subtask's newest region failover
	failingSince time.Time                               // the first region failure since the last checkpoint, or zero
}

// reset is called when the deployment changes its stage, which ends any region failover.
func (f *failover) reset() { f.region, f.restartedAs = nil, nil }

// forgetFailures gives new code a clean record, under its own restart strategy.
func (f *failover) forgetFailures() {
	f.policy, f.failedInUserCode, f.streak = newRestartPolicy(f.job.Options.Restart, f.opts.Times), false, streak{}
}

// wantsTrace reports whether restarted subtasks are to track their records, so that a repeated failure can name one.
func (f *failover) wantsTrace() bool { return f.failedInUserCode }

// recordUptime resets the backoff if the attempt has run long enough without a failure.
func (f *failover) recordUptime() { f.policy.recordUptime(f.now.Sub(f.attempt.current().since)) }

// nextBackoff returns the delay of the next restart, with up to an eighth of jitter. It advances the restart policy.
func (f *failover) nextBackoff() time.Duration {
	delay := f.policy.nextDelay()
	if f.opts.Jitter != nil {
		delay += time.Duration(f.opts.Jitter() * float64(delay/8))
	}
	return delay
}

// onFailed handles a failure that a node reports. Nodes repeat it until they are told to go on.
func (f *failover) onFailed(m control.Failed) {
	switch {
	case m.Gone:
		f.onProcessGone(m.Node, m)
	case f.isStale(m.As, m.Region...):
		f.repeatStart(m)
	default:
		f.fail(m)
	}
}

// fail handles a failure that needs no subtask to be relocated.
func (f *failover) fail(m control.Failed) { f.handleFailure(m, nil) }

// handleFailure restarts the region of m or the whole attempt, or fails the job. moved is the relocation that a restart
// of only the region needs, or nil.
func (f *failover) handleFailure(m control.Failed, moved *relocation) {
	attempt := f.attempt.current()
	if attempt.stage != claiming && attempt.stage != deploying && attempt.stage != running {
		return
	}
	if f.stopper.isCancelling() {
		f.log(Error, "attempt failed", "attempt", f.job.Attempt, "reason", describeFailure(m))
		f.attempt.end(outcome{phase: fsm.Canceled})
		return
	}
	f.failedInUserCode = m.Code
	if attempt.stage == deploying && f.node(m.Node).Foreign && !m.Code && m.Apart == "" && m.Corrupt == "" {
		// During a rolling upgrade, an older build may not know a feature that the job uses. So the node is blamed,
		// and one with the job manager's build decides whether the job is at fault.
		m.Unfit, m.Stop = true, false
	}
	reason := describeFailure(m)
	if f.avoidAfterStreak(m) || f.placer.isRepeatedDisconnect(m) && !f.canJoin() {
		m.Region = nil // a region would restart on the same nodes, and only a new attempt is placed again
	}
	what := "attempt failed"
	if len(m.Region) > 0 { // a later line of the log tells whether the other regions continue
		what = "a region failed"
	}
	f.log(Error, what, "attempt", f.job.Attempt, "reason", reason, "stop", m.Stop)
	f.placer.excludeFor(m)
	switch {
	case m.Corrupt != "" && f.isActive(): // only a whole attempt can fall back to an older checkpoint
		f.escalate("")
	case m.Corrupt != "" && attempt.restoredFrom == nil: // only the previous leader knew which checkpoint that is
		f.attempt.end(outcome{phase: fsm.Restarting, reason: reason})
	case f.canFailOverRegion(m) && f.canJoin():
		f.failOverRegion(m, reason, moved)
	case m.Moved:
		f.handover.restartAfterLostState()
	case attempt.fromStandby: // an ordinary deployment will show whether the job is at fault
		f.log(Warn, FromCheckpoint, "reason", reason)
		f.attempt.end(outcome{phase: fsm.Restarting, reason: reason, immediate: true})
	case m.Unfit && attempt.stage == deploying && (m.Node != "" || len(f.opts.Nodes) > 1):
		blocked := f.placer.explainNoRoom(m.Reason)
		if blocked == "" {
			f.attempt.end(outcome{phase: fsm.Restarting, reason: reason, immediate: true})
			return
		}
		f.log(Warn, "the job waits for a task manager", "reason", blocked)
		f.restartOrFail(m, blocked, moved)
	default:
		f.restartOrFail(m, reason, moved)
	}
}

// restartOrFail handles a failure that counts against the job's restart strategy.
func (f *failover) restartOrFail(m control.Failed, reason string, moved *relocation) {
	next := fsm.Restarting
	if m.Corrupt != "" && f.attempt.isIn(deploying) {
		if err := f.attempt.skipCorruptCheckpoint(); err != nil {
			next, reason = fsm.Failed, fmt.Sprintf("%s; %v", reason, err)
		}
	} else if m.Stop {
		next = fsm.Failed
	}
	if next == fsm.Restarting {
		refusal := f.policy.recordFailure(f.now, f.restartCount(), f.job.Options.MaxRestarts)
		if refusal != "" {
			next, reason = fsm.Failed, appendToFirstLine(reason, "; "+refusal)
		}
	}
	if next == fsm.Restarting && f.canFailOverRegion(m) && f.regionRestartsInTime() {
		f.failOverRegion(m, reason, moved)
		return
	}
	f.attempt.end(outcome{phase: next, reason: reason, unreachable: m.Apart})
}

// restartCount returns how often the job has restarted, including a region failover that the Raft log is recording.
func (f *failover) restartCount() int {
	if f.region != nil && f.region.step == regionReserving && !f.region.counted {
		return f.job.Restarts + 1
	}
	return f.job.Restarts
}

// describeFailure says what failed, and where. It names no node for an error in the job's own code.
func describeFailure(m control.Failed) string {
	reason := m.Reason
	if m.Subtask.Chain != "" {
		reason = m.Subtask.String() + ": " + reason
	}
	if m.Node != "" && !m.Code {
		reason = "task manager " + m.Node + ": " + reason
	}
	return reason
}

// appendToFirstLine extends the first line of a reason, which a stack trace may follow.
func appendToFirstLine(reason, more string) string {
	line, _, _ := strings.Cut(reason, "\n")
	return line + more + reason[len(line):]
}
