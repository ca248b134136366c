package main

import (
	"encoding/json"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/broker"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
)

const mended = `flow: prices
source: {files: {path: IN, fields: {sku: string}}}
steps:
  - select: {sku: sku, price: "cast(PRICE as decimal(10,2))"}
    name: prices
sink: {files: {path: OUT}}
errors: {ERRORS}
`

// Records that a flow refuses are listed with their reason and place, and go on from the step that
// refused them when that was mended, once. What is refused again waits anew.
func TestErrorsArePutBack(t *testing.T) {
	b, err := broker.Start(broker.Options{})
	if err != nil {
		t.Fatal(err)
	}
	defer b.Close()
	if _, _, err := weir(t, "topic", "create", "refused", "--kafka", b.Addr()); err != nil {
		t.Fatal(err)
	}
	for name, output := range map[string]string{"files": "files: {path: REFUSED}", "kafka": "kafka: {topic: refused}", "delta": "delta: {table: quarantine.prices}"} {
		t.Run(name, func(t *testing.T) { putBack(t, output, b.Addr()) })
	}
}

func putBack(t *testing.T, output, brokers string) {
	dir := t.TempDir()
	write := func(name, text string) string {
		path := filepath.Join(dir, name)
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
		return path
	}
	places := strings.NewReplacer("IN", filepath.Join(dir, "in.jsonl"), "OUT", filepath.Join(dir, "out"), "ERRORS", strings.Replace(output, "REFUSED", filepath.Join(dir, "refused"), 1))
	write("in.jsonl", `{"sku":"a","price":"1.5"}
{"sku":"b","price":"2,5"}
{"price":3}
{"sku":"c","price":"soon"}
`)
	file := write("prices.yaml", places.Replace(strings.Replace(mended, "PRICE", "price", 1)))
	c, run := clusterFor(t, map[string]string{"connections.kafka.default.bootstrap.servers": brokers})
	listed := func() (all []flow.Refusal) {
		t.Helper()
		if err := json.Unmarshal([]byte(run("errors", "list", file, "-o", "json")), &all); err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(all, func(a, b flow.Refusal) int { return int(a.Offset - b.Offset) })
		return all
	}
	finish(t, c, run, file)
	all := listed()
	if len(all) != 3 || all[0].Step != "prices" || all[0].Offset != 2 || all[1].Step != "source" || all[1].Offset != 3 || all[0].Split != filepath.Join(dir, "in.jsonl") || !strings.Contains(all[0].Reason, "2,5") {
		t.Fatalf("refused: %+v", all)
	}
	if said := run("errors", "show", "prices", all[1].ID); !strings.Contains(said, `{"price":3}`) {
		t.Error(said)
	}

	if _, _, err := weir(t, "errors", "replay", file, "--at", "sink", "--job-manager", c.api); err == nil || !strings.Contains(err.Error(), "without --at") {
		t.Errorf("replayed past a step: %v", err)
	}

	write("prices.yaml", places.Replace(strings.Replace(mended, "PRICE", `replace(price, ',', '.')`, 1)))
	if said := run("errors", "replay", file); said != "replayed: 3, pending: 2\n" {
		t.Error(said)
	}
	again := listed()
	if len(again) != 2 || again[0].Offset != 3 || again[1].Offset != 4 || again[1].ID == all[2].ID || again[1].Split != all[2].Split {
		t.Errorf("refused again: %+v", again)
	}
	if _, _, err := weir(t, "errors", "replay", file, all[0].ID, "--job-manager", c.api); err == nil || !strings.Contains(err.Error(), "may have been replayed") {
		t.Errorf("put back twice: %v", err)
	}
	if said := run("errors", "done", "prices", again[0].ID); said != "marked as done: 1, pending: 1\n" || len(listed()) != 1 {
		t.Error(said)
	}
	if said := run("errors", "replay", file, "--cause", "another cause"); said != "replayed: 0, pending: 1\n" {
		t.Error(said)
	}
	if said := run("errors", "replay", file, again[1].ID, "--record", `{"sku":"c","price":"3"}`); said != "replayed: 1, pending: 0\n" {
		t.Error(said)
	}
	rows := linesIn(t, filepath.Join(dir, "out"))
	if want := []string{`{"sku":"a","price":1.50}`, `{"sku":"b","price":2.50}`, `{"sku":"c","price":3.00}`}; !slices.Equal(rows, want) {
		t.Errorf("got %v, want %v", rows, want)
	}
}

// A served cluster has the address of its API.
type served struct {
	*node.Cluster
	api string
}

// clusterFor starts a cluster and returns what runs weir against it.
func clusterFor(t *testing.T, settings map[string]string) (c served, run func(args ...string) string) {
	t.Helper()
	cluster, err := node.Start(t.Context(), node.Options{Dir: t.TempDir(), CheckpointInterval: 20 * time.Millisecond, Settings: settings})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { cluster.Close() })
	api := httptest.NewServer(apiOf(cluster, nil, t.TempDir(), nil))
	t.Cleanup(api.Close)
	return served{cluster, api.URL}, func(args ...string) string {
		t.Helper()
		out, _, err := weir(t, append(args, "--job-manager", api.URL)...)
		if err != nil {
			t.Fatalf("weir %v: %v", args, err)
		}
		return out
	}
}

// finish runs a flow to its end.
func finish(t *testing.T, c served, run func(args ...string) string, file string) {
	t.Helper()
	run("run", file, "-p", "1", "--max-restarts", "2")
	if err := c.Wait(t.Context(), 10*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	if j := c.Jobs.Jobs()[0]; j.Phase != fsm.Finished {
		t.Fatalf("the flow is %s: %s", j.Phase, j.Reason)
	}
}
