package actors

import (
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/asynkron/protoactor-go/actor"
)

// mailbox keeps a subtask's control and its turns apart: everything that was
// posted is filed before the next turn runs, however long the turns' work is, and
// turns of one actor yield to those of others. protoactor's own mailbox is one
// FIFO, in which a turn message waits behind a flood or control behind a turn.
//
// Any goroutine posts; one at a time processes.
type mailbox struct {
	invoker    actor.MessageInvoker
	dispatcher actor.Dispatcher

	mu struct {
		sync.Mutex
		handleSystem []any
		user         []any
		turn         bool
		running      bool // a goroutine is processing, or is scheduled to
		closed       bool // user messages are dropped
		setSuspended bool
	}

	// Empty arrays to swap with those of mu, of the processing goroutine; nil while
	// both of a pair are in use.
	spareSystem, spareUser []any

	posted atomic.Int64 // user messages and turns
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
	b.mu.handleSystem = append(b.mu.handleSystem, msg)
	b.scheduleLocked()
}

// scheduleLocked unlocks mu.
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

// close drops user messages from now on, waiting ones included.
func (b *mailbox) close() {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.mu.closed, b.mu.user, b.mu.turn = true, nil, false
}

// process runs until nothing is left: system messages, then all that was posted,
// then one turn, and again.
func (b *mailbox) process() {
	for ranTurn := false; ; {
		b.mu.Lock()
		if ranTurn && (b.mu.turn || len(b.mu.user) > 0) { // with nothing left, others come next anyway
			b.mu.Unlock()
			runtime.Gosched()
			b.mu.Lock()
		}
		run := b.mu.turn && !b.mu.setSuspended
		var system, user []any
		if len(b.mu.handleSystem) > 0 {
			system, b.mu.handleSystem, b.spareSystem = b.mu.handleSystem, b.spareSystem, nil
		}
		if len(b.mu.user) > 0 && !b.mu.setSuspended {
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
	b.mu.setSuspended = on
}

// A stickyDispatcher is the dispatcher of one subtask: its goroutine waits for the next mail. A new one for
// each would grow its stack anew, which takes as long as a few rows do.
type stickyDispatcher struct {
	work chan func()
	done <-chan struct{}
}

var _ actor.Dispatcher = stickyDispatcher{}

func (r stickyDispatcher) Schedule(f func()) {
	select {
	case r.work <- f:
	default:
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

func (stickyDispatcher) Throughput() int { return 1 } // the mailbox does not ask
