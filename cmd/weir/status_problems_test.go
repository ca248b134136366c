package main

import (
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/weirstream/weir/cmd/weir/table"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/testenv"
)

// hasProblem waits until the metrics, weir status and weir list all show a problem of a job.
func (r *rebuildRig) hasProblem(job, kind, text string) {
	r.Helper()
	r.eventually(kind+" of "+job, func() bool {
		res := must(http.Get(r.url + "/metrics"))
		defer res.Body.Close()
		metric := fmt.Sprintf("weir_job_problem{kind=%q,pipeline=%q} 1", kind, job)
		return strings.Contains(string(must(io.ReadAll(res.Body))), metric)
	})
	if out, err := r.try("status", job); err == nil || !strings.Contains(out, text) {
		r.Errorf("weir status %s: %v\n%s", job, err, out)
	}
	r.says(text, "list")
}

func (r *rebuildRig) recovers() {
	r.Helper()
	r.eventually("a status without problems", func() bool {
		_, err := r.try("status")
		return err == nil
	})
}

func TestStatusShowsRefusedRequests(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	var down atomic.Bool
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		if down.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
		}
		fmt.Fprint(w, `{"n": 1, "m": 2}`)
	}))
	defer server.Close()
	const fromTopic = "source: {kafka: {topic: in, fields: {id: long, n: long}}}\n" +
		"errors: {retry: {times: 12, within: 10m}, then: drop}\n"
	flows := map[string]string{
		"poll":    "source: {http: {url: URL, every: 1s, fields: {n: long}}}\nsteps: [{select: [n]}]",
		"request": fromTopic + "steps: [{name: ask, request: {url: URL, add: {m: long}}}, {select: [m]}]",
		"lookup":  fromTopic + "steps: [{name: ask, enrich: {url: URL, by: id, add: {m: long}}}, {select: [m]}]",
	}
	for name, text := range flows {
		text = strings.Replace(text, "URL", fmt.Sprintf("%q", server.URL), 1)
		r.says("", "run", r.write(name+".yaml", fmt.Sprintf("flow: %s\n%s\nsink: {delta: %[1]s}\n", name, text)))
		r.eventually("rows of "+name, func() bool { return r.view(name).rows > 0 })
		r.own(name)
	}
	r.recovers()
	down.Store(true)
	r.add(1)
	for name := range flows {
		r.hasProblem(name, "job_blocked", "503")
	}
	down.Store(false)
	r.recovers()
}

func TestStatusShowsRejectedRecords(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	r.run("copy.yaml", copyFlow("copy", "n", "sink: {delta: copy}\nerrors: drop"), "copy", 20)
	r.own("copy")
	r.eventually("rejected records", func() bool {
		r.produce(`{"id": "seven", "k": 1, "n": 1}`)
		return must(r.Jobs.Job("copy")).Conditions != nil
	})
	r.hasProblem("copy", "records_rejected", "rejects every record")
	r.add(100)
	r.recovers()
}

func TestDroppedRetractionsOutliveARestart(t *testing.T) {
	testenv.QuickPart(t, "tables")
	t.Parallel()
	r := newRebuildRig(t)
	const sums = "CREATE MATERIALIZED VIEW sums AS SELECT id, sum(n) AS n FROM copy GROUP BY id;"
	r.run("copy.yaml", copyFlow("copy", "n", "sink: {delta: copy}"), "copy", 20)
	r.run("sums.sql", sums+"SET 'table.exec.state.ttl' = '1 ms';", "sums", 20)
	r.own("copy", "sums")
	r.eventually("a report after the TTL", func() bool { return must(r.Jobs.Job("sums")).Operators != nil })
	r.says("", "checkpoint", "sums")
	must(must(table.Open(t.Context(), r.path("data/lake/copy"))).Delete(t.Context(), must(deltalake.ParseExpr("id < 3"))))
	r.hasProblem("sums", "retractions_dropped", "has dropped updates or deletes")

	r.says("", "stop", "sums")
	r.start()
	r.says("", "run", r.write("sums.sql", sums), "-p", "2", "--allow-non-restored-state") // the timers of the TTL
	r.hasProblem("sums", "retractions_dropped", "has dropped updates or deletes")
	r.says("rebuilt", "rebuild", "sums", "--yes")
	r.is("sums", 17, 17)
	r.recovers()
}
