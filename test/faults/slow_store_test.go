package faults

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/cost"
	"github.com/weirstream/weir/internal/objstore/meter"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// serveStores puts the folders of the checkpoints and the lake behind a meter, unless that is nil.
func (w *world) serveStores(m *meter.Meter) {
	if m != nil {
		w.stores = map[string]string{}
		for _, name := range []string{"checkpoints", "lake"} {
			w.stores[name] = rig.ServeFolder(w.t, m, filepath.Join(w.dir, name))
		}
	}
}

// withStores replaces those folders in the arguments of a server with their URLs.
func (w *world) withStores(args []string) []string {
	args = slices.Clone(args)
	for name, url := range w.stores {
		if i := slices.Index(args, filepath.Join(w.dir, name)); i >= 0 {
			args[i] = url
		} else if args[0] == "dev" && !slices.Contains(args, "--"+name) {
			args = slices.Insert(args, 1, "--"+name, url)
		}
	}
	return args
}

// newSQLWorld is newWorld without a pack.
func newSQLWorld(t *testing.T, keys int64) *world {
	beside(t)
	w := &world{t: t, bin: filepath.Dir(testenv.Weir(t)), dir: filepath.Join(scratch(t), "weir"), keys: keys}
	w.brokers = w.startBroker()
	w.open()
	return w
}

func (c *crew) awaitWorkers() {
	c.w.t.Helper()
	c.until("all task managers have joined", func() bool {
		out, err := c.weir("nodes")
		return err == nil && strings.Count(out, "task manager") >= len(c.workers)
	})
}

const numbersTable = "CREATE TABLE numbers (id BIGINT, key BIGINT) WITH ('connector' = 'kafka', 'topic' = 'in');\n"

// A billedChain is a project in which the view tail reads the view head, on a metered store.
type billedChain struct {
	*crew
	meter *meter.Meter
	all   *meter.Log // what take has seen, also of the cluster itself
}

func (c billedChain) job(name string) (j api.Job) {
	c.until("the job's status", func() bool { return c.get("/jobs/"+name, &j) })
	return j
}

// take returns the requests of the two jobs. The cluster writes their logs on its own account.
func (c billedChain) take() meter.Log {
	log := c.meter.Take()
	*c.all = append(*c.all, log...)
	return slices.DeleteFunc(log, func(r meter.Request) bool {
		key := strings.TrimPrefix(strings.TrimPrefix(r.Key, "journal/"), "pipelines/")
		return !strings.HasPrefix(key, "head/") && !strings.HasPrefix(key, "tail/")
	})
}

// counted returns what the cluster has counted for the two jobs.
func (c billedChain) counted() cost.Requests {
	head, tail := c.job("head").StoreRequests, c.job("tail").StoreRequests
	return cost.Requests{Writes: float64(head.Writes + tail.Writes), Reads: float64(head.Reads + tail.Reads)}
}

// awaitSkips waits until each job has skipped n more checkpoints.
func (c billedChain) awaitSkips(n int) {
	for range n {
		since := time.Now()
		c.until("both jobs skip a checkpoint", func() bool {
			return c.job("head").IdleAsOf.After(since) && c.job("tail").IdleAsOf.After(since)
		})
	}
}

// idleReads returns the reads that two idle views may have made since a time.
func idleReads(since time.Time) float64 { return 2 * 4 * (1 + time.Since(since).Minutes()) }

func billed(log meter.Log) cost.Requests {
	return cost.Requests{
		Writes: float64(log.Count(meter.Put, meter.List)), Reads: float64(log.Count(meter.Get, meter.Head)),
	}
}

// Through a whole cluster, changed and idle views keep their budgets of requests, and the expected and the measured
// cost agree with what the server counts. Limits that depend on time grow with it, so a slow machine passes.
func TestRequestCost(t *testing.T) {
	testenv.QuickPart(t, "faults")
	const interval, checkpoints = 200 * time.Millisecond, 60
	w, m := newSQLWorld(t, 7), meter.New(5*time.Millisecond)
	w.serveStores(m)
	w.patient = 5 * time.Minute
	c, project := billedChain{openCrew(w, 1, nil, time.Minute), m, new(meter.Log)}, rig.NewFolder(t)
	project.Timeout = w.patient
	c.awaitWorkers()
	project.Write("weir.yaml", fmt.Sprintf("project: chain\nexternal: ['topic:in']\n"+
		"jobs: {head: {checkpoint_interval: %v}, tail: {checkpoint_interval: %[1]v}}\n"+
		"environments: {test: {cluster: %q}}\n", interval, c.managers[0].rest()))
	project.Write("head.sql", numbersTable+
		"CREATE MATERIALIZED VIEW head AS SELECT key, count(*) AS n FROM numbers GROUP BY key")
	project.Write("tail.sql", "CREATE MATERIALIZED VIEW tail AS SELECT key, max(n) AS n FROM head GROUP BY key")
	w.startFeed(50, 0)
	var plan struct{ Cost api.ProjectCost }
	rig.Check(t, json.Unmarshal([]byte(project.Weir("apply", "--env", "test", "-o", "json")), &plan))
	c.until("rows reach the last view", func() bool { return versions(filepath.Join(w.dir, "lake"), "tail") > 3 })

	before, first, began := c.counted(), c.complete(), time.Now()
	c.take()
	for c.complete() < first+checkpoints {
		c.progress("the previous one")
	}
	w.finishFeed(true)

	// A last journal entry, a sweep and a compaction may follow the input at any time, but each only once.
	var busy meter.Log
	c.until("ten idle intervals without a write, and with at most 4 reads a minute for each view", func() bool {
		since := time.Now()
		c.awaitSkips(10)
		more := c.take()
		busy = append(busy, more...)
		return billed(more).Writes == 0 && billed(more).Reads <= idleReads(since)
	})

	// A checkpoint may change no rows, so the requests for tables are divided by the commits.
	got, engine, n := billed(busy), billed(busy.Matching("pipelines/")), float64(c.complete()-first)
	commits := float64(busy.Matching("/_delta_log/").Matching(".json").Count(meter.Put))
	each := cost.Requests{
		Writes: engine.Writes/n + (got.Writes-engine.Writes)/commits,
		Reads:  engine.Reads/n + (got.Reads-engine.Reads)/commits,
	}
	t.Logf("a checkpoint takes %+v", each)
	if commits == 0 || each.Writes > 8 || each.Reads > 6+idleReads(began)/commits {
		t.Errorf("the budget is 8 writes and 6 reads, and %v checkpoints made these requests:\n%v", n, busy)
	}
	if ratio := plan.Cost.Total.Busy / (2 * each.Monthly(interval)); ratio < 0.7 || ratio > 1.3 {
		t.Errorf("the expected cost is %.2f times that of the server's count", ratio)
	}

	// What was not reported yet at the beginning counts too.
	var counted cost.Requests
	c.until(fmt.Sprintf("the jobs have reported %+v", got), func() bool {
		now := c.counted()
		counted = cost.Requests{Writes: now.Writes - before.Writes, Reads: now.Reads - before.Reads}
		return counted.Writes >= 0.95*got.Writes && counted.Reads >= 0.9*got.Reads
	})
	t.Logf("the jobs counted %+v, and the server %+v", counted, got)
	jobs := c.counted()
	c.take()
	if all := billed(*c.all); jobs.Writes > all.Writes || jobs.Reads > all.Reads {
		t.Errorf("the jobs counted %+v, and the server only %+v", jobs, all)
	}
	total := fmt.Sprintf("$%.2f", plan.Cost.Total.Busy)
	if out, _ := project.Try("", "status", "--env", "test"); !strings.Contains(out, total) {
		t.Errorf("weir status does not show the %s of the plan:\n%s", total, out)
	}
	resp, err := http.Get("http://" + c.managers[0].rest() + "/metrics")
	rig.Check(t, err)
	defer resp.Body.Close()
	metrics, err := io.ReadAll(resp.Body)
	for _, want := range []string{`store_requests_total{class="read"`, `expected_cost_dollars{load="busy"`} {
		if !strings.Contains(string(metrics), "weir_job_"+want) {
			t.Errorf("the metrics lack %s (%v)", want, err)
		}
	}
}

// Each case of the benchmark runs, finds its views right, and has figures.
func TestBenchFleet(t *testing.T) {
	testenv.Part(t, "faults")
	beside(t)
	for _, name := range []string{"chains", "query", "partitions", "old-log", "catch-up", "start"} {
		out := rig.Run(t, exec.Command(testenv.Weir(t), "bench", "fleet", name, "-o", "json", "--views", "2",
			"--age", "50", "--duration", "15s", "--checkpoint-interval", "2s", "--latency", "5ms"))
		var r struct{ Figures, Requests []any }
		if err := json.Unmarshal([]byte(out), &r); err != nil || r.Figures == nil || r.Requests == nil {
			t.Errorf("%s printed %s (%v)", name, out, err)
		}
	}
}
