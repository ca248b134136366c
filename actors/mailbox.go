package actors

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// This file has the mailbox and the dispatcher of a subtask's actor. A subtask processes rows in turns of about a
// millisecond, which it requests by posting a turn message to itself. protoactor's default mailbox is a single FIFO
// queue, in which turns would pile up, and control messages would wait behind them. This mailbox keeps the turn as a
// flag, and runs in rounds:
//
//	system messages -> all queued user messages -> at most one turn -> yield to other goroutines
//
// Invariants:
//   - Any goroutine may post, but only one processes messages at a time.
//   - User messages are delivered once and in the order of posting, until the mailbox is closed or suspended.
//   - Any number of requests for a turn result in one turn, which runs after the messages that were posted before them.
//     So neither messages nor turns can starve the other.

// A mailbox implements actor.Mailbox for a subtaskActor.
type mailbox struct {
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher

	mu struct {
		sync.Mutex
		system    []any
		user      []any
		turn      bool // a turn is requested
		running   bool // a goroutine is processing, or is scheduled to
		closed    bool // user messages are dropped
		suspended bool // only system messages are delivered, because the actor has failed
	}

	// These empty slices are swapped with the queues, so that a round does not allocate. Only the processing goroutine
	// uses them. One is nil while both arrays of its pair are in use.
	spareSystem, spareUser []any

	posted atomic.Int64 // the number of user messages and turns so far
}

var _ actor.Mailbox = (*mailbox)(nil)

func (b *mailbox) PostUserMessage(msg any) {
	b.mu.Lock()
	if b.mu.closed {
		b.mu.Unlock()
		return
	}
	b.posted.Add(1)
	if _, ok := msg.(turn); ok {
		b.mu.turn = true
	} else {
		b.mu.user = append(b.mu.user, msg)
	}
	b.scheduleLocked()
}

func (b *mailbox) PostSystemMessage(msg any) {
	b.mu.Lock()
	b.mu.system = append(b.mu.system, msg)
	b.scheduleLocked()
}

// scheduleLocked makes sure that a goroutine processes the mailbox. It is called with mu held, and unlocks it.
func (b *mailbox) scheduleLocked() {
	start := !b.mu.running
	b.mu.running = true
	b.mu.Unlock()
	if start {
		b.dispatcher.Schedule(b.process)
	}
}

func (b *mailbox) RegisterHandlers(invoker actor.MessageInvoker, dispatcher actor.Dispatcher) {
	b.invoker, b.dispatcher = invoker, dispatcher
}

func (b *mailbox) Start() {}

func (b *mailbox) UserMessageCount() int {
	b.mu.Lock()
	defer b.mu.Unlock()
	return len(b.mu.user)
}

// close drops the queued user messages, and all later ones.
func (b *mailbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.closed, b.mu.user, b.mu.turn = true, nil, false
}

// process runs rounds until nothing is left.
func (b *mailbox) process() {
	for ranTurn := false; ; {
		b.mu.Lock()
		// Let other subtasks run between two turns. If nothing is left, this goroutine gives way by returning.
		if ranTurn && (b.mu.turn || len(b.mu.user) > 0) {
			b.mu.Unlock()
			runtime.Gosched()
			b.mu.Lock()
		}
		run := b.mu.turn && !b.mu.suspended
		var system, user []any
		if len(b.mu.system) > 0 {
			system, b.mu.system, b.spareSystem = b.mu.system, b.spareSystem, nil
		}
		if len(b.mu.user) > 0 && !b.mu.suspended {
			user, b.mu.user, b.spareUser = b.mu.user, b.spareUser, nil
		}
		if system == nil && user == nil && !run {
			b.mu.running = false
			b.mu.Unlock()
			return
		}
		if run {
			b.mu.turn = false
		}
		b.mu.Unlock()
		for _, msg := range system {
			b.handleSystem(msg)
		}
		for _, msg := range user {
			b.invoker.InvokeUserMessage(msg)
		}
		if system != nil {
			clear(system)
			b.spareSystem = system[:0]
		}
		if user != nil {
			clear(user)
			b.spareUser = user[:0]
		}
		ranTurn = run
		if run {
			b.invoker.InvokeUserMessage(turn{})
		}
	}
}

func (b *mailbox) handleSystem(msg any) {
	switch msg.(type) {
	case *actor.SuspendMailbox:
		b.setSuspended(true)
	case *actor.ResumeMailbox:
		b.setSuspended(false)
	default:
		b.invoker.InvokeSystemMessage(msg)
	}
}

func (b *mailbox) setSuspended(on bool) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.suspended = on
}

// A stickyDispatcher runs one subtask's mailbox on a goroutine that stays for the next message. protoactor's default
// starts a new goroutine each time. That must grow its stack again, which costs as much as processing a few rows.
type stickyDispatcher struct {
	work chan func()
	done <-chan struct{}
}

var _ actor.Dispatcher = stickyDispatcher{}

func (r stickyDispatcher) Schedule(f func()) {
	select {
	case r.work <- f:
	default:
		// No goroutine is waiting: this is the first message, or the last goroutine has not reached its select yet.
		go r.serve(f)
	}
}

func (r stickyDispatcher) serve(f func()) {
	for {
		f()
		select {
		case f = <-r.work:
		case <-r.done:
			return
		}
	}
}

func (stickyDispatcher) Throughput() int { return 1 } // this mailbox does not use it
