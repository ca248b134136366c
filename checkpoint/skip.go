package checkpoint

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// When a periodic checkpoint is due, the coordinator first probes the subtasks. It skips the checkpoint only if every
// one of them answers that very probe with "unchanged". A change, a lost message and a silent node all lead to an
// ordinary checkpoint.
//
// A subtask that has changed stays so until its next barrier. So if all answers are "unchanged", the newest
// checkpoint had the whole job at the moment when the probe was sent, and no row was in flight.

// idleState is what the coordinator knows of the time since the newest complete epoch.
type idleState struct {
	allows control.Allowance // by all parts of that epoch

	// probe is the newest one. Its Since is 0 if the next checkpoint must be taken: another epoch was opened, subtasks
	// have restarted, or this coordinator has completed none in this attempt.
	probe      control.ProbeID
	sent       time.Time
	unanswered map[dataflow.SubtaskID]bool // for their answers; empty if no probe is under way
	changed    bool                        // a subtask needs a checkpoint now

	asOf time.Time // see IdleAsOf
}

// forbidSkip makes the next checkpoint one that is not skipped.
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
		if part.Finished && !c.ended[part.Subtask] { // it ends when it hears that the epoch is finished
			c.idle.allows &^= control.AllowLateFinish
		}
	}
}

// maySkip reports whether the periodic checkpoint that is due depends on a probe. While a commit fails or hangs,
// checkpoints are taken, so that the job reports it and runs into its commit timeout as a busy one does.
func (c *Coordinator) maySkip(now time.Time) bool {
	stuck := len(c.unfinished) > 0 && (len(c.unfinished[0].failures) > 0 || now.Sub(c.lastEpochEnd) >= slowThreshold)
	unanswered := len(c.idle.unanswered) > 0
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

func (c *Coordinator) handleProbed(now time.Time, ev Probed) []Effect {
	s := &c.idle
	if ev.Changed && ev.ID.Since == s.probe.Since {
		s.changed = true
		return c.openIfDue(now)
	}
	if ev.ID != s.probe || len(s.unanswered) == 0 || s.changed {
		return nil // late or doubled
	}
	for _, id := range ev.Unchanged {
		delete(s.unanswered, id)
	}
	if len(s.unanswered) > 0 {
		return nil
	}
	c.intervalStart, c.coveredUntil = c.nextIntervalStart(s.sent), s.sent
	if len(c.unfinished) == 0 {
		s.asOf = s.sent
	}
	return []Effect{Skipped{}}
}

// CommittedAsOf returns the last time up to which all that the job has read is known to be committed, or zero.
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
