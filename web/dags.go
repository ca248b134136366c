package web

import (
	"cmp"
	"errors"
	"maps"
	"net/http"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

// dagAPI has the handlers for DAGs, their runs and their pools.
type dagAPI struct{ c *node.Cluster }

// maxDAGBytes is the largest body that they take.
const maxDAGBytes = 64 << 20

func (a dagAPI) operations() []operation {
	conflict := []api.Code{api.Conflict}
	ambiguous := []api.Code{api.InvalidRequest} // a day, or the start of an id, may fit several runs
	all := []operation{
		{name: "DAGs", route: "GET /dags", role: token.Viewer, viewer: fields{"dags": dagFields.filter}.view, handler: withQuery(a.list),
			summary: "List all DAGs, each with its last run or a grid of runs"},
		{name: "SubmitDAG", route: "POST /dags", role: token.Submitter, handler: withBody(a.submit),
			summary: "Add a DAG, or replace the one of its name"},
		{name: "DAG", route: "GET /dags/{dag}", role: token.Viewer, viewer: dagFields.view, handler: withQuery(a.show),
			summary: "Get a DAG with its tasks, and its newest runs or a grid of them"},
		{name: "DAGCode", route: "POST /dags/{dag}/code", role: token.Operator, handler: withOptionalBody(a.code),
			summary: "Get the definition and the source files of a DAG, or of one of its runs"},
		{name: "PauseDAG", route: "PATCH /dags/{dag}", role: token.Operator, handler: withBody(a.pause),
			summary: "Pause or resume the schedule of a DAG"},
		{name: "RemoveDAG", route: "DELETE /dags/{dag}", role: token.Submitter, handler: plain(a.remove),
			summary: "Remove a DAG and its history"},
		{name: "Runs", route: "GET /dags/{dag}/runs", role: token.Viewer, viewer: fields{"runs": runFields.filter}.showing("next").view, handler: withQuery(a.runs),
			summary: "List the runs of a DAG, newest first"},
		{name: "StartRun", route: "POST /dags/{dag}/runs", role: token.Operator, fails: conflict, handler: withBody(a.startRun),
			summary: "Start a run"},
		{name: "Run", route: "GET /dags/{dag}/runs/{run}", role: token.Viewer, viewer: runFields.view, fails: ambiguous, handler: plain(a.oneRun),
			summary: "Get a run with its tasks"},
		{name: "ClearRun", route: "POST /dags/{dag}/runs/{run}/clear", role: token.Operator, fails: conflict, handler: withBody(a.clear),
			summary: "Run tasks again, with their downstream tasks"},
		{name: "MarkTasks", route: "POST /dags/{dag}/runs/{run}/mark", role: token.Operator, handler: withBody(a.mark),
			summary: "Mark tasks or a whole run as succeeded or failed"},
		{name: "CancelRun", route: "POST /dags/{dag}/runs/{run}/cancel", role: token.Operator, fails: append(ambiguous, api.Conflict), handler: plain(a.cancel),
			summary: "Cancel a run and stop its running tasks"},
		{name: "TaskLog", route: "GET /dags/{dag}/runs/{run}/tasks/{task}/log", role: token.Viewer, viewer: taskLog, handler: withQuery(a.log),
			summary: "Get what a try of a task has printed"},
		{name: "Backfill", route: "PUT /dags/{dag}/backfill", role: token.Operator, fails: conflict, handler: withBody(a.backfill),
			summary: "Create the runs of past intervals, or change the backfill in progress"},
		{name: "StopBackfill", route: "DELETE /dags/{dag}/backfill", role: token.Operator, handler: plain(a.stopBackfill),
			summary: "End the backfill of a DAG"},
		{name: "Instances", route: "POST /dags/{dag}/instances", role: token.Operator, likeGet: true, handler: withBody(a.instances),
			summary: "Find runs and their task instances by Airflow's ids, dates and states"},
		{name: "Assets", route: "GET /dag-assets", role: token.Viewer, viewer: fields{"assets": assetFields.filter}.view, handler: plain(a.assets),
			summary: "List the assets of DAGs with their producers and consumers"},
		{name: "AssetEvents", route: "GET /dag-assets/events", role: token.Viewer, viewer: fields{"events": assetEventFields.filter}.view, handler: withQuery(a.assetEvents),
			summary: "List the recent events of assets, oldest first"},
		{name: "CreateAssetEvent", route: "POST /dag-assets/events", role: token.Operator, fails: []api.Code{api.NotFound}, handler: withBody(a.createAssetEvent),
			summary: "Record that an asset was updated"},
		{name: "Pools", route: "GET /pools", role: token.Viewer, viewer: everything, handler: plain(a.pools),
			summary: "List the pools of tasks with their sizes"},
		{name: "SetPool", route: "PUT /pools/{pool}", role: token.Operator, handler: withBody(a.setPool),
			summary: "Set the size of a pool"},
	}
	for i := range all {
		all[i].maxBytes = maxDAGBytes
	}
	return all
}

// timeOf converts microseconds, of which 0 means no time.
func timeOf(micros int64) time.Time {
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
			err = api.Errorf(api.NotFound, "there is no DAG %q: weir dag list shows all DAGs", name)
			return
		}
		err = f(s, d)
	})
	return err
}

// do writes a command to the Raft log.
func (a dagAPI) do(c book.Command) (empty, error) {
	_, err := a.c.Schedules().Do(c)
	return empty{}, err
}

// doTo is do for a command about a DAG that may not exist.
func (a dagAPI) doTo(dag string, c book.Command) (empty, error) {
	if err := a.look(dag, func(*book.State, *book.DAG) error { return nil }); err != nil {
		return empty{}, err
	}
	return a.do(c)
}

func viewDAG(s *book.State, name string, d *book.DAG) api.DAG {
	def := s.Definitions[d.Definition]
	v := api.DAG{Name: name, Description: def.Description, Schedule: def.Schedule.Describe(), Next: timeOf(d.Next), Paused: d.Paused, By: d.Submitter(), Submitted: timeOf(d.Submitted)}
	if d.Backfill != nil {
		v.Backfill = new(*d.Backfill) // the state goes on changing its own
	}
	return v
}

func viewGrid(s *book.State, r *book.Run) api.GridRun {
	values := runner.Values(s, r)
	v := api.GridRun{ID: r.ID, Phase: r.Phase, Day: values.Day(), Began: timeOf(r.Began), Ended: timeOf(r.Ended)}
	for _, t := range s.Definitions[r.Definition].Tasks {
		v.Tasks = append(v.Tasks, api.GridTask{Name: t.Name, Phase: r.Tasks[t.Name].Phase})
	}
	return v
}

// mostGrids is how many runs the grids of all DAGs may have together. Beyond it, they show no archived runs.
const mostGrids = 20_000

func (a dagAPI) list(r *http.Request, p api.DAGParams) (_ api.DAGs, err error) {
	all := []api.DAG{}
	var archived []int // of all, those whose grid may reach into the history
	a.c.Book().Look(func(s *book.State) {
		for i, name := range s.Names() {
			v, runs := viewDAG(s, name, s.DAGs[name]), s.Of(name)
			for _, run := range runs[:min(len(runs), p.Grid)] {
				v.Grid = append(v.Grid, viewGrid(s, run))
			}
			if p.Grid == 0 && len(runs) > 0 {
				v.Runs = []api.Run{a.viewRun(s, runs[0])}
			}
			if p.Grid > 0 && s.DAGs[name].Archived && len(s.DAGs)*p.Grid <= mostGrids {
				archived = append(archived, i)
			}
			all = append(all, v)
		}
	})
	for _, i := range archived {
		all[i].Grid, _, err = viewRuns(r.Context(), runHistory(a), all[i].Name, "", p.Grid, viewGrid)
		if err != nil && !errors.Is(err, api.NotFound) {
			return api.DAGs{}, err
		}
	}
	may := quotesFor(a.c, r)
	err = hideUngranted(all, dagFields, func(d *api.DAG) error { return may(api.DAGResource, d.Name) })
	return api.DAGs{DAGs: all}, err
}

func (a dagAPI) show(r *http.Request, p api.DAGParams) (v api.DAG, err error) {
	name := r.PathValue("dag")
	err = a.look(name, func(s *book.State, d *book.DAG) error {
		v = viewDAG(s, name, d)
		for _, t := range s.Definitions[d.Definition].Tasks {
			_, rules := t.Rules()
			v.Tasks = append(v.Tasks, api.Task{Name: t.Name, After: t.After, Does: t.Does(), Rules: rules})
		}
		v.Params = s.Definitions[d.Definition].Parameters
		return nil
	})
	switch {
	case err != nil:
	case p.Grid > 0:
		v.Grid, _, err = viewRuns(r.Context(), runHistory(a), name, "", p.Grid, viewGrid)
	default:
		v.Runs, _, err = viewRuns(r.Context(), runHistory(a), name, "", 20, a.viewRun)
	}
	return v, err
}

func (a dagAPI) code(r *http.Request, q api.DAGCodeRequest) (_ api.DAGCode, err error) {
	name := r.PathValue("dag")
	var hash string
	var def schedule.DAG
	if q.Run == "" {
		err = a.look(name, func(s *book.State, d *book.DAG) error {
			hash, def = d.Definition, *s.Definitions[d.Definition]
			return nil
		})
	} else {
		noteName(r, "run", q.Run)
		err = runHistory(a).findRun(r.Context(), name, q.Run, func(s *book.State, run *book.Run, _ *book.Restore) error {
			hash, def = run.Definition, *s.Definitions[run.Definition]
			return nil
		})
	}
	if err == nil {
		err = quotesFor(a.c, r)(api.DAGResource, name)
	}
	if err != nil {
		return api.DAGCode{}, err
	}
	return a.c.Scheduler.DAGFolders().Code(r.Context(), caller(r), hash, def)
}

func (a dagAPI) submit(r *http.Request, d api.DAGDefinition) (empty, error) {
	note(r, "name", d.Name)
	return empty{}, a.c.Scheduler.SubmitDAG(r.Context(), d, caller(r).Reference())
}

func (a dagAPI) pause(r *http.Request, q api.PauseRequest) (empty, error) {
	p := &book.Pause{DAG: r.PathValue("dag"), Paused: q.Paused}
	err := a.look(p.DAG, func(s *book.State, d *book.DAG) error {
		def := s.Definitions[d.Definition]
		times, err := def.Schedule.Times()
		p.Next = d.Next
		makesUp := def.Schedule.Catchup || def.Schedule.Once || def.SDK != nil // Airflow starts the latest run that was due
		if !q.Paused && d.Paused && !makesUp {
			p.Next = 0 // what was due meanwhile was not wanted
			if next := times.Next(clock.Wall().Now()); !next.IsZero() {
				p.Next = next.UnixMicro()
			}
		}
		return err
	})
	if err != nil {
		return empty{}, err
	}
	return a.do(book.Command{Pause: p})
}

func (a dagAPI) remove(r *http.Request) (empty, error) {
	return a.doTo(r.PathValue("dag"), book.Command{Remove: &book.Remove{DAG: r.PathValue("dag")}})
}

// mostBackfill is how many intervals a backfill may have.
const mostBackfill = 1_000_000

func (a dagAPI) backfill(r *http.Request, q api.BackfillRequest) (plan api.BackfillPlan, err error) {
	name := r.PathValue("dag")
	noteDryRun(r, q.DryRun)
	var times schedule.Times
	var current *book.Backfill
	var ran book.Intervals
	known := map[string]bool{}
	err = a.look(name, func(s *book.State, d *book.DAG) (err error) {
		if d.Backfill != nil {
			current = new(*d.Backfill)
		}
		for _, run := range s.Of(name) {
			known[run.ID] = true
		}
		ran = d.Ran
		times, err = s.Definitions[d.Definition].Schedule.Times()
		return err
	})
	switch {
	case err != nil:
		return plan, err
	case q.AtOnce < 0:
		return plan, api.Errorf(api.InvalidRequest, "a backfill cannot have %d runs at once: want 1 or more", q.AtOnce)
	case q.From == "" && (q.To != "" || q.Rerun || current == nil):
		return plan, api.Errorf(api.InvalidRequest, "give the first day of the backfill of %s with --from", name)
	case q.From == "" && q.DryRun:
		return plan, nil
	case q.From == "":
		current.Paused, current.AtOnce = q.Paused, cmp.Or(q.AtOnce, current.AtOnce)
		_, err = a.do(book.Command{Backfill: &book.Fill{DAG: name, Fill: current}})
		return plan, err
	case current != nil:
		return plan, api.Errorf(api.Conflict, "a backfill of %s is under way, at %s: wait for it, or end it with weir dag backfill %s --stop", name, book.RunOf(current.Next), name)
	}
	first, last, err := times.Backfill(q.From, cmp.Or(q.To, q.From), clock.Wall().Now())
	if err != nil {
		return plan, api.Errorf(api.Refused, "%s: %w", name, err)
	}
	times = times.ForBackfill(first)
	for end := first; !end.IsZero() && !end.After(last); end = times.Next(end) {
		start, _ := times.Interval(end)
		if !q.Rerun && (ran.Covers(start.UnixMicro(), end.UnixMicro()) || known[book.RunOf(end.UnixMicro())]) {
			plan.Skipped++
		} else {
			plan.Runs++
		}
		if plan.Runs+plan.Skipped > mostBackfill {
			return plan, api.Errorf(api.Refused, "a backfill can have %d intervals: split it into shorter ones", mostBackfill)
		}
	}
	if plan.Runs > 0 && !q.DryRun {
		fill := &book.Backfill{Next: first.UnixMicro(), To: last.UnixMicro() + 1, AtOnce: max(1, q.AtOnce), Paused: q.Paused, Rerun: q.Rerun}
		_, err = a.do(book.Command{Backfill: &book.Fill{DAG: name, Fill: fill}})
	}
	return plan, err
}

func (a dagAPI) stopBackfill(r *http.Request) (empty, error) {
	return a.doTo(r.PathValue("dag"), book.Command{Backfill: &book.Fill{DAG: r.PathValue("dag")}})
}

func (a dagAPI) pools(*http.Request) (api.Pools, error) {
	all := api.Pools{Pools: map[string]int{}}
	a.c.Book().Look(func(s *book.State) { maps.Copy(all.Pools, s.Pools) })
	return all, nil
}

func (a dagAPI) setPool(r *http.Request, q api.PoolRequest) (empty, error) {
	if q.Slots < 0 {
		return empty{}, api.Errorf(api.InvalidRequest, "a pool cannot have %d slots: 0 removes the limit", q.Slots)
	}
	return a.do(book.Command{Pool: &book.Pool{Name: r.PathValue("pool"), Places: q.Slots}})
}
