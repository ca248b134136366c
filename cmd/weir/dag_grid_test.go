package main

import (
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
)

// A run that a command begins, at an address as browsers have it, is in the grid.
func TestGrid(t *testing.T) {
	_, api, secret := guarded(t, nil)
	s := httptest.NewServer(api)
	defer s.Close()
	t.Setenv("WEIR_JOB_MANAGER", s.URL)
	file := filepath.Join(t.TempDir(), "d.yaml")
	if err := os.WriteFile(file, []byte("{dag: d, tasks: {a: {shell: 'true'}, b: {shell: 'exit 1', after: a}}}"), 0o600); err != nil {
		t.Fatal(err)
	}
	for _, args := range [][]string{{"dag", "submit", file}, {"dag", "run", "d", "--wait"}} {
		if _, _, err := weir(t, append(args, "--secret-file", secret)...); (err != nil) != (args[1] == "run") {
			t.Fatalf("weir %v: %v", args, err)
		}
	}
	token, err := os.ReadFile(secret)
	if err != nil {
		t.Fatal(err)
	}
	const grid = `"grid":[{"run":"manual-1","phase":"failed","tasks":[{"task":"a","phase":"success"},{"task":"b","phase":"failed"}],"day":"2`
	for path, want := range map[string]string{"/dags?grid=5": grid, "/dags/d?grid=5": grid, "/dags?grid=x": "expected a whole number", "/dags": `"runs":[`} {
		if got := ask(api, "GET", path, string(token)).Body.String(); !strings.Contains(got, want) {
			t.Errorf("%s: %s, want %s", path, got, want)
		}
	}
}

// A task says why its job does not get on.
func TestJobOfTaskRestarts(t *testing.T) {
	_, api, secret := guarded(t, nil)
	s := httptest.NewServer(api)
	defer s.Close()
	t.Setenv("WEIR_JOB_MANAGER", s.URL)
	dir := t.TempDir()
	for name, text := range map[string]string{
		"d.yaml": "{dag: d, tasks: {load: {job: f.yaml}}}", "in.jsonl": `{"n":"x"}`,
		"f.yaml": "{flow: f, source: {files: {path: '" + dir + "/in.jsonl', fields: {n: long}}}, sink: {files: {path: '" + dir + "/out'}}}",
	} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	for _, args := range [][]string{{"submit", filepath.Join(dir, "d.yaml")}, {"run", "d"}} {
		if _, _, err := weir(t, append(append([]string{"dag"}, args...), "--secret-file", secret)...); err != nil {
			t.Fatal(err)
		}
	}
	waitFor(t, "the reason of a restart", func() bool {
		out, _, err := weir(t, "dag", "runs", "d", "last", "--secret-file", secret)
		return err == nil && strings.Contains(out, "its job restarts: ") && strings.Contains(out, "in.jsonl")
	})
}
