package book

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/schedule"
)

// clear returns the tasks that are to run again, with those that a newer definition adds.
func (s *State) clear(c *Clear, at int64) ([]string, error) {
	r, err := s.toChange(c.Run, c.Restore)
	if err != nil {
		return nil, err
	}
	now := r.Definition
	if d := s.DAGs[r.DAG]; d != nil && r.Phase.Over() {
		now = d.Definition
	}
	def := s.Definitions[now]
	if err := r.checkNames(def, c.Tasks); err != nil {
		return nil, err
	}
	behind, tasks := descendants(def, c.Tasks), r.tasksUnder(def)
	if def.SDK != nil {
		s.graph(now).addSetups(behind)
	}
	if c.Reset {
		if !r.Phase.Over() {
			s.abort(r, "its run was reset", Failed, at, func(*schedule.Task) bool { return true })
		}
		for name := range tasks {
			behind[name] = true
		}
	}
	for name, t := range tasks {
		if behind[name] && (t.Phase == Running || slices.ContainsFunc(t.Items, func(x *Task) bool { return x.Phase == Running })) {
			return nil, refuse("task %s of %s runs: wait until it has ended, or cancel the run", name, c.Run)
		}
	}
	var again []string
	for _, d := range def.Tasks {
		if t := tasks[d.Name]; behind[d.Name] {
			tasks[d.Name] = t.cleared(t.Phase == Succeeded || c.Rerun ||
				c.Renew && s.Upgraded() && c.outdated(&d, behind, now != r.Definition))
		}
		if behind[d.Name] || r.Tasks[d.Name] == nil {
			again = append(again, d.Name)
		}
	}
	r.Definition, r.Tasks = now, tasks
	s.reopen(r)
	s.admit(r.DAG, at)
	s.settle(r, at)
	return again, nil
}

// checkNames refuses names that are not those of tasks in a definition for r.
func (r *Run) checkNames(def *schedule.DAG, names []string) error {
	for _, name := range names {
		if find(def, name) == nil {
			return refuse("run %s has no task %q: there are %s", r.Key(), name, strings.Join(slices.Sorted(maps.Keys(r.Tasks)), ", "))
		}
	}
	return nil
}

// tasksUnder returns the tasks that r would have with a definition. The new ones are waiting.
func (r *Run) tasksUnder(def *schedule.DAG) map[string]*Task {
	tasks := map[string]*Task{}
	for _, d := range def.Tasks {
		tasks[d.Name] = cmp.Or(r.Tasks[d.Name], &Task{Phase: Waiting})
	}
	return tasks
}

// cleared returns t as it waits to run again. With renew, it has a new idempotency key.
func (t *Task) cleared(renew bool) *Task {
	next := &Task{Phase: Waiting, Try: t.Try, Tries: t.Tries, Redone: t.Redone}
	for _, x := range t.Instances() {
		next.Try = max(next.Try, x.Try)
		if x.Next != nil || x.Reschedules > 0 && x.Again > 0 { // its try may not be counted yet, and has used keys and logs
			next.Try = max(next.Try, x.Try+1)
		}
	}
	if renew {
		next.Redone++
	}
	return next
}

// reopen makes a run active that a user has changed. It may have ended, or come from the archive.
func (s *State) reopen(r *Run) {
	r.Queued = r.Queued || s.Upgraded() && r.Phase.Over()
	if r.Phase.Over() {
		r.Admitted = 0
	}
	r.Marked, r.Reason = "", ""
	r.Phase, r.Ended, r.Late = Running, 0, true // the user needs no alert that it is late
	s.add(r)
}

// outdated reports whether a cleared task must repeat the writes that it committed before it failed.
// That is so if an upstream task runs again. After an edit, an SQL task finds out by itself which
// statements are outdated.
func (c *Clear) outdated(t *schedule.Task, cleared map[string]bool, redefined bool) bool {
	return follows(t, cleared) || redefined && slices.Contains(c.Repeatable, t.Name)
}
