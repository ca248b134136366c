package main

import (
	"cmp"
	"encoding/json"
	"errors"
	"fmt"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/rest"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	dags "github.com/weirstream/weir/schedule/runner"
)

// dagAPI answers for schedules.
type dagAPI struct{ c *node.Cluster }

// maxDAGBytes is the largest body that it takes.
const maxDAGBytes = 64 << 20

func (a dagAPI) routes(mux *rest.Mux) {
	route := func(pattern string, needs token.Role, f func(*http.Request) (any, error)) {
		mux.RouteUpTo(pattern, needs, maxDAGBytes, dagAnswer(f))
	}
	route("GET /dags", token.Viewer, a.list)
	route("POST /dags", token.Submitter, a.submit)
	route("GET /dags/{dag}", token.Viewer, a.show)
	route("PATCH /dags/{dag}", token.Operator, a.pause)
	route("DELETE /dags/{dag}", token.Submitter, a.remove)
	route("GET /dags/{dag}/runs", token.Viewer, a.runs)
	route("POST /dags/{dag}/runs", token.Operator, a.run)
	route("GET /dags/{dag}/runs/{run}", token.Viewer, a.oneRun)
	route("POST /dags/{dag}/runs/{run}/clear", token.Operator, a.clear)
	route("POST /dags/{dag}/runs/{run}/cancel", token.Operator, a.cancel)
	mux.Route("GET /dags/{dag}/runs/{run}/tasks/{task}/log", token.Viewer, a.log)
	route("PUT /dags/{dag}/backfill", token.Operator, a.backfill)
	route("DELETE /dags/{dag}/backfill", token.Operator, a.noBackfill)
	route("GET /pools", token.Viewer, a.pools)
	route("PUT /pools/{pool}", token.Operator, a.pool)
}

// dagAnswer answers with what f returns, or refuses with its error.
func dagAnswer(f func(*http.Request) (any, error)) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		v, err := f(r)
		if err != nil {
			code := http.StatusBadRequest
			if errors.As(err, new(noSuch)) {
				code = http.StatusNotFound
			} else if errors.As(err, new(historyError)) {
				code = http.StatusInternalServerError
			}
			rest.Refuse(w, code, err)
			return
		}
		w.Header().Set("Content-Type", "application/json")
		json.NewEncoder(w).Encode(v)
	}
}

// noSuch is the error for what is not there.
type noSuch struct{ error }

// dagView is a DAG as REST tells it.
type dagView struct {
	Name     string            `json:"dag"`
	Text     string            `json:"description,omitempty"`
	Schedule string            `json:"schedule"`
	Next     time.Time         `json:"next,omitzero"`
	Paused   bool              `json:"paused,omitempty"`
	By       string            `json:"submitted_by,omitempty"`
	At       time.Time         `json:"submitted"`
	Backfill *book.Backfill    `json:"backfill,omitempty"`
	Runs     []runView         `json:"runs,omitempty"`       // the newest
	Grid     []gridRun         `json:"grid,omitempty"`       // in place of Runs, if asked for
	Tasks    []taskShape       `json:"tasks,omitempty"`      // as the next run has them
	Params   map[string]string `json:"parameters,omitempty"` // likewise
}

type taskShape struct {
	Name  string   `json:"task"`
	After []string `json:"after,omitempty"`
	Does  string   `json:"does"`
}

// runView is a run as REST tells it.
type runView struct {
	DAG    string     `json:"dag"`
	ID     string     `json:"run"`
	Kind   book.Kind  `json:"kind"`
	Phase  book.Phase `json:"phase"`
	Day    string     `json:"day"`
	Start  time.Time  `json:"interval_start"`
	End    time.Time  `json:"interval_end"`
	Began  time.Time  `json:"began"`
	Ended  time.Time  `json:"ended,omitzero"`
	Queued bool       `json:"queued,omitempty"` // it waits for max_active_runs
	Tasks  []taskView `json:"tasks"`
}

type taskView struct {
	Name   string          `json:"task"`
	After  []string        `json:"after,omitempty"`
	Item   int             `json:"item,omitempty"`
	Phase  book.Phase      `json:"phase"`
	Try    int             `json:"try,omitempty"`
	Node   string          `json:"node,omitempty"`
	Since  time.Time       `json:"since,omitzero"`
	Due    time.Time       `json:"due,omitzero"`
	Reason string          `json:"reason,omitempty"`
	Result json.RawMessage `json:"result,omitempty"`
	Tries  []book.Try      `json:"tries,omitempty"`

	mark string // of its job, if it is one
}

// label names a task, and the element that it is for.
func (t *taskView) label() string {
	if t.Item > 0 {
		return fmt.Sprintf("%s %d", t.Name, t.Item)
	}
	return t.Name
}

func at(micros int64) time.Time {
	if micros == 0 {
		return time.Time{}
	}
	return time.UnixMicro(micros).UTC()
}

// look finds a DAG and shows it.
func (a dagAPI) look(name string, f func(*book.State, *book.DAG) error) (err error) {
	a.c.Book().Look(func(s *book.State) {
		d := s.DAGs[name]
		if d == nil {
			err = noSuch{fmt.Errorf("there is no DAG %q: weir dag list shows all DAGs", name)}
			return
		}
		err = f(s, d)
	})
	return err
}

func says(s *schedule.Schedule) string {
	switch {
	case s.When != "" && s.Zone != "":
		return s.When + " " + s.Zone
	case s.When != "":
		return s.When
	case s.After != nil:
		return "after " + cmp.Or(s.After.Table, s.After.File, s.After.DAG)
	}
	return "when asked"
}

func viewDAG(s *book.State, name string, d *book.DAG) dagView {
	def := s.Definitions[d.Definition]
	v := dagView{Name: name, Text: def.Description, Schedule: says(&def.Schedule), Next: at(d.Next), Paused: d.Paused, By: d.By, At: at(d.Submitted)}
	if d.Backfill != nil {
		fill := *d.Backfill // the state goes on changing its own
		v.Backfill = &fill
	}
	return v
}

func (a dagAPI) viewRun(s *book.State, r *book.Run) runView {
	values := dags.Values(s, r)
	v := runView{DAG: r.DAG, ID: r.ID, Kind: r.Kind, Phase: r.Phase, Day: values.Day(), Start: values.Start, End: values.End, Began: at(r.Began), Ended: at(r.Ended), Queued: r.Queued}
	for _, d := range s.Definitions[r.Definition].Tasks {
		t := r.Tasks[d.Name]
		v.Tasks = append(v.Tasks, viewTask(d.Name, 0, t))
		if t.Phase == book.Ready {
			v.Tasks[len(v.Tasks)-1].Reason = a.c.Schedules().Waits(s, r, &d)
		}
		v.Tasks[len(v.Tasks)-1].After = d.After
		for i, x := range t.Items {
			v.Tasks = append(v.Tasks, viewTask(d.Name, i+1, x))
		}
		if t.Phase == book.Running && d.Job != nil {
			of := r.Of(d.Name)
			of.Try = t.Try
			v.Tasks[len(v.Tasks)-1].mark = dags.Key(of, t.Again)
		}
	}
	return v
}

// held says of tasks whose jobs begin again and again why that is.
func (a dagAPI) held(runs ...runView) {
	for _, r := range runs {
		for i := range r.Tasks {
			t := &r.Tasks[i]
			if t.mark == "" {
				continue
			}
			for _, j := range a.c.Jobs.Jobs() {
				if j.Mark == t.mark && j.Phase == fsm.Restarting {
					t.Reason = "its job restarts: " + j.Reason
				}
			}
		}
	}
}

// tryOf returns the last try of a task: one that asked for another process goes on.
func tryOf(t *book.Task) int {
	if t.Phase == book.Retrying && t.Again > 0 {
		return t.Try + 1
	}
	return t.Try
}

func viewTask(name string, item int, t *book.Task) taskView {
	return taskView{Name: name, Item: item, Phase: t.Phase, Try: tryOf(t), Node: t.Node, Since: at(t.Since), Due: at(t.Due), Reason: t.Reason, Result: t.Result, Tries: slices.Clone(t.Tries)}
}

func (a dagAPI) list(r *http.Request) (any, error) {
	grid, err := gridRuns(r)
	if err != nil {
		return nil, err
	}
	all := []dagView{}
	var archived []int // of all, those whose grid may reach into the history
	a.c.Book().Look(func(s *book.State) {
		for i, name := range s.Names() {
			v, runs := viewDAG(s, name, s.DAGs[name]), s.Of(name)
			for _, run := range runs[:min(len(runs), grid)] {
				v.Grid = append(v.Grid, viewGrid(s, run))
			}
			if grid == 0 && len(runs) > 0 {
				v.Runs = []runView{a.viewRun(s, runs[0])}
			}
			if grid > 0 && s.DAGs[name].Archived && len(s.DAGs)*grid <= mostGrids {
				archived = append(archived, i)
			}
			all = append(all, v)
		}
	})
	for _, i := range archived {
		all[i].Grid, _, err = viewRuns(r.Context(), runHistory(a), all[i].Name, "", grid, viewGrid)
		if err != nil && !errors.As(err, new(noSuch)) {
			return nil, err
		}
	}
	return map[string]any{"dags": all}, nil
}

func (a dagAPI) show(r *http.Request) (any, error) {
	var v dagView
	name := r.PathValue("dag")
	grid, err := gridRuns(r)
	if err != nil {
		return nil, err
	}
	err = a.look(name, func(s *book.State, d *book.DAG) error {
		v = viewDAG(s, name, d)
		for _, t := range s.Definitions[d.Definition].Tasks {
			v.Tasks = append(v.Tasks, taskShape{t.Name, t.After, t.Does()})
		}
		v.Params = s.Definitions[d.Definition].Parameters
		return nil
	})
	switch {
	case err != nil:
	case grid > 0:
		v.Grid, _, err = viewRuns(r.Context(), runHistory(a), name, "", grid, viewGrid)
	default:
		v.Runs, _, err = viewRuns(r.Context(), runHistory(a), name, "", 20, a.viewRun)
	}
	return v, err
}

func (a dagAPI) do(c book.Command) (any, error) {
	answer, err := a.c.Schedules().Do(c)
	if err != nil {
		return nil, err
	}
	if run, ok := answer.(string); ok {
		return map[string]string{"run": run}, nil
	}
	return struct{}{}, nil
}

func decode(r *http.Request, v any) error {
	d := json.NewDecoder(r.Body)
	d.DisallowUnknownFields()
	if err := d.Decode(v); err != nil {
		return fmt.Errorf("the request cannot be read: %w", err)
	}
	if d.More() {
		return errors.New("the request goes on after its JSON object: send one object")
	}
	return nil
}

func (a dagAPI) submit(r *http.Request) (any, error) {
	var d schedule.DAG
	if err := decode(r, &d); err != nil {
		return nil, err
	}
	rest.Note(r, "name", d.Name)
	return struct{}{}, a.c.SubmitDAG(r.Context(), d, rest.Who(r))
}

func (a dagAPI) pause(r *http.Request) (any, error) {
	var q struct {
		Paused bool `json:"paused"`
	}
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	p := &book.Pause{DAG: r.PathValue("dag"), Paused: q.Paused}
	err := a.look(p.DAG, func(s *book.State, d *book.DAG) error {
		def := s.Definitions[d.Definition]
		times, err := def.Schedule.Times()
		if p.Next = d.Next; !q.Paused && !def.Schedule.Catchup && d.Paused {
			p.Next = 0 // what was due meanwhile was not wanted
			if next := times.Next(time.Now()); !next.IsZero() {
				p.Next = next.UnixMicro()
			}
		}
		return err
	})
	if err != nil {
		return nil, err
	}
	return a.do(book.Command{Pause: p})
}

func (a dagAPI) remove(r *http.Request) (any, error) {
	return a.do(book.Command{Remove: &book.Remove{DAG: r.PathValue("dag")}})
}

func (a dagAPI) runs(r *http.Request) (any, error) {
	limit, err := queryNumber(r, "limit")
	if err != nil {
		return nil, err
	}
	var page runPage
	page.Runs, page.Next, err = viewRuns(r.Context(), runHistory(a), r.PathValue("dag"), r.URL.Query().Get("before"), min(cmp.Or(limit, mostListed), mostListed), a.viewRun)
	a.held(page.Runs...)
	return page, err
}

// runPage is a part of the runs of a DAG, the newest first.
type runPage struct {
	Runs []runView `json:"runs"`
	Next string    `json:"next,omitempty"` // what ?before takes to list the older ones
}

// newRun asks for a run.
type newRun struct {
	Day        string            `json:"day,omitempty"` // whose interval it has; today
	Parameters map[string]string `json:"parameters,omitempty"`
}

func (a dagAPI) run(r *http.Request) (any, error) {
	var q newRun
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	b, err := a.begin(r.PathValue("dag"), q)
	if err != nil {
		return nil, err
	}
	return a.do(book.Command{Begin: b})
}

// begin returns what begins a run that somebody asks for.
func (a dagAPI) begin(dag string, q newRun) (*book.Begin, error) {
	b := &book.Begin{DAG: dag, Kind: book.Manual, Parameters: q.Parameters}
	return b, a.look(dag, func(s *book.State, d *book.DAG) error {
		def := s.Definitions[d.Definition]
		for name, text := range q.Parameters {
			if strings.HasPrefix(text, "secret:") || strings.HasPrefix(text, "env:") {
				return fmt.Errorf("parameter %s: a run names no secrets: the DAG does", name)
			}
			if _, ok := def.Parameters[name]; !ok {
				return fmt.Errorf("%s has no parameter %q: give it a default, parameters: {%s: ...}", dag, name, name)
			}
		}
		times, err := def.Schedule.Times()
		if err != nil {
			return err
		}
		start, end := time.Now(), time.Now()
		if q.Day != "" {
			if start, end, err = times.OfDay(q.Day); err != nil {
				return err
			}
		}
		b.Start, b.End = start.UnixMicro(), end.UnixMicro()
		return nil
	})
}

// find shows the run that a request names: by its ID, by its day, or the last.
func (a dagAPI) find(r *http.Request, f func(*book.State, *book.Run) error) error {
	return runHistory(a).find(r, func(s *book.State, run *book.Run, _ *book.Restore) error { return f(s, run) })
}

func (a dagAPI) oneRun(r *http.Request) (_ any, err error) {
	var run runView
	err = a.find(r, func(s *book.State, of *book.Run) error {
		run = a.viewRun(s, of)
		return nil
	})
	a.held(run)
	return run, err
}

func (a dagAPI) clear(r *http.Request) (any, error) {
	var q struct {
		Tasks []string `json:"tasks"`
	}
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	c := book.Clear{Tasks: q.Tasks}
	err := runHistory(a).find(r, func(_ *book.State, run *book.Run, restore *book.Restore) error {
		c.Run, c.Restore = run.Key(), restore
		if len(c.Tasks) == 0 { // those that went wrong
			for name, t := range run.Tasks {
				if t.Phase == book.Failed || t.Phase == book.Cancelled {
					c.Tasks = append(c.Tasks, name)
				}
			}
			slices.Sort(c.Tasks)
		}
		if len(c.Tasks) == 0 {
			return fmt.Errorf("nothing failed in run %s: name the tasks to run again", run.ID)
		}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return struct{}{}, a.c.ClearRun(r.Context(), r.PathValue("dag"), c)
}

func (a dagAPI) cancel(r *http.Request) (any, error) {
	var key string
	if err := a.find(r, func(_ *book.State, run *book.Run) error {
		if run.Phase.Over() {
			return fmt.Errorf("run %s of %s is over: %s", run.ID, run.DAG, run.Phase)
		}
		key = run.Key()
		return nil
	}); err != nil {
		return nil, err
	}
	return a.do(book.Command{Cancel: &book.Cancel{Run: key}})
}

// log answers with what a try of a task printed. The header Weir-After is what ?after takes to
// go on there, Weir-Over says that no more comes.
func (a dagAPI) log(w http.ResponseWriter, r *http.Request) {
	of, over, err := a.logged(r)
	if err != nil {
		dagAnswer(func(*http.Request) (any, error) { return nil, err })(w, r)
		return
	}
	var text strings.Builder
	after, err := a.c.TaskLog(r.Context(), dags.LogFolder(of), r.URL.Query().Get("after"), &text)
	if err != nil {
		rest.Refuse(w, http.StatusInternalServerError, err)
		return
	}
	w.Header().Set("Content-Type", "text/plain; charset=utf-8")
	w.Header().Set("Weir-After", after)
	w.Header().Set("Weir-Over", strconv.FormatBool(over))
	fmt.Fprint(w, text.String())
}

// logged returns the try whose log a request asks for, and whether that has ended.
func (a dagAPI) logged(r *http.Request) (of book.Of, over bool, err error) {
	item, wrongItem := queryNumber(r, "item")
	try, wrongTry := queryNumber(r, "try")
	if err := errors.Join(wrongItem, wrongTry); err != nil {
		return of, false, err
	}
	err = a.find(r, func(_ *book.State, run *book.Run) error {
		of = run.Of(r.PathValue("task"))
		t := run.Tasks[of.Task]
		switch {
		case t == nil:
			return noSuch{fmt.Errorf("run %s has no task %s", run.ID, of.Task)}
		case item > 0 && item <= len(t.Items):
			t = t.Items[item-1]
		case len(t.Items) > 0:
			return fmt.Errorf("%s ran for %d elements: say which with --item", of.Task, len(t.Items))
		case item > 0 && t.Phase.Over():
			return noSuch{fmt.Errorf("%s did not run for an element %d: leave out --item", of.Task, item)}
		}
		if t.Phase.Over() && try > t.Try {
			return noSuch{fmt.Errorf("%s has no try %d: it was tried %d times", of.Task, try, t.Try)}
		}
		of.Item, of.Try = item, cmp.Or(try, tryOf(t))
		over = t.Phase.Over() || of.Try < t.Try
		return nil
	})
	return of, over, err
}

func (a dagAPI) pools(*http.Request) (any, error) {
	out := map[string]int{}
	a.c.Book().Look(func(s *book.State) {
		for name, places := range s.Pools {
			out[name] = places
		}
	})
	return map[string]any{"pools": out}, nil
}

func (a dagAPI) pool(r *http.Request) (any, error) {
	var q struct {
		Places int `json:"places"`
	}
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	if q.Places < 0 {
		return nil, fmt.Errorf("a pool cannot have %d slots: 0 removes the limit", q.Places)
	}
	return a.do(book.Command{Pool: &book.Pool{Name: r.PathValue("pool"), Places: q.Places}})
}
