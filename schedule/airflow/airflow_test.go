package airflow

import (
	"encoding/json"
	"os"
	"path/filepath"
	"reflect"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule"
)

// describe reads a file of testdata/dags, and skips the test where there is no Python.
func describe(t *testing.T, file string, older bool) ([]schedule.DAG, error) {
	t.Helper()
	testenv.Program(t, "python3")
	return Describe(t.Context(), "", filepath.Join("testdata", "dags", file), older)
}

func mustDescribe(t *testing.T, file string, older bool) []schedule.DAG {
	t.Helper()
	dags, err := describe(t, file, older)
	if err != nil {
		t.Fatal(err)
	}
	return dags
}

// The nightly DAG that tutorials have becomes the DAG that it says, and runs as written.
func TestNightly(t *testing.T) {
	testenv.Part(t, "random")
	dags := mustDescribe(t, "nightly.py", false)
	if len(dags) != 1 {
		t.Fatalf("%d DAGs", len(dags))
	}
	dag := dags[0]
	if want := (schedule.Schedule{When: "0 2 * * *", Start: "2024-01-01T00:00:00+00:00", Timetable: schedule.TriggerTimetable}); dag.Schedule != want || dag.Name != "nightly_pipeline" || dag.MaxActive != 1 {
		t.Errorf("got %s %+v, %d at a time", dag.Name, dag.Schedule, dag.MaxActive)
	}
	if len(dag.Alerts.Failure) != 1 || dag.Alerts.Failure[0] != "ops" {
		t.Errorf("alerts %+v", dag.Alerts)
	}
	before := ""
	for _, task := range dag.Tasks {
		if strings.Join(task.After, " ") != before || task.Retries != 3 || task.Delay != 5*time.Minute || task.Priority != 0 || task.When != "" {
			t.Errorf("%+v", task)
		}
		before = task.Name
	}
	if got := dag.Tasks[2].Timeout; got != 2*time.Hour {
		t.Errorf("time-out %v", got)
	}
	runDAG(t, dag).want(map[string]string{
		"run_etl": `succeeded "cleaned 2026-05-02, then 2026-05-03"`, "generate_features": `succeeded {"rows":3}`, "run_batch_inference": `succeeded "3"`,
		"validate_predictions": "succeeded", "promote": `succeeded "promoted nightly_pipeline"`,
	})
	t.Run("as Airflow 2 names days", func(t *testing.T) {
		older := mustDescribe(t, "nightly.py", true)[0]
		older.Tasks = older.Tasks[:1]
		r := runDAG(t, older)
		if got := string(r.results["run_etl"]); got != `"cleaned 2026-05-01, then 2026-05-02"` {
			t.Errorf("got %s", got)
		}
	})
}

// Decorators, groups, mapping, branches and a module of the user's own.
func TestTaskflow(t *testing.T) {
	dag := mustDescribe(t, "taskflow.py", false)[0]
	if want := (schedule.Schedule{When: "@hourly", Zone: "Europe/Berlin", Start: "2021-01-01T00:00:00+01:00", Catchup: true, Timetable: schedule.TriggerTimetable}); dag.Schedule != want {
		t.Errorf("got %+v", dag.Schedule)
	}
	if got := dag.Tasks[0].Process.Env["SECRET_AIRFLOW_VAR_GREETING"]; got != "secret:AIRFLOW_VAR_GREETING?" {
		t.Errorf("the variable is %q", got)
	}
	want := map[string]string{
		"extract": `succeeded {"orders":[1,2,3],"returns":[]}`, "listed": "succeeded [1,2,3]", "price": "succeeded [20.0,40.0,60.0]",
		"total": "succeeded 120.0", "size": `succeeded "report.large"`, "report.large": `succeeded "from a secret"`, "report.small": "skipped",
		"done": `succeeded ["2026-05-02","2026-05-01"]`, "shout": `succeeded "SOLD 2026-05-02"`, "again": `succeeded "AGAIN 2026-05-02"`,
	}
	runDAG(t, dag, "SECRET_AIRFLOW_VAR_GREETING=from a secret", "AIRFLOW_VAR_GREETING=from the environment").want(want)
	if testing.Short() {
		return
	}
	dag.Parameters["least"] = "1"
	want["price"], want["total"], want["size"] = "succeeded [10.0,20.0,30.0]", "succeeded 60.0", `succeeded "report.small"`
	want["report.large"], want["report.small"] = "skipped", `succeeded "small"`
	runDAG(t, dag).want(want)
}

// Skips, short circuits, SQL and sensors.
func TestMore(t *testing.T) {
	dags := mustDescribe(t, "more.py", false)
	if got := dags[0].Schedule.When; got != "every 6h" {
		t.Errorf("got %s", got)
	}
	runDAG(t, dags[0]).want(map[string]string{
		"start": "succeeded", "stop": `succeeded {"airflow.xcom":{"short_circuit":true,"return_value":false}}`, "behind": "skipped", "last": "skipped",
		"skips": "skipped", "greet": `succeeded {"airflow.xcom":{"length":7,"return_value":"hello default"}}`, "length": `succeeded "7 hello default"`,
	})

	joined := dags[1]
	for i, task := range joined.Tasks {
		switch {
		case task.Wait != nil:
			want := schedule.Wait{DAG: "nightly_pipeline"}
			if task.Name == "yesterday" {
				want.Tasks, want.Earlier = []string{"check", "promote"}, 24*time.Hour
			}
			if !reflect.DeepEqual(*task.Wait, want) && (len(task.Wait.Tasks) > 0 || len(want.Tasks) > 0) || task.Past != (task.Name == "yesterday") {
				t.Errorf("%+v waits for %+v", task, task.Wait)
			}
		case task.Name == "ready":
			if got := runDAG(t, schedule.DAG{Tasks: []schedule.Task{{Name: task.Name, Process: task.Process}}, Files: joined.Files}).ends["ready"]; got != "again in 30" {
				t.Errorf("got %s", got)
			}
			joined.Tasks[i].Process = nil // it has come
		}
	}
	shop := filepath.Join(t.TempDir(), "shop.db")
	runDAG(t, joined, "AIRFLOW_CONN_SHOP=sqlite://"+strings.ReplaceAll(shop, "/", "%2F")).want(map[string]string{
		"a": "succeeded", "load.b": `succeeded [{"airflow.tuple":[5]}]`, "check": "succeeded", "choose": `succeeded ["left"]`, "left": "succeeded", "right": "skipped",
		"join": "succeeded", "ready": "succeeded", "file": "succeeded", "nightly": "succeeded", "yesterday": "succeeded",
	})
}

// A result that is not kept fails its task, which says what to do.
func TestResults(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dag.py")
	text := "from airflow.sdk import dag, task\n@dag()\ndef d():\n    task(lambda: 'x' * 20000, task_id='large')()\n    task(lambda: object(), task_id='odd')()\nd()\n"
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	dags, err := Describe(t.Context(), "", file, false)
	if err != nil {
		t.Fatal(err)
	}
	r := runDAG(t, dags[0])
	for name, want := range map[string]string{"large": "has 20002 characters of JSON, and 16384 are kept: write it to a file", "odd": "object has no form there"} {
		if r.ends[name] != "failed" || !strings.Contains(r.logs[name], want) {
			t.Errorf("%s %s: %s", name, r.ends[name], r.logs[name])
		}
	}
}

// A task that says so fails for good, callbacks tell the last try from others, and a sensor that
// frees its slot knows how long it has waited.
func TestEnds(t *testing.T) {
	file := filepath.Join(t.TempDir(), "dag.py")
	text := `from airflow.exceptions import AirflowFailException
from airflow.sdk import dag, task
from airflow.providers.standard.sensors.python import PythonSensor

def fail(error):
    raise error

@dag(default_args={"retries": 2, "on_retry_callback": lambda c: print("it is tried again"), "on_failure_callback": lambda c: print("it failed")})
def d():
    task(lambda: fail(AirflowFailException("no such shop")), task_id="good")()
    task(lambda: fail(ValueError("busy")), task_id="again")()
    for soft in (True, False):
        PythonSensor(task_id="soft" if soft else "hard", python_callable=lambda: False, mode="reschedule", timeout=600, soft_fail=soft)
d()
`
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	dags, err := Describe(t.Context(), "", file, false)
	if err != nil {
		t.Fatal(err)
	}
	for _, tt := range []struct{ left, began, good, again, soft, hard string }{
		{"1", time.Now().Format(time.RFC3339), "failed for good", "failed", "again in 60", "again in 60"},
		{"0", "2026-05-02T02:00:00.000+02:00", "failed for good", "failed", "skipped", "failed for good"},
	}[testenv.Size(1, 0):] {
		r := runDAG(t, dags[0], "WEIR_TRY=7", "WEIR_RETRIES_LEFT="+tt.left, "WEIR_TRY_BEGAN="+tt.began)
		r.want(map[string]string{"good": tt.good, "again": tt.again, "soft": tt.soft, "hard": tt.hard})
		if again := strings.Contains(r.logs["again"], "it is tried again"); again != (tt.left == "1") || again == strings.Contains(r.logs["again"], "it failed") || !strings.Contains(r.logs["good"], "it failed") {
			t.Errorf("with %s retries left callbacks said %s%s", tt.left, r.logs["again"], r.logs["good"])
		}
	}
}

// What Weir does not know is named with its line, all of it at once.
func TestUnknown(t *testing.T) {
	for file, want := range map[string][]string{
		"unknown.py": {
			"unknown.py:5: Weir does not know PythonVirtualenvOperator of airflow.operators.python",
			"unknown.py:6: Weir does not know airflow.providers.amazon.aws.operators.s3",
			"unknown.py:10: Weir does not know Pool of airflow.models",
		},
		"refused.py": {
			"refused.py:7: DAG refused: Weir does not know dagrun_timeout=",
			"refused.py:8: BashOperator a: Weir does not know wait_for_downstream=True",
			"refused.py:9: BashOperator b: Weir knows no argument pools",
			"refused.py:9: BashOperator b: Weir does not know sla=",
			"refused.py:16: Weir does not know @task.docker",
			"refused.py:24: d: its function asks for execution_date, which Airflow 3 has not",
			"refused.py:24: d: Weir does not know outlet_events",
			"refused.py: DAG refused: Weir does not know schedule='@once'",
		},
	} {
		_, err := describe(t, file, false)
		if err == nil {
			t.Errorf("%s was taken", file)
			continue
		}
		for _, line := range want {
			if !strings.Contains("\n"+err.Error(), "\n"+line) {
				t.Errorf("%s: want %s in\n%v", file, line, err)
			}
		}
	}
	for text, want := range map[string]string{
		"x = (":                                "dag.py:1: ",
		"print('no DAG')":                      "dag.py: there is no DAG with tasks in it",
		"import nowhere":                       "dag.py:1: ModuleNotFoundError: No module named 'nowhere'",
		"from airflow import models\nmodels.x": "dag.py:2: AttributeError",

		"from airflow.sdk import Variable\nVariable.get('region')": "dag.py:2: VariableNotFound: region is not there: " +
			"keep it as a secret named AIRFLOW_VAR_REGION; top-level code needs it in this command's environment too",
	} {
		file := filepath.Join(t.TempDir(), "dag.py")
		if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if _, err := Describe(t.Context(), "", file, false); err == nil || !strings.HasPrefix(err.Error(), want) {
			t.Errorf("%s: %v, want %s", text, err, want)
		}
	}
	if _, err := Describe(t.Context(), "python-none", "testdata/dags/nightly.py", false); err == nil || !strings.Contains(err.Error(), "there is no python-none") {
		t.Errorf("got %v", err)
	}
}

// A DAG's JSON is what the cluster keeps, so it is the same after a way there and back.
func TestJSON(t *testing.T) {
	text, err := json.Marshal(mustDescribe(t, "more.py", false))
	if err != nil {
		t.Fatal(err)
	}
	var back []schedule.DAG
	if err := json.Unmarshal(text, &back); err != nil {
		t.Fatal(err)
	}
	if again, err := json.Marshal(back); err != nil || string(again) != string(text) {
		t.Errorf("%v: got\n%s\nwant\n%s", err, again, text)
	}
}

// The stand-in refuses what it would run differently from Airflow.
func TestRefusesWhatWouldDiffer(t *testing.T) {
	testenv.Program(t, "python3")
	const imports = `from datetime import datetime
from airflow.sdk import DAG, task
from airflow.operators.bash import BashOperator
`
	for text, wants := range map[string][]string{
		`with DAG("a", schedule=None):
    BashOperator.partial(task_id="t", run_as_user="nobody", email="a@b", retrys=1).expand(bash_command=["id"])
    BashOperator.partial(task_id="fine", owner="ada", queue=None, cwd="/", retries=1).expand(bash_command=["id"])
    task(lambda x: x, task_id="f", max_active_tis_per_dag=1, end_date=datetime(2024, 1, 1)).expand(x=[1])
`: {"a.py:5: mapped task t: the stand-in cannot apply run_as_user", "apply email", "apply retrys",
			"apply max_active_tis_per_dag", "apply end_date"},
		`for name, more in {"old": {}, "fine": {"schedule": None}, "fine2": {"schedule_interval": None}}.items():
    with DAG(name, start_date=datetime(2024, 1, 1), **more):
        BashOperator(task_id="t", bash_command="id")
`: {"a.py:5: DAG old has no schedule"},
	} {
		file := filepath.Join(t.TempDir(), "a.py")
		err := os.WriteFile(file, []byte(imports+text), 0o600)
		if err == nil {
			_, err = Describe(t.Context(), "", file, true)
		}
		for _, want := range wants {
			if err == nil || !strings.Contains(err.Error(), want) || strings.Contains(err.Error(), "fine") {
				t.Errorf("got %v, want %q", err, want)
			}
		}
	}
}

func TestTriggerRulesAreAirflows(t *testing.T) {
	testenv.Program(t, "python3")
	file := filepath.Join(t.TempDir(), "a.py")
	err := os.WriteFile(file, []byte(`from airflow.sdk import DAG
from airflow.operators.bash import BashOperator
for rule in ["all_done", "all_done_min_one_success", "one_done"]:
    with DAG(rule):
        BashOperator(task_id="t", bash_command="id", trigger_rule=rule)
`), 0o600)
	if err != nil {
		t.Fatal(err)
	}
	dags, err := Describe(t.Context(), "", file, false)
	if err != nil || len(dags) != 3 {
		t.Fatalf("%d DAGs: %v", len(dags), err)
	}
	for _, d := range dags {
		if want := d.Name != "all_done"; d.AirflowTriggers != want {
			t.Errorf("%s: AirflowTriggers is %v", d.Name, d.AirflowTriggers)
		}
	}
}
