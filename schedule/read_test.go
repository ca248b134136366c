package schedule

import (
	"errors"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
)

const nightly = `dag: nightly_pipeline
schedule: {cron: "0 2 * * *", zone: Europe/Berlin, catchup: false, overlap: queue}
tasks:
  check:               {expect: {table: gold/predictions, rules: ["count(*) > 0", "count_if(score is null) = 0"]}, after: run_batch_inference}
  promote:             {sql: promote.sql, after: check}
  run_etl:             {job: clean_checkout_data, parameters: {day: "${run:day}"}}
  generate_features:   {sql: features.sql, after: run_etl}
  run_batch_inference: {shell: "python predict_scores.py $WEIR_RUN_DAY", after: generate_features, retries: 3, timeout: 2h}
alerts: {failure: [ops], late: {after: 3h}}
`

func parse(text string) (*DAG, error) {
	return Parse("x.yaml", []byte(text), func(name string) ([]byte, error) {
		if !strings.Contains(name, ".") || strings.HasPrefix(name, "none") {
			return nil, &os.PathError{Op: "open", Path: name, Err: os.ErrNotExist}
		}
		return []byte("-- " + name), nil
	})
}

func TestParse(t *testing.T) {
	d, err := parse(nightly)
	if err != nil {
		t.Fatal(err)
	}
	var order []string
	for _, task := range d.Tasks {
		order = append(order, task.Name)
	}
	if got := strings.Join(order, " "); got != "run_etl generate_features run_batch_inference check promote" {
		t.Errorf("tasks in the order %s", got)
	}
	mapped, err := parse("{dag: d, tasks: {a: {shell: ls}, b: {map: a, shell: ls, after: [a, a]}}}")
	if err != nil || len(mapped.Tasks[1].After) != 1 {
		t.Errorf("a task after the one that it is mapped over: %+v, %v", mapped, err)
	}
	infer := d.Tasks[2]
	if infer.Retries != 3 || infer.Timeout != 2*time.Hour || infer.Process.Command[2] != "python predict_scores.py $WEIR_RUN_DAY" {
		t.Errorf("run_batch_inference is %+v", infer)
	}
	if d.Files["predict_scores.py"] == "" {
		t.Error("the script of a shell task does not go along")
	}
	if d.Files["features.sql"] != "-- features.sql" || d.Alerts.LateBy != 3*time.Hour || d.Alerts.Late[0] != "ops" {
		t.Errorf("files %v, alerts %+v", d.Files, d.Alerts)
	}
	v := Values{Start: time.Date(2026, 1, 30, 2, 0, 0, 0, time.UTC), Parameters: map[string]string{"region": "eu"}}
	if got := v.Expand(d.Tasks[0].Job.Parameters["day"] + " ${region} ${secret:k}"); got != "2026-01-30 eu ${secret:k}" {
		t.Errorf("Expand = %q", got)
	}
	if got := v.Expand("${secret:k}"); got != "secret:k" {
		t.Errorf("Expand of a whole reference = %q", got)
	}
}

// Each mistake is named where it is, with the cure.
func TestMistakes(t *testing.T) {
	task := func(s string) string { return "dag: d\ntasks:\n  a: {shell: ls}\n  b: " + s }
	for _, tt := range []struct{ name, text, want string }{
		{"no YAML", "dag: [", "x.yaml:1:1: this is not valid YAML"},
		{"no DAG", "- a", "x.yaml:1:1: the file holds no DAG"},
		{"no name", "tasks: {a: {shell: ls}}", "x.yaml:1:1: the DAG has no name"},
		{"no tasks", "dag: d", "has no tasks"},
		{"a wrong word", "dag: d\nshedule: x", `x.yaml:2:1: there is no setting of a DAG named "shedule": did you mean "schedule"?`},
		{"a wrong rule", "dag: d\nschedule: 61 * * * *\ntasks: {a: {shell: ls}}", "x.yaml:2:11: "},
		{"no such zone", "dag: d\nschedule: {cron: '0 2 * * *', zone: Berlin}\ntasks: {a: {shell: ls}}", `there is no time zone "Berlin"`},
		{"two kinds of schedule", "dag: d\nschedule: {cron: '0 2 * * *', table: x}\ntasks: {a: {shell: ls}}", "not both"},
		{"nothing to do", task("{after: a}"), "x.yaml:4:3: task b does nothing"},
		{"two things to do", task("{shell: ls, sql: select 1}"), "task b has shell and sql"},
		{"unknown task", task("{shell: ls, after: aa}"), `x.yaml:4:25: there is no task "aa" to wait for: did you mean "a"?`},
		{"a circle", "dag: d\ntasks:\n  a: {shell: ls, after: b}\n  b: {shell: ls, after: a}", "tasks wait for each other: a after b after a"},
		{"a wrong trigger", task("{shell: ls, after: a, when: all_good}"), `it begins when "all_good"`},
		{"a value in SQL", task(`{sql: "select '${run:day}'"}`), "x.yaml:4:21: values are not put into commands and SQL: use :day"},
		{"a value in a command", task(`{shell: "echo ${run:day}"}`), "use $WEIR_RUN_DAY"},
		{"a template", task(`{shell: "echo {{ ds }}"}`), "Airflow templates are not expanded"},
		{"no such file", task("{sql: none.sql}"), "file does not exist"},
		{"no such parameter", task("{shell: ls, env: {A: '${region}'}}"), "${region} is not understood"},
		{"no duration", task("{shell: ls, timeout: 5}"), `"5" is not a duration: write 90s, 15m, 2h or 1d`},
		{"no number", task("{shell: ls, retries: many}"), `"many" is no whole number`},
		{"no rules", task("{expect: {table: x}}"), "expect needs table and rules"},
		{"no time of the day", task("{wait: {until: noon}}"), `"noon" is no time of the day`},
		{"tasks of no DAG", task("{wait: {tasks: load}}"), "tasks and earlier refer to another DAG"},
		{"two rules", "dag: d\nschedule: {cron: '0 2 * * *', every: 1h}\ntasks: {a: {shell: ls}}", "cron or every, not both"},
		{"an end of a data trigger", "dag: d\nschedule: {table: x, end: 2026-01-01}\ntasks: {a: {shell: ls}}", "apply only to schedules with cron or every"},
		{"an end before the start", "dag: d\nschedule: {every: 1h, start: 2026-02-01, end: 2026-01-01}\ntasks: {a: {shell: ls}}", "ends before it starts"},
		{"two documents", task("{shell: ls}\n---\ndag: e"), "x.yaml:6:1: a second document begins here"},
		{"a variable twice", task("{shell: ls, env: {A: x, A: y}}"), "A is given twice"},
		{"variables of a job", task("{job: f.yaml, env: {A: x}}"), "no process of its own"},
		{"parameters of a wait", task("{wait: {for: 1s}, parameters: {a: x}}"), "do not apply to wait tasks"},
		{"an unknown value in a wait", task("{wait: {file: 'in/${day}.csv'}}"), "${day} is not understood"},
		{"too many days", task("{shell: ls, timeout: 213504d}"), "is not a duration"},
		{"mapped over nothing", task("{shell: ls, map: 3}"), "map wants a list"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			_, err := parse(tt.text)
			var faults yamlfile.Faults
			if !errors.As(err, &faults) || !strings.Contains(err.Error(), tt.want) {
				t.Errorf("%v, want %q", err, tt.want)
			}
		})
	}
}

// Variables of the shell are no values of ours.
func TestShellVariables(t *testing.T) {
	if _, err := parse(`{dag: d, tasks: {a: {shell: "echo ${HOME} ${x:-1}"}}}`); err != nil {
		t.Error(err)
	}
}

// Days are read everywhere, and a schedule is stored in the spelling that older job managers read.
func TestDays(t *testing.T) {
	for _, when := range []string{"every 1.5d", "{every: 1d12h}"} {
		d, err := parse("{dag: d, schedule: " + when + ", tasks: {a: {shell: ls}}, alerts: {failure: [ops], late: {after: 0.5d}}}")
		if err != nil {
			t.Fatal(err)
		}
		if d.Schedule.When != "every 36h" || d.Alerts.LateBy != 12*time.Hour {
			t.Errorf("%s: the schedule is %q, and runs are late after %v", when, d.Schedule.When, d.Alerts.LateBy)
		}
	}
}

func TestAScheduleHasTheZoneOfItsSQL(t *testing.T) {
	for keys, want := range map[string]string{
		"schedule: '@daily'": "",
		"schedule: '@daily', time_zone: America/Los_Angeles":              "America/Los_Angeles",
		"schedule: '@daily', time_zone: '+05:30'":                         "+05:30",
		"schedule: {cron: '@daily', zone: UTC}, time_zone: Europe/Berlin": "UTC",
	} {
		d, err := parse("{dag: d, " + keys + ", tasks: {a: {shell: ls}}}")
		if err != nil || d.Schedule.Zone != want {
			t.Errorf("%s: got %q, %v, want %q", keys, d.Schedule.Zone, err, want)
		}
	}
}

// An sql task has its own dialect, or else that of its DAG.
func TestDialect(t *testing.T) {
	d, err := parse("dag: d\ntasks: {a: {sql: a.sql}, b: {sql: b.sql, dialect: duckdb}, c: {shell: date}}\ndialect: spark")
	if err != nil {
		t.Fatal(err)
	}
	for i, want := range []string{"weir task sql a.sql --dialect=spark", "weir task sql b.sql", "/bin/sh -c date"} {
		if got := d.Tasks[i].Does(); got != want {
			t.Errorf("task %d runs %s, want %s", i, got, want)
		}
	}
	if file, _ := d.Tasks[0].SQLFile(); d.Files[file] != "-- a.sql" || d.Tasks[0].SQLDialect() != syntax.Spark || d.Tasks[1].SQLDialect() != syntax.DuckDB {
		t.Errorf("the files or dialects of %+v are wrong", d)
	}
	for task, want := range map[string]string{"sql: a.sql, dialect: hive": "duckdb or spark", "shell: date, dialect: spark": "only to sql and expect tasks"} {
		if _, err := parse("dag: d\ntasks: {a: {" + task + "}}"); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %s", task, err, want)
		}
	}
}
