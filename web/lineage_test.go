package web

import (
	"context"
	"fmt"
	"net"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/schedule"
)

// poll returns the first result of get that meets a condition.
func poll[T any](t testing.TB, get func(context.Context) (T, error), meets func(T) bool) (v T) {
	t.Helper()
	testenv.Within(t, testenv.Patience, "a result", func() error {
		var err error
		v, err = get(t.Context())
		if err == nil && !meets(v) {
			return fmt.Errorf("the last result is %+v", v)
		}
		return err
	})
	return v
}

// startFile submits the text of a flow or an SQL job.
func startFile(t testing.TB, c *node.Cluster, file, text string) {
	t.Helper()
	path := filepath.Join(t.TempDir(), "job.wj")
	d, err := jobfile.Compile(t.Context(), builtin.Connectors(), file, []byte(text), jobfile.Options{})
	if err == nil {
		err = jobfile.Pack(d, path, "")
	}
	if err == nil {
		_, err = c.Run(t.Context(), node.RunRequest{Pack: path})
	}
	if err != nil {
		t.Fatal(err)
	}
}

func datasetOf(l api.Lineage, id string) api.LineageDataset {
	for _, d := range l.Datasets {
		if d.ID == id {
			return d
		}
	}
	return api.LineageDataset{}
}

func TestLineageOfProjectsAndOfWhatBelongsToNone(t *testing.T) {
	testenv.Part(t, "faults")
	c, ctx, in := newConsole(t, node.Options{CheckpointInterval: 20 * time.Millisecond}), t.Context(), filepath.Join(t.TempDir(), "in.jsonl")
	noError(t, os.WriteFile(in, []byte(`{"price":"1.5"}`+"\n"+`{"price":"private"}`+"\n"), 0o600))
	cast := fmt.Sprintf("source: {files: {path: %s, fields: {price: string}}}\nsteps: [{select: {price: \"cast(price as double)\"}}]\n", in)
	c.runFlow("strict", cast+"sink: {delta: {table: gold.prices}}\n")
	p := shopRecord(nil)
	p.Resources = []api.Resource{c.runFlow("tolerant", cast+"sink: {delta: {table: silver.prices}}\nerrors: {delta: {table: quarantine.prices}}\n")}
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	startFile(t, c.Cluster, "copy.yaml", "flow: copy\nsource: {delta: silver.prices}\nsink: {files: {path: "+t.TempDir()+"}}\n")
	noError(t, errorOf(c.operator.CancelJob(ctx, "copy")))
	noError(t, c.Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "report", Files: map[string]string{"a.sql": "INSERT INTO gold.report SELECT * FROM gold.prices"},
		Tasks: []schedule.Task{{Name: "a", Process: &schedule.Process{Command: []string{"weir", "task", "sql", "a.sql"}}}}}, "admin"))

	l := poll(t, c.operator.Lineage, func(l api.Lineage) bool {
		d := datasetOf(l, "silver.prices")
		return d.DeadLetters != nil && !d.Updated.IsZero() && len(l.Edges) == 5 && l.Jobs[0].Phase == fsm.Canceled
	})
	if len(l.Problems) != 1 || l.Problems[0].Job != "strict" || l.Problems[0].Project != "" || l.Problems[0].Help != "weir log strict" {
		t.Errorf("the problems are %+v", l.Problems)
	}
	if datasetOf(l, "gold.prices").State != api.DatasetBroken || datasetOf(l, "gold.report").State != api.DatasetStale || !datasetOf(l, "quarantine.prices").Queue ||
		fmt.Sprint(datasetOf(l, "silver.prices").Projects) != "[shop]" {
		t.Errorf("the datasets are %+v", l.Datasets)
	}
	if j := l.Jobs[2]; j.Project != "shop" || *j.DeadLetters != 1 || j.Queue != "quarantine.prices" || !slices.Contains(l.Edges, api.LineageEdge{From: "gold.prices", To: "gold.report", DAG: "report"}) {
		t.Errorf("the job is %+v, and the edges are %v", j, l.Edges)
	}

	page, err := c.operator.DeadLetters(ctx, "tolerant", api.DeadLettersRequest{})
	noError(t, err)
	noError(t, errorOf(c.submitter.MarkDeadLettersDone(ctx, "tolerant", api.DoneRequest{IDs: []string{page.Letters[0].ID}})))
	if l := poll(t, c.operator.Lineage, func(l api.Lineage) bool { return *l.Jobs[len(l.Jobs)-1].DeadLetters == 0 }); len(l.Jobs) != 3 {
		t.Errorf("the replay is among the jobs: %+v", l.Jobs)
	}

	c.grant("silver", "operator", catalog.Select)
	l, err = c.viewer.Lineage(ctx)
	noError(t, err)
	if text := fmt.Sprintf("%+v", l); strings.Contains(text, "private") || !datasetOf(l, "silver.prices").Updated.IsZero() || datasetOf(l, "quarantine.prices").Updated.IsZero() {
		t.Errorf("a viewer gets %s", text)
	}
}

func TestLineageDoesNotWaitForABrokerThatSaysNothing(t *testing.T) {
	t.Parallel()
	silent, err := net.Listen("tcp", "127.0.0.1:0")
	noError(t, err)
	defer silent.Close()
	c, p := newConsole(t, node.Options{}), shopRecord(map[string]string{"connections.kafka.own.bootstrap.servers": silent.Addr().String()})
	writeTable(t, filepath.Join(c.lake, "gold", "t"), "a")
	p.Resources = []api.Resource{{Kind: api.TopicResource, Name: "topic:a@own"}, {Kind: api.TableResource, Name: "gold.t"}}
	noError(t, errorOf(c.submitter.PutProject(t.Context(), p)))
	l := poll(t, c.operator.Lineage, func(l api.Lineage) bool { return !datasetOf(l, "gold.t").Updated.IsZero() })
	if d := datasetOf(l, "topic:a@own"); d.State != api.DatasetOK || d.Unknown != "" {
		t.Errorf("the graph has waited until the read of the topic failed: %+v", d)
	}
}

func TestAGraphLastsLongerTheMoreItCosts(t *testing.T) {
	for _, tt := range []struct {
		cost    time.Duration
		changes bool
		want    int
	}{{time.Millisecond, false, 30}, {25 * time.Millisecond, false, 13}, {25 * time.Millisecond, true, 31}, {time.Second, false, 7}} {
		synctest.Test(t, func(t *testing.T) {
			var computed int
			var news int64
			c := lineageCache{news: func() int64 { return news }, compute: func() (api.Lineage, error) {
				computed++
				return api.Lineage{}, clock.Sleep(t.Context(), clock.Wall(), tt.cost)
			}}
			for end := clock.Wall().Monotonic() + time.Minute; clock.Wall().Monotonic() < end; noError(t, clock.Sleep(t.Context(), clock.Wall(), watchInterval)) {
				if tt.changes {
					news++
				}
				for range 10 {
					c.get(false)
				}
			}
			if computed != tt.want {
				t.Errorf("%+v: it was computed %d times in a minute", tt, computed)
			}
		})
	}
}

// BenchmarkLineage is the cost of one graph of 200 running jobs and 500 tables, with its encoding for an operator and
// for a viewer. first-ms is the time of the first request.
func BenchmarkLineage(b *testing.B) {
	c, err := node.Start(b.Context(), node.Options{Dir: b.TempDir(), Slots: 200, CheckpointInterval: time.Hour})
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(nil, err)
	defer c.Close()
	client, r := Client(New(c, Options{})), api.DatasetsRequest{}
	for i := range 500 {
		r.Tables = append(r.Tables, tableOf(fmt.Sprint("t", i), api.Column{Name: "id", Type: "long"}))
	}
	must(client.ApplyDatasets(b.Context(), r))
	for i := range 200 {
		startFile(b, c, "f.yaml", fmt.Sprintf("flow: f%d\nsource: {delta: {table: t%d, fields: {id: long}}}\nsteps: [{where: id > 0}, {select: [id]}]\n"+
			"sinks: {a: {delta: t%d}, b: {delta: t%d}}", i, i, 100+i, 300+i))
	}
	poll(b, func(context.Context) ([]api.JobInfo, error) { return c.Jobs.Jobs(), nil }, func(all []api.JobInfo) bool {
		return !slices.ContainsFunc(all, func(j api.JobInfo) bool { return len(j.Operators) == 0 })
	})
	s := &server{cluster: c, jobs: c.Jobs}
	refresh := func(redacted bool) {
		g := &lineageGraph{bodies: map[audience][]byte{}}
		g.Lineage, g.err = s.computeLineage()
		must(g.body(redacted, func(api.Dataset) error { return nil }))
	}
	began := clock.Wall().Monotonic()
	refresh(false)
	first := clock.Wall().Monotonic() - began
	poll(b, client.Lineage, func(l api.Lineage) bool { return len(l.Datasets) == 500 && l.Datasets[0].Empty })
	for name, redacted := range map[string]bool{"operator": false, "viewer": true} {
		b.Run(name, func(b *testing.B) {
			for b.Loop() {
				refresh(redacted)
			}
			b.ReportMetric(float64(first.Milliseconds()), "first-ms")
		})
	}
}
