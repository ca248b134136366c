package minicluster

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/jobmanager/job"
	decide "github.com/weirstream/weir/taskmanager/attempt"
)

// Who has joined whom, as internal/control/remote has it. A job manager takes a worker for
// gone that it did not hear for a lease, and a worker ends what it runs that heard none for
// one; each goes by its own clock, so a worker may still run, write and commit what the job
// manager has given to others.

// member is a worker as a job manager knows it.
type member struct {
	w    *worker
	node string // the name that it gave it
}

// alarm is something that only time brings.
type alarm struct {
	at int64
	f  func()
}

// after lets f happen in us µs.
func (s *sim) after(us int, f func()) { s.alarms = append(s.alarms, alarm{s.now + int64(us), f}) }

// ring lets happen what is due.
func (s *sim) ring() {
	for i := 0; i < len(s.alarms); {
		a := s.alarms[i]
		if a.at > s.now {
			i++
			continue
		}
		s.alarms = slices.Delete(s.alarms, i, i+1)
		s.guard(a.f)
	}
}

// lease is how long somebody is silent until somebody else has noticed.
func (s *sim) lease() int { return s.r.IntN(leaseMax) }

// leaders are the job managers that believe that they lead, the one that does first.
func (s *sim) leaders() (all []*manager) {
	if s.jm != nil {
		all = append(all, s.jm)
	}
	return append(append(all, s.former...), s.rivals...)
}

// leadersOf returns those of a worker's cluster.
func (s *sim) leadersOf(w *worker) []*manager {
	return slices.DeleteFunc(s.leaders(), func(m *manager) bool { return m.log != w.log })
}

// join brings a worker that has no job manager to one that says it leads.
func (s *sim) join(w *worker) {
	all := s.leadersOf(w)
	m := all[0]
	if s.r.IntN(4) == 0 {
		m = all[s.r.IntN(len(all))]
	}
	if m.term < w.term {
		return // it will hear that it leads no more
	}
	m.members = slices.DeleteFunc(m.members, func(x member) bool { return x.w == w })
	if w.ledger.Node == "" || w.term >= m.term { // else it goes on with what another one gave it
		w.end()
		s.starts++
		w.ledger.Node = fmt.Sprintf("%s.%d.%d", w.p.name, m.term, s.starts)
	}
	w.to, w.term, w.closed = m, m.term, false
	w.breaks++
	w.up.cut()
	w.down.cut()
	s.tracef("%s joins %s as %s", w.p.name, m.p.name, w.ledger.Node)
	for _, msg := range w.ledger.Running() {
		w.up.send(s.carry(msg))
	}
	m.members = append(m.members, member{w, w.ledger.Node})
	m.changed()
}

// left tells a worker that its connection is broken. It looks for another job manager, and
// ends what it runs if there is none for a lease.
func (w *worker) left() {
	if w.to == nil || w.p.dead {
		return
	}
	m, node := w.to, w.ledger.Node
	w.s.after(w.s.lease(), func() { m.lose(node) })
	w.to = nil
	w.breaks++
	was := w.breaks
	w.s.tracef("%s is without a job manager", w.p.name)
	rest := w.s.lease()
	switch w.until = w.s.now + leaseMax; w.s.without {
	case LeaseEnds:
		return
	case OneLease:
		rest += leaseMax
	}
	w.s.after(rest, func() {
		if w.breaks == was {
			w.end()
		}
	})
}

// acts is called when a worker is about to change the outside.
func (w *worker) acts() {
	if w.to == nil && w.s.now > w.until && w.s.without != LeaseEnds { // that one is to be found by what readers see
		w.s.violate("%s writes %d µs after its lease has run out", w.p.name, w.s.now-w.until)
	}
}

// end stops what a worker runs. It begins anew when it joins again.
func (w *worker) end() {
	for _, a := range slices.Clone(w.attempts) {
		a.close()
	}
	w.roster, w.ledger = decide.Roster{}, decide.Ledger{}
}

// cutOff lets no message come from a worker or to it for a while. Each side notices in its
// own time, or not at all.
func (s *sim) cutOff(w *worker) {
	m, was, node := w.to, w.breaks, w.ledger.Node
	w.cut = true
	s.tracef("%s is cut off", w.p.name)
	s.after(s.lease(), func() {
		if w.cut && w.breaks == was {
			w.closed = true
			m.lose(node)
		}
	})
	s.after(s.lease(), func() {
		if w.cut && w.breaks == was {
			w.left()
		}
	})
	s.after(2*s.long*s.lease(), func() {
		w.cut = false
		s.tracef("%s is reached again", w.p.name)
		if w.closed && w.breaks == was {
			w.left()
		}
	})
}

// pause lets a worker do nothing for a while, as a machine that swaps or is moved. When it
// wakes up it goes on where it was, whatever has happened, until it looks at its clock.
func (s *sim) pause(w *worker) {
	m, was, node := w.to, w.breaks, w.ledger.Node
	w.asleep = true
	s.tracef("%s sleeps", w.p.name)
	s.after(s.lease(), func() {
		if w.asleep && w.breaks == was {
			w.closed = true
			m.lose(node)
		}
	})
	s.after(3*s.lease(), func() {
		w.asleep = false
		if w.closed {
			w.down.cut() // the deadline for reading has passed too
		}
		s.tracef("%s wakes up", w.p.name)
		if w.closed && w.breaks == was {
			s.after(s.r.IntN(400), func() {
				if w.breaks == was {
					w.left()
				}
			})
		}
	})
}

// delicate is how many times as much harm it does that a worker sleeps now: most when its
// attempts are about to start.
func (w *worker) delicate() int {
	if w.s.drowsy && slices.ContainsFunc(w.attempts, (*attempt).fences) {
		return never
	}
	if slices.ContainsFunc(w.attempts, func(a *attempt) bool { return !a.started }) {
		return 8
	}
	return 1
}

// fences tells that a sink of a is about to fence what came before it.
func (a *attempt) fences() bool {
	return slices.ContainsFunc(a.nodes, func(n *node) bool { return n.topic != nil && n.starting && !n.started })
}

// owes is how many times as much harm it does that a worker is cut off now: most when output
// waits for its commit.
func (w *worker) owes() int {
	for _, a := range w.attempts {
		if slices.ContainsFunc(a.commits, func(c *commits) bool { return len(c.queue) > 0 }) {
			return w.s.long
		}
	}
	return 1
}

// lose takes a worker for gone.
func (m *manager) lose(node string) {
	i := slices.IndexFunc(m.members, func(x member) bool { return x.node == node })
	if i < 0 || m.p.dead || m.s.without == LostGoes {
		return
	}
	m.s.tracef("%s is lost to %s", node, m.p.name)
	if w := m.members[i].w; !w.p.dead && len(w.attempts) > 0 {
		m.s.stats.Zombies++
		m.s.zombieAt = m.s.now
	}
	m.members = slices.Delete(m.members, i, i+1)
	m.changed()
}

func (m *manager) changed() {
	m.inbox = append(m.inbox, job.Nodes{Nodes: m.nodes()})
}

func (m *manager) nodes() (all []job.Node) {
	for _, x := range m.members {
		all = append(all, job.Node{Name: x.node, Slots: x.w.slots})
	}
	return all
}

// depose elects another job manager beside one that lives and does not know it.
func (s *sim) depose() {
	m := s.jm
	s.stats.Deposed++
	s.tracef("%s leads no more", m.p.name)
	s.jm, s.jmAt = nil, s.now+int64(s.lease())
	s.former = append(s.former, m)
	s.after(2*s.lease(), func() {
		if !m.p.dead {
			s.died(m.p)
		}
	})
}
