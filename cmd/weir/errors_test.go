package main

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/test/rig/cluster"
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
	t.Parallel()
	b := cluster.StartBroker(t, 1)
	expectOutput(t, "topic create refused --kafka "+b.Addr)
	for name, output := range map[string]string{"files": "files: {path: REFUSED}", "kafka": "kafka: {topic: refused}", "delta": "delta: {table: quarantine.prices}"} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			putBack(t, output, b)
		})
	}
}

func putBack(t *testing.T, output string, b *cluster.Broker) {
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
	c := newRig(t, frequentCheckpoints)
	c.options.Settings = b.Settings()
	c.start()
	listed := func() (all []flow.Refusal) {
		t.Helper()
		if err := json.Unmarshal([]byte(c.output("errors", "list", file, "-o", "json")), &all); err != nil {
			t.Fatal(err)
		}
		slices.SortFunc(all, func(a, b flow.Refusal) int { return int(a.Offset - b.Offset) })
		return all
	}
	c.finish(file)
	all := listed()
	if len(all) != 3 || all[0].Step != "prices" || all[0].Offset != 2 || all[1].Step != "source" || all[1].Offset != 3 || all[0].Split != filepath.Join(dir, "in.jsonl") || !strings.Contains(all[0].Reason, "2,5") {
		t.Fatalf("refused: %+v", all)
	}
	if said := c.output("errors", "show", "prices", all[1].ID); !strings.Contains(said, `{"price":3}`) {
		t.Error(said)
	}

	if _, _, err := weir(t, "errors", "replay", file, "--at", "sink", "--job-manager", c.url); err == nil || !strings.Contains(err.Error(), "without --at") {
		t.Errorf("replayed past a step: %v", err)
	}

	write("prices.yaml", places.Replace(strings.Replace(mended, "PRICE", `replace(price, ',', '.')`, 1)))
	if said := c.output("errors", "replay", file); said != "replayed: 3, pending: 2\n" {
		t.Error(said)
	}
	again := listed()
	if len(again) != 2 || again[0].Offset != 3 || again[1].Offset != 4 || again[1].ID == all[2].ID || again[1].Split != all[2].Split {
		t.Errorf("refused again: %+v", again)
	}
	if _, _, err := weir(t, "errors", "replay", file, all[0].ID, "--job-manager", c.url); err == nil || !strings.Contains(err.Error(), "may have been replayed") {
		t.Errorf("put back twice: %v", err)
	}
	if said := c.output("errors", "done", "prices", again[0].ID); said != "marked as done: 1, pending: 1\n" || len(listed()) != 1 {
		t.Error(said)
	}
	if said := c.output("errors", "replay", file, "--cause", "another cause"); said != "replayed: 0, pending: 1\n" {
		t.Error(said)
	}
	if said := c.output("errors", "replay", file, again[1].ID, "--record", `{"sku":"c","price":"3"}`); said != "replayed: 1, pending: 0\n" {
		t.Error(said)
	}
	rows := linesIn(t, filepath.Join(dir, "out"))
	if want := []string{`{"sku":"a","price":1.50}`, `{"sku":"b","price":2.50}`, `{"sku":"c","price":3.00}`}; !slices.Equal(rows, want) {
		t.Errorf("got %v, want %v", rows, want)
	}
}
