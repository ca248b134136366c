package checkpoint

import (
	"slices"
	"time"
)

// This file is the checkpoint coordinator's share of a region failover, in which some subtasks restart from the newest
// complete checkpoint (epoch) while the others keep running.
//
//	Hold -> the region restores -> Restored -> outstanding commits finish -> Start
//
// Invariants:
//   - No epoch is opened between Hold and Start. A pending epoch is aborted, unless it already has every part.
//   - The restarted subtasks begin as a whole attempt does: only when all output of complete epochs is committed.

// Steady reports whether a region failover is possible. Rows must be flowing, or another region failover be under way,
// and the job must not be heading for its last epoch.
func (c *Coordinator) Steady() bool {
	last := func(r request) bool { return r.last }
	return (c.running || c.inRegionFailover) && !c.wantFinal && c.finalEpoch == 0 && !c.stopping &&
		!slices.ContainsFunc(c.requests, last) &&
		(c.opening == nil || !c.opening.last) && (c.pending == nil || !c.pending.req.last)
}

// handleHold suspends checkpoints for a region failover.
func (c *Coordinator) handleHold(now time.Time, ev Hold) []Effect {
	c.running, c.awaitingRestore, c.inRegionFailover = false, true, true
	c.idle.forbidSkip()
	for _, s := range ev.Subtasks { // they restart from the checkpoint, and report their end again
		delete(c.ended, s)
	}
	// The epoch that is being opened is dropped. If a user has requested it, the request is served first after the
	// failover.
	r := c.opening
	if r != nil && r.id != "" {
		c.requests = slices.Insert(c.requests, 0, *r)
	}
	c.opening = nil
	if c.pending == nil || c.pending.publishing {
		return nil
	}
	c.failures-- // cancels the increment in abort: this is a failure of the job, not of checkpointing
	return c.abort(now, ev.Reason)
}

// handleRestored starts the restarted subtasks, unless commits are outstanding. Those are then sent again at once,
// because the committer may have restarted with the region.
func (c *Coordinator) handleRestored(now time.Time) []Effect {
	c.awaitingRestore = false
	if len(c.unfinished) > 0 {
		return c.sendCommit(now, true)
	}
	return c.startSources(now)
}

// startSources lets rows flow, and starts a new checkpoint interval.
func (c *Coordinator) startSources(now time.Time) []Effect {
	c.running, c.inRegionFailover, c.intervalStart, c.lastEpochEnd = true, false, now, now
	return []Effect{Start{c.attempt}}
}
