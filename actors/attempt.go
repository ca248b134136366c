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

// An Attempt is the subtasks of one execution of a job's plan that run in this
// worker. See api.go for the order of calls.
type Attempt struct {
	rt         *Runtime
	opts       Options
	subtasks   []*subtaskActor
	byID       map[dataflow.SubtaskID]*subtaskActor
	committers map[dataflow.OperatorID]*committer // by sink
	supervisor *supervisor
	ctx        context.Context // done when the attempt is stopped
	cancel     context.CancelFunc
	work       sync.WaitGroup // background work

	drift         func() (int64, error) // leastDrift, computed once
	watchdogArmed atomic.Bool           // the watchdog's timer is set

	mu struct {
		sync.Mutex
		armWatchdog clock.Timer // of the watchdog
		stopped     bool        // background work is refused
	}

	halted  chan struct{} // closed when all but stores is closed
	stopped chan struct{} // closed when all is closed
	stopErr error         // set before
}

// NewAttempt spawns an actor for each subtask and begins to open it. What cannot
// be opened is reported by Events.Failed.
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
	a.watchdogArmed.Store(true)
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
	a.mu.armWatchdog = r.clock.AfterFunc(watchEvery, a.watchdog)
	a.mu.Unlock()
	if !o.Ahead {
		a.Confirm(*cmp.Or(o.Restored, &Restored{}))
	}
	return a, nil
}

// Number returns Options.Attempt.
func (a *Attempt) Number() dataflow.Attempt { return a.opts.Attempt }

// connect finds the other ends of a subtask's channels.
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

// findPeer returns the end at id of a channel; ends are those of that side that run here.
func (a *Attempt) findPeer(
	id dataflow.SubtaskID, ch dataflow.ChannelID, ends map[dataflow.ChannelID]peer,
) (peer, error) {
	if p, ok := ends[ch]; ok {
		return p, nil
	}
	if a.opts.Dialer == nil {
		return peer{}, fmt.Errorf("channel %s leads to subtask %s, which does not run here, and there is no Dialer", ch, id)
	}
	r, err := a.dial(id, ch)
	return peer{remote: r}, err
}

// send posts a message to a subtask. After Stop it is dropped.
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

// background runs f on a goroutine of its own, unless the attempt is stopped.
func (a *Attempt) background(f func(ctx context.Context)) {
	if a.beginWork() {
		go func() {
			defer a.work.Done()
			f(a.ctx)
		}()
	}
}

func (a *Attempt) broadcast(v orderKind, e dataflow.Epoch) {
	for _, sub := range a.subtasks {
		a.send(sub, order{v, e})
	}
}

// Start starts the sinks' writers and lets rows flow. Every subtask of the job is
// Ready, and everything that the restored checkpoint prepared is committed.
func (a *Attempt) Start() { a.broadcast(orderStart, 0) }

// Trigger orders the barrier of an epoch. It goes to every subtask: sources cut at
// once, so do those whose inputs have ended; the others wait for the barrier on
// their inputs and cut without it only where inputs end. Complete of the newest
// complete epoch must have been called before, once more if it may have been lost:
// else the acks carry again what is in its manifest, and it is committed twice.
func (a *Attempt) Trigger(e dataflow.Epoch) { a.broadcast(orderTrigger, e) }

// Flush tells the subtasks, before the Trigger of an epoch, what that epoch asks of sinks that buffer rows.
func (a *Attempt) Flush(e dataflow.Epoch, flush spi.Flush) {
	switch flush {
	case spi.FlushNone:
	case spi.FlushWriters:
		a.broadcast(orderFlushWriters, e)
	case spi.FlushQueues:
		a.broadcast(orderFlushQueues, e)
	}
}

// OrderClock tells the subtasks the clock of an epoch, before its Trigger.
func (a *Attempt) OrderClock(e dataflow.Epoch, c dataflow.Clock) {
	if c.Micros == 0 {
		return
	}
	for _, sub := range a.subtasks {
		a.send(sub, clockOrder{e, c})
	}
}

// Probe asks every subtask whether it needs a checkpoint. Each answers Events.Probed.
func (a *Attempt) Probe(p control.Probe) {
	for _, sub := range a.subtasks {
		a.send(sub, probe(p))
	}
}

// Abort gives an epoch up.
func (a *Attempt) Abort(e dataflow.Epoch) { a.broadcast(orderAbort, e) }

// Complete tells that the manifest of an epoch is in force.
func (a *Attempt) Complete(e dataflow.Epoch) {
	a.broadcast(orderComplete, e)
	for _, c := range a.committers {
		c.send(checkpointCompleted{e})
	}
}

// Finished tells that every sink has committed an epoch.
func (a *Attempt) Finished(e dataflow.Epoch) { a.broadcast(orderFinish, e) }

// Commit hands handles of all subtasks to the committers, of those sinks that are
// keys of the map and whose committer runs here. Each answers Events.Committed,
// also when it has no handle. Epochs of one sink must come in order.
func (a *Attempt) Commit(e dataflow.Epoch, handles map[dataflow.OperatorID][]dataflow.CommitHandle) {
	for sink, c := range a.committers {
		if h, ok := handles[sink]; ok {
			c.send(commitRequest{e, slices.Clone(h)})
		}
	}
}

// Fail kills a subtask from outside, as when the link to another worker is lost.
func (a *Attempt) Fail(s dataflow.SubtaskID, err error) {
	if a.byID[s] != nil {
		a.rt.system.Root.Send(a.supervisor.pid, externalFailure{s, err})
	}
}

// Stop ends the attempt: no event is delivered after it returned, unless it
// returned ctx's error because user code did not let go; then it may be called
// again.
func (a *Attempt) Stop(ctx context.Context) error {
	err := a.stopAndWait(ctx, a.stopped)
	if err == nil {
		err = a.stopErr
	}
	return err
}

// Halt is the first half of Stop: when it returns without an error nothing here reads or writes
// the outside any more, and another attempt may start. The stores close still.
func (a *Attempt) Halt(ctx context.Context) error { return a.stopAndWait(ctx, a.halted) }

func (a *Attempt) stopAndWait(ctx context.Context, until <-chan struct{}) error {
	a.mu.Lock()
	first := !a.mu.stopped
	a.mu.stopped = true
	a.mu.armWatchdog.Stop()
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

// shutdown closes everything once no message is being handled and no background
// work runs. Actors go last: all that could still post has gone before them.
func (a *Attempt) shutdown() {
	defer close(a.stopped)
	for _, sub := range a.subtasks {
		sub.mu.Lock() // the message in progress is the last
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
