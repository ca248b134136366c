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
	"github.com/weirstream/weir/local"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	dags "github.com/weirstream/weir/schedule/runner"
)

// dagAPI answers for schedules.
type dagAPI struct{ c *local.Cluster }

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
	DAG   string     `json:"dag"`
	ID    string     `json:"run"`
	Kind  book.Kind  `json:"kind"`
	Phase book.Phase `json:"phase"`
	Day   string     `json:"day"`
	Start time.Time  `json:"interval_start"`
	End   time.Time  `json:"interval_end"`
	Began time.Time  `json:"began"`
	Ended time.Time  `json:"ended,omitzero"`
	Tasks []taskView `json:"tasks"`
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

func viewDAG(s *book.State, name string, d *book.DAG, runs, grid int) dagView {
	def := s.Definitions[d.Definition]
	v := dagView{Name: name, Text: def.Description, Schedule: says(&def.Schedule), Next: at(d.Next), Paused: d.Paused, By: d.By, At: at(d.Submitted), Backfill: d.Backfill}
	all := s.Of(name)
	if grid > 0 {
		v.Grid = gridOf(s, all[:min(len(all), grid)])
		return v
	}
	for _, r := range all[:min(len(all), runs)] {
		v.Runs = append(v.Runs, viewRun(s, r))
	}
	return v
}

func viewRun(s *book.State, r *book.Run) runView {
	values := dags.Values(s, r)
	v := runView{DAG: r.DAG, ID: r.ID, Kind: r.Kind, Phase: r.Phase, Day: values.Day(), Start: values.Start, End: values.End, Began: at(r.Began), Ended: at(r.Ended)}
	for _, d := range s.Definitions[r.Definition].Tasks {
		t := r.Tasks[d.Name]
		v.Tasks = append(v.Tasks, viewTask(d.Name, 0, t))
		if t.Phase == book.Ready {
			v.Tasks[len(v.Tasks)-1].Reason = dags.Past(s, r, &d)
		}
		v.Tasks[len(v.Tasks)-1].After = d.After
		for i, x := range t.Items {
			v.Tasks = append(v.Tasks, viewTask(d.Name, i+1, x))
		}
		if t.Phase == book.Running && d.Job != nil {
			v.Tasks[len(v.Tasks)-1].mark = dags.Key(book.Of{Run: r.Key(), Task: d.Name, Try: t.Try}, t.Again)
		}
	}
	return v
}

// held says of tasks whose jobs begin again and again why that is.
func (a dagAPI) held(runs ...runView) {
	for _, r := range runs {
		for i := range r.Tasks {
			t := &r.Tasks[i]
			for _, j := range a.c.Jobs.Jobs() {
				if t.mark != "" && j.Mark == t.mark && j.Phase == fsm.Restarting {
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
	a.c.Book().Look(func(s *book.State) {
		for _, name := range s.Names() {
			all = append(all, viewDAG(s, name, s.DAGs[name], 1, grid))
		}
	})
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
		v = viewDAG(s, name, d, 20, grid)
		for _, t := range s.Definitions[d.Definition].Tasks {
			v.Tasks = append(v.Tasks, taskShape{t.Name, t.After, t.Does()})
		}
		v.Params = s.Definitions[d.Definition].Parameters
		return nil
	})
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
	all := []runView{}
	name := r.PathValue("dag")
	err := a.look(name, func(s *book.State, _ *book.DAG) error {
		for _, run := range s.Of(name) {
			all = append(all, viewRun(s, run))
		}
		return nil
	})
	a.held(all...)
	return map[string]any{"runs": all}, err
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
			if start, err = schedule.Instant(q.Day, times.Zone); err != nil {
				return err
			}
			end = start.AddDate(0, 0, 1)
		}
		b.Start, b.End = start.UnixMicro(), end.UnixMicro()
		return nil
	})
}

// find returns the run that a request names: by its ID, by the day of its interval, or the last.
func (a dagAPI) find(r *http.Request, f func(*book.State, *book.Run) error) error {
	name, id := r.PathValue("dag"), r.PathValue("run")
	return a.look(name, func(s *book.State, _ *book.DAG) error {
		all := s.Of(name)
		var of, begin []*book.Run
		for _, run := range all {
			v := dags.Values(s, run)
			if run.ID == id || id == "last" {
				return f(s, run)
			}
			if v.Day() == id {
				of = append(of, run)
			}
			if strings.HasPrefix(run.ID, id) {
				begin = append(begin, run)
			}
		}
		if len(of) == 0 {
			of = begin
		}
		switch len(of) {
		case 0:
			return noSuch{fmt.Errorf("%s has no run %q: weir dag runs %s shows its runs", name, id, name)}
		case 1:
			return f(s, of[0])
		}
		return fmt.Errorf("%q may be run %s or %s of %s: name one", id, of[0].ID, of[1].ID, name)
	})
}

func (a dagAPI) oneRun(r *http.Request) (_ any, err error) {
	var run runView
	err = a.find(r, func(s *book.State, of *book.Run) error {
		run = viewRun(s, of)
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
	c := &book.Clear{Tasks: q.Tasks}
	err := a.find(r, func(_ *book.State, run *book.Run) error {
		if c.Run = run.Key(); len(c.Tasks) == 0 { // those that went wrong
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
	return a.do(book.Command{Clear: c})
}

func (a dagAPI) cancel(r *http.Request) (any, error) {
	var key string
	if err := a.find(r, func(_ *book.State, run *book.Run) error {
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
	of, over := book.Of{Task: r.PathValue("task")}, false
	number := func(name string) int {
		n, err := strconv.Atoi(r.URL.Query().Get(name))
		if err != nil {
			return 0
		}
		return n
	}
	of.Item, of.Try = number("item"), number("try")
	err := a.find(r, func(_ *book.State, run *book.Run) error {
		t := run.Tasks[of.Task]
		if t != nil && of.Item > 0 && of.Item <= len(t.Items) {
			t = t.Items[of.Item-1]
		}
		if t == nil {
			return noSuch{fmt.Errorf("run %s has no task %s", run.ID, of.Task)}
		}
		if len(t.Items) > 0 {
			return fmt.Errorf("%s ran for %d elements: say which with --item", of.Task, len(t.Items))
		}
		of.Run, of.Try = run.Key(), cmp.Or(of.Try, tryOf(t))
		over = t.Phase.Over() || of.Try < t.Try
		return nil
	})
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

// newBackfill asks for the runs of intervals that have none.
type newBackfill struct {
	From   string `json:"from"`
	To     string `json:"to"` // the last day
	AtOnce int    `json:"at_once,omitempty"`
	Paused bool   `json:"paused,omitempty"`
}

func (a dagAPI) backfill(r *http.Request) (any, error) {
	var q newBackfill
	if err := decode(r, &q); err != nil {
		return nil, err
	}
	c := &book.Fill{DAG: r.PathValue("dag")}
	err := a.look(c.DAG, func(s *book.State, d *book.DAG) error {
		if q.From == "" && d.Backfill != nil { // the one that is there
			fill := *d.Backfill
			fill.Paused, fill.AtOnce = q.Paused, cmp.Or(q.AtOnce, fill.AtOnce)
			c.Fill = &fill
			return nil
		}
		times, err := s.Definitions[d.Definition].Schedule.Times()
		if err != nil {
			return err
		}
		from, err := schedule.Instant(q.From, times.Zone)
		if err != nil {
			return err
		}
		to, err := schedule.Instant(q.To, times.Zone)
		if err != nil {
			return err
		}
		if len(q.To) == len(time.DateOnly) {
			to = to.AddDate(0, 0, 1)
		}
		first, last := times.FirstFrom(from), times.LastBefore(to)
		if now := time.Now(); last.After(now) {
			last = times.Last(now)
		}
		if first.IsZero() || first.After(last) {
			return fmt.Errorf("%s has no interval that begins between %s and %s and is over", c.DAG, q.From, q.To)
		}
		if d.Backfill != nil {
			return fmt.Errorf("a backfill of %s is under way, at %s: wait for it, or end it with weir dag backfill %s --stop", c.DAG, book.RunOf(d.Backfill.Next), c.DAG)
		}
		c.Fill = &book.Backfill{Next: first.UnixMicro(), To: last.UnixMicro() + 1, AtOnce: max(1, q.AtOnce), Paused: q.Paused}
		return nil
	})
	if err != nil {
		return nil, err
	}
	return a.do(book.Command{Backfill: c})
}

func (a dagAPI) noBackfill(r *http.Request) (any, error) {
	return a.do(book.Command{Backfill: &book.Fill{DAG: r.PathValue("dag")}})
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
