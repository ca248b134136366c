package actors

import (
	"cmp"
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/asynkron/protoactor-go/actor"
	"github.com/asynkron/protoactor-go/eventstream"

	"github.com/weirstream/weir/internal/clock"
)

// This file has the Runtime, which holds what all attempts of a worker share: the clock, the logger, the actor system
// and a pool of messages. It counts its attempts, and refuses to close until all of them are stopped.

// system is shared by all runtimes of a process, because creating one allocates 32,768 maps. It has nothing to log:
// supervisors report failures, and a message to a stopped subtask is dropped by design.
var system = sync.OnceValue(func() *actor.ActorSystem {
	silent := func(*actor.ActorSystem) *slog.Logger { return slog.New(slog.DiscardHandler) }
	s := actor.NewActorSystem(actor.WithLoggerFactory(silent))
	// The default subscribers start a goroutine and a timer to log messages to stopped actors. They otherwise serve
	// only requests and watches, which no actor here uses.
	s.EventStream = eventstream.NewEventStream()
	return s
})

// A Runtime hosts the subtasks of one worker.
type Runtime struct {
	clock     clock.Clock
	log       *slog.Logger
	system    *actor.ActorSystem
	itemsPool sync.Pool // of *items

	mu           sync.Mutex
	liveAttempts int  // those that are not stopped; guarded by mu
	closed       bool // guarded by mu
}

// New returns a runtime without subtasks. It starts no goroutine.
func New(o RuntimeOptions) *Runtime {
	o.Clock = cmp.Or(o.Clock, clock.Wall())
	o.Log = cmp.Or(o.Log, slog.New(slog.DiscardHandler))
	return &Runtime{
		clock: o.Clock, log: o.Log,
		system:    system(),
		itemsPool: sync.Pool{New: func() any { return new(items) }},
	}
}

// Close ends the runtime. Every attempt must have been stopped.
func (r *Runtime) Close() error {
	r.mu.Lock()
	defer r.mu.Unlock()
	if r.liveAttempts > 0 {
		return fmt.Errorf("actors: %d attempts are not stopped: stop them before the runtime", r.liveAttempts)
	}
	if r.closed {
		return errors.New("actors: the runtime is closed already")
	}
	r.closed = true
	return nil
}
