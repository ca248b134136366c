package jobs

import (
	"context"
	"fmt"
	"net/http"
	"net/http/httptest"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	filesink "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/test/rig/cluster"
)

const scalingProject = `project: shop
external: ["topic:sales@tills"]
jobs:
  stock: {parallelism: auto:1-12:5s}
environments:
  prod: {cluster: %q, connections: {kafka: {tills: {bootstrap.servers: %q}}}}
`

const scalingFlow = `flow: stock
source: {kafka: {connection: tills, topic: sales, fields: {id: long}}}
steps:
  - name: ask
    request: {url: "%s/v1/{id}", concurrency: 1, add: {on_hand: long}}
  - {name: columns, select: {id: id, on_hand: on_hand}}
sink: {delta: stock.levels}
`

// A subtask handles 4 rows a second, because it waits for a service, so the machine's speed hardly matters. The load
// goes from 2 to 20 rows a second and back.
func TestAutoscalingFollowsTenfoldLoad(t *testing.T) {
	testenv.Part(t, "faults")
	service := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		<-time.After(250 * time.Millisecond)
		fmt.Fprint(w, `{"on_hand": 1}`)
	}))
	t.Cleanup(service.Close)
	const partitions = 24
	f, broker := newFolder(t), cluster.StartBroker(t, partitions, "sales")
	address := newFolder(t).dev("--slots", "12").REST()
	f.Write("weir.yaml", fmt.Sprintf(scalingProject, address, broker.Addr))
	f.Write("stock.yaml", fmt.Sprintf(scalingFlow, service.URL))
	f.applies("create stock, create shop")
	client, err := api.NewClient(api.Options{Addresses: []string{address}})
	rig.Check(t, err)

	var sent atomic.Int32
	feed := time.NewTicker(time.Second / 2)
	defer feed.Stop()
	feeding, stop := context.WithCancel(t.Context())
	defer stop()
	fed := make(chan struct{})
	go func() {
		defer close(fed)
		for ; feeding.Err() == nil; <-feed.C {
			id := sent.Add(1)
			record := &kgo.Record{Topic: "sales", Partition: id % partitions, Value: fmt.Appendf(nil, `{"id": %d}`, id)}
			broker.Client.Produce(t.Context(), record, nil) // the last query notices a failure
		}
	}()
	rescales := 0
	settles := func(rate time.Duration, least, most int, quiet time.Duration) {
		feed.Reset(time.Second / rate)
		testenv.Within(t, 5*testenv.Patience, "the job has settled", func() error {
			j, err := client.Job(t.Context(), "stock")
			rig.Check(t, err)
			p := j.Vertices[0].Parallelism
			if p < least || p > most || time.Since(j.Changed) < quiet || len(j.Operators) == 0 || j.Operators[0].Lag > 50 {
				return fmt.Errorf("its parallelism is %d after %+v", p, j.Handovers)
			}
			all := slices.DeleteFunc(j.Handovers, func(h fsm.Handover) bool { return h.What != "rescaled" })
			if len(all)-rescales > 3 {
				t.Fatalf("it took more than three rescales: %+v", all[rescales:])
			}
			rescales = len(all)
			return nil
		})
	}
	const quiet = 75 * time.Second // longer than the delay of a scale-down
	settles(2, 1, 3, 15*time.Second)
	settles(20, 6, 12, quiet)
	f.Edit("stock.yaml", "/v1/", "/v2/")
	f.applies("change stock")
	settles(2, 1, 3, quiet)
	history := f.Weir("history", "stock", "--env", "prod", "--limit", "10000")
	for line := range strings.Lines(history) {
		if strings.Contains(line, "upgraded") && strings.Contains(line, "from parallelism") {
			t.Errorf("the apply has changed the parallelism: %s", line)
		} else if strings.Contains(line, "rescaled") {
			t.Log(strings.TrimSpace(line))
		}
	}
	stop()
	<-fed
	f.answers(fmt.Sprintf("%d,%[1]d", sent.Load()), "select count(*), count(distinct id) from stock.levels", "--env", "prod")
}

// An operator stops returning. Status names it, and the upgrade that repairs it loses and repeats no output.
func TestUpgradePastSlowOperator(t *testing.T) {
	testenv.Part(t, "faults")
	const rows = 20_000
	var stuck atomic.Bool
	out, released := t.TempDir(), make(chan struct{})
	defer close(released)
	version := func(hangs bool) node.Build {
		return func(g *stream.Graph) error {
			ids := stream.Read(g, "ids", gen.Sequence(gen.Forever, func(i int64) int64 { return i }, gen.Rate(2000)))
			ids = stream.Filter(ids, "score", func(id int64) bool {
				if hangs && stuck.Load() {
					<-released
				}
				return id < rows
			})
			stream.Write(stream.Map(ids, "text", func(id int64) string { return fmt.Sprint(id) }), "out", filesink.Sink(out, "raw"))
			return nil
		}
	}
	c := cluster.Start(t, node.Options{Jobs: map[string]node.Build{"v1": version(true), "v2": version(false)}})
	request := node.RunRequest{Pack: "v1"}
	request.Options.Checkpoint.Interval = time.Second
	id := c.Submit(request)
	written := func() []string { return rig.Lines(t, filepath.Join(out, "[^._]*")) }
	c.Eventually("some rows are committed", func() bool { return len(written()) > 0 })
	stuck.Store(true)
	c.Eventually("status names the operator", func() bool {
		return strings.Contains(c.Job(id).Trouble, "operator score has held the barrier")
	})
	_, err := c.Upgrade(t.Context(), node.RunRequest{Pack: "v2", Parallelism: 2, FromLastCheckpoint: true}, string(id))
	rig.Check(t, err)
	c.Eventually("all rows are committed", func() bool {
		return len(slices.Compact(slices.Sorted(slices.Values(written())))) == rows
	})
	if got := len(written()); got != rows {
		t.Errorf("the output has %d rows, want %d", got, rows)
	}
}
