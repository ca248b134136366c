package main

import (
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"testing"
)

// A command that is given the wrong kind of file says in one line what the file is and which command takes it.
func TestWrongKindOfFile(t *testing.T) {
	runsServers(t)
	t.Chdir(t.TempDir())
	const flow = "flow: f\nsource: {kafka: {topic: a, fields: {n: long}}}\nsink: {kafka: b}\n"
	for name, text := range map[string]string{
		"flow.yaml":  flow,
		"flow.txt":   flow,
		"dag.yaml":   "# every night\ndag: nightly\nschedule: \"0 3 * * *\"\ntasks:\n  a: {shell: \"true\"}\n",
		"x.sql":      "select 1;\n",
		"x.py":       "from airflow import DAG\n",
		"job.go":     "package job\n",
		"job.jar":    "PK\x03\x04",
		"agent.conf": "a1.sources = r\n",
		"nifi.json":  `{"flowContents": {}}`,
		"rows.csv":   "a,b\n1,2\n",
	} {
		if err := os.WriteFile(name, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	cluster := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write([]byte("{}")) }))
	defer cluster.Close()
	t.Setenv("WEIR_JOB_MANAGER", cluster.URL)

	const isDAG = "dag.yaml is a DAG, not a flow: check it with weir check dag.yaml, or schedule it with weir dag submit dag.yaml"
	const isFlow = "flow.yaml is a flow, not a DAG: check it with weir check flow.yaml"
	for args, want := range map[string]string{

		"run job.go":             "job.go is a Go source file, not a job: pass the folder",
		"run job.jar":            "job.jar is a Java archive, not a job",
		"run agent.conf":         "agent.conf is a Flume configuration, not a job: run it with weir agent agent.conf",
		"run nifi.json":          "nifi.json is a NiFi flow definition, not a job: convert it with weir flow import",
		"run rows.csv":           "rows.csv is not a job: name a flow (.yaml)",
		"run flow.txt":           "flow.txt looks like a flow: give its name the extension .yaml",
		"upgrade f x.sql":        "x.sql is a SQL script, not a job",
		"plan x.sql --against f": "x.sql is a SQL script, not a job",
		"inspect pack x.sql":     "x.sql is a SQL script, not a pack",

		"check job.go":         "job.go is a Go source file, not a flow",
		"test agent.conf":      "agent.conf is a Flume configuration, not a flow",
		"explain nifi.json":    "nifi.json is a NiFi flow definition, not a flow",
		"build x.sql":          "x.sql is a SQL script, not the folder of a Go job",
		"build dag.yaml":       isDAG,
		"agent dag.yaml":       isDAG,
		"errors list dag.yaml": isDAG,
		"dag submit flow.yaml": isFlow,
		"dag submit x.sql":     "x.sql is a SQL script, not a DAG",
	} {
		_, _, err := weir(t, strings.Fields(args)...)
		if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "\n") {
			t.Errorf("weir %s: error %v, want one line with %q", args, err, want)
		}
	}
	_, _, err := weir(t, "dev", "x.sql", "--dir", t.TempDir(), "--listen=", "--kafka", cluster.Listener.Addr().String())
	if err == nil || !strings.Contains(err.Error(), "is a SQL script") {
		t.Errorf("weir dev x.sql: error %v", err)
	}
	if _, said, err := weir(t, "check", "."); err != nil || said != "skipped: "+isDAG+"\nskipped: x.sql is a SQL script, not a job: run it with weir sql -f x.sql\n" {
		t.Errorf("weir check of a folder with a flow and a DAG: error %v, said %q", err, said)
	}
	if out, _, err := weir(t, "check", "--json", "job.go"); err == nil || !strings.Contains(out, "is a Go source file") {
		t.Errorf("weir check --json of a Go file: error %v, printed %q, want the mistake as JSON", err, out)
	}
}
