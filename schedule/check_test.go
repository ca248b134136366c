package schedule

import (
	"encoding/json"
	"strings"
	"testing"
)

// A definition that comes through the REST API is refused where a job manager or a task manager could not follow it.
func TestCheckRefuses(t *testing.T) {
	const process = `"process": {"command": ["true"]}`
	for text, want := range map[string]string{
		`"tasks": [{"name": "a", "process": {}}]`:                     "has no command",
		`"tasks": [{"name": "a", "map": "gone", ` + process + `}]`:    "the name of a task that it waits for",
		`"tasks": [{"name": "a", "map": null, ` + process + `}]`:      "want a list",
		`"tasks": [{"name": "a", "wait": {}, ` + process + `}]`:       "more than one of",
		`"tasks": [{"name": "a", "retries": -1}]`:                     "cannot be negative",
		`"tasks": [{"name": "a", "wait": {"topic": "t"}}]`:            "cannot wait for a topic",
		`"tasks": [{"name": "a", "wait": {"until": "noon"}}]`:         "no time of the day",
		`"tasks": [{"name": "a"}], "schedule": {"overlap": "never"}`:  `overlap is "never"`,
		`"tasks": [{"name": "a"}], "schedule": {"timetable": "moon"}`: `timetable is "moon"`,
		`"tasks": [{"name": "a"}], "schedule": {"after": {}}`:         "names no file",
	} {
		var d DAG
		if err := json.Unmarshal([]byte(`{"dag": "d", `+text+`}`), &d); err != nil {
			t.Fatal(err)
		}
		if err := d.Check(); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", text, err, want)
		}
	}
}

// Each task gets what the file wrote: its own statements, and dates as dates.
func TestValuesStayAsWritten(t *testing.T) {
	d, err := parse("dag: d\nschedule: '1/9223372036854775807 * * * *'\ntasks: {a: {sql: load.sql}, load: {sql: select 1}, m: {shell: ls, map: [2026-01-31]}}\n---\n")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"-- load.sql", "select 1"} {
		if got := d.Files[d.Tasks[i].Process.Command[3]]; got != want {
			t.Errorf("task %s runs %q, want %q", d.Tasks[i].Name, got, want)
		}
	}
	if got := string(d.Tasks[2].Map); got != `["2026-01-31"]` {
		t.Errorf("it maps over %s", got)
	}
}
