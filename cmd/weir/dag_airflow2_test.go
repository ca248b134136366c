package main

import (
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/test/rig"
)

// airflow2Rig returns a rig, the folder of calls.py, and the lines that the file writes in Airflow 2.11.
func airflow2Rig(t *testing.T) (r *taskRig, dir, recorded string) {
	t.Setenv("AIRFLOW_VAR_REGION", "north")
	t.Setenv("AIRFLOW_CONN_SHOP", "postgres://app:hunter2@shop-db/shop?sslmode=require")
	r = newTaskRig(t, nil)
	dir = filepath.Join(r.data, "airflow2")
	text, err := os.ReadFile(filepath.Join(dir, "calls.txt"))
	rig.Check(t, err)
	return r, dir, string(text)
}

func TestAirflow2CallsAreRecordedFromAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	python := installed(t, "WEIR_AIRFLOW_2")
	r, dir, recorded := airflow2Rig(t)
	t.Setenv("AIRFLOW_HOME", t.TempDir())
	t.Setenv("AIRFLOW__CORE__LOAD_EXAMPLES", "False")
	t.Setenv("AIRFLOW__CORE__FERNET_KEY", "") // its encryption fails with current versions of cryptography
	for _, args := range [][]string{{"-m", "airflow", "db", "migrate"}, {filepath.Join(dir, "calls.py")}} {
		if log, err := exec.Command(python, args...).CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, log[max(0, len(log)-4000):])
		}
	}
	if got := r.seen(); got != recorded || strings.Contains(got, "=> failed:") {
		t.Errorf("Airflow 2 gives\n%s", got)
	}
}

// Each call gives what it gives in Airflow 2.11, or it fails and dag check has named its line.
func TestAirflow2CallsWorkOrAreNamed(t *testing.T) {
	testenv.Part(t, "airflow")
	onBothAirflows(t, func(t *testing.T, python string) { compareAirflow2Calls(t, python, 15) })
	t.Run("stand-in", func(t *testing.T) { compareAirflow2Calls(t, installed(t, "WEIR_AIRFLOW_2"), 43) })
}

func compareAirflow2Calls(t *testing.T, python string, wantWarned int) {
	r, dir, recorded := airflow2Rig(t)
	source, err := os.ReadFile(filepath.Join(dir, "calls.py"))
	rig.Check(t, err)
	report := r.ok("dag", "check", dir, "--airflow", "2", "--python", python)
	r.ok("dag", "submit", dir, "--airflow", "2", "--python", python)
	r.ok("dag", "run", "calls", "--day", "2026-03-01", "--wait")
	r.ok("dag", "run", "calls", "--day", "2026-03-02", "--wait")
	seen, warned := r.seen(), 0
	for i, line := range strings.Split(string(source), "\n") {
		result := func(lines string) string {
			_, rest, _ := strings.Cut("\n"+lines, "\n"+strings.TrimSpace(line)+" => ")
			return strings.SplitN(rest, "\n", 2)[0]
		}
		got, want := result(seen), result(recorded)
		if strings.Contains(report, fmt.Sprintf("warning: calls.py:%d:", i+1)) {
			warned++
			if !strings.HasPrefix(got, "failed:") {
				t.Errorf("line %d has a warning, and gives %q", i+1, got)
			}
		} else if got != want {
			t.Errorf("%s\ngot  %s\nwant %s", line, got, want)
		}
	}
	if warned != wantWarned || t.Failed() {
		t.Errorf("%d lines have warnings, want %d:\n%s", warned, wantWarned, report)
	}
}

// Warnings name the lines of the DAG file, of its modules and of its templates, and the file is still accepted.
func TestDAGCheckNamesFailingCalls(t *testing.T) {
	needsPython(t)
	inFolder(t, map[string]string{
		"load.sh":   "echo {{ ds }}\necho {{ next_ds }}\n",
		"notify.py": "def send(context):\n    run = context.get('ti').get_dagrun()\n    run.set_state('failed')\n",
		"a.py": `from airflow.sdk import DAG, Variable, task
from airflow.operators.bash import BashOperator
from airflow.providers.sqlite.hooks.sqlite import SqliteHook
@task
def work(task, ti=None):
    import notify
    Variable.set("last", task.upper())
    SqliteHook().get_pandas_df("select 1")
    if hasattr(ti, "job_id"):
        print(ti.job_id)
    for ti in ["a"]:
        ti.upper()
with DAG("a"):
    work("text") >> BashOperator(task_id="load", bash_command="load.sh")
`})
	got := expectOutput(t, "dag check . --stand-in", "ok a.py: a", "a.py:7: Variable.set will fail",
		"a.py:8: SqliteHook.get_pandas_df will fail", "load.sh:2: reading next_ds", "use --airflow 2",
		"notify.py:3: dag_run.set_state will fail", "weir dag mark")
	if strings.Count(got, "warning:") != 4 {
		t.Errorf("want 4 warnings:\n%s", got)
	}
}

// An XCom outlives every end of its task, and only those of the last try count.
func TestStandInKeepsPushedXComs(t *testing.T) {
	needsPython(t)
	r, file := newTaskRig(t, nil), filepath.Join(t.TempDir(), "ends.py")
	rig.Check(t, os.WriteFile(file, []byte(`import os
from airflow.sdk import DAG, task
from airflow.exceptions import AirflowFailException, AirflowSkipException
@task
def work(end, ti=None):
    ti.xcom_push(f"try{ti.try_number}", end)
    if end == "killed":
        os.kill(os.getpid(), 9)
    raise {"skip": AirflowSkipException, "fail": AirflowFailException}.get(end, ValueError)()
@task(trigger_rule="all_done")
def report(ti=None):
    with open(os.environ["OUT"], "a") as out:
        print(*(ti.xcom_pull(["killed", "retried", "mapped"], key=key) for key in ("try1", "try2")), file=out)
with DAG("ends", schedule_interval=None):
    [work.override(task_id="killed")("killed"), work.override(task_id="mapped").expand(end=["skip", "fail"]),
     work.override(task_id="retried", retries=1, retry_delay=0.01)("error")] >> report()
`), 0o600))
	r.ok("dag", "submit", "--stand-in", "--airflow", "2", file)
	r.ok("dag", "run", "ends")
	r.expect("ends", "['killed', 'skip', 'fail'] ['error']")
}

// The stand-in differs from Airflow, so it replaces an installed one only on request.
func TestUnusableAirflowIsAnError(t *testing.T) {
	needsPython(t)
	for version, reason := range map[string]string{"2.9.3": "2.9.3 is not supported", "3.3.0": "half installed"} {
		t.Run(version, func(t *testing.T) {
			inFolder(t, map[string]string{
				"dags/a.py":                pythonDAG("a", "print(111 * 3)"),
				"site/airflow/__init__.py": "raise ImportError('half installed')",
				"site/apache_airflow_core-" + version + ".dist-info/METADATA": "Version: " + version + "\n",
			})
			site, err := filepath.Abs("site")
			rig.Check(t, err)
			t.Setenv("PYTHONPATH", site)
			expectOutput(t, "!dag check dags", "--stand-in", reason)
			expectOutput(t, "dag check dags --stand-in", "ok a.py")
		})
	}
}

func TestMissingProviderIsAnError(t *testing.T) {
	testenv.Part(t, "airflow")
	inFolder(t, map[string]string{
		"a.py": "from airflow.providers.mysql.hooks.mysql import MySqlHook\n" + pythonDAG("a", "pass"),
		"b.py": "from airflow.providers.ssh.hooks.ssh import SSHHook\n" + pythonDAG("b", "pass"),
	})
	expectOutput(t, "!dag check . --python "+installed(t, "WEIR_AIRFLOW"),
		"error a.py a.py:1: ModuleNotFoundError", "error b.py b.py:1: ModuleNotFoundError")
}
