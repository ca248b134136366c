package project

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/config"
)

// A script stands for a cluster that runs one version of a project, and answers the questions of a plan for another.
type script struct {
	before   *Project
	previews map[string]api.Preview // by job; any other keeps its rows
	rewrites bool                   // each declared table is rewritten

	edit       func(*facts) // may be nil
	storedFlow string       // the text in the pack of a flow
}

func (s script) facts() *facts {
	f := &facts{jobs: map[string]*api.Job{}, answers: map[string]answer{}}
	record := newPlanner(s.before, nil, nil).record()
	record.Revision, record.State = 1, api.Applied
	for i, j := range s.before.Jobs {
		running := new(api.Job)
		running.ID, running.Phase, running.Pack = dataflow.JobID(j.Name), fsm.Running, j.codeSum()
		running.Plan.Graph.Operators, f.jobs[j.Name] = j.operators(), running
		record.Resources[len(s.before.Topics)+len(s.before.Tables)+i].Digest = j.digest()
	}
	f.projects = api.Projects{Projects: []api.Project{record}, Development: true}
	if s.edit != nil {
		s.edit(f)
	}
	return f
}

func (s script) answer(q question) any {
	switch q.About {
	case aboutCode:
		return sqlOf(s.before.Jobs[slices.IndexFunc(s.before.Jobs, func(j *Job) bool { return j.Name == q.Name })])
	case aboutText:
		return []byte(s.storedFlow)
	case aboutFiles:
		all, _ := s.before.Snapshot() // an error shows as changed files
		return all
	case aboutPreview:
		return s.previews[q.Name]
	case aboutDatasets:
		all := api.DatasetChanges{Views: make([]api.StoredView, len(q.Datasets.Views))}
		if s.rewrites {
			for _, topic := range q.Datasets.Topics {
				all.Changes = append(all.Changes, api.DatasetChange{Dataset: topic.Dataset})
			}
			for _, table := range q.Datasets.Tables {
				c := api.DatasetChange{Dataset: table.Dataset, Refused: "it needs a rewrite"}
				if table.Rewrite {
					c.Refused, c.Alter, c.ReplacesRows = "", []string{"rewrite"}, true
				}
				all.Changes = append(all.Changes, c)
			}
		}
		return all
	}
	return nil
}

// decide returns the plan, and the previews that each pass has asked for.
func (s script) decide(t *testing.T, now *Project) (plan *Plan, asked []string) {
	f := s.facts()
	for {
		in := &inquiry{facts: f, open: map[string]question{}}
		plan, err := decide(now, in)
		if len(in.open) == 0 {
			again, _ := decide(now, in)
			if err != nil || digestOf(plan, plan.first) != digestOf(again, again.first) {
				t.Fatalf("the same facts give another plan, or the error %v", err)
			}
			return plan, asked
		}
		var previews []string
		for key, q := range in.open {
			f.answers[key] = answer{value: s.answer(q)}
			if q.About == aboutPreview {
				previews = append(previews, q.Name)
			}
		}
		if slices.Sort(previews); previews != nil {
			asked = append(asked, strings.Join(previews, "+"))
		}
	}
}

func TestDecide(t *testing.T) {
	const source = "CREATE TABLE src (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'orders');\n"
	project := func(queries map[string]string) *Project {
		all := files{config.FileName: projectFile + "ignore: [flows]\n"}
		for name, query := range queries {
			if query != "" {
				all[name+".sql"] = source + "CREATE MATERIALIZED VIEW " + name + " AS " + query
			}
		}
		return mustLoad(t, all)
	}
	type queries = map[string]string
	before := queries{
		"a": "SELECT id FROM src", "b": "SELECT max(id) AS n FROM STREAM a", "c": "SELECT 2 * id AS n FROM src",
	}
	rebuilt := api.Preview{Changes: []api.OutputChange{
		{Name: "a", View: true, Way: api.WayRebuild, ReplacesRows: true, After: new(api.OutputVersion)},
	}}
	for _, tt := range []struct {
		name         string
		edit         queries
		previews     map[string]api.Preview
		asked, steps string
	}{
		{name: "no change"},
		{
			name:  "independent jobs are asked about at once, and need nothing",
			edit:  queries{"b": "SELECT min(id) AS n FROM STREAM a", "c": "SELECT 3 * id AS n FROM src"},
			asked: "b+c", steps: "change b, change c",
		},
		{
			name: "a reader of replaced rows is suspended, and asked about after its writer",
			edit: queries{"a": "SELECT id + 1 AS id FROM src"}, previews: map[string]api.Preview{"a": rebuilt},
			asked: "a b", steps: "change b after a suspended, rebuild a",
		},
		{
			name: "a refusal is asked about again with consent",
			edit: queries{"c": "SELECT 3 * id AS n FROM src"}, previews: map[string]api.Preview{"c": {Refused: "no"}},
			asked: "c c", steps: "change c refused",
		},
		{name: "readers are removed first", edit: queries{"a": "", "b": ""}, steps: "remove a after b, remove b"},
		{name: "a new reader needs no preview", edit: queries{"d": "SELECT id FROM a"}, steps: "create d"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			now := maps.Clone(before)
			maps.Copy(now, tt.edit)
			plan, asked := script{before: project(before), previews: tt.previews}.decide(t, project(now))
			var steps []string
			for _, s := range plan.Steps {
				text := fmt.Sprint(s.Action, " ", s.Name)
				for _, n := range s.work.Needs {
					text += " after " + plan.Steps[n.Step].Name
				}
				if plan.first.Waits(s.Name) {
					text += " suspended"
				}
				if s.Refused != "" {
					text += " refused"
				}
				steps = append(steps, text)
			}
			slices.Sort(steps)
			if got := strings.Join(steps, ", "); got != tt.steps || strings.Join(asked, " ") != tt.asked {
				t.Errorf("got %q after asking %q, want %q after %q", got, asked, tt.steps, tt.asked)
			}
		})
	}
}

// The graph of a job does not name the table of a sink that has a failover, or retries and dead letters.
func TestRewriteSuspendsEveryWriter(t *testing.T) {
	const source = "flow: w\nsource: {kafka: {topic: orders, fields: {id: long}}}\nsteps: [{select: [id]}]\n"
	for name, tt := range map[string]struct {
		rest      string
		suspended bool
	}{
		"a plain sink":           {"sink: {delta: g.t}", true},
		"a sink with a failover": {"sink: {delta: g.t, failover: {files: /overflow}}", true},
		"a failover":             {"sink: {files: /copy, failover: {delta: g.t}}", true},
		"a sink with retries":    {"sink: {delta: g.t}\nerrors: {retry: {times: 3, within: 1m}, then: {files: /bad}}", true},
		"another table":          {"sink: {delta: g.other, failover: {files: /overflow}}", false},
	} {
		t.Run(name, func(t *testing.T) {
			project := mustLoad(t, files{
				config.FileName: projectFile + "ignore: [flows]\ntables: {g.t: {columns: {id: long}}}\n",
				"w.yaml":        source + tt.rest + "\n",
			})
			plan, _ := script{before: project, rewrites: true}.decide(t, project)
			if got := plan.first.Waits("w"); got != tt.suspended {
				t.Errorf("the flow is suspended: %v, want %v", got, tt.suspended)
			}
		})
	}
}

// Another release gives an unchanged file another pack. That must not run a finished job again, or change a flow.
func TestOtherPackIsNoChange(t *testing.T) {
	const flow = "flow: f\nsource: {kafka: orders}\nsink: console\n"
	project := func(flow, value string) *Project {
		return mustLoad(t, files{
			config.FileName: projectFile + "ignore: [flows]\n", "f.yaml": flow,
			"once.sql": "CREATE MATERIALIZED VIEW once AS SELECT " + value + " AS n",
		})
	}
	s := script{before: project(flow, "1"), storedFlow: flow, edit: func(f *facts) {
		record := &f.projects.Projects[0]
		record.Files, f.jobs["f"].Pack = "hash", "other"
		delete(f.jobs, "once")
		for i, r := range record.Resources {
			if r.Kind == api.JobResource {
				record.Resources[i].Digest = "other/"
			}
		}
	}}
	for want, now := range map[string]*Project{
		"[]": project(flow, "1"), "[rebuild once]": project(flow, "2"), "[change f]": project(flow+"# edited", "1"),
	} {
		plan, _ := s.decide(t, now)
		var steps []string
		for _, step := range plan.Steps {
			steps = append(steps, fmt.Sprint(step.Action, " ", step.Name))
		}
		if got := fmt.Sprint(steps); got != want {
			t.Errorf("the steps are %s, want %s", got, want)
		}
	}
}
