package main

import (
	"encoding/json"
	"fmt"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/node"
)

// A script for Flink looks at a job, saves, rescales and stops it, and polls for each.
func TestFlinkAPI(t *testing.T) {
	t.Parallel()
	c := startRig(t, node.Options{})
	file := filepath.Join(t.TempDir(), "shops.yaml")
	text := fmt.Appendf(nil, "flow: shops\nsource: {files: {path: %q, watch: 1s, fields: {shop: string, at: timestamp}, time: at}}\nsteps:\n  - window: {every: 1h, by: shop, select: {n: count()}}\n    name: hours\nsink: {files: {path: %q}}\n", t.TempDir(), t.TempDir())
	if err := os.WriteFile(file, text, 0o644); err != nil {
		t.Fatal(err)
	}
	type done struct {
		ID       string `json:"request-id"`
		Epoch    int
		Location string
	}
	call := func(method, path, body string, code int, wants ...string) (d done) {
		t.Helper()
		w := httptest.NewRecorder()
		c.api.ServeHTTP(w, httptest.NewRequest(method, "/v1"+path, strings.NewReader(body)))
		if err := json.Unmarshal(w.Body.Bytes(), &d); err != nil || w.Code != code {
			t.Fatalf("%s %s %s: %d %s, %v; want %d", method, path, body, w.Code, w.Body, err, code)
		}
		for _, want := range wants {
			if !strings.Contains(w.Body.String(), want) {
				t.Errorf("%s %s %s: %s, want %s", method, path, body, w.Body, want)
			}
		}
		return d
	}
	run := func() { c.ok("run", "--fresh", file) }
	const job, completed = "/jobs/shops", `"status":{"id":"COMPLETED"}`
	save := func(path, body, status string) done {
		t.Helper()
		d := call("POST", job+path, body, 200)
		call("GET", job+"/savepoints/"+d.ID, "", 200, completed, fmt.Sprintf(`"location":%q`, d.Location))
		call("GET", job+"/status", "", 200, status)
		return d
	}

	run()
	for path, wants := range map[string][]string{
		"/config":           {`"refresh-interval":1000`},
		"/overview":         {`"jobs":{"running":1}`, `"jobs-running":1`, `"taskmanagers":1`},
		"/jobs":             {`"phase":"running"`, `"status":"RUNNING"`},
		"/jobs/overview":    {`"jid":"job-`, `"state":"RUNNING"`},
		job:                 {`"name":"shops"`, `"end-time":-1`, `"vertices":[{`},
		job + "/exceptions": {`"entries":[]`},
		job + "/plan":       {`"ship_strategy":"HASH"`},
		job + "/config":     {`"user-config":{`},
	} {
		call("GET", path, "", 200, wants...)
	}
	call("GET", "/taskmanagers/job%20manager's%20own", "", 200, "slotsNumber")
	call("GET", "/taskmanagers/none", "", 404)
	call("GET", "/jars", "", 404, "no route GET /v1/jars")
	call("PUT", "/jobs", "", 405, "/openapi.json")
	call("GET", "/jobs/none/status", "", 404)
	call("POST", job+"/savepoints", `{"target-directory": "elsewhere"}`, 400, "relative path")
	call("POST", job+"/savepoints", `{"target_directory": "/backup"}`, 400, "is unknown")
	target := t.TempDir()
	for range 2 { // as in Flink, each savepoint gets a folder of its own below the target
		d := save("/savepoints", fmt.Sprintf(`{"target-directory": "file://%s"}`, target), "RUNNING")
		folder := strings.TrimPrefix(d.Location, "file://")
		if _, err := os.Stat(filepath.Join(folder, "manifest.json")); err != nil || filepath.Dir(folder) != target {
			t.Errorf("the savepoint is at %s, want a folder below %s: %v", d.Location, target, err)
		}
	}
	call("POST", job+"/stop", `{"targetDirectory": "ozone://name/savepoints"}`, 400, "no driver for ozone")
	call("POST", job+"/savepoints", `{"cancel-job": tru`, 400)

	first := call("POST", job+"/checkpoints", "", 200)
	disposed := save("/savepoints", "x", "RUNNING")
	save("/savepoints", `{"target-directory": null, "cancel-job": "false", "formatType": "NATIVE"}`, "RUNNING")
	call("DELETE", fmt.Sprint("/pipelines/shops/savepoints/", disposed.Epoch), "", 200)
	call("GET", job+"/savepoints/"+disposed.ID, "", 404, "is gone")
	for range 3 { // retention takes the first
		call("POST", job+"/checkpoints", "", 200)
	}
	call("GET", job+"/checkpoints/"+first.ID, "", 200, completed, fmt.Sprintf(`"checkpointId":%d}`, first.Epoch))
	call("GET", job+"/rescaling/"+first.ID, "", 404, "request-id")
	save("/savepoints", `{"cancel-job": true}`, "FINISHED")
	run()
	save("/stop", `{"drain": false}`, "FINISHED")
	run()
	call("POST", job+"/stop", `{"drain": true, "targetDirectory": "elsewhere"}`, 400, "leaves no savepoint")
	drained := call("POST", job+"/stop", `{"drain": true}`, 200)
	call("GET", job+"/savepoints/"+drained.ID, "", 200, completed)
	run()
	rescaled := call("PATCH", job+"/rescaling?parallelism=3", "", 200)
	call("GET", job+"/rescaling/"+rescaled.ID, "", 200, completed)
}
