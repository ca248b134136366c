package checkpoint

import (
	"slices"
	"time"
)

// While some subtasks of an attempt restart, the others go on and no epoch is taken. Those that restart
// begin as a whole attempt does: when all that the restored epoch prepared is committed.

// Steady reports whether subtasks may restart: rows flow or do again soon, and no epoch that is to be the
// last is asked for.
func (c *Coordinator) Steady() bool {
	last := func(r request) bool { return r.last }
	return (c.running || c.inRegionFailover) && !c.wantFinal && c.finalEpoch == 0 && !c.stopping && !slices.ContainsFunc(c.requests, last) &&
		(c.opening == nil || !c.opening.last) && (c.pending == nil || !c.pending.req.last)
}

// handleHold gives up the epoch that is being taken, unless it has every part.
func (c *Coordinator) handleHold(now time.Time, ev Hold) []Effect {
	c.running, c.awaitingRestore, c.inRegionFailover = false, true, true
	c.idle.forbidSkip()
	for _, s := range ev.Subtasks {
		delete(c.ended, s)
	}
	r := c.opening
	if r != nil && r.id != "" {
		c.requests = slices.Insert(c.requests, 0, *r)
	}
	c.opening = nil
	if c.pending == nil || c.pending.publishing {
		return nil
	}
	c.failures-- // the failure counts as the job's
	return c.abort(now, ev.Reason)
}

// handleRestored lets the subtasks start, or asks again for the commits that they wait for: a committer may be new.
func (c *Coordinator) handleRestored(now time.Time) []Effect {
	c.awaitingRestore = false
	if len(c.unfinished) > 0 {
		return c.sendCommit(now, true)
	}
	return c.startSources(now)
}

// startSources lets rows flow.
func (c *Coordinator) startSources(now time.Time) []Effect {
	c.running, c.inRegionFailover, c.intervalStart, c.lastEpochEnd = true, false, now, now
	return []Effect{Start{c.attempt}}
}
