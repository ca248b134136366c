package web

import (
	"context"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// ordersConsole returns a cluster whose topic orders keeps getting records of one event time, and some that are bad.
func ordersConsole(t *testing.T) *console {
	settings := ownBroker(t)
	settings["connections.kafka.default.bootstrap.servers"] = settings["connections.kafka.own.bootstrap.servers"]
	c := newConsole(t, node.Options{Settings: settings, CheckpointInterval: 200 * time.Millisecond})
	wantChanges(t, c.submitter, api.DatasetsRequest{Topics: []api.TopicDefinition{topicOf("orders", 1, nil)}}, created)
	producer, err := c.ConnectKafka(t.Context(), settings, "own")
	noError(t, err)
	var producing sync.WaitGroup
	producing.Go(func() {
		defer producer.Close()
		for clock.Sleep(t.Context(), clock.Wall(), 20*time.Millisecond) == nil {
			for _, value := range []string{`{"shop":"kiosk","price":2,"at":"2026-01-01T12:00:30Z"}`, "kiosk is no JSON"} {
				producer.Produce(t.Context(), &kgo.Record{Topic: "orders", Value: []byte(value)}, nil)
			}
		}
	})
	t.Cleanup(producing.Wait)
	return c
}

func (c *console) stepsOf(job string) func(context.Context) (api.JobSteps, error) {
	return func(ctx context.Context) (api.JobSteps, error) { return c.operator.JobSteps(ctx, job) }
}

// wantReadableSamples waits until rows flow on that many edges of a job, and checks a sample of each. A rate covers only
// the time between two reports, so on a busy machine a step can have a rate while an edge before it has none.
func (c *console) wantReadableSamples(job string, edges int) {
	flowing := func(s api.JobSteps) []api.StepEdge {
		return slices.DeleteFunc(slices.Clone(s.Edges), func(e api.StepEdge) bool { return e.Rate == 0 })
	}
	all := poll(c.t, c.stepsOf(job), func(s api.JobSteps) bool { return len(flowing(s)) == edges })
	for _, e := range flowing(all) {
		sample, err := c.operator.SampleEdge(c.t.Context(), string(all.Job), string(e.FromOperator), string(e.ToOperator))
		if err != nil || len(sample.Rows) == 0 || !json.Valid([]byte(sample.Rows[0])) || !strings.Contains(sample.Rows[0], `"kiosk`) {
			c.t.Errorf("%+v has the sample %v, %v", e, sample.Rows, err)
		}
	}
}

func TestStepsOfARunningFlow(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	c, ctx := ordersConsole(t), t.Context()
	stream, err := connectTo(t, c.handler, c.token("vera", token.Viewer)).ChangesWith(ctx, "", api.ChangeParams{Lineage: true, Job: "sales"})
	noError(t, err)
	defer stream.Close()
	if first := await(t, stream, "reload", "lineage"); len(first.Lineage.Jobs) > 0 {
		t.Errorf("the first graph is %+v", first.Lineage)
	}
	startFile(t, c.Cluster, "sales.yaml", `flow: sales
source: {kafka: {topic: orders, time: at, fields: {shop: string, price: double, at: timestamp}}}
steps:
  - where: shop <> 'private'
  - {name: totals, window: {every: 1m, by: [shop], select: {n: count()}}}
sink: {delta: gold.sales}
errors: {delta: quarantine.sales}
`)
	all := poll(t, c.stepsOf("sales"), func(s api.JobSteps) bool { return s.Steps[2].Silent && s.Steps[2].InRate > 0 && s.Steps[4].InRate > 0 })
	want := `Its next window ends at 2026-01-01 12:01:00 UTC, but the watermark is at 2026-01-01 12:00:19.999 UTC, held back by partition orders/0 of the source "orders".`
	if source, window := all.Steps[0], all.Steps[2]; window.Why[0] != want || source.In <= source.Out || source.Out != all.Steps[1].In || len(window.Keyed) != 1 {
		t.Errorf("the source is %+v, and the window %+v", source, window)
	}
	c.wantReadableSamples("sales", 3)

	for seen := map[api.ChangeKind]bool{}; len(seen) < 2; {
		e, err := stream.Next()
		noError(t, err)
		if text, _ := json.Marshal(e); strings.Contains(string(text), "private") {
			t.Fatalf("a viewer gets %s", text)
		}
		if e.Steps != nil && e.Steps.Steps[2].Silent || e.Lineage != nil && datasetOf(*e.Lineage, "topic:orders").Rate != nil {
			seen[e.Kind] = true
		}
	}
	noError(t, errorOf(c.operator.CancelJob(ctx, "sales")))
	all = poll(t, c.stepsOf("sales"), func(s api.JobSteps) bool { return s.Phase == fsm.Canceled })
	if s := all.Steps[2]; s.Silent || s.In == 0 || s.InRate != 0 || s.Load != 0 {
		t.Errorf("the window of the job that has ended is %+v", s)
	}
}

func TestStepsOfARunningSQLJob(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	c := ordersConsole(t)
	startFile(t, c.Cluster, "shops.sql", `SET 'errors' = 'drop';
CREATE TABLE orders (shop STRING, price DOUBLE) WITH ('connector' = 'kafka', 'topic' = 'orders', 'format' = 'json');
CREATE MATERIALIZED VIEW gold.shops AS SELECT shop, sum(price) AS revenue FROM orders GROUP BY shop;`)
	all := poll(t, c.stepsOf("shops"), func(s api.JobSteps) bool { return len(s.Steps) == 4 && s.Steps[2].InRate > 0 && s.Steps[3].InRate > 0 })
	if got := fmt.Sprint(all.Language, ", ", all.Steps[1].Label, ", ", all.Steps[2].Label); got != "sql, group by shop, gold.shops" {
		t.Errorf("the steps are %+v", all)
	}
	c.wantReadableSamples("shops", 3)
}

func TestALogRequestWaitsForText(t *testing.T) {
	testenv.Part(t, "faults")
	t.Parallel()
	c, ctx := newConsole(t, node.Options{}), t.Context()
	noError(t, c.Scheduler.SubmitDAG(ctx, schedule.DAG{Name: "d", Tasks: []schedule.Task{{Name: "t", Process: &schedule.Process{Command: []string{"/bin/sh", "-c", "sleep 0.2; echo late"}}}}}, "admin"))
	noError(t, errorOf(c.Schedules().Do(book.Command{Begin: &book.Begin{DAG: "d", ID: "r", Kind: book.Manual}})))
	if w := ask(c.handler, "GET", "/dags/d/runs/r/tasks/t/log?wait=30", c.token("otto", token.Operator)); !strings.Contains(w.Body.String(), "late") {
		t.Errorf("the task's log is %d %q", w.Code, w.Body)
	}

	startFile(t, c.Cluster, "idle.yaml", "flow: idle\nsource: {files: {path: "+t.TempDir()+", watch: 1h}}\nsink: console\n")
	poll(t, c.stepsOf("idle"), func(s api.JobSteps) bool { return s.Phase == fsm.Running })
	client := connectTo(t, c.handler, c.token("olga", token.Operator))
	log, err := client.JobLog(ctx, "idle", api.JobLogParams{})
	noError(t, err)
	defer clock.Wall().AfterFunc(100*time.Millisecond, func() { _, _ = c.operator.CancelJob(ctx, "idle") }).Stop() // the log shows it
	for !log.Over {
		log, err = client.JobLog(ctx, "idle", api.JobLogParams{After: log.After, Wait: 30})
		if noError(t, err); log.Text == "" && !log.Over {
			t.Fatalf("a response has no news: %+v", log)
		}
	}
	wantCode(t, "too long a wait", errorOf(client.JobLog(ctx, "idle", api.JobLogParams{Wait: 31})), api.InvalidRequest)
}
