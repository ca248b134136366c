package job

import (
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the part of the stopper (stop.go) that cancels a job. A cancel takes no savepoint. It keeps the job's
// checkpoints, so that the next job repeats no output. Only those of a temporary job, which nobody resumes, are deleted.
//
// Invariant: a cancel does not delete a checkpoint whose output is unpublished, unless the newest one is Final, from
// which no job resumes. Some sources delete or acknowledge their input when a checkpoint is complete, so that output
// could not be produced again. The cancel therefore gives the sinks up to cancelGrace to publish. If they cannot, the
// checkpoints stay for the pipeline's next job.
//
// The simulation turns this off with failpoint.Publish, to check that it would detect the loss.

// cancelGrace is how long a cancel waits for the sinks.
const cancelGrace = 15 * time.Second

// keptOnCancel is the reason of a job that was cancelled before its sinks had published everything.
const keptOnCancel = "its checkpoints may have unpublished output: weir run publishes it"

// A cancellation is a cancel that waits for the sinks.
type cancellation struct {
	requestID int
	deadline  time.Time
	flushing  bool // a last checkpoint is being taken, to flush buffered rows
	flushed   bool // it is complete
}

func (s *stopper) isCancelling() bool { return s.cancelling != nil }

// blocksNewEpochs reports whether no epoch may be opened or completed, because the cancel would wait for it too.
func (s *stopper) blocksNewEpochs() bool { return s.cancelling != nil && !s.cancelling.flushing }

// cancel ends the job. A second cancel does not wait for the sinks, nor does one that interrupts a stop, a handover or
// a region failover.
func (s *stopper) cancel(requestID int) {
	interrupts := s.isCancelling() || s.stopping || s.inTransition()
	flush := buffersRows(&s.job.Plan.Graph) && canFlush()
	allPublished := !flush && !s.checkpoints.isCommitting()
	if !s.attempt.isIn(running) || interrupts || allPublished || failpoint.Off(failpoint.Publish) {
		s.attempt.end(outcome{phase: fsm.Canceled, requestID: requestID})
		return
	}
	c := &cancellation{requestID: requestID, deadline: s.now.Add(cancelGrace), flushing: flush}
	s.cancelling = c
	s.attempt.setPhase(fsm.Cancelling, "", nil)
	if flush {
		s.checkpoints.request(checkpoint.OnDemand, true, func(_ checkpoint.Ref, failure string) {
			c.flushing, c.flushed = false, failure == ""
		})
	}
}

// advanceCancel ends the attempt when the sinks have published everything, fail, or take too long.
func (s *stopper) advanceCancel() {
	c := s.cancelling
	if c == nil {
		return
	}
	published := !c.flushing && !s.checkpoints.isCommitting()
	if published || len(s.checkpoints.coordinator().FailingSinks()) > 0 || s.now.After(c.deadline) {
		s.attempt.end(outcome{phase: fsm.Canceled}) // preferCancel adds the request
	}
}

// preferCancel returns the outcome of the waiting cancel, if there is one, in place of any other outcome.
func (s *stopper) preferCancel(o outcome) outcome {
	c := s.cancelling
	if c == nil {
		return o
	}
	s.cancelling = nil
	cancel := outcome{phase: fsm.Canceled, requestID: c.requestID, flushed: c.flushed}
	if o.phase == fsm.Canceled && o.requestID != 0 { // a second cancel supersedes the first
		cancel.requestID, o.requestID = o.requestID, c.requestID
	}
	rejectSuperseded(s.env, &o)
	return cancel
}

// dropCheckpointsOnCancel drops the checkpoints of a cancelled job, if it is temporary and they have no
// unpublished output. If they may have some, it says so in the outcome's reason.
func dropCheckpointsOnCancel(e *env, o *outcome) {
	own := e.pipe.Own(e.job)
	if len(own) == 0 {
		return
	}
	uncommitted := slices.ContainsFunc(e.pipe.Epochs, func(r fsm.EpochRecord) bool {
		return !r.Finished && slices.Contains(own, r.Epoch)
	})
	unpublished := uncommitted || buffersRows(&e.job.Plan.Graph) && !o.flushed
	switch {
	case unpublished && e.pipe.Latest().Kind != checkpoint.Final && !failpoint.Off(failpoint.Publish):
		o.reason = keptOnCancel
	case e.job.Options.Temporary():
		e.propose(fsm.Command{Drop: &fsm.DropEpochs{Pipeline: e.pipe.Name, Epochs: own, All: true}}, nil)
	}
}
