package main

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/flow"
)

// A page that its server does not give, and a value that a server does not know what to say of, wait in the
// error output after their tries. Put back, the page is asked for again, with all behind it.
func TestWhatServersRefuseIsPutBack(t *testing.T) {
	var well atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		switch page := r.URL.Query().Get("page"); {
		case r.Header.Get("Authorization") != "Bearer sesame":
			w.WriteHeader(http.StatusUnauthorized)
		case r.URL.Path == "/names" && (r.URL.Query().Get("sku") != "b" || well.Load()):
			fmt.Fprintf(w, `{"name":"the %s"}`, r.URL.Query().Get("sku"))
		case r.URL.Path == "/names", page == "2" && !well.Load():
			w.WriteHeader(http.StatusServiceUnavailable)
		case page == "":
			fmt.Fprint(w, `{"items":[{"sku":"a"},{"sku":"b"}],"next":"?page=2"}`)
		case page == "2":
			fmt.Fprint(w, `{"items":[{"sku":"c"}],"next":"?page=3"}`)
		default:
			fmt.Fprint(w, `{"items":[{"sku":"d"}],"next":null}`)
		}
	}))
	defer server.Close()
	dir := t.TempDir()
	t.Setenv("WEIR_TEST_TOKEN", "sesame")
	file, out := filepath.Join(dir, "names.yaml"), filepath.Join(dir, "out")
	text := fmt.Sprintf(`flow: names
source: {http: {url: %q, headers: {Authorization: "Bearer ${env:WEIR_TEST_TOKEN}"}, pages: {next: $.next}}}
steps:
  - each: "$.items[*]"
  - select: {sku: cast(sku as string), origin: origin()}
  - enrich: {by: sku, url: %q, bearer: "${env:WEIR_TEST_TOKEN}", add: {name: string}}
    name: named
sink: {files: %q}
errors: {retry: {times: 2, within: 30ms}, then: {files: %q}}
`, server.URL+"/items", server.URL+"/names", out, filepath.Join(dir, "refused"))
	if err := os.WriteFile(file, []byte(text), 0o644); err != nil {
		t.Fatal(err)
	}
	c := startRig(t, frequentCheckpoints)
	c.finish(file)
	var all []flow.Refusal
	if err := json.Unmarshal([]byte(c.output("errors", "list", file, "-o", "json")), &all); err != nil {
		t.Fatal(err)
	}
	slices.SortFunc(all, func(a, b flow.Refusal) int { return strings.Compare(a.Step, b.Step) })
	if len(all) != 2 || all[0].Step != "named" || all[1].Step != "source readings" || all[1].Record != server.URL+"/items?page=2" ||
		!strings.Contains(all[0].Reason, "503") || !strings.Contains(all[1].Reason, "503") || !strings.Contains(all[1].Reason, "tried 3 times") {
		t.Fatalf("refused: %+v", all)
	}
	said, _, err := weir(t, "errors", "replay", file, "--job-manager", c.url)
	if said != "replayed: 2, pending: 2\n" || err == nil {
		t.Errorf("a replay in which every record fails again: %q, %v", said, err)
	}
	well.Store(true)
	if said := c.output("errors", "replay", file); said != "replayed: 2, pending: 0\n" {
		t.Error(said)
	}
	var names []string
	for _, line := range linesIn(t, out) {
		var row struct{ SKU, Name, Origin string }
		if err := json.Unmarshal([]byte(line), &row); err != nil || row.Name != "the "+row.SKU || !strings.HasPrefix(row.Origin, "source "+server.URL+"/items") {
			t.Errorf("%s: %v", line, err)
		}
		names = append(names, row.SKU)
	}
	if slices.Sort(names); strings.Join(names, "") != "abcd" {
		t.Errorf("got %v", names)
	}
}
