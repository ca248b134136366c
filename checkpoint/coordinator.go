package checkpoint

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file is the core of the checkpoint coordinator, the counterpart of Flink's CheckpointCoordinator. It takes one
// checkpoint (an epoch) from its start to its completion. The coordinator does no I/O. The job's driver passes it
// events and carries out the effects that it returns, so that a simulation can replay any history.
//
//	effect           answered by  what the driver does
//	OpenEpoch        Opened       allocates the epoch's number in the Raft log
//	Trigger          Acked        starts the barriers; each subtask acknowledges with its part (its snapshot)
//	PublishManifest  Published    writes the list of all parts to the checkpoint store
//	RecordComplete   Completed    records the manifest's hash in the Raft log and in the pipeline's journal
//
// The epoch is then complete, and the sinks commit its output (commit.go). A decline, a timeout, or a failure of one of
// the last two steps aborts it instead. schedule.go decides when the next epoch is opened.
//
// Invariants:
//   - At most one epoch is pending, and epochs only grow.
//   - A manifest is published only with a part of every subtask. From then on, neither a timeout nor a decline aborts
//     the epoch, because the Raft log may already have it as complete.
//   - Commit is emitted only after the epoch's Completed event, for one epoch at a time, oldest first.
//   - NotifyFinished is emitted only after the epoch's FinishRecorded event.
//   - Every Request gets exactly one Answer.
//   - Late and duplicate messages of subtasks and sinks are ignored.

// maxStats is the number of epochs whose statistics are kept.
const maxStats = 64

// A Coordinator decides, for the current attempt of one job, when an epoch is opened, when it is complete, and when its
// output is committed. It holds parts only while their epoch is pending.
//
// A Coordinator is not safe for concurrent use. The job's driver owns it.
type Coordinator struct {
	opts Options

	attempt          dataflow.Attempt
	subtasks         []dataflow.SubtaskID // sorted; nil while no attempt is deployed
	running          bool                 // rows flow: Start was emitted, and no Hold since
	awaitingRestore  bool                 // between Hold and Restored
	inRegionFailover bool                 // between Hold and the next Start

	opening        *request       // OpenEpoch was emitted for it, and Opened has not arrived
	pending        *pendingEpoch  // triggered, and neither complete nor aborted
	lastOpened     dataflow.Epoch // the highest epoch that was opened
	lastComplete   dataflow.Epoch // the newest complete epoch of this attempt; 0 if none
	requests       []request      // waiting for an epoch, oldest first
	intervalStart  time.Time      // the time from which the current checkpoint interval counts
	lastEpochEnd   time.Time      // when the last epoch completed or was aborted
	postponedUntil time.Time      // set by Postpone: no periodic epoch is due before
	failures       int            // the number of consecutive aborted epochs
	abortCause     string         // the root cause of the last abort, for Trouble
	lastDuration   time.Duration  // how long the newest complete epoch took
	coveredUntil   time.Time      // the newest complete epoch contains all that happened before this time

	unfinished     []committingEpoch           // complete but not finished, oldest first
	blockedSince   time.Time                   // since when commits block checkpoints; zero if they do not
	commitTimedOut bool                        // Fail was emitted for the commit timeout
	ended          map[dataflow.SubtaskID]bool // subtasks that have nothing left to do
	awaitingEpoch  map[dataflow.SubtaskID]bool // subtasks whose input has ended, but whose sinks need one more epoch
	lastSubtaskEnd time.Time                   // when a subtask last entered one of those two sets
	finalEpoch     dataflow.Epoch              // the complete epoch of kind Final; 0 if there is none yet
	wantFinal      bool                        // all subtasks have ended
	stopping       bool                        // an epoch that was requested as Last is complete

	idle  idleState // for skipping checkpoints: skip.go
	pace  pacer     // for early checkpoints: pace.go
	stats []Stat    // of the newest epochs, oldest first
}

// A request is the reason for opening an epoch.
type request struct {
	id            string // "" if the coordinator itself wants the epoch; then no Answer is emitted
	kind          Kind
	last          bool      // see Request.Last
	previousStart time.Time // Coordinator.intervalStart before this request, restored if opening fails
}

// A pendingEpoch is a checkpoint in progress, like Flink's PendingCheckpoint.
type pendingEpoch struct {
	epoch      dataflow.Epoch
	req        request
	opened     time.Time
	advanced   time.Time // the timeout counts from here: the opening, or the last Advanced event
	unacked    map[dataflow.SubtaskID]bool
	parts      []dataflow.Part
	allows     control.Allowance // the protocol shortcuts that all parts so far permit
	publishing bool              // all parts have arrived, and PublishManifest was emitted
}

// NewCoordinator returns a Coordinator without an attempt.
func NewCoordinator(opts Options) *Coordinator {
	return &Coordinator{opts: opts.WithDefaults()}
}

// Stats returns the statistics of the newest epochs, oldest first.
func (c *Coordinator) Stats() []Stat { return slices.Clone(c.stats) }

// Pending returns the epoch that is in progress, or 0 if none is.
func (c *Coordinator) Pending() dataflow.Epoch {
	if c.pending == nil {
		return 0
	}
	return c.pending.epoch
}

// HasEnded reports whether a subtask has nothing left to do.
func (c *Coordinator) HasEnded(s dataflow.SubtaskID) bool { return c.ended[s] }

// Step advances the coordinator by one event and returns what the caller must do, in order. It never blocks. The same
// history always yields the same effects.
func (c *Coordinator) Step(now time.Time, ev Event) []Effect {
	switch ev := ev.(type) {
	case Tick:
		return c.tick(now)
	case Deployed:
		return c.handleDeployed(now, ev)
	case Stopped:
		return c.handleStopped(now, ev.Reason)
	case Hold:
		return c.handleHold(now, ev)
	case Restored:
		return c.handleRestored(now)
	case Postpone:
		c.postponedUntil = now.Add(ev.For)
		return nil
	case Loading:
		c.pace.loadingUntil = now.Add(ev.For)
		return nil
	case DoNotSkip:
		c.idle.forbidSkip()
		return nil
	case Advanced:
		if c.pending != nil {
			c.pending.advanced = now
		}
		return nil
	case Request:
		c.requests = append(c.requests, request{id: ev.ID, kind: ev.Kind, last: ev.Last})
		return c.tick(now)
	case InputRead:
		return c.handleInputRead(now, ev)
	case Opened:
		return c.handleOpened(now, ev)
	case Acked:
		return c.handleAcked(now, ev)
	case Probed:
		return c.handleProbed(now, ev)
	case Declined:
		if c.pending == nil || c.pending.epoch != ev.Epoch || c.pending.publishing {
			return nil // late: that epoch was aborted, or already has every part
		}
		reason := fmt.Sprintf("%s declined: %s", ev.Subtask, ev.Reason)
		// The subtask is still writing an earlier part. That is only a consequence, so the earlier cause stays on
		// display.
		if ev.StillOpen {
			return c.abortWithCause(now, reason, cmp.Or(c.abortCause, reason))
		}
		return c.abort(now, reason)
	case Published:
		return c.handlePublished(now, ev)
	case Completed:
		return c.handleCompleted(now, ev)
	case Committed:
		return c.handleCommitted(now, ev)
	case CommitFailed:
		return c.handleCommitFailed(now, ev)
	case FinishRecorded:
		return c.handleFinishRecorded(now, ev)
	case Ended:
		return c.handleEnded(now, ev)
	default:
		panic(fmt.Sprintf("checkpoint: unhandled event %T", ev))
	}
}

// tick does all that depends on time: the checkpoint timeout, repeated commits, the commit timeout and the next epoch.
func (c *Coordinator) tick(now time.Time) (out []Effect) {
	p := c.pending
	if p != nil && !p.publishing && now.Sub(p.advanced) >= c.opts.Timeout {
		missing := slices.SortedFunc(maps.Keys(p.unacked), compareSubtasks)
		out = append(out, c.abort(now, fmt.Sprintf("timed out after %v waiting for %v", c.opts.Timeout, missing))...)
	}
	out = append(out, c.sendCommit(now, false)...)
	fail := c.checkCommitTimeout(now)
	if fail != nil {
		return append(out, fail...)
	}
	return append(out, c.openIfDue(now)...)
}

// handleDeployed resets the coordinator for a new attempt, or for a running one that this job manager takes over.
func (c *Coordinator) handleDeployed(now time.Time, ev Deployed) []Effect {
	c.attempt, c.subtasks = ev.Attempt, slices.SortedFunc(slices.Values(ev.Subtasks), compareSubtasks)
	c.ended, c.awaitingEpoch = map[dataflow.SubtaskID]bool{}, map[dataflow.SubtaskID]bool{}
	c.running, c.stopping, c.wantFinal, c.finalEpoch, c.failures = false, false, false, 0, 0
	c.unfinished, c.blockedSince, c.commitTimedOut = nil, time.Time{}, false
	c.lastComplete, c.postponedUntil = 0, time.Time{}
	for _, u := range ev.Unfinished {
		c.unfinished = append(c.unfinished, newCommittingEpoch(u))
	}
	c.intervalStart, c.lastEpochEnd, c.idle = now, now, idleState{}
	c.pace = pacer{}
	if ev.Running != nil {
		return c.takeOver(now, ev.Running)
	}
	if len(c.unfinished) == 0 {
		return c.startSources(now)
	}
	// The output of the restored checkpoint must be committed before any row flows. handleFinishRecorded starts the
	// sources.
	return c.sendCommit(now, true)
}

// handleStopped fails all open requests. It drops the unfinished epochs too: the Raft log has them, and the next
// Deployed event lists them again.
func (c *Coordinator) handleStopped(now time.Time, reason string) (out []Effect) {
	p := c.pending
	if p != nil {
		c.updateStat(p, now, "aborted", reason, 0, 0)
		out = append(out, answerRequest(p.req, 0, "", reason)...)
	}
	if c.opening != nil {
		out = append(out, answerRequest(*c.opening, 0, "", reason)...)
	}
	for _, r := range c.requests {
		out = append(out, answerRequest(r, 0, "", reason)...)
	}
	c.pending, c.opening, c.requests, c.abortCause, c.idle = nil, nil, nil, "", idleState{}
	c.running, c.awaitingRestore, c.inRegionFailover, c.subtasks, c.unfinished = false, false, false, nil, nil
	return out
}

// handleOpened triggers the epoch that the Raft log has allocated.
func (c *Coordinator) handleOpened(now time.Time, ev Opened) []Effect {
	if c.opening == nil || ev.Attempt != c.attempt || ev.Err == nil && ev.Epoch <= c.lastOpened {
		return nil // a duplicate, or of an earlier attempt: that number is never triggered and never reused
	}
	r := *c.opening
	c.opening = nil
	if ev.Err != nil {
		c.intervalStart = r.previousStart // so a periodic epoch is due again at the next tick
		return answerRequest(r, 0, "", ev.Err.Error())
	}
	p := &pendingEpoch{epoch: ev.Epoch, req: r, opened: now, advanced: now, allows: control.AllowAll}
	p.unacked = map[dataflow.SubtaskID]bool{}
	for _, s := range c.subtasks {
		p.unacked[s] = true
	}
	c.pending, c.lastOpened = p, ev.Epoch
	c.pace.charge(c.intervalStart, r.kind, c.opts.Interval)
	// Sources began to wait for a round after the table versions for this epoch were chosen, so they need another
	// epoch.
	if c.pace.round {
		c.pace.requestEarly(now, c.opts.Interval)
	}
	c.stats = append(c.stats, Stat{Epoch: ev.Epoch, Kind: r.kind, Status: "in_progress", Started: now})
	if len(c.stats) > maxStats {
		c.stats = slices.Delete(c.stats, 0, len(c.stats)-maxStats)
	}
	return []Effect{Trigger{Attempt: c.attempt, Epoch: ev.Epoch, Complete: c.lastComplete, Last: r.last}}
}

// handleAcked collects a part, and publishes the manifest when it was the last one.
func (c *Coordinator) handleAcked(now time.Time, ev Acked) []Effect {
	p := c.pending
	if p == nil || p.epoch != ev.Epoch || !p.unacked[ev.Part.Subtask] {
		return nil // late or a duplicate: that epoch was aborted, or already has this part
	}
	delete(p.unacked, ev.Part.Subtask)
	p.parts = append(p.parts, ev.Part)
	p.allows &= ev.Allows
	if len(p.unacked) > 0 {
		return nil
	}
	p.publishing = true
	// The manifest must not depend on the order in which the acknowledgements arrived.
	slices.SortFunc(p.parts, func(a, b dataflow.Part) int { return compareSubtasks(a.Subtask, b.Subtask) })
	return []Effect{PublishManifest{Attempt: c.attempt, Epoch: p.epoch, Kind: p.req.kind, Opened: p.opened, Parts: p.parts}}
}

func (c *Coordinator) handlePublished(now time.Time, ev Published) []Effect {
	p := c.pending
	if p == nil || p.epoch != ev.Epoch {
		return nil
	}
	if ev.Err != nil {
		return c.abort(now, ev.Err.Error())
	}
	total, _ := (&Manifest{Parts: p.parts}).Bytes()
	return []Effect{RecordComplete{Attempt: c.attempt, Ref: ev.Ref, Bytes: total, Allows: p.allows}}
}

// handleCompleted announces a complete epoch and queues its output for commit.
func (c *Coordinator) handleCompleted(now time.Time, ev Completed) []Effect {
	p := c.pending
	if p == nil || p.epoch != ev.Epoch {
		return nil
	}
	if ev.Err != nil {
		return c.abort(now, ev.Err.Error())
	}
	c.pending, c.lastEpochEnd, c.failures, c.abortCause = nil, now, 0, ""
	c.lastComplete, c.lastDuration, c.coveredUntil = p.epoch, now.Sub(p.opened), p.opened
	c.resetIdleState(p)
	m := Manifest{Parts: p.parts}
	total, fresh := m.Bytes()
	c.updateStat(p, now, "completed", "", total, fresh)
	// The last statistic is this epoch's. Held is the longest time for which it paused any subtask.
	for i := range p.parts {
		c.stats[len(c.stats)-1].Held = max(c.stats[len(c.stats)-1].Held, time.Duration(p.parts[i].HeldNanos))
	}
	if p.req.kind == Final {
		c.finalEpoch = p.epoch
	}
	c.stopping = c.stopping || p.req.last
	out := []Effect{NotifyComplete{Attempt: c.attempt, Epoch: p.epoch}}
	out = append(out, answerRequest(p.req, p.epoch, ev.Key, "")...)
	c.unfinished = append(c.unfinished, newCommittingEpoch(Unfinished{p.epoch, HandlesOf(p.parts)}))
	// Otherwise an older epoch is still being committed, and this one waits for its turn.
	if len(c.unfinished) == 1 {
		out = append(out, c.sendCommit(now, true)...)
	}
	return append(out, c.openIfDue(now)...)
}

// handleEnded notes the end of a subtask's input. When all subtasks have ended, the job takes its Final epoch.
func (c *Coordinator) handleEnded(now time.Time, ev Ended) []Effect {
	if ev.Attempt != c.attempt || c.ended == nil || c.ended[ev.Subtask] {
		return nil // of another attempt, or a repetition: task managers repeat it with every report
	}
	c.lastSubtaskEnd = now
	if ev.Waits {
		c.awaitingEpoch[ev.Subtask] = true
		return c.openIfDue(now)
	}
	c.ended[ev.Subtask] = true
	delete(c.awaitingEpoch, ev.Subtask)
	if len(c.ended) < len(c.subtasks) || c.wantFinal {
		return nil
	}
	c.wantFinal = true
	return c.openIfDue(now)
}

func (c *Coordinator) abort(now time.Time, reason string) []Effect {
	return c.abortWithCause(now, reason, reason)
}

// abortWithCause aborts the pending epoch. The reason goes to the subtasks, the statistics and the requester, and the
// cause is what Trouble reports.
func (c *Coordinator) abortWithCause(now time.Time, reason, cause string) []Effect {
	p := c.pending
	c.pending, c.lastEpochEnd = nil, now
	c.failures++
	if !c.inRegionFailover { // an abort for a region failover is not a problem of checkpointing
		c.abortCause = cause
	}
	c.updateStat(p, now, "aborted", reason, 0, 0)
	out := []Effect{Abort{Attempt: c.attempt, Epoch: p.epoch, Reason: reason}}
	out = append(out, answerRequest(p.req, 0, "", reason)...)
	// A Tolerable of 0 means any number of aborts, and -1 means none.
	if c.opts.Tolerable != 0 && c.failures > max(c.opts.Tolerable, 0) {
		return append(out, Fail{Attempt: c.attempt, Reason: fmt.Sprintf("%d checkpoints in a row were aborted, %d are tolerable; the last: %s", c.failures, max(c.opts.Tolerable, 0), reason)})
	}
	return append(out, c.openIfDue(now)...)
}

// updateStat records the outcome of an epoch. fresh is the share of its total bytes that was newly uploaded.
func (c *Coordinator) updateStat(p *pendingEpoch, now time.Time, status, reason string, total, fresh int64) {
	for i := range c.stats {
		s := &c.stats[i]
		if s.Epoch == p.epoch {
			s.Status, s.Reason, s.Duration, s.Bytes, s.NewBytes = status, reason, now.Sub(p.opened), total, fresh
		}
	}
}

// answerRequest returns the Answer to a request, or nothing if the coordinator made the request itself.
func answerRequest(r request, e dataflow.Epoch, key, reason string) []Effect {
	if r.id == "" {
		return nil
	}
	return []Effect{Answer{ID: r.id, Epoch: e, Kind: r.kind, Key: key, Reason: reason}}
}

func compareSubtasks(a, b dataflow.SubtaskID) int {
	return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Index, b.Index))
}
