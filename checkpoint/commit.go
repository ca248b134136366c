package checkpoint

import (
	"cmp"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// This file is the second phase of the two-phase commit of exactly-once sinks. At a checkpoint barrier, the sinks have
// prepared their output and listed it in the checkpoint as commit handles. Once that checkpoint (epoch) is complete,
// the coordinator has the output committed. Flink does this in notifyCheckpointComplete.
//
//	Commit to each sink -> Committed from each -> RecordFinished -> FinishRecorded -> NotifyFinished
//
// Invariants:
//   - Only the output of complete epochs is committed, one epoch at a time and oldest first. The next epoch's commits
//     begin when the previous one is recorded as finished.
//   - Commit is repeated until the sink answers, because either message may be lost. Commits must be idempotent.
//   - After a restore, the sources start only when all unfinished epochs are finished.
//
// failures.go deals with commits that keep failing.

// Unfinished is a complete epoch whose prepared output is not yet known to be committed.
type Unfinished struct {
	Epoch   dataflow.Epoch
	Handles map[dataflow.OperatorID][]dataflow.CommitHandle // of every sink that prepared something
}

// HandlesOf collects the commit handles of parts by sink, in commit order.
func HandlesOf(parts []dataflow.Part) map[dataflow.OperatorID][]dataflow.CommitHandle {
	out := map[dataflow.OperatorID][]dataflow.CommitHandle{}
	for i := range parts {
		for _, h := range parts[i].Commits {
			out[h.Sink] = append(out[h.Sink], h)
		}
	}
	for _, hs := range out {
		slices.SortFunc(hs, func(a, b dataflow.CommitHandle) int {
			return cmp.Or(cmp.Compare(a.Epoch, b.Epoch), cmp.Compare(a.Subtask, b.Subtask), cmp.Compare(a.Seq, b.Seq))
		})
	}
	return out
}

// A committingEpoch is an unfinished epoch with the progress of its commits.
type committingEpoch struct {
	Unfinished
	uncommitted  map[dataflow.OperatorID]bool         // the sinks that have not answered Committed
	sent         time.Time                            // when Commit was last emitted
	recording    bool                                 // RecordFinished was emitted and is not answered yet
	failures     map[dataflow.OperatorID]CommitFailed // the last failure of each sink that has not committed since
	failingSince time.Time                            // when failures last became non-empty
}

func newCommittingEpoch(u Unfinished) committingEpoch {
	w := map[dataflow.OperatorID]bool{}
	for s := range u.Handles {
		w[s] = true
	}
	return committingEpoch{Unfinished: u, uncommitted: w}
}

// Unfinished returns how many complete epochs wait for their commits.
func (c *Coordinator) Unfinished() int { return len(c.unfinished) }

// Finished reports whether no complete epoch up to e waits for its commits.
func (c *Coordinator) Finished(e dataflow.Epoch) bool {
	return len(c.unfinished) == 0 || c.unfinished[0].Epoch > e
}

// sendCommit advances the oldest unfinished epoch. It emits Commit for each sink that has not answered, or
// RecordFinished if all have. Unless immediately is set, Commit is repeated only after Options.RepeatCommit.
func (c *Coordinator) sendCommit(now time.Time, immediately bool) (out []Effect) {
	if len(c.unfinished) == 0 {
		return nil
	}
	u := &c.unfinished[0]
	switch {
	case u.recording:
		return nil
	case len(u.uncommitted) == 0:
		u.recording = true
		return []Effect{RecordFinished{Attempt: c.attempt, Epoch: u.Epoch}}
	case !immediately && now.Sub(u.sent) < c.opts.RepeatCommit:
		return nil
	}
	u.sent = now
	for _, s := range slices.Sorted(maps.Keys(u.uncommitted)) {
		out = append(out, Commit{Attempt: c.attempt, Epoch: u.Epoch, Sink: s, Handles: u.Handles[s]})
	}
	return out
}

func (c *Coordinator) handleCommitted(now time.Time, ev Committed) []Effect {
	if len(c.unfinished) == 0 || c.unfinished[0].Epoch != ev.Epoch {
		return nil // a duplicate: that epoch is already finished
	}
	delete(c.unfinished[0].uncommitted, ev.Sink)
	delete(c.unfinished[0].failures, ev.Sink)
	if len(c.unfinished[0].uncommitted) > 0 {
		return nil
	}
	return c.sendCommit(now, false)
}

// handleFinishRecorded retires the oldest unfinished epoch, and continues with whatever waited for it.
func (c *Coordinator) handleFinishRecorded(now time.Time, ev FinishRecorded) []Effect {
	if len(c.unfinished) == 0 || c.unfinished[0].Epoch != ev.Epoch {
		return nil
	}
	if ev.Err != nil { // the next tick emits RecordFinished again
		c.unfinished[0].recording = false
		return nil
	}
	c.unfinished, c.blockedSince = c.unfinished[1:], time.Time{}
	for i := range c.stats {
		if c.stats[i].Epoch == ev.Epoch {
			c.stats[i].Status, c.stats[i].Reason = "finished", ""
		}
	}
	out := []Effect{NotifyFinished{Attempt: c.attempt, Epoch: ev.Epoch}}
	if ev.Epoch == c.finalEpoch {
		return append(out, JobEnded{c.attempt})
	}
	if len(c.unfinished) > 0 {
		return append(out, append(c.sendCommit(now, true), c.openIfDue(now)...)...)
	}
	// The sources of a new attempt or a restarted region were waiting for these commits.
	if !c.running && !c.awaitingRestore {
		return append(out, c.startSources(now)...)
	}
	return append(out, c.openIfDue(now)...)
}
