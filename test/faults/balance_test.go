package faults

import (
	"encoding/json"
	"errors"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/testenv"
)

func (c *crew) must(args ...string) string {
	c.w.t.Helper()
	out, err := c.weir(args...)
	if err != nil {
		c.w.t.Fatalf("weir %q: %v\n%s", args, err, out)
	}
	return out
}

// Small jobs leave a full node for empty ones, after weir nodes moves has announced it, and lose no row. Those that
// read or write a local folder stay.
func TestJobsMoveToIdleNodes(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.WeirSQL(t)
	c := newCrew(newWorld(t, 1), 1)
	balance := func() (b api.Balance) {
		if err := json.Unmarshal([]byte(c.must("nodes", "moves", "-o", "json")), &b); err != nil {
			t.Fatal(err)
		}
		return b
	}
	c.until("three task managers", func() bool { return len(balance().Nodes) == 3 })
	c.must("nodes", "drain", "b")
	c.must("nodes", "drain", "c")
	dir, names := t.TempDir(), []string{"j1", "j2", "j3", "j4", "j5", "local"}
	for _, name := range names {
		source := "'connector' = 'datagen', 'rows-per-second' = '50', 'fields.n.kind' = 'sequence', " +
			"'fields.n.start' = '1', 'fields.n.end' = '1000000'"
		if name == "local" {
			source = "'connector' = 'filesystem', 'format' = 'json', 'source.monitor-interval' = '1s', 'path' = '" + t.TempDir() + "'"
		}
		file := filepath.Join(dir, name+".sql")
		text := "CREATE TEMPORARY TABLE numbers (n BIGINT) WITH (" + source + ");\n" +
			"CREATE MATERIALIZED VIEW default." + name + " AS SELECT count(*) AS seen, max(n) AS last, sum(n) AS total FROM numbers;"
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		c.must("run", "-d", file, "--checkpoint-interval", "1s")
	}
	flow := filepath.Join(dir, "export.yaml")
	text := "flow: export\nsource: {timer: {every: 1s}}\nsink: {files: {path: " + t.TempDir() + ", format: json}}\n"
	if err := os.WriteFile(flow, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	c.must("run", "-d", flow)
	c.until("all jobs run", func() bool { return strings.Count(c.must("list"), " running ") == len(names)+1 })
	c.must("nodes", "drain", "b", "--undo")
	c.must("nodes", "drain", "c", "--undo")
	c.until("moves are announced", func() bool {
		return slices.ContainsFunc(balance().Moves, func(m api.Move) bool { return !m.UnderWay })
	})
	out := c.must("nodes", "moves")
	if !strings.Contains(out, " load ") || !strings.Contains(out, `local stays: the input of its source "numbers" is on its own node`) {
		t.Errorf("weir nodes moves prints:\n%s", out)
	}
	c.until("each node has jobs, and no more move", func() bool {
		b := balance()
		return len(b.Moves) == 0 && !slices.ContainsFunc(b.Nodes, func(n api.NodeLoad) bool { return n.Load < n.Share/2 })
	})
	if strings.Contains(c.must("history", "local")+c.must("history", "export"), "moved") || len(balance().Pinned) != 2 {
		t.Errorf("the jobs with local files do not stay: %+v", balance())
	}
	for _, name := range names[:5] {
		c.must("stop", name)
		if history := c.must("history", name); strings.Contains(history, "restarted") {
			t.Errorf("%s has restarted:\n%s", name, history)
		}
		query := "SELECT seen > 0 AND seen = last AND 2 * total = last * (last + 1) AS exact FROM default." + name
		if out := c.must("sql", query); !strings.Contains(out, "true") {
			t.Errorf("%s has lost or doubled rows: %s", name, out)
		}
	}
}

// weir bench runs on the cluster of its flag, leaves what was there, and removes its topics, tables and checkpoints.
func TestBenchOnACluster(t *testing.T) {
	testenv.Part(t, "faults")
	testenv.WeirSQL(t)
	w := newWorld(t, 1)
	c := newCrew(w, 1)
	c.until("three task managers", func() bool { return strings.Count(c.must("nodes"), "task manager") == 3 })
	c.must("sql", "CREATE SCHEMA bench; CREATE TABLE bench.tallies AS SELECT 7 AS mine")
	inventory := func() string {
		return c.must("topic", "list") + c.must("sql", "--dialect", "spark", "SHOW DATABASES; SELECT * FROM bench.tallies")
	}
	before := inventory()

	out := c.must("bench", "nexmark", "-q", "q5", "--sql", "--events", "100k", "-p", "3", "-o", "json") +
		c.must("bench", "mainjob", "--events", "20k", "--rate", "200", "--warm-up", "1s", "--duration", "2s", "-o", "json")
	var workloads []string
	for line := range strings.Lines(out) {
		var r struct {
			Workload  string
			PerSecond float64 `json:"events_per_second"`
			P50       float64 `json:"latency_p50_ms"`
			Max       float64 `json:"latency_max_ms"`
			Nodes     []api.NodeLoad
		}
		err := json.Unmarshal([]byte(line), &r)
		if err != nil || r.PerSecond <= 0 || r.P50 <= 0 || r.Max < r.P50 || r.Workload == "latency" && len(r.Nodes) != 3 {
			t.Errorf("%v in %s", err, line)
		}
		workloads = append(workloads, r.Workload)
	}
	if !slices.Equal(workloads, []string{"q5", "mainjob", "latency"}) {
		t.Errorf("the workloads are %v", workloads)
	}
	interrupted := exec.Command(filepath.Join(w.bin, "weir"), "bench", "mainjob", "-w", "latency", "--rate", "100",
		"--duration", "1h", "--job-manager", c.managers[0].rest())
	if err := interrupted.Start(); err != nil {
		t.Fatal(err)
	}
	c.until("the benchmark runs", func() bool { return strings.Contains(c.must("list"), " running ") })
	if err := errors.Join(interrupted.Process.Signal(os.Interrupt), interrupted.Wait()); err == nil {
		t.Error("an interrupted benchmark has succeeded")
	}
	if after := inventory(); after != before {
		t.Errorf("the cluster had\n%s\nand has\n%s", before, after)
	}
	_ = filepath.WalkDir(filepath.Join(w.dir, "checkpoints", "pipelines"), func(path string, d fs.DirEntry, err error) error {
		if err == nil && !d.IsDir() {
			t.Errorf("%s is left", path)
		}
		return nil
	})

	// The variable names no cluster for a benchmark, and the linked job takes no names but those of a run.
	jobs := c.must("list")
	local := exec.Command(filepath.Join(w.bin, "weir"), "bench", "nexmark", "-q", "q0", "--events", "1000")
	local.Env = append(os.Environ(), "WEIR_JOB_MANAGER="+c.managers[0].rest())
	if out, err := local.CombinedOutput(); err != nil || strings.Count(c.must("list"), "\n") != strings.Count(jobs, "\n") {
		t.Errorf("the benchmark did not run on this machine: %v\n%s", err, out)
	}
	client, err := api.NewClient(api.Options{Addresses: []string{c.managers[0].rest()}})
	if err != nil {
		t.Fatal(err)
	}
	for _, params := range []map[string]string{
		{"workload": "mainjob", "run": "bench"}, {"workload": "q0", "run": "weir_bench_0123456789ab", "answer": t.TempDir()},
	} {
		_, err := client.RunJob(t.Context(), api.JobRequest{Pack: "weir-bench", Params: params})
		if err == nil || !strings.Contains(err.Error(), "is only for weir bench") {
			t.Errorf("%v: %v", params, err)
		}
	}
}
