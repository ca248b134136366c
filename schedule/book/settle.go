package book

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"

	"github.com/weirstream/weir/schedule"
)

// settle finds out what the ends of tasks mean for those behind them: which are ready, which
// are skipped and which can never begin. Tasks stand behind those that they wait for.
func (s *State) settle(r *Run, at int64) {
	def := s.Definitions[r.Definition]
	s.omitByDate(r, def, at)
	if def.SDK != nil {
		resolve(s.graph(r.Definition), r, at)
		s.finish(r, def, at)
		return
	}
	for _, d := range def.Tasks {
		t := r.Tasks[d.Name]
		if len(t.Items) > 0 && !t.Phase.Over() {
			t.gather()
		}
		if t.Phase != Waiting {
			continue
		}
		p := verdict(def, &d, r.Tasks)
		if left := leftOut(def, r, d.Name); left {
			p = Skipped
		}
		switch {
		case p == Waiting:
			continue
		case p == Ready && len(d.Map) > 0:
			if err := t.spread(&d, r.Tasks, def.Airflow); err != nil {
				t.Reason, p = err.Error(), Failed
			} else if len(t.Items) == 0 {
				t.Reason, p = "there is nothing to map over", Skipped
			}
		case p == Ready:
			t.Spare = d.Retries
		}
		t.Phase, t.Since = p, at
	}
	s.finish(r, def, at)
}

// verdict tells what a task that waits is to do, by the phases of those before it.
func verdict(def *schedule.DAG, d *schedule.Task, tasks map[string]*Task) Phase {
	if len(d.After) == 0 {
		return Ready
	}
	var all tally
	for _, name := range d.After {
		if t := tasks[name]; t.Absent {
			all.open++
		} else {
			all.count(t.Phase)
		}
	}
	// Two rules of YAML DAGs have a meaning of their own, which Airflow's rule gives if the tally is adjusted.
	switch {
	case def.AirflowTriggers:
	case d.When == schedule.OneDone:
		all.failed += all.upstreamFailed
	case d.When == schedule.AllDoneOne && (all.open+all.succeeded > 0 || all.anyFailed()):
		all.skipped = 0
	}
	return applyRule(d.When, all, tally{})
}

// leftOut tells whether a task before this one chose others to go on with.
func leftOut(def *schedule.DAG, r *Run, name string) bool {
	d := find(def, name)
	for _, before := range d.After {
		t := r.Tasks[before]
		if !t.Chose || t.Phase != Succeeded || slices.Contains(t.Follow, name) {
			continue
		}
		if behind := descendants(def, t.Follow); !behind[name] {
			return true
		}
	}
	return false
}

func find(def *schedule.DAG, name string) *schedule.Task {
	if i := slices.IndexFunc(def.Tasks, func(t schedule.Task) bool { return t.Name == name }); i >= 0 {
		return &def.Tasks[i]
	}
	return nil
}

// descendants returns all tasks behind some, and those too.
func descendants(def *schedule.DAG, of []string) map[string]bool {
	in := map[string]bool{}
	for _, name := range of {
		in[name] = true
	}
	for _, t := range def.Tasks { // those before a task stand before it
		in[t.Name] = in[t.Name] || follows(&t, in)
	}
	return in
}

// follows reports whether a task is directly downstream of one of some tasks.
func follows(t *schedule.Task, some map[string]bool) bool {
	return slices.ContainsFunc(t.After, func(upstream string) bool { return some[upstream] })
}

// spread gives a mapped task an item for each element. In Airflow, the items of a mapped task that
// returned nothing are no elements of its result.
func (t *Task) spread(d *schedule.Task, tasks map[string]*Task, airflow bool) error {
	list := d.Map
	var from string
	if json.Unmarshal(list, &from) == nil {
		list = tasks[from].output()
	}
	if string(list) == "null" {
		return fmt.Errorf("%s maps over the result of %s, which has none: it is to write {\"result\": [...]} to $WEIR_ANSWER", d.Name, from)
	}
	var elements []json.RawMessage
	if err := json.Unmarshal(list, &elements); err != nil {
		return fmt.Errorf("%s maps over the result of %s, which is no list: %.100s", d.Name, from, list)
	}
	if airflow && from != "" && len(tasks[from].Items) > 0 {
		elements = slices.DeleteFunc(elements, func(e json.RawMessage) bool { return string(e) == "null" })
	}
	if len(elements) > mostItems {
		return fmt.Errorf("%s maps over %d elements, the most are %d: let one process take several", d.Name, len(elements), mostItems)
	}
	t.Items = nil
	for _, e := range elements {
		t.Items = append(t.Items, &Task{Phase: Ready, Spare: d.Retries, Item: e, Try: t.Try, Redone: t.Redone}) // numbers of tries are never used again
	}
	return nil
}

// output returns the result of a task; that of a mapped one is a list.
func (t *Task) output() json.RawMessage {
	if t.Items == nil {
		if t.Result == nil {
			return json.RawMessage("null")
		}
		return t.Result
	}
	all := make([]json.RawMessage, len(t.Items))
	for i, x := range t.Items {
		all[i] = x.output()
	}
	b, err := json.Marshal(all)
	if err != nil {
		return json.RawMessage("null") // it was JSON when it came
	}
	return b
}

// gather makes the phase of a mapped task that of its items.
func (t *Task) gather() {
	count := map[Phase]int{}
	for _, x := range t.Items {
		count[x.Phase]++
	}
	over := count[Succeeded] + count[Skipped] + count[Failed] + count[Cancelled] + count[UpstreamFailed]
	switch {
	case over < len(t.Items) && count[Running] > 0:
		t.Phase = Running
	case count[Waiting] > 0 && over+count[Waiting] == len(t.Items):
		t.Phase = Waiting
	case over < len(t.Items):
		t.Phase = Ready
	case count[Failed] > 0:
		t.Phase, t.Reason = Failed, fmt.Sprintf("%d of %d failed", count[Failed], len(t.Items))
	case count[Cancelled] > 0:
		t.Phase = Cancelled
	case count[UpstreamFailed] > 0:
		t.Phase = UpstreamFailed
	case count[Succeeded] > 0:
		t.Phase = Succeeded
	default:
		t.Phase = Skipped
	}
}

// finish ends a run whose tasks are all over.
func (s *State) finish(r *Run, def *schedule.DAG, at int64) {
	if slices.ContainsFunc(def.Tasks, func(d schedule.Task) bool { return !r.Tasks[d.Name].Phase.Over() }) {
		s.failIfDeadlocked(r, at)
		return
	}
	phase := Succeeded
	for _, d := range def.Tasks {
		if r.Tasks[d.Name].Phase == Cancelled {
			phase = Cancelled
		}
		if phase == Succeeded && s.failsRun(def, r, d.Name) {
			phase = Failed
		}
	}
	switch {
	case r.Marked != "":
		phase = r.Marked
	case phase == Succeeded:
		s.addCallback(r, phase, "success", at)
	default:
		s.addCallback(r, phase, "task_failure", at)
	}
	s.end(r, phase, at)
}

// failsRun reports whether the end of a task makes its run fail. Airflow looks only at the tasks
// that have no downstream task. In other DAGs every task counts that could not start because of a
// failure, and every failure that no task has handled.
func (s *State) failsRun(def *schedule.DAG, r *Run, name string) bool {
	switch phase := r.Tasks[name].Phase; {
	case !isFailure(phase):
		return false
	case def.FailFast && phase == Failed && !find(def, name).Teardown: // the tasks that would decide were skipped
		return true
	case def.SDK != nil:
		g := s.graph(r.Definition)
		return slices.Contains(g.leaves, g.named[name])
	case def.Airflow:
		return !slices.ContainsFunc(def.Tasks, func(d schedule.Task) bool { return slices.Contains(d.After, name) })
	case phase == UpstreamFailed:
		return s.Upgraded()
	}
	return !handled(def, r, name)
}

func handled(def *schedule.DAG, r *Run, name string) bool {
	return slices.ContainsFunc(def.Tasks, func(d schedule.Task) bool {
		return (d.When == schedule.OneFailed || d.When == schedule.AllFailed) && slices.Contains(d.After, name) && r.Tasks[d.Name].Phase == Succeeded
	})
}

// end ends a run. Version 1 forgets the oldest runs, and later versions wait for Archived.
func (s *State) end(r *Run, phase Phase, at int64) {
	s.Ends++
	r.Phase, r.Ended, r.Order, r.Queued = phase, at, s.Ends, false
	delete(s.live, r.Key())
	if d := s.DAGs[r.DAG]; d != nil {
		d.Busy = max(d.Busy, at)
		d.countFailure(r, s.Definitions[d.Definition].MaxFailedRuns)
		if phase == Succeeded && s.Upgraded() {
			d.Succeeded = max(d.Succeeded, at)
		}
	}
	s.tell(r, at)
	s.admit(r.DAG, at)
	if !s.Upgraded() {
		s.prune(s.of[r.DAG], keptRuns)
		if len(s.Runs)-len(s.live) > keptAll {
			s.prune(s.Runs, keptAll)
		}
	}
	s.sweep()
}

// prune forgets all but the newest that are over.
func (s *State) prune(of map[string]*Run, keep int) {
	if len(of) <= keep {
		return
	}
	var over []*Run
	for _, r := range of {
		if r.Phase.Over() {
			over = append(over, r)
		}
	}
	slices.SortFunc(over, func(a, b *Run) int { return a.Order - b.Order })
	for _, r := range over[:max(0, len(over)-keep)] {
		s.forget(r)
	}
}

// tell lets people hear of the first run that failed, and of the next that succeeded.
func (s *State) tell(r *Run, at int64) {
	d, def := s.DAGs[r.DAG], s.Definitions[r.Definition]
	if d == nil || len(def.Alerts.Failure) == 0 {
		return
	}
	switch {
	case r.Phase == Failed && d.Incident == "":
		d.Incident = r.ID
		s.news(News{What: RunFailed, DAG: r.DAG, Run: r.ID, Incident: r.ID, At: at, Reason: cmp.Or(r.Reason, r.reason(def))})
	case r.Phase == Succeeded && d.Incident != "" && !s.before(r, Key(r.DAG, d.Incident)):
		s.news(News{What: RunRecovered, DAG: r.DAG, Run: r.ID, Incident: d.Incident, At: at})
		d.Incident = ""
	}
}

// before tells whether the interval of r ended before that of another run.
func (s *State) before(r *Run, other string) bool {
	o := s.Runs[other]
	return o != nil && r.End < o.End
}

func (s *State) news(n News) {
	s.Told++
	n.ID = s.Told
	s.News = append(s.News, n)
	s.News = s.News[max(0, len(s.News)-keptNews):] // nobody can be told for long
}

// reason says which task failed first, and why.
func (r *Run) reason(def *schedule.DAG) string {
	for _, d := range def.Tasks {
		if t := r.Tasks[d.Name]; t.Phase == Failed {
			return fmt.Sprintf("task %s: %s", d.Name, t.Reason)
		}
	}
	return ""
}
