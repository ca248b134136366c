package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"

	"github.com/weirstream/weir/flow"
)

// What a server refuses for good waits among the errors with its reason, and goes to the sink when it is put back;
// the rest has arrived once. weir origin tells of a row where it was read.
func TestRefusedBySinkIsPutBack(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	got, mended := map[string]int{}, false
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		body, err := io.ReadAll(r.Body)
		var rows []struct{ SKU, From string }
		mu.Lock()
		defer mu.Unlock()
		if err != nil || json.Unmarshal(body, &rows) != nil || strings.Contains(string(body), `"b"`) && !mended {
			http.Error(w, "no b here", http.StatusConflict)
			return
		}
		for _, row := range rows {
			got[row.SKU]++
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	in, file := filepath.Join(dir, "in.jsonl"), filepath.Join(dir, "skus.yaml")
	for path, text := range map[string]string{
		in: `{"sku":"a"}` + "\n" + `{"sku":"b"}` + "\n" + `{"sku":"c"}` + "\n",
		file: fmt.Sprintf(`flow: skus
source: {files: {path: %q, fields: {sku: string}}}
steps: [{select: {sku: sku, from: origin()}}]
sinks: {server: {http: {url: %q, batch: 2}}, table: {delta: gold.skus}}
errors: {retry: {times: 1, within: 10ms}, then: {files: %q}}
`, in, server.URL, filepath.Join(dir, "refused"))} {
		if err := os.WriteFile(path, []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := startRig(t, frequentCheckpoints)
	c.finish(file)
	var all []flow.Refusal
	if err := json.Unmarshal([]byte(c.output("errors", "list", file, "-o", "json")), &all); err != nil {
		t.Fatal(err)
	}
	// A checkpoint may fall between any two rows, so b shares its request with a, with c, or with neither.
	b := slices.IndexFunc(all, func(r flow.Refusal) bool { return r.Offset == 2 })
	if b < 0 || all[b].Step != "server" || !strings.Contains(all[b].Reason, "no b here") || len(all) > 2 || len(all)+len(got) != 3 {
		t.Fatalf("refused: %+v, arrived: %v", all, got)
	}
	mu.Lock()
	mended = true
	mu.Unlock()
	if said := c.output("errors", "replay", file); said != fmt.Sprintf("replayed: %d, pending: 0\n", len(all)) ||
		got["a"] != 1 || got["b"] != 1 || got["c"] != 1 {
		t.Errorf("%s, arrived: %v", said, got)
	}
	for _, row := range [][]string{{"sku=b"}, {"source " + in + ":2"}} {
		said := c.output(append([]string{"origin", file}, row...)...)
		if !strings.Contains(said, "by source (files) from "+in+", line 2") || !strings.Contains(said, "1 select") || len(row[0]) == 5 && !strings.Contains(said, "by checkpoint ") {
			t.Errorf("%v: %s", row, said)
		}
	}
}

// The dead letters of steps and of sinks go to the queue's failover while the queue is down, and are listed from there.
func TestErrorsFailOver(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(http.StatusConflict)
	}))
	defer server.Close()
	dir := t.TempDir()
	for name, text := range map[string]string{
		"blocked":  "a file in place of the queue's folder",
		"in.jsonl": `{"n": "1"}` + "\n" + `{"n": "one"}` + "\n",
		"f.yaml": fmt.Sprintf(`flow: f
source: {files: %[1]s/in.jsonl}
steps: [{select: {n: "cast(n as int)"}}]
sink: {http: {url: %[2]q}}
errors: {files: %[1]s/blocked, failover: {files: %[1]s/spare, failover: {delta: unused.letters}}}
`, dir, server.URL)} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c := startRig(t, frequentCheckpoints)
	c.finish(filepath.Join(dir, "f.yaml"))
	var all []flow.Refusal
	err := json.Unmarshal([]byte(c.output("errors", "list", "f", "-o", "json")), &all)
	if stored := linesIn(t, filepath.Join(dir, "spare")); err != nil || len(all) != 2 || len(stored) != 2 {
		t.Errorf("listed %+v (%v), stored %q", all, err, stored)
	}
}
