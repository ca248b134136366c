package job

import (
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// This file is the entry point of the package. The Driver connects the state machines of one job, passes each event
// to those that it concerns, and decides when it needs the next tick. It also queues users' requests while the job is
// in transition. doc.go has a map of the machines.

// A Driver makes all decisions for one job, as Flink's JobMaster does. It may read the fields of its machines, but
// changes them only through their methods.
//
// Invariants:
//   - rows flow only after the Raft log and the journal have the job as running;
//   - sinks commit an epoch only after the Raft log and the journal have it as complete;
//   - at most one attempt runs: the next one is deployed when every node of the previous one has stopped, is lost or
//     has timed out. A standby attempt does not count, because it has no visible effect;
//   - each request of a user gets at most one Reply. One that has none when the job is over came too late.
type Driver struct {
	*env

	deployment  deployment
	checkpoints checkpoints
	handover    handover
	failover    failover

	stopper    stopper
	savepoints savepoints
	journal    journal
	retention  retention
	placer     placer
	rebalancer rebalancer
	autoscaler autoscaler

	queued []Event   // users' requests that wait for a transition to end, oldest first
	wakeAt time.Time // of the last Wake
}

// New returns the Driver of a job that has not ended, from its records in the Raft log.
func New(opts Options, now time.Time, j *fsm.Job, p *fsm.Pipeline) *Driver {
	e := &env{opts: opts.withDefaults(), job: j, pipe: p, now: now, callbacks: map[int]func(Done){}}
	d := &Driver{env: e}
	clock, restore := &jobClock{env: e}, &restorePoints{env: e}
	d.deployment = deployment{
		env: e, checkpoints: &d.checkpoints, handover: &d.handover, failover: &d.failover, stopper: &d.stopper,
		journal: &d.journal, placer: &d.placer, restore: restore, clock: clock,
		scaleDownToFit: d.autoscaler.scaleDownToFit, onStageChange: d.onStageChange, onStart: d.rebalancer.onStart,
	}
	d.checkpoints = checkpoints{
		env: e, attempt: &d.deployment, handover: &d.handover, failover: &d.failover, stopper: &d.stopper,
		journal: &d.journal, retention: &d.retention, clock: clock,
		coord: checkpoint.NewCoordinator(j.Options.Checkpoint), requests: map[string]func(checkpoint.Ref, string){},
	}
	d.handover = handover{
		env: e, attempt: &d.deployment, checkpoints: &d.checkpoints, stopper: &d.stopper,
		journal: &d.journal, placer: &d.placer, restore: restore, clock: clock,
		queuedFromLast: d.queuedFromLast, onAbort: d.onHandoverAborted,
	}
	d.failover = failover{
		env: e, attempt: &d.deployment, checkpoints: &d.checkpoints, handover: &d.handover, stopper: &d.stopper,
		journal: &d.journal, placer: &d.placer, restore: restore,
		policy: newRestartPolicy(j.Options.Restart, e.opts.Times),
	}
	d.stopper = stopper{
		env: e, attempt: &d.deployment, checkpoints: &d.checkpoints, savepoints: &d.savepoints, restore: restore,
		inTransition: d.inTransition,
	}
	d.savepoints = savepoints{
		env: e, attempt: &d.deployment, request: d.checkpoints.request,
		journal: &d.journal, placer: &d.placer, restore: restore,
	}
	d.journal = journal{
		env: e, epoch: p.Epoch, onFenced: d.deployment.onFenced, notifyFinished: d.checkpoints.notifyFinished,
	}
	d.retention = retention{env: e, journal: &d.journal}
	d.placer = placer{env: e, exclusions: j.Apart}
	d.rebalancer = rebalancer{
		env: e, attempt: &d.deployment, placer: &d.placer, handOver: d.handover.begin,
		inTransition: d.inTransition, isUnsteady: d.isUnsteady,
	}
	d.autoscaler = autoscaler{env: e, isUnsteady: d.isUnsteady, handOver: d.handover.begin}
	d.deployment.resume()
	return d
}

// Step advances the job by one event, and returns what the caller must do, in order. The same history always yields
// the same effects.
func (d *Driver) Step(now time.Time, ev Event) []Effect {
	d.now, d.effects = now, nil
	if d.Over() {
		return nil
	}
	d.handle(ev)
	d.releaseQueued()
	for len(d.deferred) > 0 { // a deferred function may defer more
		f := d.deferred[0]
		d.deferred = d.deferred[1:]
		f()
	}
	_, tick := ev.(Tick)
	if !d.Over() {
		// A tick has used up the last Wake. Other events may only bring it forward, or they could starve the ticks.
		next := now.Add(d.untilNextTick())
		if tick || next.Before(d.wakeAt) {
			d.wakeAt = next
			d.emit(Wake{next})
		}
	}
	return d.effects
}

func (d *Driver) handle(ev Event) {
	if d.mustQueue(ev) {
		d.queued = append(d.queued, ev)
		return
	}
	switch ev := ev.(type) {
	case Tick:
		d.tick()
	case Message:
		d.routeMessage(ev.Message)
	case Nodes:
		d.setNodes(ev.Nodes)
	case Cancel:
		d.stopper.cancel(ev.ID)
	case Stop:
		if ev.Suspend {
			d.failover.escalate("") // a cluster that shuts down does not wait for a region failover
		}
		d.stopper.stop(ev)
	case Rescale:
		d.handover.rescale(ev)
	case Upgrade:
		d.handover.upgrade(ev)
	case Move:
		d.rebalancer.move(ev)
	case Take:
		d.savepoints.take(ev)
	case InputRead:
		d.checkpoints.onInputRead(ev)
	case Postpone:
		d.checkpoints.step(checkpoint.Postpone(ev))
	case Fenced:
		d.deployment.onFenced(ev.Err)
	case Garbage:
		d.retention.onGarbage()
	case Unverified:
		d.checkpoints.step(checkpoint.DoNotSkip{})
	case Done:
		f := d.callbacks[ev.ID]
		if f != nil {
			delete(d.callbacks, ev.ID)
			f(ev)
		}
	default:
		panic(fmt.Sprintf("job: unhandled event %T", ev))
	}
}

// routeMessage passes a message on by the attempt that sent it. It drops messages of earlier attempts, and those of
// lost nodes whose subtasks have been relocated.
func (d *Driver) routeMessage(m control.Message) {
	from := m.Target()
	if d.handover.isStandby(from.Attempt) {
		d.handover.onStandbyMessage(m)
		return
	}
	switch m := m.(type) {
	case control.Running:
		d.deployment.onClaim(m)
	case control.Prepared:
		d.handover.onPrepared(m)
	default:
		if from.Attempt == d.job.Attempt && !slices.Contains(d.deployment.evicted, from.Node) {
			d.handleMessage(m)
		}
	}
}

// handleMessage dispatches a message from a node of the current attempt.
func (d *Driver) handleMessage(m control.Message) {
	c := &d.checkpoints
	switch m := m.(type) {
	case control.Ready:
		d.deployment.onReady(m)
	case control.CaughtUp:
		d.deployment.onCaughtUp(m.Node)
	case control.Stopped:
		d.deployment.onStopped(m.Node)
	case control.Cut:
		d.handover.forwardPart(m)
	case control.Acked:
		d.handover.forwardPart(control.Cut{Epoch: m.Epoch, Part: m.Part}) // the Cut may have been lost
		c.step(checkpoint.Acked{Epoch: m.Epoch, Part: m.Part, Allows: m.Allows})
	case control.Probed:
		c.step(checkpoint.Probed(m))
	case control.Declined:
		c.step(checkpoint.Declined{Epoch: m.Epoch, Subtask: m.Subtask, Reason: m.Reason, StillOpen: m.StillOpen})
	case control.Committed:
		c.step(checkpoint.Committed{Epoch: m.Epoch, Sink: m.Sink})
	case control.CommitFailed:
		c.step(checkpoint.CommitFailed{Epoch: m.Epoch, Sink: m.Sink, Tries: m.Tries, Reason: m.Reason})
	case control.Ended:
		if !d.failover.isStale(m.As, m.Subtask) {
			c.step(checkpoint.Ended{Attempt: m.Attempt, Subtask: m.Subtask, Waits: m.Waits})
		}
	case control.Failed:
		d.failover.onFailed(m)
	case control.Halted:
		d.failover.onRegionAnswer(m.Node, m.As, regionHalting)
	case control.Resumed:
		d.failover.onRegionAnswer(m.Node, m.As, regionResuming)
	case control.TablesChanged: // an InputRead event follows if it matters
	case control.Report:
		c.trackProgress(m)
		c.trackFirstLoad(m)
		if d.Runs() {
			d.autoscaler.onReport(m)
		}
	default:
		panic(fmt.Sprintf("job: a node sent %T", m))
	}
}

// setNodes applies a change of the cluster's membership.
func (d *Driver) setNodes(nodes []Node) {
	idling := d.deployment.isIn(idle)
	blocked := idling && len(d.placer.exclusions) > 0 && !d.placer.hasRoom()
	before := d.opts.Nodes
	d.opts.Nodes = nodes
	d.placer.forgetLostPeers(before)
	if blocked && d.placer.hasRoom() { // the nodes were at fault, not the job, so it need not back off
		d.deployment.retryNow()
	}
	if idling && len(nodes) > len(before) {
		d.deployment.awaitMoreNodes()
	}
	for _, p := range d.deployment.placed {
		if isMember(nodes, p.Node) {
			continue
		}
		d.rebalancer.onNodeLost()
		if d.deployment.onNodeLost(p.Node) {
			break
		}
	}
	d.failover.leaveSickNodes()
	d.rebalancer.onNodesChanged(before)
	d.handover.onNodesChanged()
}

func (d *Driver) tick() {
	d.failover.leaveSickNodes()
	switch {
	case d.deployment.isIn(idle) && d.handover.isActive():
		d.handover.advance() // it changes what the next attempt is, so that is not deployed yet
	case d.Runs():
		d.deployment.tick()
		d.journal.tick()
		d.checkpoints.step(checkpoint.Tick{})
		if d.stopper.isCancelling() {
			return
		}
		d.retention.tick()
		d.failover.advance()
		d.rebalancer.vacate()
		d.handover.advance()
	default:
		d.deployment.tick()
	}
}

const (
	minTick   = time.Millisecond // the shortest gap between two ticks
	quietTick = time.Second      // the longest gap for a job that only waits for its next epoch
	idleTick  = 10 * time.Second // the longest gap for a job that also skips its checkpoints
)

// untilNextTick returns the time until the next tick. That is Times.Tick while something is in progress, less if an
// epoch is due earlier, and more for a quiet job, which should cost next to no CPU.
func (d *Driver) untilNextTick() time.Duration {
	usual, coord := d.opts.Times.Tick, d.Coordinator()
	if d.deployment.isIn(idle) && !d.handover.isActive() && !d.now.Before(d.deployment.retryAt) {
		return min(minTick, usual)
	}
	if !d.Runs() {
		return usual
	}
	longest := usual
	checkpointing := coord.Pending() != 0 || coord.Unfinished() != 0
	if !d.inTransition() && !d.job.Drain && !checkpointing && !d.rebalancer.usesDrainedNode() {
		// Ticks move to the start of a second, so that those of many jobs wake the processes only once.
		wait := coord.Wait(d.now, idleTick)
		if wait > 2*quietTick && d.onlyProbes() {
			return max(wait, d.now.Add(wait+quietTick*9/10).Truncate(quietTick).Sub(d.now))
		}
		longest = max(longest, d.now.Truncate(quietTick).Add(quietTick).Sub(d.now))
	}
	return max(min(minTick, usual), coord.Wait(d.now, longest))
}

// onlyProbes reports whether the job skips its checkpoints, and nothing else needs a tick within seconds.
func (d *Driver) onlyProbes() bool {
	return !d.Coordinator().IdleAsOf().IsZero() && d.journal.isUpToDate() && !d.stopper.isCancelling()
}

// mustQueue reports whether an event is a request that has to wait, because the job is about to run or to become
// idle. It is then answered by the state that results, and not refused for one that lasts a moment.
func (d *Driver) mustQueue(ev Event) bool {
	busy := d.deployment.isBusy() || d.failover.isActive() || d.stopper.isCancelling()
	switch ev := ev.(type) {
	case Rescale, Upgrade:
		return busy || d.handover.isActive() // one handover at a time
	case Stop:
		return busy && !ev.Suspend
	case Take:
		return busy
	}
	return false
}

// releaseQueued handles the queued requests that need not wait any longer. One of them may make the next one queue
// again.
func (d *Driver) releaseQueued() {
	queued := d.queued
	d.queued = nil
	for _, ev := range queued {
		if d.mustQueue(ev) {
			d.queued = append(d.queued, ev)
		} else {
			d.afterEvent(func() { d.handle(ev) })
		}
	}
}

// queuedFromLast reports whether a queued request allows starting from the last completed checkpoint.
func (d *Driver) queuedFromLast() bool {
	return slices.ContainsFunc(d.queued, func(ev Event) bool {
		rescale, _ := ev.(Rescale)
		upgrade, _ := ev.(Upgrade)
		return rescale.FromLast || upgrade.FromLast
	})
}

// inTransition reports whether a handover or a region failover is in progress, or the attempt's last epoch is being
// committed.
func (d *Driver) inTransition() bool {
	return d.handover.isActive() || d.failover.isActive() || d.stopper.awaitsCommit()
}

// isUnsteady reports whether the job's metrics are distorted by something other than its load.
func (d *Driver) isUnsteady() bool {
	ending := d.stopper.isStopping() || d.stopper.isCancelling() || d.job.Drain
	return ending || d.inTransition() || d.Coordinator().CommitsInTrouble(d.now)
}

// onStageChange discards what the other machines knew about the deployment's previous stage.
func (d *Driver) onStageChange() {
	d.autoscaler.reset()
	d.failover.reset()
	d.checkpoints.reset()
	d.journal.reset()
}

// onHandoverAborted tells the machines that begin handovers on their own that one has failed.
func (d *Driver) onHandoverAborted(n *pendingHandover, reason string) {
	if n.scaling != nil && n.requestID == 0 {
		d.autoscaler.recordLimit("the rescale failed: " + reason)
	}
	d.rebalancer.onHandoverAborted(n, reason)
}
