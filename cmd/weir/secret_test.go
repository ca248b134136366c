package main

import (
	"bytes"
	"encoding/json"
	"io/fs"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/test/rig"
)

// canaryJob uses its password as jobs do that say too much: it is in the log, the description
// of an operator and, once fail is set, a panic.
func canaryJob(g *stream.Graph, fail *atomic.Bool) error {
	password := stream.Param(g, "password", "")
	rows := stream.Read(g, "numbers", gen.Sequence(1<<40, saleOf, gen.Rate(1000))).Describe("logs in with " + password)
	seen := stream.Map(rows, "log in", func(s sale) sale {
		if s.Cents == 100 {
			slog.Warn("logging in", "password", password, "url", "db://me:"+password+"@host")
		}
		if s.Cents >= 2000 && fail.Load() {
			panic("no login with " + password)
		}
		return s
	})
	stream.Write(stream.Map(seen, "row", func(s sale) sale { return s }), "rows", delta.Table("rows"))
	return nil
}

// A secret that a parameter names is in no file and no answer of a cluster that ran and
// failed with it. The same word as a plain parameter is in many.
func TestSecretsAreNotTold(t *testing.T) {
	const canary = "canary-7c1f/0b"
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "db"), []byte(canary+"\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct {
		param string
		told  bool
	}{{"secret:db", false}, {canary, true}} {
		places := canaryRun(t, dir, tt.param, canary)
		if tt.told && len(places) < 5 || !tt.told && len(places) > 0 {
			t.Errorf("password=%s: the secret is in %q", tt.param, places)
		}
	}
}

// canaryRun returns where canary is after a run of canaryJob.
func canaryRun(t *testing.T, secrets, param, canary string) (places []string) {
	settings := map[string]string{"connections.kafka.other.sasl.password": param}
	var fail atomic.Bool
	build := func(g *stream.Graph) error { return canaryJob(g, &fail) }
	c := newRig(t, node.Options{Jobs: map[string]node.Build{"canary": build}, Settings: settings})
	c.startLogging(secrets)
	api, dir := c.api, c.dir
	body, err := json.Marshal(jobmanager.Request{Pack: "canary", Params: map[string]string{"password": param}, Options: fsm.Options{MaxRestarts: -1, Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	if api.ServeHTTP(w, httptest.NewRequest("POST", "/jobs", bytes.NewReader(body))); w.Code != http.StatusOK {
		t.Fatalf("POST /jobs: %d %s", w.Code, w.Body)
	}
	job := func() jobmanager.Info { return c.Jobs.Jobs()[0] }
	c.eventually("a checkpoint", func() bool { return len(job().Epochs) > 0 })
	fail.Store(true)
	c.eventually("the end of the job", func() bool { return job().Phase.Terminal() })
	if j := job(); j.Phase != fsm.Failed || !strings.Contains(j.Reason, "no login with") || len(j.Epochs) == 0 {
		t.Fatalf("the job is %s with %d checkpoints: %s", j.Phase, len(j.Epochs), j.Reason)
	}
	var doc struct{ Paths map[string]struct{ Get any } }
	rig.Check(t, json.Unmarshal(ask(api, "GET", "/openapi.json", "").Body.Bytes(), &doc))
	for pattern, operations := range doc.Paths {
		if operations.Get != nil {
			path := strings.NewReplacer("/jobs/{id}", "/jobs/"+string(job().ID), "{operator}", "row").Replace(pattern)
			if got := ask(api, "GET", path, ""); got.Code != http.StatusOK && !strings.Contains(path, "{") { // of what is left in braces there is none here
				t.Errorf("%s: %d %s", path, got.Code, got.Body)
			} else if strings.Contains(got.Body.String(), canary) {
				places = append(places, "GET "+pattern)
			}
		}
	}
	c.stop()
	err = filepath.WalkDir(dir, func(path string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() {
			return err
		}
		b, err := os.ReadFile(path)
		if bytes.Contains(b, []byte(canary)) {
			places = append(places, strings.TrimPrefix(path, dir))
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return places
}
