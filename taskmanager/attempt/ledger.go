package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file has the Ledger, which lets a node's attempts survive a change of the leading job manager. Every message
// between the node and the job managers passes through it. It has two jobs:
//   - Fencing: once it has seen a message of a Raft term, it drops the messages of older terms, so a deposed leader
//     cannot control the node. Flink uses the JobMasterId in the same way.
//   - Reconciliation: it tracks which attempts run here and whether they have failed, so that a new leader can adopt
//     them without a restart.

// A Ledger records the control traffic of one node. The zero value is an empty Ledger.
type Ledger struct {
	Node string // the name of this node

	term   dataflow.Term // the highest seen
	live   []entry
	newest map[dataflow.JobID]dataflow.Attempt // the highest Deploy.Number of each job
}

type entry struct {
	control.Running
	failed *control.Failed // the first failure of the whole attempt, if any
}

// Down takes a message of a job manager. It returns the message to deliver, or nil if it is from an outdated term. A
// message without a term is never dropped.
func (l *Ledger) Down(m control.Message) control.Message {
	to := m.Target()
	if to.Term < l.term && to.Term != 0 {
		return nil
	}
	l.term = max(l.term, to.Term)
	// The term is removed, because attempts are looked up by their To and outlive a term.
	m = control.Readdress(m, func(t *control.To) { t.Term = 0 })
	switch m := m.(type) {
	case control.Deploy:
		if l.newest == nil {
			l.newest = map[dataflow.JobID]dataflow.Attempt{}
		}
		switch e := l.find(m.To); {
		case e != nil && m.Confirms:
			e.Restored = m.Restored
		case m.Number() <= l.newest[m.Job]: // a duplicate, or so late that it never starts
		case e != nil: // a running attempt takes over subtasks of a lost worker
			l.newest[m.Job], e.Subtasks = m.Number(), m.Subtasks
			if e.failed != nil && e.failed.Gone { // that repairs the loss of its own worker process
				e.failed = nil
			}
		default:
			l.newest[m.Job] = m.Number()
			l.live = append(l.live, entry{Running: control.Running{To: m.To, Subtasks: m.Subtasks, Restored: m.Restored, Regions: m.Regions}})
		}
	case control.Start, control.Trigger:
		e := l.find(m.Target())
		if e != nil {
			e.Started = true
		}
	}
	return m
}

// Up takes a message of the node and returns it with the node's name, to be sent to the job manager.
func (l *Ledger) Up(m control.Message) control.Message {
	m = control.Readdress(m, func(t *control.To) { t.Node, t.Term = l.Node, 0 })
	switch m := m.(type) {
	case control.Ready:
		e := l.find(m.To)
		if e != nil {
			e.Regions = m.Regions
		}
	case control.Stopped:
		l.live = slices.DeleteFunc(l.live, func(e entry) bool { return e.To == m.To })
	case control.Failed:
		e := l.find(m.To)
		// A region's failure is not recorded. Region failover may cure it, and the attempt repeats it until then.
		if e != nil && e.failed == nil && len(m.Region) == 0 {
			e.failed = &m
		}
	}
	return m
}

// Running returns the messages that tell a new job manager what runs here. They include earlier failures, which may
// have happened while there was no leader.
func (l *Ledger) Running() (out []control.Message) {
	for _, e := range l.live {
		out = append(out, e.Running)
		if e.failed != nil {
			out = append(out, *e.failed)
		}
	}
	return out
}

func (l *Ledger) find(to control.To) *entry {
	i := slices.IndexFunc(l.live, func(e entry) bool { return e.To == to })
	if i >= 0 {
		return &l.live[i]
	}
	return nil
}
