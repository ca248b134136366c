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

const maxStats = 64

// A Coordinator decides, for one attempt of one job, when an epoch is opened,
// when it is complete and when its output is committed. It holds parts only
// while their epoch is pending.
//
// Invariants:
//   - at most one epoch is pending; epochs grow;
//   - Commit of an epoch is emitted only after its Completed event, and of one
//     epoch at a time, oldest first;
//   - NotifyFinished of an epoch only after its FinishRecorded event;
//   - every request is answered exactly once.
//
// A Coordinator is not safe for concurrent use; its job driver owns it.
type Coordinator struct {
	opts Options

	attempt          dataflow.Attempt
	subtasks         []dataflow.SubtaskID // of the attempt, sorted; nil when none runs
	running          bool                 // Start was emitted
	awaitingRestore  bool                 // some subtasks are not restored yet
	inRegionFailover bool                 // they have not started yet

	opening        *request // OpenEpoch emitted, Opened not seen
	pending        *pendingEpoch
	lastOpened     dataflow.Epoch // last opened
	lastComplete   dataflow.Epoch // newest complete one of the attempt
	requests       []request
	intervalStart  time.Time     // when the last epoch was asked for, or was due
	lastEpochEnd   time.Time     // when the last one ended
	postponedUntil time.Time     // none is due before
	failures       int           // consecutive aborts
	abortCause     string        // why the last of them was that had a cause of its own
	lastDuration   time.Duration // by the newest complete one
	coveredUntil   time.Time     // when that was opened: what ended before is in it

	unfinished     []committingEpoch // oldest first; the first is being committed
	blockedSince   time.Time         // since when no epoch may be opened for want of commits; zero: one may
	commitTimedOut bool              // Fail was emitted for that
	ended          map[dataflow.SubtaskID]bool
	awaitingEpoch  map[dataflow.SubtaskID]bool // their sinks wait for an epoch to end
	lastSubtaskEnd time.Time                   // when the last subtask ended, or began to wait
	finalEpoch     dataflow.Epoch              // complete epoch after all had ended; 0: not yet
	wantFinal      bool
	stopping       bool // the last epoch asked for is complete

	idle  idleState
	pace  pacer
	stats []Stat
}

type request struct {
	id            string // "" for the coordinator's own
	kind          Kind
	last          bool
	previousStart time.Time // Coordinator.last until it was asked for
}

type pendingEpoch struct {
	epoch      dataflow.Epoch
	req        request
	opened     time.Time
	advanced   time.Time // when it was opened, or a source last came closer to its barrier
	unacked    map[dataflow.SubtaskID]bool
	parts      []dataflow.Part
	allows     control.Allowance // by all of parts
	publishing bool
}

// NewCoordinator returns a Coordinator without an attempt.
func NewCoordinator(opts Options) *Coordinator {
	return &Coordinator{opts: opts.WithDefaults()}
}

// Stats returns the newest records, oldest first.
func (c *Coordinator) Stats() []Stat { return slices.Clone(c.stats) }

// Pending returns the epoch being taken, 0 if none.
func (c *Coordinator) Pending() dataflow.Epoch {
	if c.pending == nil {
		return 0
	}
	return c.pending.epoch
}

// HasEnded reports whether a subtask has nothing left to do.
func (c *Coordinator) HasEnded(s dataflow.SubtaskID) bool { return c.ended[s] }

// Step advances the coordinator by one event and returns what the caller must
// do, in order. It never blocks. The same history yields the same effects.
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
	case PutOff:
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
			return nil // late: that epoch was given up, or has every part
		}
		reason := fmt.Sprintf("%s declined: %s", ev.Subtask, ev.Reason)
		if ev.StillOpen { // a consequence must not hide its cause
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

func (c *Coordinator) tick(now time.Time) (out []Effect) {
	p := c.pending
	if p != nil && !p.publishing && now.Sub(p.advanced) >= c.opts.Timeout {
		out = append(out, c.abort(now, fmt.Sprintf("timed out after %v waiting for %v", c.opts.Timeout, slices.SortedFunc(maps.Keys(p.unacked), compareSubtasks)))...)
	}
	out = append(out, c.sendCommit(now, false)...)
	fail := c.checkCommitTimeout(now)
	if fail != nil {
		return append(out, fail...)
	}
	return append(out, c.openIfDue(now)...)
}

func (c *Coordinator) handleDeployed(now time.Time, ev Deployed) []Effect {
	c.attempt, c.subtasks = ev.Attempt, slices.SortedFunc(slices.Values(ev.Subtasks), compareSubtasks)
	c.ended, c.awaitingEpoch = map[dataflow.SubtaskID]bool{}, map[dataflow.SubtaskID]bool{}
	c.running, c.stopping, c.wantFinal, c.finalEpoch, c.failures = false, false, false, 0, 0
	c.unfinished, c.lastComplete, c.blockedSince, c.commitTimedOut, c.postponedUntil = nil, 0, time.Time{}, false, time.Time{}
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
	return c.sendCommit(now, true)
}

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

func (c *Coordinator) handleOpened(now time.Time, ev Opened) []Effect {
	if c.opening == nil || ev.Attempt != c.attempt || ev.Err == nil && ev.Epoch <= c.lastOpened {
		return nil // doubled, or opened for an attempt that is gone: never triggered, never used again
	}
	r := *c.opening
	c.opening = nil
	if ev.Err != nil {
		c.intervalStart = r.previousStart // tried again at the next tick
		return answerRequest(r, 0, "", ev.Err.Error())
	}
	p := &pendingEpoch{epoch: ev.Epoch, req: r, opened: now, advanced: now, allows: control.AllowAll}
	p.unacked = map[dataflow.SubtaskID]bool{}
	for _, s := range c.subtasks {
		p.unacked[s] = true
	}
	c.pending, c.lastOpened = p, ev.Epoch
	c.pace.charge(c.intervalStart, r.kind, c.opts.Interval)
	if c.pace.round { // it came after the targets of this epoch were chosen
		c.pace.requestEarly(now, c.opts.Interval)
	}
	c.stats = append(c.stats, Stat{Epoch: ev.Epoch, Kind: r.kind, Status: "in_progress", Started: now})
	if len(c.stats) > maxStats {
		c.stats = slices.Delete(c.stats, 0, len(c.stats)-maxStats)
	}
	return []Effect{Trigger{Attempt: c.attempt, Epoch: ev.Epoch, Complete: c.lastComplete, Last: r.last}}
}

func (c *Coordinator) handleAcked(now time.Time, ev Acked) []Effect {
	p := c.pending
	if p == nil || p.epoch != ev.Epoch || !p.unacked[ev.Part.Subtask] {
		return nil // late or doubled: that epoch was given up or has this part
	}
	delete(p.unacked, ev.Part.Subtask)
	p.parts = append(p.parts, ev.Part)
	p.allows &= ev.Allows
	if len(p.unacked) > 0 {
		return nil
	}
	p.publishing = true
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

func (c *Coordinator) handleCompleted(now time.Time, ev Completed) []Effect {
	p := c.pending
	if p == nil || p.epoch != ev.Epoch {
		return nil
	}
	if ev.Err != nil {
		return c.abort(now, ev.Err.Error())
	}
	c.pending, c.lastEpochEnd, c.failures, c.lastComplete, c.lastDuration, c.coveredUntil = nil, now, 0, p.epoch, now.Sub(p.opened), p.opened
	c.abortCause = ""
	c.resetIdleState(p)
	m := Manifest{Parts: p.parts}
	total, fresh := m.Bytes()
	c.updateStat(p, now, "completed", "", total, fresh)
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
	if len(c.unfinished) == 1 {
		out = append(out, c.sendCommit(now, true)...)
	}
	return append(out, c.openIfDue(now)...)
}

func (c *Coordinator) handleEnded(now time.Time, ev Ended) []Effect {
	if ev.Attempt != c.attempt || c.ended == nil || c.ended[ev.Subtask] {
		return nil // of another attempt, or said again: it comes with every report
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

// abortWithCause gives up the pending epoch for a reason. Trouble reports the cause.
func (c *Coordinator) abortWithCause(now time.Time, reason, cause string) []Effect {
	p := c.pending
	c.pending, c.lastEpochEnd = nil, now
	c.failures++
	if !c.inRegionFailover {
		c.abortCause = cause
	}
	c.updateStat(p, now, "aborted", reason, 0, 0)
	out := []Effect{Abort{Attempt: c.attempt, Epoch: p.epoch, Reason: reason}}
	out = append(out, answerRequest(p.req, 0, "", reason)...)
	if c.opts.Tolerable != 0 && c.failures > max(c.opts.Tolerable, 0) {
		return append(out, Fail{Attempt: c.attempt, Reason: fmt.Sprintf("%d checkpoints in a row were aborted, %d are tolerable; the last: %s", c.failures, max(c.opts.Tolerable, 0), reason)})
	}
	return append(out, c.openIfDue(now)...)
}

func (c *Coordinator) updateStat(p *pendingEpoch, now time.Time, status, reason string, total, fresh int64) {
	for i := range c.stats {
		s := &c.stats[i]
		if s.Epoch == p.epoch {
			s.Status, s.Reason, s.Duration, s.Bytes, s.NewBytes = status, reason, now.Sub(p.opened), total, fresh
		}
	}
}

func answerRequest(r request, e dataflow.Epoch, key, reason string) []Effect {
	if r.id == "" {
		return nil
	}
	return []Effect{Answer{ID: r.id, Epoch: e, Kind: r.kind, Key: key, Reason: reason}}
}

func compareSubtasks(a, b dataflow.SubtaskID) int {
	return cmp.Or(cmp.Compare(a.Chain, b.Chain), cmp.Compare(a.Index, b.Index))
}
