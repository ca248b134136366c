package main

import (
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cmd/weir/client"
	"github.com/weirstream/weir/cmd/weir/daemon"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/web"
)

// weir log shows what a flow's script writes to standard error, and weir profile says whose process it has profiled.
func TestLogAndProfileOfFlow(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{})
	dir := t.TempDir()
	text := fmt.Sprintf(`flow: scores
source: {files: {path: %q, watch: 1s, fields: {n: long}}}
steps:
  - script: {command: [sh, -c, 'while read -r row; do echo "scoring a row" >&2; echo null; done'], fields: {n: long}}
    name: score
sink: {files: {path: %q}}
`, filepath.Join(dir, "*.jsonl"), filepath.Join(dir, "out"))
	for name, text := range map[string]string{"scores.yaml": text, "in.jsonl": "{\"n\":1}\n"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o644); err != nil {
			t.Fatal(err)
		}
	}
	c.output("run", filepath.Join(dir, "scores.yaml"))
	c.eventually("the script's line in the log of the running job", func() bool {
		return strings.Contains(c.output("log", "scores"), `node=local attempt=1 source=script msg="scoring a row"`) &&
			c.Jobs.Jobs()[0].Phase == fsm.Running
	})
	if out := c.output("log", "scores", "--tail", "1", "--node", "local"); strings.Count(out, "\n") != 1 {
		t.Errorf("--tail 1 prints %s", out)
	}
	var files []struct {
		File   string
		Shared bool
	}
	if err := json.Unmarshal([]byte(c.output("profile", "scores", "--kind", "goroutine", "--dir", dir, "-o", "json")), &files); err != nil || len(files) != 1 || !files[0].Shared {
		t.Fatalf("the profiles are %+v: %v", files, err)
	}
	if info, err := os.Stat(files[0].File); err != nil || info.Size() == 0 {
		t.Errorf("the profile is not there: %v", err)
	}
	c.refuses("choose one of local", "log", "scores", "--node", "tm9")
	c.refuses("-1 for all", "log", "scores", "--tail", "-2")
	c.refuses("the kinds are", "profile", "scores", "--kind", "disk")
	c.refuses("up to 5m", "profile", "scores", "--duration", "6m")
	c.refuses("only a CPU profile", "profile", "scores", "--kind", "heap", "--duration", "1s")
	c.output("cancel", "scores")
	c.refuses("only a running job", "profile", "scores")
}

// Following a log survives an election, warns once, and ends after the last lines of a job that is over.
func TestFollowLog(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		responses := []string{"a\n", "election", "", "b\n", "last\n", "", "never\n"}
		n, after := -1, ""
		serve := func(w http.ResponseWriter, r *http.Request) {
			if r.URL.Path == "/overview" {
				io.WriteString(w, "{}")
				return
			}
			if r.FormValue("after") != after {
				t.Errorf("asked for the lines after %q, want %q", r.FormValue("after"), after)
			}
			if n++; responses[n] == "election" {
				api.Errorf(api.Unavailable, "no job manager leads").Write(w)
				return
			}
			after = fmt.Sprint(n)
			w.Header().Set(api.LogJobHeader, "j")
			w.Header().Set(api.LogAfterHeader, after)
			w.Header().Set(api.LogOverHeader, fmt.Sprint(n >= 3))
			w.Header().Set(api.LogWarningHeader, "tm2 is silent")
			io.WriteString(w, responses[n])
		}
		var out, warnings strings.Builder
		c := &client.Conn{Target: new(target.Target), API: web.Client(http.HandlerFunc(serve)), Out: &out}
		r := &client.LogReader{Conn: c, Job: "j", Warnings: &warnings}
		if err := r.Follow(t.Context()); err != nil || out.String() != "a\nb\nlast\n" || strings.Count(warnings.String(), "tm2") != 1 {
			t.Errorf("printed %q and %q: %v", out.String(), warnings.String(), err)
		}
	})
}

// What is printed to a captured file reaches both the file and the log.
func TestCapture(t *testing.T) {
	original, err := os.Create(filepath.Join(t.TempDir(), "stdout"))
	if err != nil {
		t.Fatal(err)
	}
	defer original.Close()
	var log strings.Builder
	file := original
	restore, err := daemon.Capture(&file, &log)
	if err != nil {
		t.Fatal(err)
	}
	fmt.Fprintln(file, "hello")
	restore()
	if b, err := os.ReadFile(original.Name()); err != nil || string(b) != "hello\n" || log.String() != "hello\n" || file != original {
		t.Errorf("the file has %q and the log %q: %v", b, log.String(), err)
	}
}
