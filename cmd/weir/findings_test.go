package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig/cluster"
	"github.com/weirstream/weir/web"
)

// A findingsRig runs a project with an input for each kind of fault, so that all can happen at once.
type findingsRig struct {
	*cliRig
	rounds, faulty int64 // of feed
}

const findingsSQL = `SET 'errors' = 'delta'; SET 'errors.table' = 'bad.records';
	CREATE TABLE orders (id BIGINT, shop STRING, net BIGINT) WITH ('connector' = 'kafka', 'topic' = 'orders');
	CREATE TABLE prices (id BIGINT, cents BIGINT) WITH ('connector' = 'kafka', 'topic' = 'prices');
	CREATE TABLE stock (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'stock');
	CREATE TABLE clicks (id BIGINT) WITH ('connector' = 'kafka', 'topic' = 'clicks');
	CREATE TABLE taps (ts TIMESTAMP, WATERMARK FOR ts AS ts) WITH ('connector' = 'kafka', 'topic' = 'taps');
	CREATE MATERIALIZED VIEW silver.orders (CONSTRAINT paid EXPECT (net >= 0)) AS SELECT * FROM orders;
	CREATE MATERIALIZED VIEW gold.revenue AS SELECT shop, sum(net) AS revenue FROM silver.orders GROUP BY shop;
	CREATE MATERIALIZED VIEW gold.shops AS SELECT shop, count(*) AS n FROM silver.orders GROUP BY shop;
	CREATE MATERIALIZED VIEW silver.prices (CONSTRAINT priced EXPECT (cents > 0)) AS SELECT * FROM prices;
	CREATE MATERIALIZED VIEW silver.stock AS SELECT * FROM stock;
	CREATE MATERIALIZED VIEW silver.clicks AS SELECT * FROM clicks;
	CREATE MATERIALIZED VIEW gold.taps AS SELECT window_start, count(*) AS n
		FROM TABLE(TUMBLE(TABLE taps, DESCRIPTOR(ts), INTERVAL '1' MINUTE)) GROUP BY window_start, window_end;`

const findingsFlow = "flow: visits\nsource: {kafka: {topic: visits, fields: {id: long, page: 'string?'}}}\n" +
	"steps: [{select: [id, page]}]\nsink: {delta: bronze.visits}\n"

const findingsFiles = `CREATE TABLE notes (id BIGINT, rest STRING)
	WITH ('connector' = 'files', 'path' = '%s/*.json', 'format' = 'json', 'rescued_column' = 'rest', 'watch' = '100ms');
	CREATE MATERIALIZED VIEW bronze.notes AS SELECT * FROM notes;`

func newFindingsRig(t *testing.T) *findingsRig {
	r := &findingsRig{cliRig: newRig(t, node.Options{CheckpointInterval: 200 * time.Millisecond, Slots: 16})}
	r.broker = cluster.StartBroker(t, 2, "orders", "prices", "stock", "clicks", "taps", "visits")
	r.options.Settings = r.broker.Settings()
	r.start()
	r.must(os.Mkdir(r.path("p"), 0o700))
	r.must(os.Mkdir(r.path("notes"), 0o700))
	r.write("p/views.sql", findingsSQL)
	r.write("p/notes.sql", fmt.Sprintf(findingsFiles, r.path("notes")))
	r.write("p/visits.yaml", findingsFlow)
	r.apply("findings: warn")
	return r
}

func (r *findingsRig) apply(more string) {
	r.write("p/weir.yaml", fmt.Sprintf("project: p\ndialect: spark\nenvironments: {prod: {cluster: %q}}\n%s\nexternal: "+
		"['topic:orders', 'topic:prices', 'topic:stock', 'topic:clicks', 'topic:taps', 'topic:visits']\n", r.url, more))
	r.ok("apply", r.path("p"), "--env", "prod", "--yes")
}

// feed gives each input 40 records, and waits until the leader has counted those of each job.
func (r *findingsRig) feed(faults bool) {
	r.Helper()
	var records []*kgo.Record
	var notes strings.Builder
	for i := range int32(40) {
		add := func(topic string, partition int32, good, bad string) {
			if faults {
				good = bad
			}
			records = append(records, &kgo.Record{Topic: topic, Partition: partition, Value: []byte(good)})
		}
		half := func(good, bad string) string { return []string{good, bad}[i/2%2] }
		now := fmt.Sprintf(`{"ts": %q}`, time.Date(2026, 1, 2, int(r.rounds), 0, 0, 0, time.UTC).Format(time.RFC3339))
		add("orders", i%2, `{"id": 1, "shop": "north", "net": 5}`, `{"id": 1, "shop": "north", "amount": 5}`)
		add("prices", i%2, `{"id": 1, "cents": 5}`, half(`{"id": 1, "cents": 5}`, `{"id": 1, "cents": 0}`))
		add("stock", i%2, `{"id": 1}`, half(`{"id": 1}`, `{"id": "one"}`))
		add("taps", i%2, now, half(now, `{"ts": "2026-01-01T00:00:00Z"}`))
		add("visits", i%2, `{"id": 1, "page": "/"}`, half(`{"id": 1, "page": "/"}`, `{"id": 1, "page": null}`))
		if !faults || i%2 == 0 {
			add("clicks", i%2, `{"id": 1}`, `{"id": 1}`)
		}
		if faults {
			notes.WriteString(`{"id": "one"}` + "\n")
		} else {
			notes.WriteString(`{"id": 1}` + "\n")
		}
	}
	cl := must(kgo.NewClient(kgo.SeedBrokers(r.broker.Addr), kgo.RecordPartitioner(kgo.ManualPartitioner())))
	defer cl.Close()
	r.must(cl.ProduceSync(r.Context(), records...).FirstErr())
	r.must(os.Rename(r.write("note", notes.String()), r.path(fmt.Sprintf("notes/%d.json", r.rounds))))
	if r.rounds++; faults {
		r.faulty++
	}
	for _, dataset := range []string{"silver.orders", "bronze.visits", "bronze.notes"} {
		r.eventually("the counts of "+dataset, func() bool { return r.counted(dataset)["rows"] >= 40*r.rounds })
	}
}

// counted returns the sums of a dataset's history.
func (r *findingsRig) counted(dataset string) map[string]int64 {
	h := must(web.Client(r.api).DatasetCounts(r.Context(), api.DatasetCountsParams{Dataset: dataset}))
	sums := map[string]int64{}
	for _, series := range slices.Concat(h.Nulls, h.Violations, []api.CountSeries{{Name: "rows", Values: h.Rows}}) {
		for _, n := range series.Values {
			if n != nil {
				sums[series.Name] += *n
			}
		}
	}
	return sums
}

func (r *findingsRig) status() (s api.ProjectStatus, ids []string) {
	out, _ := r.try("status", "-o", "json")
	var report struct{ Projects []api.ProjectStatus }
	r.must(json.Unmarshal([]byte(out), &report))
	for _, p := range slices.Concat(report.Projects[0].Problems, report.Projects[0].Findings) {
		ids = append(ids, p.ID)
	}
	slices.Sort(ids)
	return report.Projects[0], ids
}

// feedUntil feeds rounds until the project has just some findings. A stalled machine may need more of them.
func (r *findingsRig) feedUntil(faults bool, want ...string) api.ProjectStatus {
	r.Helper()
	for round := 0; ; round++ {
		s, ids := r.status()
		if slices.Equal(ids, want) {
			return s
		}
		if round == 25 {
			r.Fatalf("the findings are %q, want %q", ids, want)
		}
		r.feed(faults)
	}
}

// Real jobs deliver the counts that the rules are tested with, and each cause becomes one finding.
func TestFindingsOfRealJobs(t *testing.T) {
	testenv.QuickPart(t, "projects")
	t.Parallel()
	r := newFindingsRig(t)
	r.says("Not checked in ", "status")
	for range 16 {
		r.feed(false)
	}
	if _, ids := r.status(); ids != nil {
		t.Fatalf("good data has the findings %q", ids)
	}
	want := []string{
		"p/dead_records/topic:stock", "p/expectation_broken/silver.prices/priced", "p/field_vanished/topic:orders/net",
		"p/late_records/gold.taps", "p/nulls/bronze.visits/page", "p/partition_silent/topic:clicks/1",
		"p/rescued_records/files:" + r.path("notes") + "/*.json",
	}
	s := r.feedUntil(true, want...)
	r.says("FINDING: the field net has vanished from topic:orders", "status") // which does not change the exit status
	renamed := s.Findings[0]
	if fmt.Sprint(renamed.Downstream, renamed.Datasets) != "[gold.revenue] [topic:orders silver.orders]" ||
		!strings.Contains(renamed.Cause, "renamed net to amount") {
		t.Errorf("the renamed field has the finding %+v", renamed)
	}
	for dataset, counts := range map[string]map[string]int64{
		"topic:clicks":  {"rows": 40*r.rounds - 20*r.faulty},
		"silver.orders": {"rows": 40 * r.rounds, "net": 40 * r.faulty, "paid": 40 * r.faulty},
		"silver.prices": {"rows": 40 * r.rounds, "priced": 20 * r.faulty},
		"bronze.visits": {"rows": 40 * r.rounds, "page": 20 * r.faulty},
	} {
		r.eventually(fmt.Sprint(counts, " in ", dataset), func() bool { return fmt.Sprint(r.counted(dataset)) == fmt.Sprint(counts) })
	}
	r.eventually("dead letters on the tables that lack them", func() bool {
		letters := map[string]int64{}
		s, _ := r.status()
		for _, d := range s.Datasets {
			if d.DeadLetters != nil && *d.DeadLetters > 0 {
				letters[d.Dataset.String()] = *d.DeadLetters
			}
		}
		return fmt.Sprint(letters) == fmt.Sprint(map[string]int64{"silver.stock": 20 * r.faulty, "gold.taps": 20 * r.faulty})
	})
	metrics := must(http.Get(r.url + "/metrics"))
	defer metrics.Body.Close()
	text := string(must(io.ReadAll(metrics.Body)))
	const metric = `weir_dataset_findings{dataset="bronze.visits",kind="nulls",project="p"} 1`
	if !strings.Contains(text, metric) || strings.Contains(text, "nulls:") {
		t.Errorf("the metrics lack the finding, or have tallies:\n%s", text)
	}

	r.refuses("has no finding", "status", "--accept", "p/nulls/bronze.visits/id")
	r.says("Accepted", "status", "--accept", renamed.ID)
	want = slices.DeleteFunc(want, func(id string) bool { return id == renamed.ID })
	r.start() // the next leader has the findings, the history and the new normal
	r.eventually("the stored findings", func() bool { _, ids := r.status(); return slices.Equal(ids, want) })
	r.apply("")
	for range 8 {
		r.feed(true)
	}
	s, ids := r.status()
	out, err := r.try("status")
	if !slices.Equal(ids, want) || s.Findings != nil || err == nil || strings.Contains(out, "Nothing is broken") {
		t.Errorf("by default, weir status ends with %v:\n%s", err, out)
	}
	// All else recovers, but the new name of the field has become the normal one.
	r.feedUntil(false, "p/field_vanished/topic:orders/amount")
}
