package node

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"io/fs"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/weirstream/weir/connectors/seal"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/testenv"
)

// Rows of files that are gone wait on the disk, encrypted, while their sink is away, also through a kill; then it gets
// each once. The kill interrupts a request, which is repeated with the same idempotency key.
func TestRowsWaitOnDisk(t *testing.T) {
	t.Parallel()
	var mu sync.Mutex
	got, keys, away := map[int]int{}, map[string]int{}, true
	refused, interrupted := false, ""
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var rows []struct{ N int }
		text, err := io.ReadAll(r.Body)
		key := r.Header.Get("Idempotency-Key")
		mu.Lock()
		if away && refused { // the sink waits for this answer, so it has no other request in flight at the kill
			interrupted = key
			mu.Unlock()
			select {
			case <-r.Context().Done():
			case <-t.Context().Done():
			}
			panic(http.ErrAbortHandler)
		}
		defer mu.Unlock()
		if away || err != nil || json.Unmarshal(text, &rows) != nil {
			refused = true
			http.Error(w, "later", http.StatusServiceUnavailable)
			return
		}
		keys[key]++
		for _, row := range rows {
			got[row.N]++
		}
	}))
	t.Cleanup(server.Close)
	dir, in := t.TempDir(), filepath.Join(t.TempDir(), "in.jsonl")
	var text strings.Builder
	for n := range 1000 {
		fmt.Fprintf(&text, `{"n":%d,"note":"plain words"}`+"\n", n)
	}
	if err := os.WriteFile(in, []byte(text.String()), 0o600); err != nil {
		t.Fatal(err)
	}
	f, err := flow.Parse("edge.yaml", []byte(strings.NewReplacer("IN", in, "URL", server.URL).Replace(`
flow: edge
source: {files: {path: "IN", after: delete}}
sink: {http: {url: "URL"}}
`)))
	if err != nil {
		t.Fatal(err)
	}
	f.Buffer(1 << 20)
	opts := Options{Dir: dir, Jobs: map[string]Build{"edge": f.Graph}, CheckpointInterval: 20 * time.Millisecond, Log: testLog(t),
		Settings: map[string]string{seal.DirSetting: dir, seal.KeySetting: "a secret of some length"}}
	c, err := Start(t.Context(), opts)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := c.Run(t.Context(), RunRequest{Pack: "edge"}); err != nil {
		t.Fatal(err)
	}
	testenv.Eventually(t, "the file to be deleted and a request to hang", func() bool {
		_, err := os.Stat(in)
		mu.Lock()
		defer mu.Unlock()
		return err != nil && interrupted != ""
	})
	if err := c.Close(); err != nil {
		t.Fatal(err)
	}
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		text, err := os.ReadFile(path)
		if bytes.Contains(text, []byte("plain words")) {
			t.Errorf("%s can be read", path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	away = false
	mu.Unlock()
	if c, err = Start(t.Context(), opts); err != nil {
		t.Fatal(err)
	}
	defer c.Close()
	if err := c.Wait(t.Context(), 10*time.Millisecond, nil); err != nil {
		t.Fatal(err)
	}
	mu.Lock()
	defer mu.Unlock()
	if keys[interrupted] != 1 {
		t.Errorf("the requests had the keys %v, want %s once", keys, interrupted)
	}
	for n := range 1000 {
		if got[n] != 1 {
			t.Fatalf("row %d arrived %d times, %d rows in all", n, got[n], len(got))
		}
	}
}
