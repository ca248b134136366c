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

// turnTime is how long a turn may last; the piece of work that is begun within it
// is finished.
const turnTime = time.Millisecond

// A subtaskActor is the actor of one subtask: it files mail, runs turns, and carries
// out what the machine wants done.
//
// Receive and what it calls belong to the mailbox's goroutine. Fields below mu
// are guarded by it; it is held during every message, so that a snapshot sees a
// subtask between two of them.
type subtaskActor struct {
	a       *Attempt
	id      dataflow.SubtaskID
	pid     *actor.PID
	mailbox *mailbox
	log     *slog.Logger
	done    chan struct{} // closed when the actor has stopped

	wakePending   atomic.Bool  // a wake is on its way
	lingering     atomic.Bool  // one is put off
	turnStart     atomic.Int64 // monotonic ns at which the turn in progress began; 0: none
	warnedTurn    atomic.Int64 // turnStart of the turn that the watchdog named
	sharedMachine atomic.Pointer[subtask.Machine]
	lastStats     atomic.Pointer[SubtaskStats] // what a snapshot during a long turn starts from
	counters      []*opCounters                // by operator

	// Guarded by a.mu.
	standby         bool         // RunAhead or Await was called for it
	awaitsStore     bool         // the latter, and nobody opens its store yet
	shared          *sharedStore // nil: it has no store
	handedOver      *Legacy      // that it has left, and nobody has taken
	releaseOldStore func() error // of the one that it took

	mu             sync.Mutex
	machine        *subtask.Machine
	connectors     connectors
	failure        error
	stopped        bool // the attempt was stopped: mail that is still on its way comes to nothing
	running        bool
	lacksStore     bool      // it awaits key groups
	writersStarted bool      // the writers of its sinks are started, or about to be
	stashed        []message // came before it was opened
	outputs        []peer    // by output channel
	inputs         []peer    // by input channel: where credit goes
	outgoing       []*items
	unflushed      []int // output channels with items to post
	timer          clock.Timer
	wakeAt         int64 // µs at which timer fires; 0: not set
	needsTurn      bool  // a turn is to be posted
	lastTurnEnd    time.Duration
	status         subtask.Status
	busy           time.Duration
	blocked        time.Duration
	idle           time.Duration
	sample         *Sample // being taken
}

// peer is the other end of a channel: a subtask and the channel's number there, or
// the way to another worker.
type peer struct {
	local  *subtaskActor
	index  int
	remote *remoteChannel
}

// connectors is what was opened for a subtask and is closed with it.
type connectors struct {
	reader     spi.Reader
	writers    []spi.Writer
	sequences  [][]spi.Writer // the same, grouped into those that start in order
	committers []spi.Committer
}

// Receive is the actor.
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

// handle files one message or runs a turn. A panic of user code, whoever called
// it, kills the subtask and names the operator. It returns the error of which the subtask died in this call.
func (sub *subtaskActor) handle(msg message) (failure error) {
	sub.mu.Lock()
	defer sub.mu.Unlock()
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
	sub.turnStart.Store(int64(now) + 1)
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

// describeInput says which key the operator was at, if it can tell.
func (sub *subtaskActor) describeInput() (what string) {
	defer func() { _ = recover() }() // it is in the middle of something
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

// dispatch gives a message to the machine; a turn then acts on it.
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
		sub.wakePending.Store(false)
		sub.wakeAt = 0 // the machine says again what it waits for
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
		return // not opened: no epoch can concern it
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

// createMachine builds the machine around what the background opened.
func (sub *subtaskActor) createMachine(o opened) {
	m, err := subtask.New(o.cfg)
	if err != nil {
		sub.fail("", err)
		return
	}
	sub.machine, sub.lacksStore = m, o.cfg.Awaited != nil
	sub.creditForOlderPeers()
	sub.sharedMachine.Store(m)
	if o.standby {
		sub.enableTurns()
		m.RunAhead()
	} else {
		sub.a.opts.Events.Ready(sub.id)
	}
	sub.unstash()
}

// enableTurns lets it have turns.
func (sub *subtaskActor) enableTurns() {
	if !sub.running {
		sub.running, sub.lastTurnEnd = true, sub.a.rt.clock.Monotonic()
		sub.collectStats()
	}
}

// startWriters starts the sinks' writers, which may block, and then the rows.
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

// runTurn lets the machine work for a millisecond.
func (sub *subtaskActor) runTurn(begin time.Duration) {
	if !sub.running {
		return
	}
	c := sub.a.rt.clock
	gap := begin - sub.lastTurnEnd
	switch sub.status {
	case subtask.Blocked:
		sub.blocked += gap
	case subtask.Idle:
		sub.idle += gap
	default:
		sub.busy += gap // waiting for a processor
	}
	sub.needsTurn = false
	sub.machine.SetMemoryBudget(sub.a.opts.MemoryBudget())
	sub.status = sub.machine.Turn(c.Now().UnixMicro(), func() bool { return c.Monotonic()-begin < turnTime })
	sub.lastTurnEnd = c.Monotonic()
	sub.busy += sub.lastTurnEnd - begin
	sub.machine.Measure(int64(sub.lastTurnEnd - begin))
	sub.needsTurn = sub.needsTurn || sub.status == subtask.More
	if sub.lastTurnEnd-begin > maxSnapshotWait {
		sub.collectStats()
	}
}

// flushOutputs sends the items of this turn, one message per channel.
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

// fail marks the subtask as dead. Only its first error counts, and handle passes that on to the supervisor.
func (sub *subtaskActor) fail(op dataflow.OperatorID, err error) {
	if sub.failure == nil {
		sub.failure, sub.running = operatorError(op, err), false
	}
}

// wakeUp asks for a turn. Any goroutine.
func (sub *subtaskActor) wakeUp() {
	if sub.a.ctx.Err() == nil && sub.wakePending.CompareAndSwap(false, true) {
		sub.a.send(sub, wake{})
	}
}

// lingerTime is how long a source lets rows gather where processors are scarce.
const lingerTime = 5 * time.Millisecond

// wakeFromConnector is wakeUp for a connector. Any goroutine.
func (sub *subtaskActor) wakeFromConnector() {
	gathers := sub.a.opts.Gathers
	if gathers == nil || len(sub.inputs) > 0 || !gathers() {
		sub.wakeUp()
	} else if sub.lingering.CompareAndSwap(false, true) {
		sub.a.rt.clock.AfterFunc(lingerTime, func() {
			sub.lingering.Store(false)
			sub.wakeUp()
		})
	}
}
