package airflow

import (
	"bytes"
	"encoding/json"
	"errors"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"

	"github.com/weirstream/weir/schedule"
)

// A run does the tasks of a DAG one after the other, by the protocol of schedule.Process.
type run struct {
	t       *testing.T
	dir     string
	env     []string
	ends    map[string]string // succeeded, skipped, failed, waits
	results map[string]json.RawMessage
	logs    map[string]string
}

// runDAG runs the tasks as a task manager would, with nothing but the files of the DAG.
func runDAG(t *testing.T, dag schedule.DAG, env ...string) *run {
	t.Helper()
	parameters, err := json.Marshal(dag.Parameters)
	if err != nil {
		t.Fatal(err)
	}
	r := &run{t: t, dir: t.TempDir(), ends: map[string]string{}, results: map[string]json.RawMessage{}, logs: map[string]string{}}
	r.env = append(os.Environ(), "WEIR_DAG="+dag.Name, "WEIR_RUN=1", "WEIR_TRY=1", "WEIR_RUN_START=2026-05-01T02:00:00+02:00",
		"WEIR_RUN_END=2026-05-02T02:00:00+02:00", "WEIR_PARAMETERS="+string(parameters), "PYTHONDONTWRITEBYTECODE=") // the files are compiled once for all tasks
	r.env = append(r.env, env...)
	for name, text := range dag.Files {
		path := filepath.Join(r.dir, filepath.FromSlash(name))
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	follows := map[string][]string{} // of tasks that chose
	for left := slices.Clone(dag.Tasks); len(left) > 0; {
		i := slices.IndexFunc(left, func(t schedule.Task) bool {
			return !slices.ContainsFunc(t.After, func(before string) bool { return r.ends[before] == "" })
		})
		if i < 0 {
			t.Fatalf("tasks wait for each other: %v", left)
		}
		task := left[i]
		left = slices.Delete(left, i, i+1)
		r.ends[task.Name] = "skipped"
		if r.begins(task, follows) {
			r.ends[task.Name] = r.one(task, follows)
		}
	}
	return r
}

// begins has the triggers that the files of these tests use.
func (r *run) begins(task schedule.Task, follows map[string][]string) bool {
	succeeded := 0
	for _, before := range task.After {
		if to, chose := follows[before]; chose && !slices.Contains(to, task.Name) {
			return false
		}
		if r.ends[before] == "succeeded" {
			succeeded++
		}
	}
	switch task.When {
	case "", schedule.AllSucceeded:
		return succeeded == len(task.After)
	case schedule.AllDone:
		return true
	case schedule.OneOfAll:
		return succeeded > 0
	}
	r.t.Fatalf("%s has trigger %s", task.Name, task.When)
	return false
}

func (r *run) one(task schedule.Task, follows map[string][]string) string {
	if task.Process == nil {
		return "succeeded"
	}
	if task.Map == nil {
		answer, end := r.process(task)
		if end == "succeeded" {
			r.results[task.Name] = answer.Result
			if answer.Follow != nil {
				follows[task.Name] = answer.Follow
			}
		}
		return end
	}
	items := task.Map
	var from string
	if json.Unmarshal(items, &from) == nil {
		items = r.results[from]
	}
	var list, results []json.RawMessage
	if err := json.Unmarshal(items, &list); err != nil {
		r.t.Fatalf("%s maps over %s: %v", task.Name, items, err)
	}
	for _, item := range list {
		answer, end := r.process(task, "WEIR_ITEM_JSON="+string(item))
		if end != "succeeded" {
			return end
		}
		results = append(results, answer.Result)
	}
	r.results[task.Name], _ = json.Marshal(results)
	return "succeeded"
}

func (r *run) process(task schedule.Task, env ...string) (answer schedule.Answer, end string) {
	known, err := json.Marshal(r.results)
	if err != nil {
		r.t.Fatal(err)
	}
	results, answered := filepath.Join(r.t.TempDir(), "results"), filepath.Join(r.t.TempDir(), "answer")
	if err := os.WriteFile(results, known, 0o600); err != nil {
		r.t.Fatal(err)
	}
	cmd := exec.Command(task.Process.Command[0], task.Process.Command[1:]...)
	cmd.Dir = r.dir
	cmd.Env = append(slices.Clone(r.env), append(env, "WEIR_TASK="+task.Name, "WEIR_RESULTS="+results, "WEIR_ANSWER="+answered)...)
	var out bytes.Buffer
	cmd.Stdout, cmd.Stderr = &out, &out
	failed := cmd.Run()
	r.logs[task.Name] += out.String()
	text, err := os.ReadFile(answered)
	if failed != nil && err != nil {
		return answer, "failed"
	}
	if err != nil {
		r.t.Fatalf("%s left no answer: %v\n%s", task.Name, err, out.String())
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		r.t.Fatal(err)
	}
	switch {
	case answer.Fail != "":
		return answer, "failed for good"
	case failed != nil:
		return answer, "failed"
	case answer.Skip:
		return answer, "skipped"
	case answer.Again > 0:
		return answer, "again in " + strconv.FormatFloat(answer.Again, 'f', 0, 64)
	}
	return answer, "succeeded"
}

// want compares how tasks ended and what they returned, as "end result".
func (r *run) want(want map[string]string) {
	r.t.Helper()
	for _, name := range slices.Sorted(maps.Keys(want)) {
		if got := strings.TrimSpace(r.ends[name] + " " + string(r.results[name])); got != want[name] {
			r.t.Errorf("%s: got %s, want %s\n%s", name, got, want[name], r.logs[name])
		}
	}
	if len(want) != len(r.ends) {
		r.t.Errorf("got %d tasks, want %d: %v", len(r.ends), len(want), r.ends)
	}
}
