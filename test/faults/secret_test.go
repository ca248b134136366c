package faults

import (
	"bytes"
	"io"
	"io/fs"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
)

// A secret that worker processes log, print and die with is in no file and no answer of a cluster, neither while the job
// runs nor later. A plain parameter that they treat likewise is in many.
func TestCanaryInWorkers(t *testing.T) {
	testenv.Part(t, "faults")
	const canary, plain = "canary-91d4e7", "sparrow-52ab"
	w := newWorld(t, 997)
	w.env = []string{"BIRD=" + canary}
	c := &crew{w: w, lease: 8 * time.Second}
	c.open(1)
	c.submit("--", "blab=${env:BIRD} "+plain)
	found := map[string][]string{}
	search := func(where string, b []byte, err error) {
		if err != nil {
			t.Fatal(err)
		}
		for _, word := range []string{canary, plain} {
			if bytes.Contains(b, []byte(word)) {
				found[word] = append(found[word], where)
			}
		}
	}
	ask := func() {
		for _, path := range strings.Fields("/metrics /jobs /history /audit /taskmanagers /jobs/faults/log /jobs/faults/exceptions /jobs/faults/config /jobs/faults/operators/totals/why") {
			r, err := http.Get("http://" + c.managers[0].rest() + path)
			if err != nil || r.StatusCode != http.StatusOK {
				t.Fatal(path, r, err)
			}
			b, err := io.ReadAll(r.Body)
			r.Body.Close()
			search(path, b, err)
		}
	}
	w.startFeed(1000, 100)
	next := w.finishFeed(false)
	c.until("all numbers are through", func() bool { return w.seen() >= next })
	ask()
	w.feedFrom(next, 1000, next+1)
	c.until("a worker has died", func() bool {
		return mentions(t, filepath.Join(filepath.Dir(w.dir), "out-*.txt"), "no login with env:BIRD") > 0 && strings.Contains(c.managers[0].logged(), "attempt=2")
	})
	ask()
	for _, name := range c.names() {
		c.of(name).Kill()
	}
	err := filepath.WalkDir(filepath.Dir(w.dir), func(path string, d fs.DirEntry, err error) error {
		if err == nil && d.Type().IsRegular() {
			b, _ := os.ReadFile(path) // the broker still runs, and may have removed it
			search(path, b, nil)
		}
		return nil
	})
	if err != nil || len(found[canary]) > 0 || len(found[plain]) < 5 {
		t.Errorf("%v: %q", err, found)
	}
}
