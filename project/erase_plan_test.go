package project_test

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/erase"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/sql/identity"
)

// In fakeFacts, each job writes the dataset of its name in one way. Tables have the columns id and n.
type fakeFacts map[string]identity.Way

func idOf(dataset string) []api.IdentityColumn {
	return []api.IdentityColumn{{Identity: "person", Dataset: dataset, Column: "id"}}
}

func (f fakeFacts) Trace(_ context.Context, job string, _ []api.IdentityColumn, _ []string) (identity.Reach, error) {
	o := identity.Output{Dataset: job, Way: f[job]}
	if o.Way != identity.Anonymous {
		o.Columns = idOf(job)
	}
	return identity.Reach{Outputs: []identity.Output{o}}, nil
}

func (fakeFacts) Schema(_ context.Context, table string) (*column.Schema, bool, error) {
	if table[0] == '_' {
		return nil, false, nil
	}
	long := column.Of(column.KindLong)
	return &column.Schema{Fields: []column.Field{column.Col("id", long), column.Col("n", long)}}, table[0] == 'v', nil
}

func (fakeFacts) CheckRebuild(_ context.Context, job string, _, _ []string) error {
	if job == "vold" {
		return errors.New("its input is gone")
	}
	return nil
}

func (fakeFacts) Dropped(context.Context) (map[string][]string, error) { return nil, nil }

// planOf plans for a chain of datasets, of which the first has the identity. The names of views begin with v.
func planOf(t *testing.T, f fakeFacts, chain string, more ...api.Resource) api.Erasure {
	t.Helper()
	names := strings.Fields(chain)
	p := &api.Project{Name: "p", Identities: idOf(names[0]), Resources: more}
	for i, name := range names[1:] {
		o := api.Output{Dataset: lineage.Parse(name), Inputs: []api.Input{{Dataset: lineage.Parse(names[i])}}}
		if name[0] == 'v' {
			o.Mode = api.WriteView
		}
		p.Resources = append(p.Resources, api.Resource{Kind: api.JobResource, Name: name, Outputs: []api.Output{o}})
	}
	plan, err := erase.Plan(t.Context(), f, p, nil, []string{"person"})
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

// A dataset comes after its writers, and what no step reaches is reported.
func TestErasurePlan(t *testing.T) {
	f := fakeFacts{"t": identity.Direct, "topic:b": identity.Direct, "v": identity.Follows,
		"vsum": identity.Anonymous, "vmax": identity.Stuck, "vold": identity.Stuck}
	for chain, want := range map[string]string{
		"topic:a t v":       "filter[] state[0] delete/identity[1] state[2] delete/retractions[3] | topic:a",
		"topic:a topic:b t": "filter[] state[0] filter[1] state[2] delete/identity[3] | topic:a topic:b",
		"topic:a vsum v":    "filter[] state[0] delete/anonymous[1] | topic:a",
		"topic:a vmax":      "filter[] rebuild[0] state[0 1] delete/retractions[2] | topic:a",
		"topic:a vold v":    "filter[] state[0] delete/purge[1] | topic:a vold v/state v",
		"postgres:a vmax":   "state[] delete/purge[0] | postgres:a vmax",
		"vforeign v":        "state[] delete/retractions[0] | vforeign v/state v",
		"topic:b topic:b":   "state[] filter[0] | topic:b topic:b topic:b/state",
	} {
		plan, got := planOf(t, f, chain), ""
		for _, s := range plan.Steps {
			if s.Action == "checkpoints" {
				break
			}
			got += fmt.Sprintf("%s%v ", strings.TrimSuffix(fmt.Sprint(s.Action, "/", s.Way), "/"), s.After)
		}
		got += "|"
		for _, u := range plan.Unreached {
			if got += " " + u.Name; u.Kind == "state" {
				got += "/state"
			}
		}
		if got != want {
			t.Errorf("%s:\n got %s\nwant %s", chain, got, want)
		}
	}
}

// Views that read the appends of a rebuilt view are rebuilt right after it. If one cannot be, none is.
func TestErasureRebuildsReadersOfAppends(t *testing.T) {
	f := fakeFacts{"vmax": identity.Stuck, "va": identity.Anonymous, "vb": identity.Anonymous}
	for readers, want := range map[string]string{
		"va<vmax":            "[vmax][va] [va][] ",
		"vb<vmax,va va<vmax": "[vmax][va vb] [va][vb] [vb][] ",
		"va<vmax vold<va":    "",
		"va<vmax t<va":       "",
		"topic:b<vmax":       "",
		"va<vmax,postgres:a": "",
	} {
		var jobs []api.Resource
		for reader := range strings.FieldsSeq(readers) {
			name, inputs, _ := strings.Cut(reader, "<")
			o := api.Output{Dataset: lineage.Parse(name), Mode: api.WriteAppend}
			if name[0] == 'v' {
				o.Mode = api.WriteView
			}
			for in := range strings.SplitSeq(inputs, ",") {
				o.Inputs = append(o.Inputs, api.Input{Dataset: lineage.Parse(in), AppendsOnly: true})
			}
			jobs = append(jobs, api.Resource{Kind: api.JobResource, Name: name, Outputs: []api.Output{o}})
		}
		plan, got := planOf(t, f, "topic:a vmax", jobs...), ""
		for i, s := range plan.Steps {
			if s.Action == "rebuild" {
				views, later := erase.RebuildAt(plan.Steps, i)
				got += fmt.Sprintf("%v%v ", views, later)
			}
		}
		if got != want {
			t.Errorf("%s: the rebuilds are %q, want %q", readers, got, want)
		}
	}
}

// Only an unchanged copy identifies people in the table of a task. By any other column, others' rows would go.
func TestErasureFollowsOnlyCopiesInTasks(t *testing.T) {
	for query, want := range map[string]string{
		"SELECT id AS n FROM a":                          "n",
		"SELECT * FROM a":                                "id",
		"SELECT id, count(id) AS n FROM a GROUP BY id":   "id",
		"SELECT x AS n FROM (SELECT id AS x FROM a) s":   "n",
		"SELECT id + 1 AS id FROM a":                     "",
		"SELECT id FROM (SELECT max(id) AS id FROM a) s": "",
		"SELECT id FROM a UNION ALL SELECT id FROM c":    "",
	} {
		task := schedule.Task{Name: "t", Process: &schedule.Process{Command: []string{"weir", "task", "sql", "t.sql"}}}
		dag := &schedule.DAG{Tasks: []schedule.Task{task}, Files: map[string]string{"t.sql": "CREATE TABLE b AS " + query}}
		outputs, _, _, _ := lineage.OfDAG(dag)
		plan, got := planOf(t, nil, "a", api.Resource{Kind: api.DAGResource, Name: "d", Outputs: outputs}), ""
		for _, c := range plan.Columns[1:] {
			got += c.Column
		}
		if reported := plan.Unreached[0].Name == "b"; got != want || reported != (want == "") {
			t.Errorf("%s: the identity is in %q, want %q; the report is %v", query, got, want, plan.Unreached)
		}
	}
}

// Rows that belong to a person only through a join stay, so the plan must name their table.
func TestErasureReportsLinkedDatasets(t *testing.T) {
	f := fakeFacts{"vsum": identity.Anonymous, "t": identity.Direct, "vjoin": identity.Follows}
	for _, tt := range []struct{ inputs, want string }{
		{"t returns", "returns"},
		{"t topic:returns", "topic:returns"},
		{"t topic:a", ""},
		{"t vsum", ""},
		{"shops returns", ""},
	} {
		view := api.Output{Dataset: lineage.Parse("vjoin"), Mode: api.WriteView}
		for name := range strings.FieldsSeq(tt.inputs) {
			view.Inputs = append(view.Inputs, api.Input{Dataset: lineage.Parse(name)})
		}
		letters := api.Output{Dataset: lineage.Parse("letters"), Mode: api.WriteDeadLetters,
			Inputs: append([]api.Input{{Dataset: lineage.Parse("unrelated")}}, view.Inputs...)}
		job := api.Resource{Kind: api.JobResource, Name: "vjoin", Outputs: []api.Output{view, letters}}
		plan, got := planOf(t, f, "topic:a t vsum", job), ""
		without := plan
		without.Unreached = nil
		for _, u := range plan.Unreached {
			if u.Kind == "linked" {
				got += u.Name
			} else {
				without.Report(u)
			}
		}
		if got != tt.want {
			t.Errorf("a join of %s: the plan names %q, want %q", tt.inputs, got, tt.want)
		}
		if !erase.Covers(&without, &plan) {
			t.Errorf("a join of %s: a linked dataset outdates an earlier erasure", tt.inputs)
		}
	}
}

func TestErasureProgress(t *testing.T) {
	e := planOf(t, fakeFacts{"t": identity.Direct}, "topic:a t")
	e.Steps[0].Done = time.Unix(1, 0)
	want := "1 of 7 steps are done; job t: pause it, and remove them from its state"
	if got := erase.Progress(e); got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}

func TestErasureCoversOnlyWhatItKnows(t *testing.T) {
	f := fakeFacts{"t": identity.Direct, "vsum": identity.Anonymous}
	first := planOf(t, f, "topic:a t")
	for chain, want := range map[string]bool{"topic:a t": true, "topic:a t vsum": false, "topic:b t": false} {
		if later := planOf(t, f, chain); erase.Covers(&first, &later) != want {
			t.Errorf("%s: want %v", chain, want)
		}
	}
}
