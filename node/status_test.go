package node_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/builtin/registry"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node/status"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/schedule/book"
)

var noon = time.Date(2026, 3, 1, 12, 0, 0, 0, time.UTC)

func output(task, to string, from ...string) api.Output {
	o := api.Output{Dataset: lineage.Parse(to), Mode: api.WriteAppend, Task: task}
	for _, name := range from {
		o.Inputs = append(o.Inputs, api.Input{Dataset: lineage.Parse(name)})
	}
	return o
}

// shop is topic:orders -> bronze -> silver -> gold -> report, with a check between the last two.
func shop() *api.Project {
	letters := output("", "errors", "topic:orders")
	letters.Mode = api.WriteDeadLetters
	return &api.Project{Name: "shop", Environment: "prod", State: api.Applied, At: noon.Add(-48 * time.Hour), Resources: []api.Resource{
		{Kind: api.TopicResource, Name: "topic:orders"},
		{Kind: api.JobResource, Name: "ingest", Outputs: []api.Output{output("", "bronze", "topic:orders"), letters}},
		{Kind: api.JobResource, Name: "clean", Outputs: []api.Output{output("", "silver", "bronze")}},
		{Kind: api.DAGResource, Name: "nightly", Outputs: []api.Output{output("sum", "gold", "silver"), output("publish", "report")},
			Checks: []api.Check{{Task: "check", Dataset: lineage.Table("gold")}}},
	}}
}

func running() status.Job {
	return status.Job{JobInfo: api.JobInfo{Phase: fsm.Running, Changed: noon.Add(-time.Hour)}}
}

// failing is a job that has failed some times, a minute apart, until a time.
func failing(phase fsm.Phase, times int, last time.Time) status.Job {
	return status.Job{JobInfo: api.JobInfo{Phase: phase, Reason: "boom\nstack", Restarts: times, Changed: last,
		Failures: []jobmanager.Failure{{Since: last.Add(-time.Duration(times-1) * time.Minute), Last: last, Times: times, Reason: "boom\nstack"}}}}
}

func runOf(id string, phase, sum, check, publish book.Phase) status.Run {
	return status.Run{ID: id, Phase: phase, Tasks: map[string]status.Task{"sum": {Phase: sum}, "check": {Phase: check, Reason: "3 rows"}, "publish": {Phase: publish}}}
}

var (
	goodRun     = runOf("r1", book.Succeeded, book.Succeeded, book.Succeeded, book.Succeeded)
	badCheckRun = runOf("r2", book.Failed, book.Succeeded, book.Failed, book.UpstreamFailed)
)

func healthy() status.Facts {
	f := status.Facts{Now: noon, Jobs: map[string]status.Job{"ingest": running(), "clean": running()}, DAGs: map[string]status.DAG{"nightly": {Runs: []status.Run{goodRun}}}, Data: map[api.Dataset]status.Freshness{}}
	age(f, 0, "topic:orders", "bronze", "silver", "gold", "report")
	return f
}

func age(f status.Facts, by time.Duration, names ...string) {
	for _, name := range names {
		f.Data[lineage.Parse(name)] = status.Freshness{Updated: f.Now.Add(-by)}
	}
}

func staleRule(limit time.Duration, names ...string) []api.AlertRule {
	rule := api.AlertRule{StaleAfter: limit, To: []string{"ops"}}
	for _, name := range names {
		rule.Datasets = append(rule.Datasets, lineage.Parse(name))
	}
	return []api.AlertRule{rule}
}

// briefStatus has the kind, cause and help of each problem, and the datasets that are not ok.
func briefStatus(s api.ProjectStatus) string {
	var words []string
	for _, p := range s.Problems {
		words = append(words, fmt.Sprintf("%s(%s; %s)", p.Kind, p.Cause, strings.TrimSuffix(p.Help, " --env prod")))
	}
	for _, d := range s.Datasets {
		if d.State != api.DatasetOK {
			words = append(words, fmt.Sprint(d.Dataset, "=", d.State))
		}
	}
	return strings.Join(words, " ")
}

func TestDecide(t *testing.T) {
	const clean = " silver=broken gold=stale"
	ended := func(kind checkpoint.Kind) status.Job {
		return status.Job{JobInfo: api.JobInfo{Phase: fsm.Finished, Epochs: []fsm.EpochRecord{{Ref: checkpoint.Ref{Kind: kind}}}}}
	}
	for name, tt := range map[string]struct {
		change func(*api.Project, status.Facts)
		want   string
	}{
		"healthy": {func(*api.Project, status.Facts) {}, ""},
		"failed": {func(_ *api.Project, f status.Facts) { f.Jobs["ingest"] = failing(fsm.Failed, 1, noon) },
			"job_failed(boom; weir log ingest) bronze=broken gold=stale silver=stale"},
		"missing":      {func(_ *api.Project, f status.Facts) { delete(f.Jobs, "clean") }, missingJob + "" + clean},
		"stopped":      {func(_ *api.Project, f status.Facts) { f.Jobs["clean"] = ended(checkpoint.Savepoint) }, "stopped(; weir apply)" + clean},
		"has read all": {func(_ *api.Project, f status.Facts) { f.Jobs["clean"] = ended(checkpoint.Final) }, ""},
		"restarting":   {func(_ *api.Project, f status.Facts) { f.Jobs["clean"] = failing(fsm.Restarting, 1, noon) }, "job_restarting(boom; weir log clean)" + clean},
		"restarted":    {func(_ *api.Project, f status.Facts) { f.Jobs["clean"] = failing(fsm.Running, 2, noon) }, ""},
		"in a loop":    {func(_ *api.Project, f status.Facts) { f.Jobs["clean"] = failing(fsm.Running, 3, noon) }, "job_restarting(boom; weir log clean)" + clean},
		"after a loop": {func(_ *api.Project, f status.Facts) {
			f.Jobs["clean"] = failing(fsm.Running, 3, noon.Add(-status.LoopOver))
		}, ""},
		"a long loop": {func(_ *api.Project, f status.Facts) {
			f.Jobs["clean"] = status.Job{JobInfo: failing(fsm.Running, 99, noon).JobInfo, SeenFailures: 3}
		},
			"job_restarting(boom; weir log clean)" + clean},
		"rare failures": {func(_ *api.Project, f status.Facts) {
			f.Jobs["clean"] = status.Job{JobInfo: failing(fsm.Running, 99, noon).JobInfo, SeenFailures: 1}
		}, ""},
		"behind": {func(_ *api.Project, f status.Facts) {
			behind := []jobmanager.Condition{{Kind: jobmanager.Behind, Text: "slow", Count: 7000}}
			f.Jobs["clean"] = status.Job{JobInfo: api.JobInfo{Phase: fsm.Running, Conditions: behind}}
		}, "behind(slow (its lag is 7000); weir why clean)" + clean},
		"no slot": {func(_ *api.Project, f status.Facts) {
			f.Jobs["clean"] = status.Job{JobInfo: api.JobInfo{Phase: fsm.Created, Reason: "no slot", Changed: noon.Add(-time.Hour)}}
		}, "job_blocked(no slot; weir info clean)" + clean},
		"no topic": {func(_ *api.Project, f status.Facts) {
			f.Data[lineage.Parse("topic:orders")] = status.Freshness{Missing: true}
		},
			"missing(; weir apply) topic:orders=broken bronze=stale gold=stale silver=stale"},
		"failed run": {func(_ *api.Project, f status.Facts) {
			f.DAGs["nightly"] = status.DAG{Runs: []status.Run{{Phase: book.Running}, runOf("r2", book.Failed, book.Failed, book.UpstreamFailed, book.UpstreamFailed), goodRun}}
		}, "run_failed(; weir dag logs nightly r2 sum) gold=broken report=stale"},
		"failed check": {func(_ *api.Project, f status.Facts) {
			f.DAGs["nightly"] = status.DAG{Runs: []status.Run{badCheckRun, goodRun}}
		},
			"check_failed(3 rows; weir dag logs nightly r2 check) gold=broken report=stale"},
		"an old failure": {func(_ *api.Project, f status.Facts) {
			f.DAGs["nightly"] = status.DAG{Runs: []status.Run{goodRun, badCheckRun}}
		}, ""},
		"interrupted": {func(p *api.Project, _ status.Facts) { p.State = api.Applying }, "apply_unfinished(; weir apply)"},
		"undone": {func(p *api.Project, f status.Facts) {
			j := running()
			j.Abandoned = "overflow"
			p.State, p.Files, f.Jobs["clean"] = api.ApplyFailed, "f", j
		}, "apply_unfinished(; weir apply --revision previous) rebuild_unfinished(overflow; weir log clean)"},
		"rebuild": {func(p *api.Project, _ status.Facts) { p.Rebuilds = []api.Rebuild{{Tables: []string{"silver"}}} },
			"rebuild_unfinished(; weir rebuild silver)" + clean},
		"old without a rule": {func(_ *api.Project, f status.Facts) { age(f, 24*time.Hour, "silver") }, ""},
		"overdue": {func(p *api.Project, f status.Facts) {
			p.Alerts = staleRule(time.Hour, "bronze", "gold", "silver")
			age(f, 2*time.Hour, "silver", "gold")
		}, "overdue(; weir lineage silver)" + clean},
		"overdue for a known cause": {func(p *api.Project, f status.Facts) {
			p.Alerts = staleRule(time.Hour, "gold")
			age(f, 2*time.Hour, "gold")
			delete(f.Jobs, "clean")
		}, missingJob + "" + clean},
		"overdue in a cycle": {func(p *api.Project, f status.Facts) {
			p.Alerts, p.Resources[2].Outputs[0] = staleRule(time.Hour, "silver"), output("", "silver", "gold")
			age(f, 2*time.Hour, "silver")
		}, "overdue(; weir lineage silver)" + clean},
	} {
		p, f := shop(), healthy()
		tt.change(p, f)
		if got := briefStatus(status.Decide(p, []*api.Project{p}, f, registry.WithoutMySQLDrivers(nil))); got != tt.want {
			t.Errorf("%s:\ngot  %s\nwant %s", name, got, tt.want)
		}
	}
}

func TestProblemsOfAnotherProjectShowOnlyIfTheyReachThisOne(t *testing.T) {
	blog := &api.Project{Name: "blog", Environment: "prod", State: api.Applied, Resources: []api.Resource{{Kind: api.JobResource, Name: "posts", Outputs: []api.Output{output("", "posts", "bronze")}}}}
	for missing, want := range map[string]string{"clean": "", "ingest": missingJob + " bronze=broken posts=stale"} {
		f := healthy()
		f.Jobs["posts"] = running()
		delete(f.Jobs, missing)
		if got := briefStatus(status.Decide(blog, []*api.Project{blog, shop()}, f, registry.WithoutMySQLDrivers(nil))); got != want {
			t.Errorf("without %s: got %s, want %s", missing, got, want)
		}
	}
}

func TestFiguresFollowTheGraph(t *testing.T) {
	j := running()
	for i, name := range []string{"a", "b"} {
		source, sink := dataflow.OperatorID("in-"+name), dataflow.OperatorID("out-"+name)
		j.Plan.Graph.Operators = append(j.Plan.Graph.Operators,
			dataflow.Operator{Name: source, Kind: dataflow.KindSource, Connector: &dataflow.Connector{Kind: "kafka"}},
			dataflow.Operator{Name: sink, Kind: dataflow.KindSink, Connector: &dataflow.Connector{Kind: "delta", Options: map[string]string{"path": name}}})
		j.Plan.Graph.Edges = append(j.Plan.Graph.Edges, dataflow.Edge{From: source, To: sink})
		j.Operators = append(j.Operators, jobmanager.OperatorInfo{Operator: source, Lag: int64(10 + i), LagKnown: true, Counts: map[string]int64{"late_records_dropped_total": int64(i)}})
	}
	p := &api.Project{Name: "p", State: api.Applied, Resources: []api.Resource{{Kind: api.JobResource, Name: "j", Outputs: []api.Output{output("", "a"), output("", "b")}}}}
	for i, d := range status.Decide(p, nil, status.Facts{Now: noon, Jobs: map[string]status.Job{"j": j}}, registry.WithoutMySQLDrivers(nil)).Datasets {
		if *d.Lag != int64(10+i) || *d.LateRows != int64(i) {
			t.Errorf("%s has the lag %d and %d late rows", d.Dataset, *d.Lag, *d.LateRows)
		}
	}
}

func TestRuleThatCannotFireIsRefused(t *testing.T) {
	p := shop()
	for name, refused := range map[string]bool{"gold": false, "topic:orders": false, "redis:features": true, "s3://bucket/t": true} {
		if p.Alerts = staleRule(time.Hour, name); (lineage.CheckAlertRules(p) != nil) != refused {
			t.Errorf("%s: %v", name, lineage.CheckAlertRules(p))
		}
	}
}

const missingJob = "missing(if this cluster replaces one that was lost, run weir recover --env prod instead of an apply; " +
	"weir apply)"
