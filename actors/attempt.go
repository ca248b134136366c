package actors

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/internal/joblog"
	"github.com/weirstream/weir/internal/jobsettings"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/tablewatch"
	"github.com/weirstream/weir/stream/spi"
)

// This file creates, controls and stops an Attempt. NewAttempt makes an actor for each subtask, and wires their
// channels. The methods for checkpoints only post messages to the actors, and return at once. The answers come through
// Events. api.go gives the order of the calls.
//
// Invariant: nothing uses a connector or a store after it is closed. Stopping therefore has a fixed order:
//   - Refuse new background work, cancel the context, and close the mailboxes.
//   - Wait for the messages that are being handled, and then for the background work.
//   - Close the connectors. The attempt no longer affects external systems, so Halt returns.
//   - Close the stores, and stop the actors. Then Stop returns.

// An Attempt runs some subtasks of one execution of a job in this worker. They fail and stop together.
type Attempt struct {
	rt         *Runtime
	opts       Options
	subtasks   []*subtaskActor
	byID       map[dataflow.SubtaskID]*subtaskActor
	committers map[dataflow.OperatorID]*committer // by sink
	supervisor *supervisor
	ctx        context.Context // canceled when the attempt is stopped
	cancel     context.CancelFunc
	work       sync.WaitGroup // see beginWork

	drift         func() (int64, error) // minDrift, computed once
	watchdogArmed atomic.Bool           // the watchdog's timer is running

	mu struct {
		sync.Mutex
		watchdog clock.Timer
		stopped  bool // background work is refused
	}

	halted  chan struct{} // closed when the connectors are closed
	stopped chan struct{} // closed when everything is closed
	stopErr error         // set before stopped is closed
}

// NewAttempt spawns an actor for each subtask, and starts to open it unless Options.Ahead is set. A subtask that cannot
// be opened is reported to Events.Failed.
func (r *Runtime) NewAttempt(o Options) (*Attempt, error) {
	o.defaults()
	if o.Log == nil {
		o.Log = r.log.With("job", string(o.Pipeline), "attempt", uint64(o.Attempt))
	}
	if err := o.validate(); err != nil {
		return nil, err
	}
	ctx, cancel := context.WithCancel(jobsettings.NewContext(joblog.NewContext(context.Background(), o.Log), o.Settings))
	ctx = tablewatch.NewContext(ctx, o.Tables)
	ctx = objstore.WithCounter(ctx, o.Requests)
	a := &Attempt{
		rt: r, opts: o, byID: map[dataflow.SubtaskID]*subtaskActor{}, ctx: ctx, cancel: cancel,
		halted: make(chan struct{}), stopped: make(chan struct{}),
	}
	a.committers = map[dataflow.OperatorID]*committer{}
	a.drift = sync.OnceValues(a.minDrift)
	a.watchdogArmed.Store(true) // keeps armWatchdog away from the timer, which is created below
	senders, receivers := map[dataflow.ChannelID]peer{}, map[dataflow.ChannelID]peer{}
	for _, id := range o.Subtasks {
		sub := &subtaskActor{a: a, id: id, mailbox: &mailbox{}, done: make(chan struct{})}
		sub.log = o.Log.With("subtask", id.String())
		a.subtasks = append(a.subtasks, sub)
		a.byID[id] = sub
		for _, op := range o.Topology.Chain(id.Chain).Operators {
			if id.Index == 0 && sub.isSink(op) {
				a.committers[op] = &committer{a: a, subtask: sub, sink: op}
			}
		}
		for i, ch := range o.Topology.Outputs(id) {
			senders[ch] = peer{local: sub, index: i}
		}
		for i, ch := range o.Topology.Inputs(id) {
			receivers[ch] = peer{local: sub, index: i}
		}
	}
	for _, sub := range a.subtasks {
		if err := a.connect(sub, senders, receivers); err != nil {
			cancel()
			return nil, fmt.Errorf("actors: subtask %s: %w", sub.id, err)
		}
	}
	r.mu.Lock()
	r.liveAttempts++
	r.mu.Unlock()
	a.supervisor = spawnSupervisor(a)
	a.mu.Lock()
	a.mu.watchdog = r.clock.AfterFunc(watchEvery, a.watchdog)
	a.mu.Unlock()
	if !o.Ahead {
		a.Confirm(*cmp.Or(o.Restored, &Restored{}))
	}
	return a, nil
}

// Number returns Options.Attempt.
func (a *Attempt) Number() dataflow.Attempt { return a.opts.Attempt }

// connect finds the other end of each of a subtask's channels. senders and receivers have the ends that run here.
func (a *Attempt) connect(sub *subtaskActor, senders, receivers map[dataflow.ChannelID]peer) error {
	plan := a.opts.Plan
	for _, ch := range a.opts.Topology.Outputs(sub.id) {
		to := dataflow.SubtaskID{Chain: plan.Edges[ch.Edge].To, Index: ch.To}
		p, err := a.findPeer(to, ch, receivers)
		if err != nil {
			return err
		}
		sub.outputs = append(sub.outputs, p)
	}
	for _, ch := range a.opts.Topology.Inputs(sub.id) {
		from := dataflow.SubtaskID{Chain: plan.Edges[ch.Edge].From, Index: ch.From}
		p, err := a.findPeer(from, ch, senders)
		if err != nil {
			return err
		}
		sub.inputs = append(sub.inputs, p)
	}
	sub.outgoing = make([]*items, len(sub.outputs))
	return nil
}

// findPeer returns the end of channel ch at subtask id. If that is not among the local ends, it dials id's worker.
func (a *Attempt) findPeer(
	id dataflow.SubtaskID, ch dataflow.ChannelID, ends map[dataflow.ChannelID]peer,
) (peer, error) {
	if p, ok := ends[ch]; ok {
		return p, nil
	}
	if a.opts.Dialer == nil {
		return peer{}, fmt.Errorf("channel %s leads to subtask %s, which does not run here, and there is no Dialer",
			ch, id)
	}
	r, err := a.dial(id, ch)
	return peer{remote: r}, err
}

// send posts a message to a subtask. After Stop, the message is dropped.
func (a *Attempt) send(sub *subtaskActor, msg message) { a.rt.system.Root.Send(sub.pid, msg) }

// beginWork registers work that Stop must wait for, and reports false if the attempt is stopped. After true, the caller
// must call a.work.Done.
func (a *Attempt) beginWork() bool {
	a.mu.Lock()
	defer a.mu.Unlock()
	if !a.mu.stopped {
		a.work.Add(1)
	}
	return !a.mu.stopped
}

// background runs f on a new goroutine that Stop waits for. It does nothing if the attempt is stopped.
func (a *Attempt) background(f func(ctx context.Context)) {
	if a.beginWork() {
		go func() {
			defer a.work.Done()
			f(a.ctx)
		}()
	}
}

// broadcast sends an order to every subtask.
func (a *Attempt) broadcast(v orderKind, e dataflow.Epoch) {
	for _, sub := range a.subtasks {
		a.send(sub, order{v, e})
	}
}

// Start starts the sinks' writers and lets rows flow. Every subtask of the job must be ready, and all output of the
// restored checkpoint must be committed.
func (a *Attempt) Start() { a.broadcast(orderStart, 0) }

// Trigger starts the checkpoint of an epoch. Sources, and subtasks whose inputs have ended, take their snapshot without
// waiting for a barrier. The others wait for the barrier on their inputs.
//
// Complete must have been called for the newest complete epoch, and again if that message may have been lost. Otherwise
// the subtasks list that epoch's prepared output once more, and it may be committed twice.
func (a *Attempt) Trigger(e dataflow.Epoch) { a.broadcast(orderTrigger, e) }

// Flush tells the subtasks, before the Trigger of an epoch, what sinks that buffer rows must flush at its barrier.
func (a *Attempt) Flush(e dataflow.Epoch, flush spi.Flush) {
	switch flush {
	case spi.FlushNone:
	case spi.FlushWriters:
		a.broadcast(orderFlushWriters, e)
	case spi.FlushQueues:
		a.broadcast(orderFlushQueues, e)
	}
}

// OrderClock gives the subtasks the job's clock for an epoch, before its Trigger. A zero clock is ignored.
func (a *Attempt) OrderClock(e dataflow.Epoch, c dataflow.Clock) {
	if c.Micros == 0 {
		return
	}
	for _, sub := range a.subtasks {
		a.send(sub, clockOrder{e, c})
	}
}

// Probe asks every subtask whether it has changed enough to need a checkpoint. Each answers with Events.Probed.
func (a *Attempt) Probe(p control.Probe) {
	for _, sub := range a.subtasks {
		a.send(sub, probe(p))
	}
}

// Abort aborts the checkpoint of an epoch.
func (a *Attempt) Abort(e dataflow.Epoch) { a.broadcast(orderAbort, e) }

// Complete notifies the subtasks and committers that the checkpoint of an epoch is complete.
func (a *Attempt) Complete(e dataflow.Epoch) {
	a.broadcast(orderComplete, e)
	for _, c := range a.committers {
		c.send(checkpointCompleted{e})
	}
}

// Finished notifies the subtasks that every sink has committed an epoch.
func (a *Attempt) Finished(e dataflow.Epoch) { a.broadcast(orderFinish, e) }

// Commit commits the prepared output of an epoch. handles has the output of all subtasks, by sink. Each of those sinks
// whose committer runs here answers with Events.Committed, even if its list is empty. A committer that is not open yet,
// or whose attempt has failed, does not answer. A call may be repeated, but the epochs of one sink must come in order.
func (a *Attempt) Commit(e dataflow.Epoch, handles map[dataflow.OperatorID][]dataflow.CommitHandle) {
	for sink, c := range a.committers {
		if h, ok := handles[sink]; ok {
			c.send(commitRequest{e, slices.Clone(h)})
		}
	}
}

// Fail fails a subtask from outside, for example when the link to another worker is lost.
func (a *Attempt) Fail(s dataflow.SubtaskID, err error) {
	if a.byID[s] != nil {
		a.rt.system.Root.Send(a.supervisor.pid, externalFailure{s, err})
	}
}

// Stop ends the attempt, and waits until everything is closed. No event is delivered afterwards. If ctx ends first, for
// example because user code does not return, Stop returns that error and may be called again.
func (a *Attempt) Stop(ctx context.Context) error {
	err := a.stopAndWait(ctx, a.stopped)
	if err == nil {
		err = a.stopErr
	}
	return err
}

// Halt is like Stop, but waits only until the connectors are closed. After it has returned nil, this attempt reads and
// writes no external system, and another may start. The stores may still be closing.
func (a *Attempt) Halt(ctx context.Context) error { return a.stopAndWait(ctx, a.halted) }

// stopAndWait starts the shutdown if this is the first call, and waits until the given channel is closed.
func (a *Attempt) stopAndWait(ctx context.Context, until <-chan struct{}) error {
	a.mu.Lock()
	first := !a.mu.stopped
	a.mu.stopped = true
	a.mu.watchdog.Stop()
	a.mu.Unlock()
	if first {
		a.cancel()
		for _, sub := range a.subtasks {
			sub.mailbox.close()
		}
		go a.shutdown()
	}
	select {
	case <-until:
		return nil
	case <-ctx.Done():
		return fmt.Errorf("actors: attempt %d is not stopped: %w", a.opts.Attempt, context.Cause(ctx))
	}
}

// shutdown closes everything, in the order that the top of this file gives. The actors stop last, when nothing is left
// that could send to them.
func (a *Attempt) shutdown() {
	defer close(a.stopped)
	for _, sub := range a.subtasks {
		sub.mu.Lock() // waits for the message in progress, which is the last
		if sub.timer != nil {
			sub.timer.Stop()
		}
		sub.running, sub.stopped = false, true
		sub.mu.Unlock()
	}
	a.work.Wait()
	var errs []error
	for _, sub := range a.subtasks {
		sub.mu.Lock()
		if sub.machine != nil {
			sub.machine.GiveUp()
		}
		errs = append(errs, sub.connectors.close())
		sub.connectors = connectors{}
		sub.mu.Unlock()
	}
	close(a.halted)
	for _, sub := range a.subtasks {
		errs = append(errs, sub.releasePredecessorStore())
		if sub.store() != nil {
			errs = append(errs, sub.store().Close())
		}
	}
	a.supervisor.stop()
	a.stopErr = errors.Join(errs...)
	a.rt.mu.Lock()
	a.rt.liveAttempts--
	a.rt.mu.Unlock()
}

// close closes all connectors, even if some fail or panic.
func (r *connectors) close() error {
	var errs []error
	if r.reader != nil {
		errs = append(errs, guard(r.reader.Close))
	}
	for _, w := range r.writers {
		errs = append(errs, guard(w.Close))
	}
	for _, c := range r.committers {
		errs = append(errs, guard(c.Close))
	}
	return errors.Join(errs...)
}
