package checkpoint

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file lets the checkpoint coordinator skip the periodic checkpoints of an idle job, which would only repeat the
// last one. Flink has no counterpart.
//
// When a periodic checkpoint is due, the coordinator first probes the subtasks. It skips the checkpoint only if every
// one of them answers that very probe with "unchanged". A change, a lost message and a silent task manager all lead to
// an ordinary checkpoint.
//
// This is safe because a subtask that has changed reports so until its next barrier. So if all answers are "unchanged",
// the newest checkpoint had the state of the whole job at the moment when the probe was sent, and no row was in flight.

// idleState is what the coordinator knows about the time since the newest complete epoch (checkpoint).
type idleState struct {
	allows control.Allowance // the protocol shortcuts that all parts of that epoch permit

	// probe identifies the newest probe. Its Since is the epoch with which subtasks compare. Since is 0 if the next
	// checkpoint must be taken, for example because another epoch was opened, subtasks have restarted, or this
	// coordinator has completed no epoch in this attempt.
	probe      control.ProbeID
	sent       time.Time                   // when that probe was sent
	unanswered map[dataflow.SubtaskID]bool // empty if no probe is under way
	changed    bool                        // a subtask has reported a change, so a checkpoint is due now

	asOf time.Time // see IdleAsOf
}

// forbidSkip makes sure that the next checkpoint is taken. Answers to a probe that is under way no longer count.
func (s *idleState) forbidSkip() { s.probe, s.unanswered, s.changed = control.ProbeID{}, nil, false }

// Allows returns the shortcuts that the newest complete epoch of the attempt permits.
func (c *Coordinator) Allows() control.Allowance { return c.idle.allows }

// IdleAsOf returns the last time at which the newest checkpoint was found to be current and committed, or zero.
func (c *Coordinator) IdleAsOf() time.Time { return c.idle.asOf }

// resetIdleState makes an epoch that has just completed the one with which probes compare.
func (c *Coordinator) resetIdleState(p *pendingEpoch) {
	c.idle = idleState{allows: p.allows}
	// A checkpoint follows each savepoint, because a user cannot dispose of a job's newest epoch.
	if p.allows.Has(control.AllowSkip) && p.req.kind != Savepoint && c.running {
		c.idle.probe.Since = p.epoch
	}
	for _, part := range p.parts {
		// This subtask ends only when it is notified that the epoch is finished, so that notification must not be
		// delayed.
		if part.Finished && !c.ended[part.Subtask] {
			c.idle.allows &^= control.AllowLateFinish
		}
	}
}

// maySkip reports whether a probe may decide about the periodic checkpoint that is due. While a commit fails or hangs,
// checkpoints are taken, so that an idle job reports the problem and reaches its commit timeout as a busy one does.
func (c *Coordinator) maySkip(now time.Time) bool {
	stuck := len(c.unfinished) > 0 && (len(c.unfinished[0].failures) > 0 || now.Sub(c.lastEpochEnd) >= slowThreshold)
	unanswered := len(c.idle.unanswered) > 0 // the last probe has timed out
	return c.idle.probe.Since != 0 && !c.idle.changed && !unanswered && !stuck
}

func (c *Coordinator) sendProbe(now time.Time) []Effect {
	s := &c.idle
	s.probe.Seq++
	s.sent, s.unanswered = now, make(map[dataflow.SubtaskID]bool, len(c.subtasks))
	for _, id := range c.subtasks {
		s.unanswered[id] = true
	}
	return []Effect{Probe{s.probe}}
}

// handleProbed opens an epoch at the first report of a change, and emits Skipped when all subtasks are unchanged.
func (c *Coordinator) handleProbed(now time.Time, ev Probed) []Effect {
	s := &c.idle
	if ev.Changed && ev.ID.Since == s.probe.Since { // a change counts whichever probe since that epoch it answers
		s.changed = true
		return c.openIfDue(now)
	}
	if ev.ID != s.probe || len(s.unanswered) == 0 || s.changed {
		return nil // late or a duplicate
	}
	for _, id := range ev.Unchanged {
		delete(s.unanswered, id)
	}
	if len(s.unanswered) > 0 {
		return nil
	}
	// The skipped checkpoint counts as one that was taken when the probe was sent.
	c.intervalStart, c.coveredUntil = c.nextIntervalStart(s.sent), s.sent
	if len(c.unfinished) == 0 {
		s.asOf = s.sent
	}
	return []Effect{Skipped{}}
}

// CommittedAsOf returns the latest time up to which all that the job has read is known to be committed, or zero. That
// is the start of the newest finished epoch, or IdleAsOf if that is later.
func (c *Coordinator) CommittedAsOf() time.Time {
	for _, s := range slices.Backward(c.stats) {
		if !s.Started.After(c.IdleAsOf()) {
			break
		}
		if s.Status == "finished" {
			return s.Started
		}
	}
	return c.IdleAsOf()
}
