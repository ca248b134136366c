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
	"testing"
	"time"

	"github.com/weirstream/weir/checkpoint"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/stream"
)

// canaryJob uses its password as jobs do that say too much: it is in the log, the description
// of an operator and, after some checkpoints, a panic.
func canaryJob(g *stream.Graph) error {
	password := stream.Param(g, "password", "")
	rows := stream.Read(g, "numbers", gen.Sequence(1<<40, func(i int64) int64 { return i }, gen.Rate(1000))).Describe("logs in with " + password)
	seen := stream.Map(rows, "log in", func(i int64) int64 {
		if i == 100 {
			slog.Warn("logging in", "password", password, "url", "db://me:"+password+"@host")
		}
		if i == 2000 {
			panic("no login with " + password)
		}
		return i
	})
	stream.Write(stream.Map(seen, "row", func(i int64) struct{ N int64 } { return struct{ N int64 }{i} }), "rows", delta.Table("rows"))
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
	dir := t.TempDir()
	before := slog.Default()
	defer slog.SetDefault(before)
	store := secret.New(secrets)
	log, lines, leave, err := daemon.OpenFolder("dir", dir, "", nil, store)
	if err != nil {
		t.Fatal(err)
	}
	defer func() {
		if err := leave(); err != nil {
			t.Error(err)
		}
	}()
	settings := map[string]string{"connections.kafka.other.sasl.password": param}
	c, err := node.Start(t.Context(), node.Options{Dir: dir, Jobs: map[string]node.Build{"canary": canaryJob}, Settings: settings, Secrets: store, Log: log, JobLogs: lines.Jobs})
	if err != nil {
		t.Fatal(err)
	}
	api := apiOf(c, nil, filepath.Join(dir, "packs"), lines.Audit)
	body, err := json.Marshal(jobmanager.Request{Pack: "canary", Params: map[string]string{"password": param}, Options: fsm.Options{MaxRestarts: -1, Checkpoint: checkpoint.Options{Interval: 50 * time.Millisecond}}})
	if err != nil {
		t.Fatal(err)
	}
	w := httptest.NewRecorder()
	if api.ServeHTTP(w, httptest.NewRequest("POST", "/jobs", bytes.NewReader(body))); w.Code != http.StatusOK {
		t.Fatalf("POST /jobs: %d %s", w.Code, w.Body)
	}
	job := func() jobmanager.Info { return c.Jobs.Jobs()[0] }
	for !job().Phase.Terminal() {
		if err := clock.Sleep(t.Context(), clock.Wall(), 10*time.Millisecond); err != nil {
			t.Fatal(err)
		}
	}
	if j := job(); j.Phase != fsm.Failed || !strings.Contains(j.Reason, "no login with") || len(j.Epochs) == 0 {
		t.Fatalf("the job is %s with %d checkpoints: %s", j.Phase, len(j.Epochs), j.Reason)
	}
	var doc struct{ Paths map[string]struct{ Get any } }
	noError(t, json.Unmarshal(ask(api, "GET", "/openapi.json", "").Body.Bytes(), &doc))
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
	if err := c.Close(); err != nil {
		t.Error(err)
	}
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
