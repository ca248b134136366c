package subtask

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// Where only the plan of a job changes, key groups that stay do not wait for the handover. At the
// last barrier a keyed subtask freezes its state as ever, and leaves its runner to an heir: a subtask
// of the next attempt in the same process. That one takes rows of the groups that both own while
// the files are written, and reads what is not in memory from the former store. Rows of other groups
// wait aside (aside.go) until its own store is open, which has all its groups as of the barrier.
//
// Event time stands still until then, for some timers of the groups that come may be behind.
// The subtask that left its runner does no more than to complete its part, and fails if that is not enough.

// A Passage is what a keyed subtask tells when such a barrier has passed.
type Passage struct {
	Part   dataflow.Part // without files, and what sinks prepare
	Speed  float64       // rows a second that it could take; 0: unknown
	Legacy *Legacy       // nil: its runner cannot move
}

// A Legacy is a runner on its way to an heir.
type Legacy struct {
	runner  spi.Mover
	frozen  spi.Frozen // being written; nil: nothing is
	store   Store
	groups  dataflow.KeyGroups
	reached int64 // watermark whose timers have fired
	target  int64 // the one that it was reaching
	budget  int64
}

// Awaited says how a subtask begins whose state is on its way. Config has no Store then.
type Awaited struct {
	Speed  float64 // of the former subtasks, as in Passage
	Legacy *Legacy // nil: all its key groups come
}

// ErrMoved is why an attempt fails that was to go on after all.
var ErrMoved = errors.New("its state had gone on in the next attempt, which came to nothing")

const (
	shutdownGraceMicros = 1_000_000 // an attempt is left to be ended, once the epoch at which its state moved is finished
	shedDelayMicros     = 3_000_000 // from its first turn, in which rows that crowd come before it frees any
	shedMicros          = 2_000     // from one slice to the next: nothing waits for that memory, and much for the processor
)

// moveState is what a machine knows of either side of a move.
type moveState struct {
	moveEpoch     dataflow.Epoch // at which key groups move; 0: none
	handedOver    bool           // the head's runner has
	moveCommitted bool           // and that epoch is finished
	failAt        int64          // µs; 0 until then

	incoming        *incomingGroups // nil: the head has all its key groups
	shedder         spi.Mover       // the head, while it has memory of groups that went
	shedAt          int64           // when it frees the next slice of that, µs
	inheritedBudget int64           // the least that Config.MemoryBudget is for now
}

// incomingGroups is what a machine has while key groups are on their way.
type incomingGroups struct {
	runner    spi.Runner // to be opened, where there is no legacy
	inherited *Legacy
	hasStore  bool // the store has
}

// Move is Leave for an epoch at which key groups move. Its barrier says so, too.
func (m *Machine) Move(e dataflow.Epoch) {
	m.moveEpoch = max(m.moveEpoch, e)
	m.Leave(e)
}

// handOverOperator is called when the barrier of c has, and its rows are frozen.
func (m *Machine) handOverOperator(snap *snapshot) {
	if snap.epoch != m.moveEpoch || m.cfg.Store == nil || m.phase != running || m.err != nil {
		return
	}
	p, head := Passage{Part: snap.part.Clone(), Speed: m.handoverSpeed()}, m.ops[0]
	if r, ok := head.cfg.Runner.(spi.Mover); ok && r.Movable() {
		p.Legacy = &Legacy{
			runner: r, store: m.cfg.Store, groups: m.cfg.Groups,
			reached: head.reached, target: head.finiteTarget, budget: m.cfg.MemoryBudget,
		}
		if len(snap.ops) > 0 && snap.ops[0] == 0 {
			p.Legacy.frozen, snap.ops, snap.frozen = snap.frozen[0], snap.ops[1:], snap.frozen[1:]
		}
		head.cfg.Runner, head.pauser, head.overtaker, m.shedder, m.handedOver = nil, nil, nil, nil, true
		m.processingTimers = nil
	}
	m.fx.Passed(snap.epoch, p)
}

// failIfHandedOver is called where the attempt is to go on behind the epoch at which key groups moved.
func (m *Machine) failIfHandedOver() {
	if m.handedOver {
		m.fail(-1, ErrMoved)
	}
}

// awaitShutdown is the turn of a machine whose runner has left. Another job manager may know nothing of that.
func (m *Machine) awaitShutdown() {
	if !m.moveCommitted {
		return
	}
	if m.failAt == 0 {
		m.failAt = m.now + shutdownGraceMicros
	}
	if m.now >= m.failAt {
		m.failIfHandedOver()
	} else {
		m.fx.WakeAt(m.failAt)
	}
}

// awaitKeyGroups begins with the key groups that stay.
func (m *Machine) awaitKeyGroups(a *Awaited) {
	head := m.ops[0]
	m.incoming = &incomingGroups{runner: head.cfg.Runner, inherited: a.Legacy}
	head.cfg.Runner = nil
	var kept dataflow.KeyGroups
	l := a.Legacy
	if l != nil {
		head.cfg.Runner, head.inheritedWatermark = l.runner, l.reached
		m.cfg.Store, m.inheritedBudget = l.store, l.budget
		l.runner.Move(head.host)
		head.pauser, _ = l.runner.(spi.Pauser)
		if o, ok := l.runner.(spi.Overtaker); l.target <= l.reached || ok && o.Overtake(l.target) {
			kept = l.groups.Intersect(m.cfg.Groups)
		}
	}
	m.startDiversion(kept, a.Speed)
}

// Arrive gives a machine that awaits key groups its store. That of its legacy is not read any more.
func (m *Machine) Arrive(s Store) {
	m.cfg.Store, m.incoming.hasStore, m.memoryStalled = s, true, false
	l := m.incoming.inherited
	if l != nil && l.frozen != nil {
		was := m.enter(0)
		l.frozen.Done(nil) // s has its rows
		m.leave(was)
	}
}

// workWhileAwaiting is a piece of work while key groups are on their way.
func (m *Machine) workWhileAwaiting() (moved bool) {
	moved = (!m.memoryStalled || m.paused()) && m.readInput()
	c, head := m.incoming, m.ops[0]
	if !c.hasStore || m.paused() || m.err != nil {
		return moved
	}
	defer m.leave(m.enter(0))
	m.incoming, m.memoryStalled, head.inheritedWatermark = nil, false, dataflow.MinTime
	var err error
	if c.inherited != nil {
		m.shedder, err = c.inherited.runner, c.inherited.runner.Regroup()
	} else {
		head.cfg.Runner = c.runner
		err = c.runner.Open(head.host, head.cfg.Extra)
	}
	if err == nil {
		err = head.finishOpen()
	}
	if err != nil {
		m.fail(0, fmt.Errorf("open: %w", err))
	}
	head.targetRestoredWatermark()
	m.beginReadingDiverted()
	return true
}

// postponesShedding reports whether rows crowd in the first seconds behind a head start. Later they do not put off the
// shedding: a runner that has not ended it cannot move.
func (m *Machine) postponesShedding() bool {
	return m.now-m.firstTurnAt < shedDelayMicros && m.throttledAndSparse() && m.hasQueueBuildup()
}

// shedMemory frees memory of key groups that went, and returns when it wants to go on.
func (m *Machine) shedMemory() (wakeAt int64) {
	if m.shedder != nil && (m.now >= m.shedAt || m.now < m.shedAt-shedMicros) {
		m.shedAt = m.now + shedMicros
		if !m.paused() && !m.postponesShedding() && m.shedder.Shed() {
			m.shedder = nil
		}
	}
	if m.shedder == nil {
		return math.MaxInt64
	}
	return m.shedAt
}
