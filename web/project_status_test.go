package web

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
)

// runFlow runs a flow to its end, and returns it as a resource.
func (c *console) runFlow(name, text string) api.Resource {
	t, path := c.t, filepath.Join(c.t.TempDir(), "f.wj")
	f, err := flow.Parse(name+".yaml", []byte("flow: "+name+"\n"+text))
	noError(t, err)
	noError(t, jobfile.Pack(f, path, ""))
	r := node.RunRequest{Pack: path}
	r.Options.MaxRestarts = -1
	noError(t, errorOf(c.Run(t.Context(), r)))
	noError(t, c.Wait(t.Context(), 5*time.Millisecond, nil))
	outputs, err := lineage.OfJob(f, nil)
	noError(t, err)
	return api.Resource{Kind: api.JobResource, Name: name, Outputs: outputs}
}

func rowOf(t *testing.T, s api.ProjectStatus, name string) api.DatasetStatus {
	t.Helper()
	for _, d := range s.Datasets {
		if d.Dataset.String() == name {
			return d
		}
	}
	t.Fatalf("the status has no %s: %+v", name, s)
	return api.DatasetStatus{}
}

func TestStatusOfJobs(t *testing.T) {
	testenv.Part(t, "faults")
	c, ctx, in := newConsole(t, node.Options{KeepJobs: 2, CheckpointInterval: 20 * time.Millisecond}), t.Context(), filepath.Join(t.TempDir(), "in.jsonl")
	noError(t, os.WriteFile(in, []byte(`{"price":"1.5"}`+"\n"+`{"price":"private"}`+"\n"), 0o600))
	cast := fmt.Sprintf("source: {files: {path: %s, fields: {price: string}}}\nsteps: [{select: {price: \"cast(price as double)\"}}]\n", in)
	p := shopRecord(nil)
	p.Resources = []api.Resource{
		c.runFlow("forgotten", fmt.Sprintf("source: {files: {path: %s, fields: {price: string}}}\nsteps: [{select: {price: price}}]\nsink: {delta: {table: Bronze.Raw}}\n", in)),
		c.runFlow("tolerant", cast+"sink: {delta: {table: silver.prices}}\nerrors: {delta: {table: quarantine.prices}}\n"),
		c.runFlow("strict", cast+"sink: {delta: {table: gold.prices}}\n"),
	}
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	wantCode(t, "the oldest job", errorOf(c.viewer.Job(ctx, "forgotten")), api.NotFound)

	s, err := c.operator.ProjectStatus(ctx, "shop")
	noError(t, err)
	if len(s.Problems) != 1 || s.Problems[0].Kind != api.JobFailed || !strings.Contains(s.Problems[0].Cause, "private") || s.Problems[0].Help != "weir log strict --env prod" {
		t.Errorf("the problems are %+v", s.Problems)
	}
	if d := rowOf(t, s, "silver.prices"); d.Updated.IsZero() || d.DeadLetters == nil || *d.DeadLetters != 1 || rowOf(t, s, "bronze.raw").Updated.IsZero() || !rowOf(t, s, "gold.prices").Empty {
		t.Errorf("the datasets are %+v", s.Datasets)
	}
	page, err := c.operator.DeadLetters(ctx, "tolerant", api.DeadLettersRequest{})
	noError(t, err)
	noError(t, errorOf(c.submitter.MarkDeadLettersDone(ctx, "tolerant", api.DoneRequest{IDs: []string{page.Letters[0].ID}})))
	c.grant("Bronze", "operator", catalog.Select)
	s, err = c.viewer.ProjectStatus(ctx, "shop")
	noError(t, err)
	if text := fmt.Sprintf("%+v", s); strings.Contains(text, "private") || !rowOf(t, s, "bronze.raw").Updated.IsZero() || rowOf(t, s, "silver.prices").Updated.IsZero() {
		t.Errorf("a viewer gets %s", text)
	}
}

func TestStatusOfTopics(t *testing.T) {
	t.Parallel()
	c, ctx, p := newConsole(t, node.Options{}), t.Context(), shopRecord(ownBroker(t))
	wantChanges(t, c.submitter, api.DatasetsRequest{Settings: p.Settings, Topics: []api.TopicDefinition{topicOf("empty", 1, nil), topicOf("old", 2, nil)}}, created, created)
	p.Resources = []api.Resource{{Kind: api.TopicResource, Name: "topic:empty@own"}, {Kind: api.TopicResource, Name: "topic:gone@own"}, {Kind: api.TopicResource, Name: "topic:old@own"}}
	p.Settings["alerts.ops.webhook"] = "http://127.0.0.1:1"
	p.Alerts = []api.AlertRule{{Datasets: []api.Dataset{lineage.Parse("topic:old@own")}, StaleAfter: time.Hour, To: []string{"ops"}}}
	noError(t, errorOf(c.submitter.PutProject(ctx, p)))
	producer, err := c.ConnectKafka(ctx, p.Settings, "own")
	noError(t, err)
	defer producer.Close()
	for _, want := range []string{"topic:gone@own does not exist;topic:old@own has had no new rows for more than 1h;", "topic:gone@own does not exist;"} {
		noError(t, producer.ProduceSync(ctx, &kgo.Record{Topic: "old", Timestamp: time.UnixMilli(1000)}).FirstErr())
		s, err := c.viewer.ProjectStatus(ctx, "shop")
		noError(t, err)
		got := ""
		for _, p := range s.Problems {
			got += p.Summary + ";"
		}
		if got != want || !rowOf(t, s, "topic:empty@own").Empty {
			t.Errorf("got %s, want %s; %+v", got, want, s.Datasets)
		}
	}
}

// BenchmarkProjectStatus is the cost of a status of 500 tables that have not changed.
func BenchmarkProjectStatus(b *testing.B) {
	c, err := node.Start(b.Context(), node.Options{Dir: b.TempDir()})
	must := func(_ any, err error) {
		if err != nil {
			b.Fatal(err)
		}
	}
	must(nil, err)
	defer c.Close()
	client, p, r := Client(New(c, Options{})), shopRecord(nil), api.DatasetsRequest{}
	for i := range 500 {
		name := fmt.Sprint("silver.t", i)
		r.Tables, p.Resources = append(r.Tables, tableOf(name, api.Column{Name: "id", Type: "long"})), append(p.Resources, api.Resource{Kind: api.TableResource, Name: name})
	}
	must(client.ApplyDatasets(b.Context(), r))
	must(client.PutProject(b.Context(), p))
	for b.Loop() {
		must(client.ProjectStatus(b.Context(), "shop"))
	}
}
