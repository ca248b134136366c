package checkpoint

import (
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file handles sink commits that keep failing, and describes failing commits and checkpoints to users.
//
// A failed commit is retried, and the job keeps running. Complete checkpoints (epochs) queue up behind it until no new
// one may be opened: the job is then blocked by its commits. When it has been both blocked and failing for
// Options.CommitTimeout, the coordinator fails the job with the sink's error. It asks for no restart, because a new
// attempt would begin with the same commit.
//
// Invariants:
//   - The commit timeout never applies to a commit that is only slow.
//   - No prepared output is given up. The next run of the job commits it first.

// blockedByCommits reports whether the job's progress waits for the oldest unfinished epoch. That is so if too many
// epochs are unfinished, or if the job can only start or stop after the commit.
func (c *Coordinator) blockedByCommits(now time.Time) bool {
	// A slow pending epoch counts too. A sink may refuse rows while earlier ones wait for their commit, and the barrier
	// is then stuck behind those rows.
	pendingIsSlow := c.pending != nil && now.Sub(c.pending.opened) >= slowThreshold
	return len(c.unfinished) > 0 &&
		(pendingIsSlow || len(c.unfinished) >= c.opts.MaxUnfinished || !c.running || c.finalEpoch != 0 || c.stopping)
}

// checkCommitTimeout maintains blockedSince, and emits Fail once if failing commits have blocked the job for too long.
// A negative timeout means no limit.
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

// commitTimeLeft returns what remains of the commit timeout. It counts from when the job became blocked or the commits
// began to fail, whichever was later, so that a slow commit that finally fails is still retried.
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

// handleCommitFailed records a sink's failure. The sink's committer retries by itself.
func (c *Coordinator) handleCommitFailed(now time.Time, ev CommitFailed) []Effect {
	if len(c.unfinished) == 0 || c.unfinished[0].Epoch != ev.Epoch || !c.unfinished[0].uncommitted[ev.Sink] {
		return nil // late: that commit has succeeded since
	}
	u := &c.unfinished[0]
	if len(u.failures) == 0 { // any earlier failures are over, so the timeout starts again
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

// slowThreshold is the time after which a commit or a pending epoch counts as slow.
const slowThreshold = 5 * time.Second

// Trouble returns a sentence for users about commits that fail or are slow, or else about checkpoints that fail. It
// returns "" if there is no problem.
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

// commitTrouble describes the failing or slow commits of the oldest unfinished epoch, or returns "".
func (c *Coordinator) commitTrouble(now time.Time) string {
	if len(c.unfinished) == 0 {
		return ""
	}
	u := &c.unfinished[0]
	if len(u.failures) == 0 { // no commit has failed, but one may be slow
		since := now.Sub(c.blockedSince)
		if !c.blockedSince.IsZero() && len(u.uncommitted) > 0 && since >= slowThreshold {
			return fmt.Sprintf("sink %q has not committed epoch %d yet, and no checkpoint is taken since %v",
				slices.Sorted(maps.Keys(u.uncommitted))[0], u.Epoch, since.Round(time.Second))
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
	return fmt.Sprintf("%s; it is tried again, no checkpoint is taken meanwhile, and the job stops in %v",
		text, c.commitTimeLeft(now).Round(time.Second))
}

// Retries reports whether the last checkpoint of the attempt was aborted.
func (c *Coordinator) Retries() bool { return c.failures > 0 }
