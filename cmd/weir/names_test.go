package main

import (
	"encoding/json"
	"net/http"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/starter"
)

func TestJobsAndTablesNameEachOther(t *testing.T) {
	r := newGraphRig(t)
	const view = "CREATE MATERIALIZED VIEW "
	r.write("p/one.sql", graphSource+view+"s.a AS SELECT id, w FROM src")
	r.write("p/two.sql", view+"s.b AS SELECT id FROM s.a;\n"+view+"s.c AS SELECT w FROM s.a")
	r.applies("one two")
	r.eventually("the rows of the job's table", func() bool {
		out, _ := r.try("table", "show", "one")
		return strings.Contains(out, "w2")
	})
	r.says(`"pipeline": "two"`, "info", "s.c", "-o", "json")
	for _, command := range []string{"why", "log", "checkpoint", "state list"} {
		r.ok(append(strings.Fields(command), "s.b")...)
	}
	r.says("unchanged", "plan", r.path("p/one.sql"), "--against", "s.a")
	r.says("s.c", "lineage", "two", "--upstream")
	r.says("s.c", "rebuild", "two", "--dry-run")
	r.refuses("name one of s.b, s.c", "table", "show", "two")
	r.refuses("name its table s.a", "table", "delete", "one", "--where", "id = 1")
	r.refuses("also writes s.c", "cancel", "s.b")

	r.ok("table", "create", "one", "--from", r.write("rows.jsonl", `{"fruit": "apple"}`))
	r.says("apple", "table", "show", "one") // a table comes before a job

	r.ok("cancel", "s.a")
	r.eventually("the end of the job", func() bool { return must(r.Jobs.Job("one")).Phase == fsm.Canceled })
	if phase := must(r.Jobs.Job("two")).Phase; phase.Terminal() {
		t.Errorf("the other job is %s", phase)
	}
}

func TestJobsAndTablesStandForFiles(t *testing.T) {
	r := newRig(t, node.Options{})
	must(starter.Create(r.path("shop")))
	t.Chdir(r.path("shop/dags"))
	r.says("sums each shop", "test", "gold.revenue")
	r.says("orders.yaml is valid", "check", "silver", "orders")
	if got, want := r.ok("explain", "bronze.orders"), r.ok("explain", "../flows/orders.yaml"); got != want {
		t.Errorf("got %s, want %s", got, want)
	}
	r.refuses("is not a file", "test", "gold.days") // which must not run its DAG
	r.write("shop/sql/gold.sql", "CREATE MATERIALIZED VIEW gold.revenue AS SELECT prize FROM silver.orders")
	r.refuses("prize", "test", "gold.revenue")
}

// The cluster has no jobs here, so its error names the one that a command has chosen.
func TestWhichJobATableMeans(t *testing.T) {
	t.Parallel()
	r := startRig(t, node.Options{})
	graph := api.Lineage{
		Jobs: []api.LineageJob{
			{Name: "load", Writes: []string{"s.raw", "s.bad"}, Queue: "s.bad"},
			{Name: "east", Writes: []string{"s.all"}}, {Name: "west", Writes: []string{"s.all"}},
			{Name: "old", Writes: []string{"s.moved"}, Phase: fsm.Finished}, {Name: "new", Writes: []string{"s.moved"}},
			{Name: "plain", Writes: []string{"orders"}}, {Name: "other", Writes: []string{"s.job"}},
		},
		DAGs: []api.LineageDAG{{Name: "nightly", Writes: []string{"s.days"}}},
	}
	answers := map[string]any{"GET /lineage": graph, "GET /jobs/s.job": struct{}{}}
	r.intercept(func(w http.ResponseWriter, req *http.Request) bool {
		answer, ok := answers[req.Method+" "+req.URL.Path]
		return ok && json.NewEncoder(w).Encode(answer) == nil
	})
	for command, want := range map[string]string{
		"cancel s.raw":                `"load"`,
		"errors list s.bad":           `"load"`,
		"cancel s.bad":                "also writes s.raw",
		"savepoint s.bad":             `"load"`,
		"savepoint s.bad --dispose 1": "also writes s.raw",
		"info raw":                    `"raw"`,
		"info s.all":                  "name one of east, west",
		"info s.moved":                `"new"`,
		"restore s.moved":             "name one of old, new",
		"info orders":                 `"plain"`,
		"cancel orders":               "name the job plain",
		"cancel default.orders":       `"plain"`,
		"cancel s.job":                `"s.job"`, // a job comes before a table
		"log s.days":                  "weir dag runs nightly",
	} {
		r.refuses(want, strings.Fields(command)...)
	}
}
