package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A Ledger stands between a node and its job managers. It lets only the newest of them
// speak, and knows what runs here, so that the next one can take that over. The zero value
// knows nothing.
type Ledger struct {
	Node string // whose it is

	term   dataflow.Term
	live   []entry
	newest map[dataflow.JobID]dataflow.Attempt
}

type entry struct {
	control.Running
	failed *control.Failed // nil: it has not
}

// Down takes a message of a job manager. It returns what the node is to hear, nil where a
// newer one has spoken.
func (l *Ledger) Down(m control.Message) control.Message {
	to := m.Target()
	if to.Term < l.term && to.Term != 0 {
		return nil
	}
	l.term = max(l.term, to.Term)
	m = control.Readdress(m, func(t *control.To) { t.Term = 0 })
	switch m := m.(type) {
	case control.Deploy:
		if l.newest == nil {
			l.newest = map[dataflow.JobID]dataflow.Attempt{}
		}
		switch e := l.find(m.To); {
		case e != nil && m.Confirms:
			e.Restored = m.Restored
		case m.Number() <= l.newest[m.Job]: // it is doubled, or late and never begins
		case e != nil: // it takes subtasks over
			l.newest[m.Job], e.Subtasks = m.Number(), m.Subtasks
			if e.failed != nil && e.failed.Gone {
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

// Up takes a message of the node and returns what the job manager is to hear.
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
		if e != nil && e.failed == nil && len(m.Region) == 0 { // that of a region may be mended, and is repeated until then
			e.failed = &m
		}
	}
	return m
}

// Running returns what a job manager must hear that did not deploy what runs here. What
// has failed meanwhile is said again: nobody may have heard it.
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
