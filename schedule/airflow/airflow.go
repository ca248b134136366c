// Package airflow reads Airflow's files and makes DAGs of Weir's of them.
//
// A Reader uses the real Airflow package, through package sdk, if the interpreter has it. Otherwise it uses the
// stand-in: the Python package in the folder python, which answers to the names that files import from Airflow. The
// stand-in is shipped with the DAG and runs each task by the protocol of schedule.Process.
//
// Concurrency: functions may be called at the same time. Durability: none.
//
// # Parsing
//
// Weir finds DAG files as Airflow's safe mode does, but not in zip archives. .airflowignore has globs, or RE2
// expressions with --airflow 2, and the files that it lists are still shipped. If one DAG is refused, so is its whole
// file.
//
//   - Imports: The DAG folder and its subfolders dags and plugins are at the end of sys.path. Airflow loads plugins
//     from plugins.
//   - Configuration: AIRFLOW__* variables apply, including the time limits for parsing, but not those that locate DAGs.
//     AIRFLOW_HOME is a temporary folder. New DAGs are unpaused by default.
//   - Variable.set, database sessions: They fail in top-level code.
//   - Dynamic DAGs: The tasks and edges are fixed at submission. Submit again when the variables or files that they
//     come from change.
//
// # What is refused
//
// weir dag check refuses these, and says what to do instead:
//
//   - The arguments deadline, allowed_run_types, run_as_user, wait_for_past_depends_before_skipping and
//     restrict_to_events, and a concurrency limit of 0.
//   - Partitioned timetables, random cron fields, an AssetWatcher in a schedule, and human-in-the-loop operators.
//   - An ExternalTaskMarker that is mapped or has a varying target.
//
// # Schedules that Weir does not compute
//
// For other schedules, Weir stores a list of runs at submission. These are custom timetables, EventsTimetable, months
// in a relativedelta, and cron expressions with seconds or W.
//
//   - The list covers the next five calendar years, or 10,000 runs, or what the timetable computes in 5 s, but at least
//     90 days. weir dag list says by when you must submit the DAG again. After that day, no run starts.
//   - A timetable is refused if 10,000 runs do not cover the 90 days, if it reads variables or connections, or if its
//     first run moves with the clock.
//   - A change in anything else that it reads, such as a holiday file, takes effect at the next submission.
//   - A backfill can only make listed runs. infer_manual_data_interval and generate_run_id are not called.
//
// # Differences from Airflow 3.3
//
//   - With fail_fast, the failure always fails the run, even if all tasks without downstream tasks were skipped.
//     Airflow 3.3.2 reports such a run as a success.
//   - A branch or a short circuit inside a mapped task group skips its direct downstream tasks for that element.
//     Airflow 3.3.2 runs them.
//   - A paused DAG continues its active runs, and accepts manual ones.
//   - A scheduled run starts even if a manual run has the same logical date.
//   - Marking a whole run as success marks its waiting tasks as success. Airflow skips them.
//   - Clearing and marking apply to all instances of a mapped task.
//   - Cancelling or marking a whole run calls no callback. Marking lets its teardowns run first, and cancelling does
//     not. A mark creates no asset events.
//   - A task that is marked as failed, or whose task manager is lost, calls no task callbacks and sends no email. Use
//     the DAG's on_failure_callback or an alert to hear of every failed run.
//   - A run with invalid params starts, and its tasks fail. Airflow refuses to create it.
//   - depends_on_past does not wait if the previous run lacks the task, whatever ignore_first_depends_on_past says.
//   - Weir makes some runs that Airflow loses: one whose logical date is exactly when the clocks change, and those of
//     MultipleCronTriggerTimetable with interval and without catchup. If that timetable is submitted after its
//     end_date, its last run may differ too.
//   - Only tasks can read or change a variable from Variable.set. Top-level code does not see it at submission.
//   - An asset that a task gets from an event or a reference has no extra or group. The event keeps its own extra.
//   - Rendered templates, extra links and the note of a triggered run are not shown. Remote logging is not used.
//   - Human-in-the-loop requests and partition keys fail the task.
//
// # Calls in tasks of Airflow 2
//
// With --airflow 2, tasks and callbacks can read runs and task instances, but cannot change them. weir dag check warns
// of calls that will fail, such as set_state, if the object has its usual name, such as ti. It does not detect these
// limits:
//
//   - xcom_pull(key=None) fails if the task has several XComs, or one that is not in its result.
//   - DagRun.find fails if more than 1,000 runs match its dag_id, run_id, execution_date and state.
//   - A run that a dataset starts has the run_type asset_triggered.
//   - If a run is triggered without a logical date, searches by date or for a previous run do not find it, and
//     include_prior_dates fails in it.
//
// # The stand-in
//
// The stand-in is Weir's own implementation of the airflow package, with the import paths of Airflow 3 and the common
// ones of Airflow 2. It uses no providers, and supports:
//
//   - Definition: DAG, @dag, TaskGroup, @task_group, default_args, params, >>, chain, chain_linear, cross_downstream,
//     Label.
//   - TaskFlow: @task, @task.bash, @task.branch, @task.short_circuit, @task.sensor, XComs.
//   - Mapping: partial, expand and expand_kwargs, over literal lists or over the whole result of one task.
//   - Schedules: Cron, presets such as @daily, timedelta, the cron and delta timetables, and assets.
//   - Operators: BashOperator, PythonOperator, BranchPythonOperator, ShortCircuitOperator, EmptyOperator,
//     DummyOperator, HttpOperator, SimpleHttpOperator, SparkSubmitOperator.
//   - SQL operators: SQLExecuteQueryOperator, SQLCheckOperator, SQLValueCheckOperator, BranchSQLOperator,
//     PostgresOperator, MySqlOperator, SqliteOperator.
//   - Sensors: FileSensor, SqlSensor, HttpSensor, PythonSensor, BashSensor, ExternalTaskSensor, DateTimeSensor,
//     TimeDeltaSensor, TimeSensor.
//   - Hooks: PostgresHook, MySqlHook, SqliteHook and DbApiHook, with only get_conn, run, get_records, get_first and
//     insert_rows.
//   - Your own classes: Subclasses of BaseOperator, BaseBranchOperator, BaseSensorOperator and BaseHook.
//   - Task arguments: Trigger rules, retries, execution_timeout, pool, priority_weight, depends_on_past, and task
//     callbacks.
//
// It refuses other modules and most other arguments. It ignores the arguments for Airflow's UI, and also:
//
//   - access_control, ignore_first_depends_on_past, provide_context, add_suffix_on_collision, and multiple_outputs,
//     since the keys of a returned dictionary can always be pulled;
//   - the schema of a Param, all of an Asset except name and uri, and all of a database hook except its connection and
//     database;
//   - check_existence and poke_interval of ExternalTaskSensor, and check_response in extra_options.
//
// A mapped task is refused if it has an unsupported task argument, such as run_as_user, or its own
// start_date or end_date. These arguments have no effect.
//
// The checks do not catch all of the following differences, so test each DAG:
//
//   - First run: Without catchup, it is the next one that is due. Such a timedelta schedule counts from midnight of
//     1970-01-01 in the DAG's zone.
//   - Clock changes: A skipped cron time runs right after the gap, and a repeated one the first time. Airflow runs both
//     up to an hour later.
//   - Assets: Only weir:// tables, and assets of a DAG in the same file, start runs. The latter do so when that DAG
//     succeeds.
//   - Empty task groups: One without upstream tasks or a parent adds no dependencies.
//   - Templates: Conditions, loops and most filters need Jinja on the task managers.
//   - execution_timeout: The task has 10 more seconds for finally blocks, on_kill and callbacks.
//   - XComs: They are JSON of at most 16 KiB. They outlive their task's failure, except those of a mapped task that
//     another maps over.
//   - Types of XComs: Tuples, sets, dates, datetime, timedelta, Decimal and UUID keep their types if that fits the
//     limit. NumPy arrays, and tuples or sets that are mapped over, become lists.
//   - xcom_pull: It fails for another run. With --airflow 2 and no task_ids, it takes the nearest upstream task's
//     value.
//   - Calls that fail: Variable.set, other methods of hooks, and insert_rows with replace or executemany.
//   - Databases: DuckDB, PostgreSQL and MySQL need their Python drivers.
//   - Real Spark: Each task manager needs spark-submit and the application. Cluster mode works only on YARN, where
//     stopping the task leaves the application running, and a retry submits it again.
package airflow

import (
	"bytes"
	"cmp"
	"context"
	"embed"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/airflow/sdk"
)

//go:embed python/airflow/*.py
var embedded embed.FS

// exitFaults is the exit code with which Python says what Weir does not know in a file.
const exitFaults = 3

// Describe reads the DAGs of a file with the stand-in, with all files that their tasks need. python is what
// reads the file and runs its tasks (python3 if it is empty); older gives dates and defaults the
// meaning they had in Airflow 2.
//
// The error has a line for each thing that Weir does not know, with its place in the file.
func Describe(ctx context.Context, python, file string, older bool) ([]schedule.DAG, error) {
	dags, _, err := describeIn(ctx, python, filepath.Dir(file), file, older)
	return dags, err
}

// describeIn is Describe for a file that may also import the modules of a DAG folder above it. It also returns
// warnings about calls that will fail in a task.
func describeIn(ctx context.Context, python, folder, file string, older bool) ([]schedule.DAG, []string, error) {
	python = cmp.Or(python, "python3")
	folder, folderErr := filepath.Abs(folder)
	file, err := filepath.Abs(file)
	if err := cmp.Or(err, folderErr); err != nil {
		return nil, nil, err
	}
	dir, err := os.MkdirTemp("", "weir-airflow-")
	if err != nil {
		return nil, nil, err
	}
	defer os.RemoveAll(dir)
	own, err := unpack(dir)
	if err == nil {
		err = sdk.Unpack(dir) // for its check of calls, which tasks do not need
	}
	if err != nil {
		return nil, nil, err
	}
	version := "3"
	if older {
		version = "2"
	}
	cmd := exec.CommandContext(ctx, python, "-m", "airflow", "--airflow", version, "describe", "--python", python, file)
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "WEIR_DAG_FOLDER="+folder)
	var stdout, stderr bytes.Buffer
	cmd.Stdout, cmd.Stderr = &stdout, &stderr
	err = cmd.Run()
	var exit *exec.ExitError
	switch {
	case ctx.Err() != nil:
		return nil, nil, fmt.Errorf("%s was not read to its end: %w", file, ctx.Err())
	case errors.Is(err, exec.ErrNotFound):
		return nil, nil, fmt.Errorf("%s is there to be read by Python, and there is no %s: install it, or name another one", filepath.Base(file), python)
	case errors.As(err, &exit) && exit.ExitCode() == exitFaults:
		return nil, nil, errors.New(strings.TrimSpace(stdout.String()))
	case err != nil:
		return nil, nil, fmt.Errorf("%s could not read %s: %w: %s", python, file, err, strings.TrimSpace(stderr.String()))
	}
	var report struct {
		DAGs     []schedule.DAG `json:"dags"`
		Warnings []string       `json:"warnings"`
	}
	decoder := json.NewDecoder(&stdout)
	decoder.DisallowUnknownFields()
	if err := decoder.Decode(&report); err != nil {
		return nil, nil, fmt.Errorf("%s was read as no DAG: %w", file, err)
	}
	for i, dag := range report.DAGs {
		maps.Copy(dag.Files, own)
		report.DAGs[i].AirflowTriggers = slices.ContainsFunc(dag.Tasks, func(t schedule.Task) bool {
			return t.When == schedule.OneDone || t.When == schedule.AllDoneOne
		})
	}
	return report.DAGs, report.Warnings, nil
}

// unpack writes the Python package below dir and returns its files by their names there.
func unpack(dir string) (map[string]string, error) {
	entries, err := embedded.ReadDir("python/airflow")
	if err != nil {
		return nil, err
	}
	if err := os.Mkdir(filepath.Join(dir, "airflow"), 0o700); err != nil {
		return nil, err
	}
	files := map[string]string{}
	for _, e := range entries {
		text, err := embedded.ReadFile("python/airflow/" + e.Name())
		if err != nil {
			return nil, err
		}
		name := "airflow/" + e.Name()
		files[name] = string(text)
		if err := os.WriteFile(filepath.Join(dir, filepath.FromSlash(name)), text, 0o600); err != nil {
			return nil, err
		}
	}
	return files, nil
}
