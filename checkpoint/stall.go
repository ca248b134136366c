package checkpoint

import "time"

// This file reports how long a checkpoint has been waiting for its subtasks. The job's driver uses that to detect a
// stalled checkpoint, for example one whose barrier is stuck behind backpressure. Nothing here changes the coordinator.

// Waited returns how long the pending epoch has waited for its parts, or 0 if no epoch waits. Epochs that timed out
// just before it count too, because a short timeout must not hide a barrier that never arrives.
func (c *Coordinator) Waited(now time.Time) time.Duration {
	if c.pending == nil || c.pending.publishing {
		return 0
	}
	waited := now.Sub(c.pending.opened)
	// The last statistic is the pending epoch's, and the c.failures before it are those of the consecutive aborts.
	for _, s := range c.stats[max(0, len(c.stats)-1-c.failures):] {
		if s.Status == "aborted" && s.Duration >= c.opts.Timeout {
			waited += s.Duration
		}
	}
	return waited
}

// AdvancedWithin reports whether the pending epoch has had an Advanced event in the last d.
func (c *Coordinator) AdvancedWithin(now time.Time, d time.Duration) bool {
	p := c.pending
	return p != nil && p.advanced.After(p.opened) && now.Sub(p.advanced) < d
}
