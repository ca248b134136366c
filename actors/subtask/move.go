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
	goneMicros = 1_000_000 // an attempt is left to be ended, once the epoch at which its state moved is finished
	shedAfter  = 3_000_000 // from its first turn, in which rows that crowd come before it frees any
	shedMicros = 2_000     // from one slice to the next: nothing waits for that memory, and much for the processor
)

// moving is what a machine knows of either side of a move.
type moving struct {
	moves  dataflow.Epoch // at which key groups move; 0: none
	left   bool           // the head's runner has
	over   bool           // and that epoch is finished
	goneAt int64          // µs; 0 until then

	coming    *coming   // nil: the head has all its key groups
	sheds     spi.Mover // the head, while it has memory of groups that went
	shedAt    int64     // when it frees the next slice of that, µs
	inherited int64     // the least that Config.MemoryBudget is for now
}

// coming is what a machine has while key groups are on their way.
type coming struct {
	runner  spi.Runner // to be opened, where there is no legacy
	legacy  *Legacy
	arrived bool // the store has
}

// Move is Leave for an epoch at which key groups move. Its barrier says so, too.
func (m *Machine) Move(e dataflow.Epoch) {
	m.moves = max(m.moves, e)
	m.Leave(e)
}

// pass is called when the barrier of c has, and its rows are frozen.
func (m *Machine) pass(c *cut) {
	if c.epoch != m.moves || m.cfg.Store == nil || m.phase != running || m.err != nil {
		return
	}
	p, head := Passage{Part: c.part.Clone(), Speed: m.passedSpeed()}, m.ops[0]
	if r, ok := head.cfg.Runner.(spi.Mover); ok && r.Movable() {
		p.Legacy = &Legacy{runner: r, store: m.cfg.Store, groups: m.cfg.Groups, reached: head.reached, target: head.finite, budget: m.cfg.MemoryBudget}
		if len(c.ops) > 0 && c.ops[0] == 0 {
			p.Legacy.frozen, c.ops, c.frozen = c.frozen[0], c.ops[1:], c.frozen[1:]
		}
		head.cfg.Runner, head.pauser, head.passer, m.sheds, m.left = nil, nil, nil, nil, true
		m.ticking = nil
	}
	m.fx.Passed(c.epoch, p)
}

// stay is called where the attempt is to go on behind the epoch at which key groups moved.
func (m *Machine) stay() {
	if m.left {
		m.fail(-1, ErrMoved)
	}
}

// linger is the turn of a machine whose runner has left. Another job manager may know nothing of that.
func (m *Machine) linger() {
	if !m.over {
		return
	}
	if m.goneAt == 0 {
		m.goneAt = m.now + goneMicros
	}
	if m.now >= m.goneAt {
		m.stay()
	} else {
		m.fx.WakeAt(m.goneAt)
	}
}

// await begins with the key groups that stay.
func (m *Machine) await(a *Awaited) {
	head := m.ops[0]
	m.coming = &coming{runner: head.cfg.Runner, legacy: a.Legacy}
	head.cfg.Runner = nil
	var stays dataflow.KeyGroups
	l := a.Legacy
	if l != nil {
		head.cfg.Runner, head.passed, m.cfg.Store, m.inherited = l.runner, l.reached, l.store, l.budget
		l.runner.Move(head.host)
		head.pauser, _ = l.runner.(spi.Pauser)
		if o, ok := l.runner.(spi.Overtaker); l.target <= l.reached || ok && o.Overtake(l.target) {
			stays = l.groups.Intersect(m.cfg.Groups)
		}
	}
	m.setAside(stays, a.Speed)
}

// Arrive gives a machine that awaits key groups its store. That of its legacy is not read any more.
func (m *Machine) Arrive(s Store) {
	m.cfg.Store, m.coming.arrived, m.stalled = s, true, false
	l := m.coming.legacy
	if l != nil && l.frozen != nil {
		was := m.enter(0)
		l.frozen.Done(nil) // s has its rows
		m.leave(was)
	}
}

// welcome is a piece of work while key groups are on their way.
func (m *Machine) welcome() (moved bool) {
	moved = (!m.stalled || m.paused()) && m.readInput()
	c, head := m.coming, m.ops[0]
	if !c.arrived || m.paused() || m.err != nil {
		return moved
	}
	defer m.leave(m.enter(0))
	m.coming, m.stalled, head.passed = nil, false, dataflow.MinTime
	var err error
	if c.legacy != nil {
		m.sheds, err = c.legacy.runner, c.legacy.runner.Regroup()
	} else {
		head.cfg.Runner = c.runner
		err = c.runner.Open(head.host, head.cfg.Extra)
	}
	if err == nil {
		err = head.resume()
	}
	if err != nil {
		m.fail(0, fmt.Errorf("open: %w", err))
	}
	head.aim()
	m.openAside()
	return true
}

// rowsFirst reports whether rows crowd in the first seconds behind a head start. Later they do not put off the
// shedding: a runner that has not ended it cannot move.
func (m *Machine) rowsFirst() bool {
	return m.now-m.easedAt < shedAfter && m.easedSparse() && m.crowded()
}

// shed frees memory of key groups that went, and returns when it wants to go on.
func (m *Machine) shed() (again int64) {
	if m.sheds != nil && (m.now >= m.shedAt || m.now < m.shedAt-shedMicros) {
		m.shedAt = m.now + shedMicros
		if !m.paused() && !m.rowsFirst() && m.sheds.Shed() {
			m.sheds = nil
		}
	}
	if m.sheds == nil {
		return math.MaxInt64
	}
	return m.shedAt
}
