package main

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
)

// A run that a command begins, at an address as browsers have it, is in the grid.
func TestGrid(t *testing.T) {
	t.Parallel()
	c := startGuarded(t, node.Options{})
	file := filepath.Join(t.TempDir(), "d.yaml")
	if err := os.WriteFile(file, []byte("{dag: d, tasks: {a: {shell: 'true'}, b: {shell: 'exit 1', after: a}}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"dag", "submit", file}, {"dag", "run", "d", "--wait"}} {
		if _, _, err := c.weir(args...); (err != nil) != (args[1] == "run") {
			t.Fatalf("weir %v: %v", args, err)
		}
	}
	const grid = `"grid":[{"run":"manual-1","phase":"failed","tasks":[{"task":"a","phase":"success"},{"task":"b","phase":"failed"}],"day":"2`
	for path, want := range map[string]string{"/dags?grid=5": grid, "/dags/d?grid=5": grid, "/dags?grid=x": "expected a whole number", "/dags": `"runs":[`} {
		if got := ask(c.api, "GET", path, c.keeper.Secret).Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
}

// A task says why its job does not get on.
func TestJobOfTaskRestarts(t *testing.T) {
	t.Parallel()
	c := startGuarded(t, node.Options{})
	dir := t.TempDir()
	for name, text := range map[string]string{
		"d.yaml": "{dag: d, tasks: {load: {job: f.yaml}}}", "in.jsonl": `{"n":"x"}`,
		"f.yaml": "{flow: f, source: {files: {path: '" + dir + "/in.jsonl', fields: {n: long}}}, sink: {files: {path: '" + dir + "/out'}}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	c.ok("dag", "submit", filepath.Join(dir, "d.yaml"))
	c.ok("dag", "run", "d")
	testenv.Eventually(t, "the reason of a restart", func() bool {
		out, _, err := c.weir("dag", "runs", "d", "last")
		return err == nil && strings.Contains(out, "its job restarts: ") && strings.Contains(out, "in.jsonl")
	})
}
