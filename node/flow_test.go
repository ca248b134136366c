package node

import (
	"errors"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/flow"
)

// A flow moves files of a spool folder as they are: they are in the other folder when the job is
// finished, and only there.
func TestFlowMovesFiles(t *testing.T) {
	t.Parallel()
	in, out := t.TempDir(), t.TempDir()
	want := map[string]string{"a.bin": "\x00\xff\r\n", "b.log": strings.Repeat("no line end", 100_000), "small": "x"}
	for name, text := range want {
		path, then := filepath.Join(in, name), time.Now().Add(-time.Minute)
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Chtimes(path, then, then); err != nil {
			t.Fatal(err)
		}
	}
	f, err := flow.Parse("move.yaml", []byte(strings.NewReplacer("IN", in, "OUT", out).Replace(`
flow: move
source: {files: {path: "IN", as: whole, after: delete}}
steps: [{where: size > 1 and name != 'c'}]
sink: {files: {path: "OUT", as: whole}}
`)))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Jobs: map[string]Build{"move": f.Graph}, CheckpointInterval: 20 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: "move", Parallelism: 2}); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(t.Context(), 10*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	delete(want, "small")
	for name, text := range want {
		if got, err := os.ReadFile(filepath.Join(out, name)); err != nil || string(got) != text {
			t.Errorf("%s: %d bytes, %v", name, len(got), err)
		}
	}
	if left, err := filepath.Glob(filepath.Join(in, "*")); err != nil || len(left) > 0 {
		t.Errorf("left: %v, %v", left, err)
	}
}

// The parts of an answer are the records of a flow.
func TestFlowReadsItems(t *testing.T) {
	t.Parallel()
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		io.WriteString(w, `{"items": [{"sku": "a", "price": "1.50"}, {"sku": "b", "price": 2}]}`)
	}))
	defer server.Close()
	out := t.TempDir()
	f, err := flow.Parse("prices.yaml", []byte(strings.NewReplacer("URL", server.URL, "OUT", out).Replace(`
flow: prices
source: {http: {url: "URL", items: "$.items[*]"}}
steps: [{select: {sku: sku, price: "cast(price as decimal(10,2))"}}]
sink: {files: {path: "OUT"}}
`)))
	if err != nil {
		t.Fatal(err)
	}
	c, err := Start(t.Context(), Options{Dir: t.TempDir(), Jobs: map[string]Build{"prices": f.Graph}, CheckpointInterval: 20 * time.Millisecond})
	if err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if _, err := c.Run(t.Context(), RunRequest{Pack: "prices"}); err != nil {
		t.Fatal(err)
	}
	if err := c.Wait(t.Context(), 10*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	var got []byte
	files, err := filepath.Glob(filepath.Join(out, "*.jsonl"))
	for _, name := range files {
		b, rerr := os.ReadFile(name)
		got, err = append(got, b...), errors.Join(err, rerr)
	}
	if want := "{\"sku\":\"a\",\"price\":1.50}\n{\"sku\":\"b\",\"price\":2.00}\n"; err != nil || string(got) != want {
		t.Errorf("%s, %v, want %s", got, err, want)
	}
}
