package web

import (
	"context"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/archive"
	"github.com/weirstream/weir/schedule/book"
	"github.com/weirstream/weir/schedule/runner"
)

// sdkDAG returns a DAG with an SDK. Its tasks have no processes, so that it runs without Airflow.
func sdkDAG(name string, tasks ...schedule.Task) schedule.DAG {
	return schedule.DAG{Name: name, Tasks: tasks, SDK: &schedule.SDK{Python: "python3", File: "d.py"}, Schedule: schedule.Schedule{Timetable: schedule.TriggerTimetable}}
}

func january(day int) time.Time { return time.Date(2024, 1, day, 0, 0, 0, 0, time.UTC) }

func (c *console) endedRun(dag, id string) api.Run {
	return poll(c.t, func(ctx context.Context) (api.Run, error) { return c.operator.Run(ctx, dag, id) }, func(r api.Run) bool { return r.Phase.Over() })
}

func (c *console) runToEnd(dag string, q api.RunRequest) api.Run {
	c.t.Helper()
	ref, err := c.operator.StartRun(c.t.Context(), dag, q)
	noError(c.t, err)
	return c.endedRun(dag, ref.Run)
}

// archiveRun moves a run to the history, and reads the index from the store again.
func (c *console) archiveRun(key string) {
	var saved archive.Copy
	forget := &book.Archived{Run: key}
	c.Book().Look(func(s *book.State) {
		values := runner.Values(s, s.Runs[key])
		saved, forget.Order = archive.CopyOf(s, s.Runs[key], values.Day()), s.Runs[key].Order
	})
	noError(c.t, c.Schedules().Archive().Add(c.t.Context(), []archive.Copy{saved}))
	noError(c.t, c.Schedules().Archive().Reload(c.t.Context()))
	noError(c.t, errorOf(c.Schedules().Do(book.Command{Archived: forget})))
}

func TestInstancesAndTriggeredRuns(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	noError(t, c.submitter.SubmitDAG(ctx, sdkDAG("größe", schedule.Task{Name: "a"}, schedule.Task{Name: "g.b", TaskGroups: []string{"g"}, Expand: &schedule.Length{Fixed: 2}})))
	for _, day := range []int{3, 1, 2} {
		c.runToEnd("größe", api.RunRequest{RunID: fmt.Sprint("day", day), LogicalDate: january(day)})
	}
	run := c.runToEnd("größe", api.RunRequest{RunID: "none", NoLogicalDate: true, Conf: []byte(`{"z": [1], "a": "\u0024{secret:x}\\u0024"}`)})
	wantJSON(t, run.Conf, nil, `{"z":[1],"a":"${secret:x}\\u0024"}`)
	if shown, err := c.viewer.Run(ctx, "größe", "none"); err != nil || shown.Conf != nil {
		t.Errorf("a viewer gets %s, %v", shown.Conf, err)
	}
	c.archiveRun("größe/manual-1")
	c.archiveRun("größe/manual-2")
	for want, q := range map[string]api.InstanceQuery{
		"day3 day2 day1 none":                {},
		"day3":                               {Limit: 1},
		"day1":                               {Before: january(2)},
		"":                                   {States: []string{"failed"}},
		"day1 a[-1]=success":                 {RunIDs: []string{"day1"}, Tasks: []string{"a"}},
		"day2 g.b[1]=success":                {RunIDs: []string{"day2"}, AllTasks: true, MapIndex: new(1)},
		"day3 g.b[0]=success g.b[1]=success": {LogicalDates: []time.Time{january(3)}, TaskGroup: "g"},
	} {
		found, err := c.operator.Instances(ctx, "größe", q)
		noError(t, err)
		var got []string
		for _, r := range found.Runs {
			got = append(got, r.Run.AirflowID)
			for _, x := range r.Instances {
				got = append(got, fmt.Sprintf("%s[%d]=%s", x.Task, x.MapIndex, x.State))
			}
		}
		if strings.Join(got, " ") != want {
			t.Errorf("%+v: got %v, want %s", q, got, want)
		}
	}
	for code, requests := range map[api.Code][]api.RunRequest{
		api.Conflict:       {{RunID: "day1"}, {RunID: "day2"}, {LogicalDate: january(3)}, {RunID: "other", LogicalDate: january(3), Reset: true}},
		api.InvalidRequest: {{Conf: []byte("[]")}, {RunID: "a/b"}, {RunID: "scheduled__x"}, {Reset: true}, {Day: "2024-01-01", NoLogicalDate: true}},
	} {
		for _, q := range requests {
			wantCode(t, fmt.Sprint(q), errorOf(c.operator.StartRun(ctx, "größe", q)), code)
		}
	}
	if run := c.runToEnd("größe", api.RunRequest{RunID: "day1", Reset: true}); run.ID != "manual-2" || run.Tasks[0].Try != 2 {
		t.Errorf("after the reset: %+v", run)
	}
}

func TestClearingFollowsMarkers(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	submit := func(name string, m schedule.Marker) {
		noError(t, c.submitter.SubmitDAG(ctx, sdkDAG(name, schedule.Task{Name: "a"}, schedule.Task{Name: "m", After: []string{"a"}, Marker: &m})))
	}
	submit("parent", schedule.Marker{DAG: "child", Task: "a", Earlier: 24 * time.Hour, Depth: 1})
	submit("child", schedule.Marker{DAG: "parent", Task: "a", Earlier: -24 * time.Hour})
	c.runToEnd("parent", api.RunRequest{LogicalDate: january(2)})
	c.runToEnd("child", api.RunRequest{LogicalDate: january(1)})
	c.runToEnd("child", api.RunRequest{LogicalDate: january(2)})
	c.archiveRun("child/manual-1")
	wantCode(t, "too deep", c.operator.ClearRun(ctx, "parent", "last", api.ClearRequest{Tasks: []string{"a"}}), api.Refused)
	submit("parent", schedule.Marker{DAG: "child", Task: "a", Earlier: 24 * time.Hour})
	for i, dry := range []bool{true, false} {
		changes, err := c.operator.ClearTasks(ctx, "parent", "last", api.ClearRequest{Tasks: []string{"a"}, DryRun: dry})
		wantJSON(t, changes, err, `{"tasks":["a","m"],"external":["child/manual-1/a","child/manual-1/m"]}`)
		if try := c.endedRun("child", "manual-1").Tasks[0].Try; try != i+1 {
			t.Errorf("dry run %v: the child is in try %d", dry, try)
		}
	}
}

func TestAssetsOfDAGs(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	consumer := sdkDAG("report")
	consumer.Schedule.Assets = &schedule.AssetCondition{All: []schedule.AssetCondition{{Asset: &schedule.Asset{Name: "orders"}}, {Asset: &schedule.Asset{Name: "rates", URI: "r"}}}}
	noError(t, c.submitter.SubmitDAG(ctx, consumer))
	noError(t, c.submitter.SubmitDAG(ctx, sdkDAG("load", schedule.Task{Name: "a", Outlets: []schedule.Asset{{Name: "orders", URI: "o"}}})))
	c.runToEnd("load", api.RunRequest{})
	all, err := c.viewer.Assets(ctx)
	noError(t, err)
	all.Assets[0].Updated = time.Time{}
	wantJSON(t, all.Assets, nil, `[{"name":"orders","uri":"o","producers":["load/a"],"consumers":["report"],"queued":{"report":1}},{"name":"rates","uri":"r","consumers":["report"]}]`)
	wantCode(t, "unknown", errorOf(c.operator.CreateAssetEvent(ctx, api.AssetEventRequest{Name: "x"})), api.NotFound)
	noError(t, errorOf(c.operator.CreateAssetEvent(ctx, api.AssetEventRequest{URI: "r", Extra: []byte(`{"n":1}`)})))
	if run := c.endedRun("report", "asset-1"); run.Phase != book.Succeeded {
		t.Errorf("the run without tasks is %s", run.Phase)
	}
	for client, want := range map[*api.Client]string{c.operator: `{"n":1}`, c.viewer: ""} {
		got, err := client.AssetEvents(ctx, api.AssetEventParams{Name: "rates"})
		if err != nil || len(got.Events) != 1 || string(got.Events[0].Extra) != want {
			t.Errorf("got %+v, %v, want the extra %q", got, err, want)
		}
	}
}

func TestAPausedOnceDAGRunsWhenResumed(t *testing.T) {
	t.Parallel()
	c, d := newConsole(t, node.Options{}), sdkDAG("d")
	d.StartPaused, d.Schedule.Once, d.Schedule.Start = true, true, "2024-01-05"
	noError(t, c.submitter.SubmitDAG(t.Context(), d))
	noError(t, c.operator.PauseDAG(t.Context(), "d", api.PauseRequest{}))
	if run := c.endedRun("d", "last"); !run.LogicalDate.Equal(january(5)) {
		t.Errorf("the run is %+v", run)
	}
}

// A day has one interval and one run, whether a user or a backfill starts it.
func TestADayRunsOnce(t *testing.T) {
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	for name, when := range map[string]string{"nightly": "0 2 * * *", "hourly": "@hourly"} {
		d := schedule.DAG{Name: name, Schedule: schedule.Schedule{When: when}}
		d.Tasks = []schedule.Task{{Name: "a", Wait: &schedule.Wait{For: time.Microsecond}}}
		noError(t, c.submitter.SubmitDAG(ctx, d))
	}
	run := c.runToEnd("nightly", api.RunRequest{Day: "2026-03-02"})
	if start := time.Date(2026, 3, 2, 2, 0, 0, 0, time.UTC); !run.Start.Equal(start) || !run.End.Equal(start.AddDate(0, 0, 1)) {
		t.Errorf("the interval is from %s to %s, want that of the schedule", run.Start, run.End)
	}
	plan, err := c.operator.Backfill(ctx, "nightly", api.BackfillRequest{From: "2026-03-01", To: "2026-03-03", DryRun: true})
	if err != nil || plan.Runs != 2 || plan.Skipped != 1 {
		t.Errorf("the backfill: %+v, %v, want 2 runs and 1 skipped", plan, err)
	}
	for _, tt := range [][2]string{{"nightly", "2026-03-02"}, {"nightly", "2999-01-01"}, {"hourly", "2026-03-02"}} {
		if _, err := c.operator.StartRun(ctx, tt[0], api.RunRequest{Day: tt[1]}); err == nil || !strings.Contains(err.Error(), "--rerun") {
			t.Errorf("%v: got %v, want a refusal that names --rerun", tt, err)
		}
		c.runToEnd(tt[0], api.RunRequest{Day: tt[1], Rerun: true})
	}
}
