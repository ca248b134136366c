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
	return (c.running || c.mending) && !c.wantFinal && c.final == 0 && !c.stopping && !slices.ContainsFunc(c.requests, last) &&
		(c.opening == nil || !c.opening.last) && (c.pending == nil || !c.pending.req.last)
}

// hold gives up the epoch that is being taken, unless it has every part.
func (c *Coordinator) hold(now time.Time, ev Hold) []Effect {
	c.running, c.absent, c.mending = false, true, true
	c.idle.mustTake()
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

// restored lets the subtasks start, or asks again for the commits that they wait for: a committer may be new.
func (c *Coordinator) restored(now time.Time) []Effect {
	c.absent = false
	if len(c.unfinished) > 0 {
		return c.sendCommit(now, true)
	}
	return c.start(now)
}

// start lets rows flow.
func (c *Coordinator) start(now time.Time) []Effect {
	c.running, c.mending, c.last, c.end = true, false, now, now
	return []Effect{Start{c.attempt}}
}
