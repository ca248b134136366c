package book

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/schedule"
)

// Mark sets the state of tasks by hand, as Airflow does. Marking tasks as succeeded clears their downstream tasks
// that have failed. The run keeps its definition, unless it had ended and tasks are now to run.
type Mark struct {
	Run     string   `json:"run"`
	Tasks   []string `json:"tasks,omitempty"` // none: the whole run
	Phase   Phase    `json:"phase"`           // Succeeded or Failed
	By      string   `json:"by,omitempty"`
	Restore *Restore `json:"restore,omitempty"` // for a run that is archived
}

// A Stopping is the process or the job of a try that a Mark has ended. It stays in the state until a leader has stopped
// it, and says so with the command Stopped.
type Stopping struct {
	Of
	Again int    `json:"again,omitempty"`
	Node  string `json:"node,omitempty"` // "": it is a job
}

// IsStopping reports whether an earlier try of a task is still to be stopped.
func (s *State) IsStopping(r *Run, task string) bool {
	return slices.ContainsFunc(s.Stopping, func(x Stopping) bool { return x.Task == task && x.Run == r.Key() })
}

// mark returns the tasks whose state has changed, or that are to run again.
func (s *State) mark(c *Mark, at int64) ([]string, error) {
	r, err := s.toChange(c.Run, c.Restore)
	if err != nil {
		return nil, err
	}
	def := s.Definitions[r.Definition]
	if def == nil { // the run is archived
		def = c.Restore.Definition
	}
	if err := r.checkNames(def, c.Tasks); err != nil {
		return nil, err
	}
	before := map[string]Phase{}
	for name, t := range r.Tasks {
		before[name] = t.Phase
	}
	m, whole := marking{Mark: c, s: s, run: r, def: def, at: at}, len(c.Tasks) == 0
	if whole {
		m.markAll()
	} else {
		m.markNamed()
	}
	tearsDown := whole && slices.ContainsFunc(def.Tasks, func(d schedule.Task) bool { return m.spares(&d) })
	if !m.changed && (!whole || r.Phase == c.Phase) {
		return nil, nil
	}
	s.Definitions[r.Definition] = def
	switch {
	case tearsDown:
		r.Marked = c.Phase
		s.settle(r, at)
	case whole:
		r.Reason = ""
		s.add(r)
		s.end(r, c.Phase, at)
	case r.Phase.Over():
		s.resume(r, at)
	default:
		r.Marked = ""
		s.settle(r, at)
	}
	var changed []string
	for _, d := range cmp.Or(s.Definitions[r.Definition], def).Tasks {
		if r.Tasks[d.Name].Phase != before[d.Name] {
			changed = append(changed, d.Name)
		}
	}
	return changed, nil
}

// resume settles a run that had ended. Tasks that are to run get the newest definition, as after a Clear.
func (s *State) resume(r *Run, at int64) {
	s.reopen(r)
	s.settle(r, at)
	if now := s.DAGs[r.DAG].Definition; !r.Phase.Over() && now != r.Definition {
		r.Definition, r.Tasks = now, r.tasksUnder(s.Definitions[now])
		for name, t := range r.Tasks {
			// Instances that have ended keep their state, as long as the task is still mapped.
			keep := len(t.Items) > 0 && s.Definitions[now].SDK != nil && s.graph(now).named[name].length != nil
			if !t.Phase.Over() && !keep {
				r.Tasks[name] = t.cleared(false)
			}
		}
		s.settle(r, at)
		s.sweep()
	}
	s.admit(r.DAG, at)
}

// A marking applies a Mark to the tasks of its run.
type marking struct {
	*Mark
	s       *State
	run     *Run
	def     *schedule.DAG
	at      int64
	changed bool
	why     string // the reason, if it is not that a user asked
}

// spares reports whether a task is a teardown that still runs although its whole run is marked.
func (m *marking) spares(d *schedule.Task) bool {
	return d.Teardown && !m.run.Phase.Over() && !m.run.Tasks[d.Name].Phase.Over()
}

func (m *marking) markNamed() {
	behind, cleared := descendants(m.def, m.Tasks), map[string]bool{}
	for _, d := range m.def.Tasks {
		switch t := m.run.Tasks[d.Name]; {
		case slices.Contains(m.Tasks, d.Name):
			m.set(&d, func(*Task) Phase { return m.Phase })
		case m.Phase == Succeeded && behind[d.Name] && m.def.SDK != nil && len(t.Items) > 0:
			for i, item := range t.Items {
				if item.Phase == Failed || item.Phase == UpstreamFailed {
					t.Items[i], t.Phase, t.Reason = item.cleared(follows(&d, cleared)), Waiting, ""
					cleared[d.Name], m.changed = true, true
				}
			}
		case m.Phase == Succeeded && behind[d.Name] && (t.Phase == Failed || t.Phase == UpstreamFailed):
			m.run.Tasks[d.Name] = t.cleared(follows(&d, cleared))
			cleared[d.Name], m.changed = true, true
		}
	}
}

// markAll marks a whole run. If that is to fail, the tasks that have started fail and those that have not are skipped.
func (m *marking) markAll() {
	for _, d := range m.def.Tasks {
		if m.spares(&d) {
			continue
		}
		m.set(&d, func(t *Task) Phase {
			switch {
			case m.Phase == Succeeded:
				return Succeeded
			case t.Phase.Over():
				return t.Phase
			case t.Phase == Running || t.Phase == Retrying || slices.ContainsFunc(t.Items, func(x *Task) bool { return x.Phase == Failed }):
				return Failed
			}
			return Skipped
		})
	}
}

// set ends a task and each of its items in the phase that a function chooses.
func (m *marking) set(d *schedule.Task, phaseOf func(*Task) Phase) {
	t, of := m.run.Tasks[d.Name], m.run.Of(d.Name)
	differs := func(x *Task) bool { return phaseOf(x) != x.Phase }
	if !differs(t) && (m.def.SDK == nil || !slices.ContainsFunc(t.Items, differs)) {
		return
	}
	if t.Phase == Succeeded { // clearing it later must still repeat its writes
		t.Redone++
	}
	if len(t.Items) == 0 {
		m.stop(d, of, t)
	}
	for i, item := range t.Items {
		if phase := phaseOf(item); phase != item.Phase {
			of.Item = i + 1
			m.stop(d, of, item)
			m.end(item, phase)
		}
	}
	m.end(t, phaseOf(t))
}

// stop ends the try of a task or an item that is under way, if there is one.
func (m *marking) stop(d *schedule.Task, of Of, t *Task) {
	switch {
	case t.Phase == Retrying && t.Again > 0: // between two processes of a try, whose number is not counted yet
		t.Try++
	case t.Phase != Running:
		return
	case d.Process != nil || d.Job != nil:
		of.Try = t.Try
		m.s.Stopping = append(m.s.Stopping, Stopping{Of: of, Again: t.Again, Node: t.Node})
	}
	failure := ""
	if m.Phase == Failed {
		failure = m.reason()
	}
	t.endTry(m.at, failure)
}

func (m *marking) end(t *Task, phase Phase) {
	t.Phase, t.Since, t.Reason, t.Due, t.Again = phase, m.at, m.reason(), 0, 0
	t.Next, t.Absent = nil, false
	m.changed = true
}

func (m *marking) reason() string {
	if m.why != "" {
		return m.why
	}
	reason := "marked as " + string(m.Phase)
	if len(m.Tasks) == 0 {
		reason = "its run was " + reason
	}
	if m.By != "" {
		reason += " by " + m.By
	}
	return reason
}
