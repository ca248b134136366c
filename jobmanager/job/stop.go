package job

import (
	"errors"
	"fmt"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// The stopper ends an attempt gracefully, like Flink's stop-with-savepoint. It takes a last epoch, waits until the
// sinks have committed its output, and only then tells the deployment to end the attempt. A stop, a suspend and a
// handover all end that way. A drain instead ends the sources, and the job then finishes like a bounded one. cancel.go
// has the stopper's handling of a cancel.
//
// Invariant: a stopped job is reported as finished only when all output of its complete epochs is committed. If the
// attempt fails before that, the request gets an error and the job continues. A suspend need not wait, because the job
// is deployed again later, and commits the output then.

type stopper struct {
	*env
	attempt interface {
		attemptView
		end(outcome)
		setPhase(p fsm.Phase, reason string, then func(error))
		ifUnchanged(func(Done)) func(Done)
		sendDrain()
	}
	checkpoints interface {
		checkpointView
		request(kind checkpoint.Kind, last bool, then func(checkpoint.Ref, string))
	}
	savepoints   *savepoints
	restore      *restorePoints
	inTransition func() bool // reports a handover, a region failover or awaitsCommit

	stopping    bool          // a user has asked to stop with a savepoint
	afterCommit *outcome      // what follows when the output of its epoch is committed
	drains      []int         // the requests that wait for the job to drain
	cancelling  *cancellation // nil: no cancel waits for the sinks
}

func (s *stopper) isStopping() bool { return s.stopping }

func (s *stopper) isDraining() bool { return len(s.drains) > 0 }

// awaitsCommit reports whether the attempt's last epoch is complete, and its output is being committed.
func (s *stopper) awaitsCommit() bool { return s.afterCommit != nil }

// stop handles a user's stop or drain, or the cluster's shutdown.
func (s *stopper) stop(ev Stop) {
	o := outcome{phase: fsm.Finished, requestID: ev.ID}
	if ev.Suspend {
		o.phase = fsm.Suspended
	}
	attempt := s.attempt.current()
	switch {
	case ev.Suspend && (s.isCancelling() || attempt.outcome != nil && attempt.outcome.phase.Terminal()):
		// The job ends anyway, and must not come back.
	case attempt.stage != running && ev.Suspend:
		s.attempt.end(o)
	case attempt.stage != running:
		s.stopIdle(ev, o)
	case ev.Drain:
		s.drains = append(s.drains, ev.ID)
		// The Raft log must have the drain first. Otherwise a new leader would take the end of the sources for the
		// end of their input.
		s.propose(fsm.Command{Drain: &fsm.Drain{Job: s.job.ID}}, s.attempt.ifUnchanged(func(a Done) {
			if a.Err == nil {
				s.attempt.sendDrain()
			}
		}))
		s.attempt.setPhase(fsm.Stopping, "draining", nil)
	case ev.Suspend: // the cluster shuts down with or without the checkpoint
		s.endAfterEpoch(checkpoint.Suspend, o, func(string) { s.attempt.end(o) })
	default:
		kind, how := checkpoint.Savepoint, "with a savepoint"
		if ev.Rest {
			kind, how = checkpoint.Suspend, "until the next job of its pipeline"
		}
		s.stopping = true
		s.attempt.setPhase(fsm.Stopping, how, nil)
		s.endAfterEpoch(kind, o, func(reason string) {
			if s.attempt.isIn(running) {
				s.stopping = false
				s.attempt.setPhase(fsm.Running, "a stop failed: "+reason, nil)
			}
			s.reject(ev.ID, errors.Join(errors.New("no savepoint was taken, the job goes on"), errorOf(reason)))
		})
	}
}

// stopIdle stops a job that has no attempt, with a savepoint that repeats its newest checkpoint. It refuses if output
// is uncommitted, because only an attempt can commit it.
func (s *stopper) stopIdle(ev Stop, o outcome) {
	kind, why := checkpoint.Savepoint, ""
	switch {
	case ev.Rest:
		kind = checkpoint.Suspend
	case ev.Drain:
		why = "its sources cannot end before it does"
	}
	uncommitted := s.restore.uncommitted()
	if len(uncommitted) > 0 {
		why = fmt.Sprintf("the output of %s %d is committed when it does", uncommitted[0].Kind, uncommitted[0].Epoch)
	}
	if why != "" {
		cure := s.savepoints.howToRun()
		s.reject(ev.ID, fmt.Errorf("job %s does not run, and %s: %s, then stop it", s.job.ID, why, cure))
		return
	}
	s.savepoints.repeatNewest(kind, func(ref checkpoint.Ref, err error) {
		if err == nil && s.attempt.current().outcome != nil {
			err = errSuperseded
		}
		if err != nil {
			s.reject(ev.ID, err)
			return
		}
		o.ref = ref
		if buffersRows(&s.job.Plan.Graph) {
			o.reason = "the job was not running, so rows may still wait for roll_interval: weir run publishes them"
		}
		s.attempt.end(o)
	})
}

// endAfterEpoch requests the attempt's last epoch, and ends the attempt with o when that epoch's output is committed.
// If the epoch is not taken, it calls onFailure instead.
func (s *stopper) endAfterEpoch(kind checkpoint.Kind, o outcome, onFailure func(reason string)) {
	attempt := s.job.Attempt
	s.checkpoints.request(kind, true, func(ref checkpoint.Ref, failure string) {
		if failure != "" {
			onFailure(failure)
			return
		}
		o.ref = ref
		switch {
		case !s.attempt.isIn(running) || attempt != s.job.Attempt || s.awaitsCommit():
			s.onEndedBeforeCommit(o, s.job.Reason)
		case s.checkpoints.coordinator().Finished(ref.Epoch):
			s.attempt.end(o)
		default:
			s.afterCommit = &o
		}
	})
}

// advance ends the attempt if what a stop or a cancel waits for has happened. It follows each step of the coordinator.
func (s *stopper) advance() {
	o := s.afterCommit
	if o != nil && s.checkpoints.coordinator().Finished(o.ref.Epoch) {
		s.afterCommit = nil
		s.attempt.end(*o)
	}
	s.advanceCancel()
}

// onAttemptEnding resolves a wait for the last epoch's commit when the attempt ends with another outcome.
func (s *stopper) onAttemptEnding(actual *outcome) {
	wanted := s.afterCommit
	s.afterCommit = nil
	switch {
	case wanted == nil || wanted.handover != nil: // the handover machine has resolved its own request
	case actual.requestID != 0:
		rejectSuperseded(s.env, wanted)
	default:
		s.afterEvent(func() { s.onEndedBeforeCommit(*wanted, actual.reason) })
	}
}

// onEndedBeforeCommit handles an attempt that ended before its last epoch's output was committed. Ending the job would
// lose that output, so only a suspend goes ahead.
func (s *stopper) onEndedBeforeCommit(o outcome, reason string) {
	if o.phase == fsm.Suspended {
		s.attempt.end(o)
		return
	}
	s.reject(o.requestID, fmt.Errorf("%s %d was taken (%s), but the job failed before its output was committed and "+
		"goes on: %s", o.ref.Kind, o.ref.Epoch, o.ref.Key, reason))
}

func (s *stopper) onAttemptStopped() { s.stopping = false }

// answerDrains answers the requests that wait for the job to drain, when it has ended in any way.
func (s *stopper) answerDrains(o *outcome, err error) {
	for _, id := range s.drains {
		if o.phase == fsm.Finished {
			s.reply(id, o.ref, err)
		} else {
			s.reject(id, fmt.Errorf("job %s is %s: %s", s.job.ID, o.phase, o.reason))
		}
	}
}
