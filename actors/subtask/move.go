package subtask

import (
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file hands a running keyed operator over from one attempt (execution) of a job to the next, when only the plan
// changes, as in a rescale. Key groups that stay in the process keep their in-memory state, and their rows are
// processed almost without a pause.
//
// At the final barrier, the old subtask freezes its state as for any checkpoint. It then passes its operator to a
// successor, a subtask of the next attempt in the same process. The successor at once processes rows of the key
// groups that both own, and reads cache misses from the old store. Rows of its other key groups are diverted
// (divert.go) until its own store is open, which has all its groups as of the barrier.
//
//	old subtask, groups 0-63:    Move -> barrier -> handOverOperator -> awaitShutdown
//	successor, groups 43-85:     awaitKeyGroups (processes 43-63) -> Arrive -> all groups -> shedMemory (frees 0-42)
//
// Invariants:
//   - The successor's event time stands still until its store is open, because arriving key groups may have earlier
//     timers.
//   - A subtask that has handed its operator over processes no more rows, and only completes its part of the
//     checkpoint. If its attempt has to continue after all, it fails with ErrMoved, and the job restores a
//     checkpoint.

// A HandoverReport is what a keyed subtask reports when the final barrier of Move has passed it.
type HandoverReport struct {
	Part       dataflow.Part // its snapshot, without files and without what sinks prepare
	Speed      float64       // rows a second that it could process; 0: unknown
	HandedOver *HandedOver   // nil if its operator cannot be handed over
}

// A HandedOver is a runner with its in-memory state, on its way from an old subtask to the successor.
type HandedOver struct {
	runner  spi.Mover
	frozen  spi.Frozen         // its state that is being written for the final checkpoint; nil: none
	store   Store              // of the old subtask
	groups  dataflow.KeyGroups // of the old subtask
	reached int64              // watermark whose timers have fired
	target  int64              // watermark whose timers were firing
	budget  int64              // memory budget of the old subtask
}

// Awaited configures a subtask that starts before its state has arrived. Config has no Store then.
type Awaited struct {
	Speed      float64     // of the previous subtasks, as in HandoverReport
	HandedOver *HandedOver // nil if all its key groups have to arrive
}

// ErrMoved is the failure of an attempt that has to continue although it has handed its operators over.
var ErrMoved = errors.New("its state had gone on in the next attempt, which came to nothing")

const (
	shutdownGraceMicros = 1_000_000 // how long the old attempt waits to be stopped after its final commit
	shedDelayMicros     = 3_000_000 // for so long after a successor's first turn, queued rows may postpone shedding
	shedMicros          = 2_000     // between two slices of shedding; CPU time is scarcer than that memory
)

// moveState is the state of a Machine on either side of such a handover.
type moveState struct {
	moveEpoch     dataflow.Epoch // old side: the epoch at which key groups move; 0: none
	handedOver    bool           // the head's runner has gone to the successor
	moveCommitted bool           // and all sinks have committed moveEpoch
	failAt        int64          // when it stops waiting to be stopped, µs; 0 before moveCommitted

	incoming        *incomingGroups // new side: nil once the head has all its key groups
	shedder         spi.Mover       // the head, while it holds memory of key groups that it has lost
	shedAt          int64           // when it frees the next slice of that memory, µs
	inheritedBudget int64           // a temporary lower bound for Config.MemoryBudget
}

// incomingGroups is the state of a subtask whose key groups are in transit.
type incomingGroups struct {
	runner    spi.Runner // a new runner, which is opened only if there is no inherited one
	inherited *HandedOver
	hasStore  bool // Arrive has been called
}

// Move is like Leave, and also hands keyed operators over at epoch e. The barrier carries this order too.
func (m *Machine) Move(e dataflow.Epoch) {
	m.moveEpoch = max(m.moveEpoch, e)
	m.Leave(e)
}

// handOverOperator is called for each snapshot, after the state is frozen. At the epoch of Move, it gives up the
// head's runner if that can move, and reports the HandoverReport.
func (m *Machine) handOverOperator(snap *snapshot) {
	if snap.epoch != m.moveEpoch || m.cfg.Store == nil || m.phase != running || m.err != nil {
		return
	}
	p, head := HandoverReport{Part: snap.part.Clone(), Speed: m.handoverSpeed()}, m.ops[0]
	if r, ok := head.cfg.Runner.(spi.Mover); ok && r.Movable() {
		p.HandedOver = &HandedOver{
			runner: r, store: m.cfg.Store, groups: m.cfg.Groups,
			reached: head.reached, target: head.finiteTarget, budget: m.cfg.MemoryBudget,
		}
		// The frozen state belongs to the runner. It is still written from here, but the successor calls its Done.
		if len(snap.ops) > 0 && snap.ops[0] == 0 {
			p.HandedOver.frozen, snap.ops, snap.frozen = snap.frozen[0], snap.ops[1:], snap.frozen[1:]
		}
		head.cfg.Runner, head.pauser, head.overtaker, m.shedder, m.handedOver = nil, nil, nil, nil, true
		m.processingTimers = nil
	}
	m.fx.Passed(snap.epoch, p)
}

// failIfHandedOver is called wherever the attempt would have to continue after the epoch of Move.
func (m *Machine) failIfHandedOver() {
	if m.handedOver {
		m.fail(-1, ErrMoved)
	}
}

// awaitShutdown is the turn of a subtask that has handed its operator over. If its attempt is not stopped soon after
// the final commit, it fails. A new job manager may not know of the handover, and would let the job hang.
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

// awaitKeyGroups sets up a subtask whose state is in transit, with the handed-over operator if there is one.
func (m *Machine) awaitKeyGroups(a *Awaited) {
	head := m.ops[0]
	m.incoming = &incomingGroups{runner: head.cfg.Runner, inherited: a.HandedOver}
	head.cfg.Runner = nil
	var kept dataflow.KeyGroups
	l := a.HandedOver
	if l != nil {
		head.cfg.Runner, head.inheritedWatermark = l.runner, l.reached
		m.cfg.Store, m.inheritedBudget = l.store, l.budget
		l.runner.Move(head.host)
		head.pauser, _ = l.runner.(spi.Pauser)
		// If the barrier passed between two timers, the rest cannot fire yet. Rows of kept key groups may then be
		// processed only if the runner lets rows overtake timers.
		if o, ok := l.runner.(spi.Overtaker); l.target <= l.reached || ok && o.Overtake(l.target) {
			kept = l.groups.Intersect(m.cfg.Groups)
		}
	}
	m.startDiversion(kept, a.Speed)
}

// Arrive gives a subtask that awaits key groups its own store. The old store is not read any more.
func (m *Machine) Arrive(s Store) {
	m.cfg.Store, m.incoming.hasStore, m.memoryStalled = s, true, false
	l := m.incoming.inherited
	if l != nil && l.frozen != nil {
		was := m.enter(0)
		l.frozen.Done(nil) // the new store contains the frozen state
		m.leave(was)
	}
}

// workWhileAwaiting does one step while key groups are in transit: it reads rows of the kept groups. Once the store
// has arrived and no call is paused, it lets the head take on all its key groups.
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

// postponesShedding reports whether queued rows have priority over shedding. They have it only in the first seconds,
// because a runner that has not finished shedding cannot be handed over again.
func (m *Machine) postponesShedding() bool {
	return m.now-m.firstTurnAt < shedDelayMicros && m.throttledAndSparse() && m.hasQueueBuildup()
}

// shedMemory frees a slice of the memory of lost key groups. It returns the time of the next slice, or math.MaxInt64.
func (m *Machine) shedMemory() (wakeAt int64) {
	// The second comparison covers a wall clock that was set back.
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
