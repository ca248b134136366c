package actors

import (
	"context"
	"fmt"
	"log/slog"
	"sync"
	"sync/atomic"
	"time"

	"github.com/asynkron/protoactor-go/actor"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// This file has the actor of one subtask, the counterpart of the mailbox loop in Flink's StreamTask. The subtask's
// logic is a subtask.Machine, which does no I/O. The actor passes each message to the machine, which mostly just
// records it, and then posts a turn to itself. In a turn, the machine processes rows for about a millisecond. Turns
// follow each other while there is work. An idle subtask has none until a message or its timer wakes it.
//
// Invariants:
//   - Only one goroutine runs the machine at a time, with mu held. Operators therefore need no locks.
//   - A turn never blocks. Whatever may block runs in the background, and its result comes back as a message.
//   - After the first error or panic, and once the attempt is stopped, no message has any effect. The error goes to the
//     supervisor, and the actor is never restarted.

// turnTime is the time limit of a turn. Work that has begun by then is still finished.
const turnTime = time.Millisecond

// A subtaskActor is the actor of one subtask.
type subtaskActor struct {
	a       *Attempt
	id      dataflow.SubtaskID
	pid     *actor.PID
	mailbox *mailbox
	log     *slog.Logger
	done    chan struct{} // closed when the actor has stopped

	// Other goroutines use these fields without a lock.
	wakePending   atomic.Bool                     // a wake message is in the mailbox
	lingering     atomic.Bool                     // a wake is delayed by lingerTime
	turnStart     atomic.Int64                    // 1 + the monotonic ns at which the current message began; 0 if none
	warnedTurn    atomic.Int64                    // the turnStart that the watchdog has last warned about
	sharedMachine atomic.Pointer[subtask.Machine] // machine, for the watchdog and for statistics
	lastStats     atomic.Pointer[SubtaskStats]    // for a snapshot during a long turn
	counters      []*opCounters                   // by operator; set while the subtask is opened

	// Guarded by a.mu.
	standby         bool         // StartStandby or Await was called for this subtask
	awaitsStore     bool         // Await was called, and the store is not being opened yet
	shared          *sharedStore // the state store, or nil
	handedOver      *HandedOver  // the operator that it has handed over, until a successor takes it
	releaseOldStore func() error // releases its predecessor's store, if it has taken an operator over

	// mu guards the fields below. It is held during every message, so statistics see the subtask between two of them.
	mu             sync.Mutex
	machine        *subtask.Machine // nil until the subtask is opened
	connectors     connectors
	failure        error     // the first error
	stopped        bool      // the attempt was stopped
	running        bool      // turns are enabled
	lacksStore     bool      // opened by Await, and its store has not arrived yet
	writersStarted bool      // startWriters was called
	stashed        []message // see stash
	outputs        []peer    // the receiver of each output channel
	inputs         []peer    // the sender of each input channel, which gets the credit
	outgoing       []*items  // by output channel: what is not posted yet to a local receiver
	unflushed      []int     // the output channels that have unsent items
	timer          clock.Timer
	wakeAt         int64 // the time in µs at which timer fires; 0 if it is not set
	needsTurn      bool  // a turn is to be posted after the current message
	lastTurnEnd    time.Duration
	status         subtask.Status // of the last turn
	busy           time.Duration
	blocked        time.Duration
	idle           time.Duration
	sample         *Sample // the sample that is being taken, or nil
}

// A peer is the other end of a channel. It is either a local subtask with the channel's index there, or remote.
type peer struct {
	local  *subtaskActor
	index  int
	remote *remoteChannel
}

// connectors are the readers, writers and committers that were opened for a subtask, and must be closed with it.
type connectors struct {
	reader     spi.Reader
	writers    []spi.Writer
	sequences  [][]spi.Writer // the writers again; those of one sequence start in order
	committers []spi.Committer
}

// Receive implements actor.Actor.
func (sub *subtaskActor) Receive(c actor.Context) {
	switch msg := c.Message().(type) {
	case message:
		if err := sub.handle(msg); err != nil {
			escalate(c, err)
		}
	case *actor.Stopped:
		close(sub.done)
	}
}

// handle processes one message, which may be a turn. It returns an error if the subtask has failed in this call. A
// panic becomes such an error, and names the operator that was running.
func (sub *subtaskActor) handle(msg message) (failure error) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
	// The mailbox may have dequeued this message before the subtask failed or was stopped.
	if sub.failure != nil || sub.stopped {
		return nil
	}
	defer func() {
		r := recover()
		if r != nil {
			sub.fail(sub.currentOperator(), panicError(r, sub.describeInput()))
		}
		sub.turnStart.Store(0)
		failure = sub.failure
	}()
	now := sub.a.rt.clock.Monotonic()
	sub.turnStart.Store(int64(now) + 1) // never 0, even with a fake clock
	sub.a.armWatchdog()
	if _, ok := msg.(turn); ok {
		sub.runTurn(now)
	} else {
		sub.dispatch(msg)
	}
	sub.flushOutputs()
	if sub.machine == nil {
		return nil
	}
	if op, err := sub.machine.Err(); err != nil {
		sub.fail(op, err)
	} else if sub.needsTurn {
		sub.needsTurn = false
		sub.a.send(sub, turn{})
	}
	return nil
}

// describeInput describes the key or row that the operator was processing, or returns "".
func (sub *subtaskActor) describeInput() (what string) {
	defer func() { _ = recover() }() // the first panic may have left the machine inconsistent
	if sub.machine != nil {
		what = sub.machine.Doing()
	}
	return what
}

func (sub *subtaskActor) currentOperator() dataflow.OperatorID {
	if sub.machine == nil {
		return ""
	}
	return sub.machine.Current()
}

// dispatch passes a message to the machine, and asks for a turn in which the machine can act on it.
func (sub *subtaskActor) dispatch(msg message) {
	if sub.stash(msg) {
		return
	}
	sub.needsTurn = true
	switch msg := msg.(type) {
	case *items:
		for i := range msg.items {
			sub.machine.Receive(msg.in, msg.items[i])
		}
		clear(msg.items)
		msg.items = msg.items[:0]
		sub.a.rt.itemsPool.Put(msg)
	case *remoteFrame:
		sub.receiveFrame(msg)
	case *credit:
		sub.machine.Credit(msg.out, msg.Credit)
	case wake:
		sub.wakePending.Store(false) // first, so that a wake from now on is not lost
		sub.wakeAt = 0               // the machine calls WakeAt again if it still needs the timer
		if sub.machine != nil {
			sub.machine.Wake()
		}
	case stateWritten:
		sub.machine.Written(msg.err)
	case sinkPrepared:
		sub.machine.Prepared(msg.op, msg.epoch, msg.p, msg.err)
	case callReturned:
		sub.machine.Returned(msg.op, msg.callback)
	case sampleRequest:
		sub.startSample(msg)
	case order:
		sub.handleOrder(msg)
	case clockOrder:
		if sub.machine != nil {
			sub.machine.OrderClock(msg.epoch, msg.clock)
		}
	case probe:
		if sub.machine != nil {
			sub.machine.ProbeClock(msg.Clock)
			sub.machine.Probe(msg.ID, msg.Finished)
		}
	case opened:
		sub.createMachine(msg)
	case storeOpened:
		sub.installStore(msg.store)
	case confirmed:
		sub.a.background(func(ctx context.Context) { sub.openStandbySinks(ctx, msg.from) })
	case sinksOpened:
		sub.machine.Attach(msg.ops)
		sub.a.opts.Events.Ready(sub.id)
	case writersStarted:
		sub.enableTurns()
		sub.machine.Start()
	case backgroundFailed:
		sub.fail(msg.op, msg.err)
	default:
		panic(fmt.Sprintf("actors: unhandled message %T", msg))
	}
}

func (sub *subtaskActor) handleOrder(o order) {
	if sub.machine == nil {
		return // no epoch can concern a subtask that is not open yet
	}
	switch o.kind {
	case orderStart:
		sub.startWriters()
	case orderLeave:
		sub.machine.Leave(o.epoch)
	case orderMove:
		sub.machine.Move(o.epoch)
	case orderFlushWriters:
		sub.machine.Flush(o.epoch, spi.FlushWriters)
	case orderFlushQueues:
		sub.machine.Flush(o.epoch, spi.FlushQueues)
	case orderTrigger:
		sub.machine.Trigger(o.epoch)
	case orderAbort:
		sub.machine.Abort(o.epoch)
	case orderComplete:
		sub.machine.Complete(o.epoch)
	case orderFinish:
		sub.machine.Finished(o.epoch)
	}
}

// createMachine creates the machine from what was opened in the background.
func (sub *subtaskActor) createMachine(o opened) {
	m, err := subtask.New(o.cfg)
	if err != nil {
		sub.fail("", err)
		return
	}
	sub.machine, sub.lacksStore = m, o.cfg.Awaited != nil
	sub.sharedMachine.Store(m)
	if o.standby {
		// A standby subtask processes rows at once, and is ready only when its sinks are open too.
		sub.enableTurns()
		m.StartStandby()
	} else {
		sub.a.opts.Events.Ready(sub.id)
	}
	sub.unstash()
}

// enableTurns lets turns run from now on.
func (sub *subtaskActor) enableTurns() {
	if !sub.running {
		sub.running, sub.lastTurnEnd = true, sub.a.rt.clock.Monotonic()
		sub.collectStats() // so that a snapshot has counters even if the first turn is long
	}
}

// startWriters starts the sinks' writers in the background, because that may block. The message writersStarted then
// starts the machine.
func (sub *subtaskActor) startWriters() {
	if sub.writersStarted {
		return
	}
	sub.writersStarted = true
	sequences := sub.connectors.sequences
	if len(sequences) == 0 {
		sub.a.send(sub, writersStarted{})
		return
	}
	sub.a.background(func(ctx context.Context) {
		if err := startSequences(ctx, sequences); err != nil {
			sub.a.send(sub, backgroundFailed{err: fmt.Errorf("sink: start: %w", err)})
			return
		}
		sub.a.send(sub, writersStarted{})
	})
}

// runTurn lets the machine work for up to turnTime.
func (sub *subtaskActor) runTurn(begin time.Duration) {
	if !sub.running {
		return
	}
	c := sub.a.rt.clock
	// The time between two turns is attributed to the reason for which the last one ended.
	gap := begin - sub.lastTurnEnd
	switch sub.status {
	case subtask.Blocked:
		sub.blocked += gap
	case subtask.Idle:
		sub.idle += gap
	default:
		sub.busy += gap // it had work, and waited for a processor
	}
	sub.needsTurn = false
	sub.machine.SetMemoryBudget(sub.a.opts.MemoryBudget())
	sub.status = sub.machine.Turn(c.Now().UnixMicro(), func() bool { return c.Monotonic()-begin < turnTime })
	sub.lastTurnEnd = c.Monotonic()
	sub.busy += sub.lastTurnEnd - begin
	sub.machine.Measure(int64(sub.lastTurnEnd - begin))
	sub.needsTurn = sub.needsTurn || sub.status == subtask.More
	// Snapshots do not wait for turns as long as this one, so they need recent counters to start from.
	if sub.lastTurnEnd-begin > maxSnapshotWait {
		sub.collectStats()
	}
}

// flushOutputs sends the items that the machine has emitted, with one message for each channel.
func (sub *subtaskActor) flushOutputs() {
	for _, i := range sub.unflushed {
		r := sub.outputs[i].remote
		if r != nil {
			r.link.Send(r.pending)
			r.pending = nil
			continue
		}
		msg := sub.outgoing[i]
		sub.outgoing[i] = nil
		sub.a.send(sub.outputs[i].local, msg)
	}
	sub.unflushed = sub.unflushed[:0]
}

// fail marks the subtask as failed. Only the first error counts, and handle passes it on to the supervisor.
func (sub *subtaskActor) fail(op dataflow.OperatorID, err error) {
	if sub.failure == nil {
		sub.failure, sub.running = operatorError(op, err), false
	}
}

// wakeUp asks for a turn. Repeated calls share one message. Any goroutine may call it.
func (sub *subtaskActor) wakeUp() {
	if sub.a.ctx.Err() == nil && sub.wakePending.CompareAndSwap(false, true) {
		sub.a.send(sub, wake{})
	}
}

// lingerTime is how long a source waits for more rows under CPU contention. Larger batches need fewer messages.
const lingerTime = 5 * time.Millisecond

// wakeFromConnector is the wakeUp that connectors call. It delays the turn of a source, which is a subtask without
// inputs, if Options.ShouldLinger says so. Any goroutine may call it.
func (sub *subtaskActor) wakeFromConnector() {
	gathers := sub.a.opts.ShouldLinger
	if gathers == nil || len(sub.inputs) > 0 || !gathers() {
		sub.wakeUp()
	} else if sub.lingering.CompareAndSwap(false, true) {
		sub.a.rt.clock.AfterFunc(lingerTime, func() {
			sub.lingering.Store(false)
			sub.wakeUp()
		})
	}
}
