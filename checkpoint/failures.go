package checkpoint

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// blockedByCommits reports that no epoch may be opened before the oldest unfinished one is, or that the one being taken may wait
// for that: a sink need not take the rows before a barrier while others wait for their commit.
func (c *Coordinator) blockedByCommits(now time.Time) bool {
	pendingIsSlow := c.pending != nil && now.Sub(c.pending.opened) >= slowThreshold
	return len(c.unfinished) > 0 && (pendingIsSlow || len(c.unfinished) >= c.opts.MaxUnfinished || !c.running || c.finalEpoch != 0 || c.stopping)
}

// checkCommitTimeout emits Fail when failing commits have held the job back for too long. A
// commit that is merely slow never fails a job.
func (c *Coordinator) checkCommitTimeout(now time.Time) []Effect {
	if !c.blockedByCommits(now) {
		c.blockedSince = time.Time{}
		return nil
	}
	if c.blockedSince.IsZero() {
		c.blockedSince = now
	}
	u := &c.unfinished[0]
	if c.commitTimedOut || len(u.failures) == 0 || c.opts.CommitTimeout < 0 || c.commitTimeLeft(now) > 0 {
		return nil
	}
	c.commitTimedOut = true
	return []Effect{Fail{Attempt: c.attempt, Stop: true, Reason: fmt.Sprintf("%s; %s wait for their commits, longer than the commit timeout of %v: cure the cause and run the job again, it commits them first",
		u.describeFailures(), epochCount(len(c.unfinished)), c.opts.CommitTimeout)}}
}

// commitTimeLeft is how long the commits of the oldest unfinished epoch may go on failing: the
// commit timeout from when epochs were held back and one had failed.
func (c *Coordinator) commitTimeLeft(now time.Time) time.Duration {
	since := c.blockedSince
	failed := c.unfinished[0].failingSince
	if failed.After(since) {
		since = failed
	}
	return max(0, c.opts.CommitTimeout-now.Sub(since))
}

// describeFailures names the sinks whose commits fail, how often, and why.
func (u *committingEpoch) describeFailures() (text string) {
	for _, s := range slices.Sorted(maps.Keys(u.failures)) {
		if text != "" {
			text += "; "
		}
		f := u.failures[s]
		text += fmt.Sprintf("sink %q could not commit epoch %d in %s: %s", s, u.Epoch, tryCount(f.Tries), f.Reason)
	}
	return text
}

func tryCount(n int) string {
	if n == 1 {
		return "1 try"
	}
	return fmt.Sprintf("%d tries", n)
}

func epochCount(n int) string {
	if n == 1 {
		return "1 complete epoch"
	}
	return fmt.Sprintf("%d complete epochs", n)
}

func (c *Coordinator) handleCommitFailed(now time.Time, ev CommitFailed) []Effect {
	if len(c.unfinished) == 0 || c.unfinished[0].Epoch != ev.Epoch || !c.unfinished[0].uncommitted[ev.Sink] {
		return nil // it came late: that commit is done
	}
	u := &c.unfinished[0]
	if len(u.failures) == 0 { // the first, or the first since all had healed
		u.failures, u.failingSince = map[dataflow.OperatorID]CommitFailed{}, now
	}
	u.failures[ev.Sink] = ev
	for i := range c.stats {
		if c.stats[i].Epoch == ev.Epoch {
			c.stats[i].Reason = u.describeFailures()
		}
	}
	return c.tick(now)
}

// slowThreshold is how long commits may hold epochs back before people are told.
const slowThreshold = 5 * time.Second

// Trouble says in one sentence which commits fail, or take long, and what that holds back, or else why
// checkpoints do; "" if none does. It is for people.
func (c *Coordinator) Trouble(now time.Time) string {
	text := c.commitTrouble(now)
	if text != "" || c.abortCause == "" {
		return text
	}
	if c.failures > 1 {
		return fmt.Sprintf("the last %d checkpoints failed: %s", c.failures, c.abortCause)
	}
	return "the last checkpoint failed: " + c.abortCause
}

// CommitsInTrouble reports whether Trouble is about commits.
func (c *Coordinator) CommitsInTrouble(now time.Time) bool { return c.commitTrouble(now) != "" }

// FailingSinks returns the sinks whose last try to commit has failed.
func (c *Coordinator) FailingSinks() []dataflow.OperatorID {
	if len(c.unfinished) == 0 {
		return nil
	}
	return slices.Sorted(maps.Keys(c.unfinished[0].failures))
}

func (c *Coordinator) commitTrouble(now time.Time) string {
	if len(c.unfinished) == 0 {
		return ""
	}
	u := &c.unfinished[0]
	if len(u.failures) == 0 {
		since := now.Sub(c.blockedSince)
		if !c.blockedSince.IsZero() && len(u.uncommitted) > 0 && since >= slowThreshold {
			return fmt.Sprintf("sink %q has not committed epoch %d yet, and no checkpoint is taken since %v", slices.Sorted(maps.Keys(u.uncommitted))[0], u.Epoch, since.Round(time.Second))
		}
		return ""
	}
	text := c.unfinished[0].describeFailures()
	switch {
	case c.blockedSince.IsZero():
		return text + "; it is tried again"
	case c.opts.CommitTimeout < 0:
		return fmt.Sprintf("%s; it is tried again, and no checkpoint is taken meanwhile", text)
	}
	return fmt.Sprintf("%s; it is tried again, no checkpoint is taken meanwhile, and the job stops in %v", text, c.commitTimeLeft(now).Round(time.Second))
}

// Retries reports whether the last checkpoint of the attempt was aborted.
func (c *Coordinator) Retries() bool { return c.failures > 0 }
