package checkpoint

import (
	"cmp"
	"fmt"
	"maps"
	"math"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/retry"
)

// Unfinished is a complete epoch whose prepared output is not all committed.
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

type committingEpoch struct {
	Unfinished
	uncommitted  map[dataflow.OperatorID]bool
	sent         time.Time
	recording    bool
	failures     map[dataflow.OperatorID]CommitFailed // the last of each sink that failed and has not committed since
	failingSince time.Time                            // since when trouble was never empty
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

// Unfinished returns how many complete epochs wait for their commits.
func (c *Coordinator) Unfinished() int { return len(c.unfinished) }

// Finished reports that no complete epoch up to e waits for its commits.
func (c *Coordinator) Finished(e dataflow.Epoch) bool {
	return len(c.unfinished) == 0 || c.unfinished[0].Epoch > e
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

// openIfDue emits OpenEpoch when one is due and may be taken.
func (c *Coordinator) openIfDue(now time.Time) []Effect {
	if !c.mayOpen() {
		return nil
	}
	var r request
	start := now
	switch {
	case c.wantFinal && !now.Before(c.lastEpochEnd.Add(c.backoff())):
		r = request{kind: Final}
	case len(c.requests) > 0:
		r = c.requests[0]
		c.requests = c.requests[1:]
	case now.Before(c.nextDue(now)):
		return nil
	case !c.pace.early && !c.pace.round && c.maySkip(now):
		return c.sendProbe(now)
	default:
		r, start = request{kind: Periodic}, c.nextIntervalStart(now)
	}
	c.idle.forbidSkip()
	r.previousStart, c.intervalStart = c.intervalStart, start
	c.opening, c.pace.round = &r, false
	return []Effect{OpenEpoch{Attempt: c.attempt, Kind: r.kind}}
}

// nextIntervalStart returns the time from which the interval after a periodic checkpoint counts. The gap holds from start to
// start: that one was noticed a little late does not put off all that follow.
func (c *Coordinator) nextIntervalStart(now time.Time) time.Time {
	every := c.interval(now)
	late := now.Sub(c.intervalStart) - every
	if late >= 0 && late < min(every/4, maxDrift) {
		return c.intervalStart.Add(every)
	}
	return now
}

// maxDrift is the most by which an epoch may be late without moving the next.
const maxDrift = 100 * time.Millisecond

const (
	backoffFirst = 100 * time.Millisecond // or the interval, if that is shorter
	backoffMax   = 30 * time.Second
)

// backoff returns how long no epoch is opened after one was aborted, the third in a row or
// later: twice as long with each, for what they made, files and open transactions, is kept
// until one completes. An epoch that a user asks for does not wait.
func (c *Coordinator) backoff() time.Duration {
	if c.failures < 3 {
		return 0 // it may have been bad luck
	}
	first := backoffFirst
	if c.opts.Interval > 0 {
		first = min(first, c.opts.Interval)
	}
	return retry.Policy{First: first, Max: backoffMax}.Pause(1 + min(c.failures-3, 20))
}

// mayOpen tells whether nothing but time keeps the next epoch from being opened.
func (c *Coordinator) mayOpen() bool {
	return c.running && c.opening == nil && c.pending == nil && len(c.unfinished) < c.opts.MaxUnfinished && c.finalEpoch == 0 && !c.stopping
}

// nextDue returns when the next periodic epoch may be opened.
func (c *Coordinator) nextDue(now time.Time) time.Time {
	every := c.interval(now)
	if every == math.MaxInt64 {
		return now.Add(every)
	}
	due := c.intervalStart.Add(every)
	switch {
	case c.idle.changed, c.pace.early:
		due = now
	case len(c.idle.unanswered) > 0:
		due = c.idle.sent.Add(c.opts.RepeatCommit) // by then the probe counts as lost
	case every == c.opts.Interval:
		due = c.pace.postpone(due)
	}
	for _, later := range [...]time.Time{c.lastEpochEnd.Add(max(c.opts.MinPause, c.backoff())), c.postponedUntil, c.earliestWhileLoading()} {
		if later.After(due) {
			due = later
		}
	}
	return due
}

// Wait returns how long nothing can happen without an event but Ticks that find
// nothing due, and at most atMost: a driver that ticks then opens epochs in time.
func (c *Coordinator) Wait(now time.Time, atMost time.Duration) time.Duration {
	if !c.mayOpen() {
		return atMost
	}
	return max(0, min(atMost, c.nextDue(now).Sub(now)))
}

// interval returns the gap between two checkpoints. When an input has ended, they come sooner until one that was
// opened since is complete, so that sinks commit its last rows. While a subtask waits for its commits, they also do for
// some seconds.
func (c *Coordinator) interval(now time.Time) time.Duration {
	const soon, tail, recently = 100 * time.Millisecond, time.Second, 5 * time.Second
	want := c.opts.Interval
	if want < 0 {
		want = math.MaxInt64
	}
	switch {
	case len(c.ended) == 0 && len(c.awaitingEpoch) == 0:
		return want
	case len(c.awaitingEpoch) > 0 && now.Sub(c.lastSubtaskEnd) < recently, !c.lastSubtaskEnd.Before(c.coveredUntil):
		return min(want, max(soon, 3*c.lastDuration))
	case c.opts.Interval < 0:
		return tail
	}
	return want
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

func newCommittingEpoch(u Unfinished) committingEpoch {
	w := map[dataflow.OperatorID]bool{}
	for s := range u.Handles {
		w[s] = true
	}
	return committingEpoch{Unfinished: u, uncommitted: w}
}

// sendCommit emits what the oldest unfinished epoch still waits for.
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
		return nil // doubled
	}
	delete(c.unfinished[0].uncommitted, ev.Sink)
	delete(c.unfinished[0].failures, ev.Sink)
	if len(c.unfinished[0].uncommitted) > 0 {
		return nil
	}
	return c.sendCommit(now, false)
}

func (c *Coordinator) handleFinishRecorded(now time.Time, ev FinishRecorded) []Effect {
	if len(c.unfinished) == 0 || c.unfinished[0].Epoch != ev.Epoch {
		return nil
	}
	if ev.Err != nil { // recorded again at the next tick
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
	if !c.running && !c.awaitingRestore {
		return append(out, c.startSources(now)...)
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
