package project

import (
	"fmt"
	"os"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/project/config"
)

// planChange returns the steps from one end of weir.yaml to another, on a cluster with 4 slots.
// If before is "new", the project was never applied.
func planChange(t *testing.T, before, now string) (steps string) {
	known := &facts{jobs: map[string]*api.Job{}, answers: map[string]answer{}}
	known.answers[digestOf(question{About: aboutSlots})] = answer{value: 4}
	in := &inquiry{facts: known, open: map[string]question{}}
	p := newPlanner(mustLoad(t, files{config.FileName: projectFile + now}), in, nil)
	p.Environment = "prod"                       // dev has another default interval
	if j := p.project.Jobs[0]; before == "new" { // its topic has lost no records
		first := Step{Name: j.Name, job: j, request: p.project.Request(j)}
		known.answers[digestOf(first.question(aboutPreview))] = answer{value: api.Preview{}}
	} else {
		was := newPlanner(mustLoad(t, files{config.FileName: projectFile + before}), in, nil)
		j, running := was.project.Jobs[0], new(api.Job)
		running.Phase, running.Pack, running.Options = fsm.Running, j.codeSum(), was.project.Request(j).Options
		running.Plan.KeyGroups = 16
		running.Plan.Graph.Operators = []dataflow.Operator{{Parallelism: j.options.Parallelism}}
		known.jobs[j.Name], p.before = running, was.record()
		p.before.Writers = nil // so that its tables are not compared
		p.before.Revision, p.before.State, p.before.Resources[1].Digest = 1, api.Applied, j.digest()
		p.owned[key{api.JobResource, j.Name}] = p.before.Resources[1]
	}
	if err := p.jobs.planJobs(); err != nil || len(in.open) > 0 {
		t.Fatal(err, in.open)
	}
	p.planRecord()
	for _, s := range p.Steps {
		steps += fmt.Sprintf("%s %s: %s%s.", s.Action, s.Name, s.Refused, strings.Join(s.Details, "; "))
	}
	return steps
}

func mustLoad(t *testing.T, more files) *Project {
	t.Helper()
	p, err := load(t, "", more)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

func parallel(value string) string { return "jobs: {orders: {parallelism: '" + value + "'}}\n" }

func TestPlanNamesChangedOptions(t *testing.T) {
	const (
		interval = "jobs: {orders: {checkpoint_interval: 5s}}\n"
		broker   = "environments: {dev: {connections: {kafka: {default: {bootstrap.servers: '127.0.0.1:%d'}}}}}"
		goal     = "the freshness goal of bronze.orders changes from "
	)
	for _, tt := range []struct{ before, now, want string }{
		{parallel("auto:8-9"), parallel("auto:8-9"), ""},
		{"", parallel("2"), "change orders: parallelism changes from 1 to 2."},
		{parallel("2"), parallel("auto:4-8"), "change orders: parallelism changes from 2 to auto:4-8."},
		{parallel("auto"), parallel("1"), "change orders: parallelism changes from auto to 1, which turns autoscaling off."},
		{parallel("2"), "", "change orders: its options or connections differ from the last apply, " +
			"but it keeps parallelism 2 and checkpoint_interval 10s."},
		{"", interval, "change orders: checkpoint_interval changes from 10s to 5s."},
		{"freshness: 1m", "", "change orders: " + goal + "1m0s to none; checkpoint_interval changes from 54s to 10s."},
		{interval, interval + "freshness: 20s", "change shop: " + goal + "none to 20s."},
		{fmt.Sprintf(broker, 1), fmt.Sprintf(broker, 2),
			"change orders: connections.kafka.default.bootstrap.servers changes.change shop: connections or channels."},
	} {
		if got := planChange(t, tt.before, tt.now); got != tt.want {
			t.Errorf("from %q to %q:\n got %s\nwant %s", tt.before, tt.now, got, tt.want)
		}
	}
}

func TestPlanRefusesImpossibleBounds(t *testing.T) {
	for _, tt := range []struct{ before, now, want string }{
		{"new", "auto:4-500", "create orders: ."},
		{"new", "auto:5-", "needs at least 5 slots, and the cluster has 4"},
		{"", "auto:5-", "needs at least 5 slots, and the cluster has 4"},
		{"new", "auto:129-", "the job's 128 key groups"},
		{"", "auto:17-", "the job's 16 key groups"},
	} {
		if got := planChange(t, tt.before, parallel(tt.now)); !strings.Contains(got, tt.want) {
			t.Errorf("from %q to %s: got %q, want %q", tt.before, tt.now, got, tt.want)
		}
	}
}

func TestBoundsAreCheckedWithoutACluster(t *testing.T) {
	for value, warnings := range map[string]int{"auto:128-128": 0, "auto:129-": 1, "auto:1-129": 1} {
		p := mustLoad(t, files{config.FileName: projectFile + parallel(value)})
		if len(p.Warnings) != warnings {
			t.Errorf("%s: got %v, want %d warnings", value, p.Warnings, warnings)
		}
	}
	for value, want := range map[string]string{
		"AUTO": "write auto in lower case", "Auto:2-4": "write auto in lower case", "many": "want a number, auto",
		"auto:1-40000": "at most 32768", "auto:40000-": "at most 32768", "0": "1 or more",
	} {
		_, inTask := load(t, "", files{"d.yaml": "dag: d\ntasks: {a: {job: orders.yaml, parallelism: '" + value + "'}}"})
		if err := os.WriteFile(config.FileName, []byte(projectFile+parallel(value)), 0o644); err != nil {
			t.Fatal(err)
		}
		_, inProject := config.Read(".")
		if !strings.Contains(fmt.Sprint(inTask), want) || !strings.Contains(fmt.Sprint(inProject), want) {
			t.Errorf("%s: got %v and %v, want %q", value, inTask, inProject, want)
		}
	}
}
