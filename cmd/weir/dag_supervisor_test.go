package main

import (
	"encoding/json"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/test/rig"
	"github.com/weirstream/weir/web"
)

// A taskRig is a cluster with one slot whose Airflow tasks append what they see to a file.
type taskRig struct {
	*cliRig
	data, out, secrets string
}

func newTaskRig(t *testing.T, secrets map[string]string) *taskRig {
	r := &taskRig{data: filepath.Join(testenv.Root(t), "schedule/airflow/testdata"), out: filepath.Join(t.TempDir(), "out"), secrets: t.TempDir()}
	t.Setenv("OUT", r.out)
	t.Setenv("PYTHONDONTWRITEBYTECODE", "1")
	for name, value := range secrets {
		rig.Check(t, os.WriteFile(filepath.Join(r.secrets, name), []byte(value+"\n"), 0o600))
	}
	rig.Check(t, os.WriteFile(r.out, nil, 0o600))
	r.cliRig = startGuarded(t, node.Options{Slots: 1, Secret: clusterSecret, Secrets: secret.New(r.secrets)}).export()
	r.Serve(r.api)
	return r
}

func (r *taskRig) seen() string {
	text, err := os.ReadFile(r.out)
	r.must(err)
	return strings.Join(slices.Sorted(strings.Lines(string(text))), "")
}

func (r *taskRig) awaitLine(text string) {
	r.Helper()
	r.eventually(text, func() bool { return strings.Contains(r.seen(), text) })
}

func (r *cliRig) awaitEnd(dag string) (run api.Run) {
	r.Helper()
	rest := web.Client(r.api).WithToken(r.keeper.Secret) // far cheaper to poll than a command
	r.eventually("the end of "+dag, func() bool {
		now, err := rest.Run(r.Context(), dag, "last")
		r.must(err)
		return now.Phase.Over() && !now.CallbackPending()
	})
	r.must(json.Unmarshal([]byte(r.ok("dag", "runs", dag, "last", "-o", "json")), &run))
	return run
}

// expect waits for the last run of a DAG, compares the sorted lines, and empties the file.
func (r *taskRig) expect(dag string, lines ...string) {
	r.Helper()
	run := r.awaitEnd(dag)
	if got, want := strings.TrimSpace(r.seen()), strings.TrimSpace(strings.Join(lines, "\n")); got != want {
		r.Errorf("%s: got\n%s\nwant\n%s\n%s", dag, got, want, r.ok("dag", "runs", dag, "last"))
		for _, task := range run.Tasks {
			if task.Reason != "" {
				log, _, err := weir(r.T, "dag", "logs", dag, "last", task.Name)
				r.Logf("%s: %s %v", task.Name, log[max(0, len(log)-1000):], err)
			}
		}
	}
	r.must(os.Truncate(r.out, 0))
}

func (r *taskRig) shows(text string, parts ...string) {
	r.Helper()
	for _, part := range parts {
		if !strings.Contains(text, part) {
			r.Errorf("no %q in\n%s", part, text)
		}
	}
}

func installed(t *testing.T, variable string) string {
	if os.Getenv(variable) == "" {
		testenv.Missing(t, "%s is not set: run make test-airflow", variable)
	}
	return os.Getenv(variable)
}

// olderAirflow returns the interpreter with Airflow 3.2, which also has the Spark and SQLite providers.
func olderAirflow(t *testing.T) string {
	return installed(t, "WEIR_AIRFLOW_OLDER")
}

func onBothAirflows(t *testing.T, test func(t *testing.T, python string)) {
	t.Run("3.3", func(t *testing.T) { test(t, installed(t, "WEIR_AIRFLOW")) })
	t.Run("3.2", func(t *testing.T) { test(t, olderAirflow(t)) })
}

// XComs, connections and variables arrive as they do with the supervisor and the API server of Airflow 3.3.
func TestSupervisorValuesAsAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	dir := filepath.Join(testenv.Root(t), "schedule/airflow/testdata/package")
	var connections map[string]string
	text, err := os.ReadFile(filepath.Join(dir, "connections.json"))
	rig.Check(t, err)
	rig.Check(t, json.Unmarshal(text, &connections))
	secrets := map[string]string{"AIRFLOW_VAR_REGION": "eu"}
	for name, value := range connections {
		secrets["AIRFLOW_CONN_"+name] = value
	}
	r := newTaskRig(t, secrets)
	env := append(os.Environ(), "AIRFLOW_HOME="+t.TempDir(), "AIRFLOW__CORE__DAGS_FOLDER="+dir, "AIRFLOW__CORE__LOAD_EXAMPLES=False")
	for name, value := range secrets {
		env = append(env, name+"="+value)
	}
	for _, args := range [][]string{{"-m", "airflow", "db", "migrate"}, {filepath.Join(dir, "values.py")}} {
		cmd := exec.Command(installed(t, "WEIR_AIRFLOW"), args...)
		cmd.Env = env
		if log, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, log[max(0, len(log)-4000):])
		}
	}
	want := r.seen()
	r.shows(want, "value 3000000", "mapped 3", "mapped 4", "variables eu", "external 2")
	onBothAirflows(t, func(t *testing.T, python string) {
		r := newTaskRig(t, secrets)
		r.ok("dag", "submit", "--python", python, filepath.Join(dir, "values.py"))
		r.ok("dag", "run", "values")
		r.expect("values", want)
	})
}

func TestSupervisorLifecycle(t *testing.T) {
	testenv.Part(t, "airflow")
	onBothAirflows(t, func(t *testing.T, python string) {
		t.Setenv("AIRFLOW_VAR_BUCKET", "the secret wins")
		r := newTaskRig(t, map[string]string{
			"AIRFLOW_VAR_REGION": "eu", "AIRFLOW_VAR_BUCKET": "exports", "AIRFLOW_VAR_API_KEY": "key-1234",
			"AIRFLOW_CONN_SHOP": "postgres://app:hunter%262@shop-db/shop?token=token-5678", "AIRFLOW_CONN_MALFORMED": "no URI",
		})
		rig.Check(t, os.Mkdir(filepath.Join(r.secrets, "AIRFLOW_VAR_UNREADABLE"), 0o700))
		r.ok("dag", "submit", "--python", python, filepath.Join(r.data, "package"))

		r.ok("dag", "run", "failures")
		r.expect("failures", "failed exits AirflowException", "failed hang TaskDeferralTimeout", "failed killed AirflowException",
			"failed malformed AirflowException", "failed raise TaskDeferralError", "failed shadowed AirflowException",
			"failed slow AirflowTaskTimeout", "failed unreadable AirflowException", "run failed task_failure failures")
		r.shows(r.ok("dag", "runs", "failures", "last"), "signal 9", "exited before", "is a directory", "AIRFLOW_CONN_MALFORMED", "cannot change it")

		r.ok("dag", "run", "invalid", "--", "n=0")
		r.expect("invalid", "failed say AirflowException", "run failed failed")

		r.ok("dag", "run", "waits")
		r.awaitLine("waiting")
		r.ok("dag", "run", "secrets", "--wait") // in the only slot
		rig.Check(t, os.WriteFile(r.out+".wait", nil, 0o600))
		r.expect("waits", "['hunter&2', 'key-1234'] exports", "ended with 7", "poke 0 1", "poke 1 1",
			"resumed 2 datetime.date(2026, 1, 2) 50000", "resumed starts from the trigger 1", "resumed wait None 1", "waiting")
		shown := r.ok("dag", "logs", "secrets", "last", "prints") + r.ok("dag", "runs", "secrets", "last", "-o", "json")
		r.shows(shown, "printed shop-db *** *** secret:AIRFLOW_VAR_API_KEY exports eu")
		if strings.Contains(shown, "hunter") || strings.Contains(shown, "key-1234") {
			t.Errorf("a secret is visible in\n%s", shown)
		}

		r.ok("dag", "run", "cancelled")
		r.awaitLine("sleeping")
		pid, err := os.ReadFile(r.out + ".pid")
		rig.Check(t, err)
		r.ok("dag", "cancel", "cancelled", "last")
		r.eventually("the end of the task's grandchild", func() bool {
			_, err := os.Stat("/proc/" + strings.TrimSpace(string(pid)))
			return err != nil
		})
		r.expect("cancelled", "on_kill", "sleeping")

		r.ok("dag", "run", "parent", "--wait")
		r.awaitEnd("consumer")
		r.expect("parent", "assets {'pages': 2} from_parent {'rows': 3}", "child gave {'n': 1.0, 'list': [None]}", "exists")

		r.ok("dag", "run", "history", "--day", "2026-01-01", "--wait")
		r.ok("dag", "run", "history", "--day", "2026-01-02", "--", "limit=2")
		r.expect("history", "2026-01-01 1 None None None None", "2026-01-02 2 2026-01-01 2026-01-01 success success")

		if strings.HasSuffix(t.Name(), "3.3") {
			r.ok("dag", "run", "state")
			r.expect("state", "removed [None, None]", "try 1 [None, None]", "try 2 [5, 5]")
		}
	})
}

// The real Spark and SQLite providers give the lines that were recorded in Airflow.
func TestSupervisorRunsProviders(t *testing.T) {
	testenv.Part(t, "airflow")
	r := newTaskRig(t, nil)
	dir := filepath.Join(r.data, "behaviour")
	t.Setenv("PATH", dir+string(os.PathListSeparator)+os.Getenv("PATH"))
	r.ok("dag", "submit", "--python", olderAirflow(t), dir)
	for name, conf := range map[string][]string{"core": {"--", "file=a.csv", "region=eu"}, "providers": nil} {
		want, err := os.ReadFile(filepath.Join(dir, name+".txt"))
		rig.Check(t, err)
		r.ok(append([]string{"dag", "run", name}, conf...)...)
		r.expect(name, string(want))
	}
}

func TestSupervisorRunsAirflow2Names(t *testing.T) {
	testenv.Part(t, "airflow")
	r := newTaskRig(t, map[string]string{"AIRFLOW_CONN_SHOP": `{"conn_type": "sqlite", "host": "` + t.TempDir() + `/shop.db"}`})
	r.ok("dag", "submit", "--python", olderAirflow(t), "--airflow", "2", filepath.Join(r.data, "nightly/old_names.py"))
	r.eventually("the scheduled run", func() bool { return strings.Contains(r.ok("dag", "runs", "old_names"), "2026-03-01") })
	r.expect("old_names", "2026-03-01 2026-02-28 [('2026-03-02',)] pushed 5")
	r.ok("dag", "run", "old_names", "--day", "2026-03-01", "--rerun")
	r.expect("old_names", "2026-03-01 2026-02-28 [('2026-03-02',)] pushed 5")
}

// An Airflow 2 file writes a Delta table with the real provider and the real spark-submit.
func TestClassicNightlyPipeline(t *testing.T) {
	testenv.Part(t, "airflow")
	spark, conf, table := installed(t, "WEIR_SPARK"), t.TempDir(), t.TempDir()
	rig.Check(t, os.WriteFile(filepath.Join(conf, "spark-defaults.conf"), []byte(`spark.driver.extraClassPath `+spark+`/jars/*
spark.sql.extensions io.delta.sql.DeltaSparkSessionExtension
spark.sql.catalog.spark_catalog org.apache.spark.sql.delta.catalog.DeltaCatalog
spark.databricks.delta.snapshotPartitions 1
spark.ui.enabled false
`), 0o600))
	r := newTaskRig(t, map[string]string{"AIRFLOW_CONN_SPARK_DEFAULT": "spark://local"})
	scripts := filepath.Join(r.data, "nightly")
	for name, value := range map[string]string{
		"SCRIPTS": scripts, "TABLE": table, "SPARK_CONF_DIR": conf, "SPARK_LOCAL_IP": "127.0.0.1",
		"PATH": filepath.Join(spark, "venv/bin") + string(os.PathListSeparator) + os.Getenv("PATH"),
	} {
		t.Setenv(name, value)
	}
	out := r.ok("test", "--python", olderAirflow(t), "--airflow", "2", "--secrets", r.secrets, "--day", "2026-03-01", filepath.Join(scripts, "nightly_pipeline.py"))
	r.shows(out, "scored 2026-03-01")
	if rows := r.ok("table", "show", table, "-o", "json"); strings.Count(rows, `"id"`) != 10 {
		t.Errorf("want 10 rows, got\n%s", rows)
	}
}

func TestStandInRefusesOtherRunsAndPauses(t *testing.T) {
	needsPython(t)
	r, file := newTaskRig(t, nil), filepath.Join(t.TempDir(), "prior.py")
	rig.Check(t, os.WriteFile(file, []byte(`from airflow.sdk import DAG, task
with DAG("prior", max_consecutive_failed_dag_runs=1):
    task(lambda ti: ti.xcom_pull("t", include_prior_dates=True), task_id="t")()
`), 0o600))
	r.ok("dag", "submit", "--stand-in", file)
	r.refuses("failed", "dag", "run", "prior", "--wait")
	r.shows(r.ok("dag", "runs", "prior", "last")+r.ok("dag", "list"), "no results of other runs", "paused")
}

// The stand-in gets variables with computed names and short values, and masks only credentials.
func TestStandInLooksUpVariables(t *testing.T) {
	needsPython(t)
	r := newTaskRig(t, map[string]string{"AIRFLOW_VAR_REGION": "eu", "AIRFLOW_VAR_BUCKET_EU": "exports", "AIRFLOW_CONN_EU": "postgres://app:hunter2@shop-db"})
	file := filepath.Join(t.TempDir(), "lookups.py")
	rig.Check(t, os.WriteFile(file, []byte(`from airflow.sdk import DAG, Connection, Variable, task
with DAG("lookups"):
    @task
    def prints():
        region = Variable.get("region")
        c = Connection.get(region)
        print(Variable.get(f"bucket_{region}", "default"), Variable.get("x/../AIRFLOW_CONN_EU", "default"), c.host, c.password)
    prints()
`), 0o600))
	r.ok("dag", "submit", "--stand-in", file)
	r.ok("dag", "run", "lookups", "--wait")
	r.shows(r.ok("dag", "logs", "lookups", "last", "prints"), "exports default shop-db ***")
}
