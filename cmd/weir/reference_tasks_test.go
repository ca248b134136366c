package main

import (
	"slices"
	"testing"
)

var taskPlaceholders = []entry{
	{"run:day", "the date on which the run's data interval starts, such as `2026-01-31`."},
	{"run:start run:end", "the start and the end of the data interval, such as `2026-01-31T06:00:00+01:00`."},
	{"run:id", "the id of the run."},
}

var taskSQLParameters = []entry{
	{"day", "the date on which the run's data interval starts."},
	{"start end", "the start and the end of the data interval, in RFC 3339."},
	{"run", "the id of the run."},
	{"item", "the element of a mapped task. It is empty in other tasks."},
}

var taskEnvironment = []entry{
	{"WEIR_DAG WEIR_RUN WEIR_TASK", "the name of the DAG, the id of the run and the name of the task."},
	{"WEIR_RUN_DAY", "the date on which the run's data interval starts, such as `2026-01-31`. For an Airflow file, it is `ds`."},
	{"WEIR_RUN_START WEIR_RUN_END", "the start and the end of the data interval, in RFC 3339 with the offset of the schedule's `zone`."},
	{"WEIR_RUN_ZONE", "the schedule's `zone`, such as `Europe/Berlin`."},
	{"WEIR_PARAMETERS", "the DAG's parameters with the values of this run, as a JSON object."},
	{"WEIR_RUN_PARAMETERS", "the names of the parameters that were given to this run, as a JSON array, if there are any."},
	{"WEIR_TRY", "the number of this try, from 1."},
	{"WEIR_RETRIES_LEFT", "the number of retries that remain after this try."},
	{"WEIR_TRY_BEGAN", "when this try started, in RFC 3339. It stays the same when a sensor is rescheduled."},
	{"WEIR_ONCE", "an idempotency key for `weir sql --once`. It is the same in every try, and changes when the task is cleared after it succeeded or together with an upstream task."},
	{"WEIR_ITEM", "in a mapped task, the element. A string is given without quotes, and any other value as JSON."},
	{"WEIR_ITEM_JSON", "in a mapped task, the element as JSON."},
	{"WEIR_ITEM_INDEX", "in a mapped task, the element's position, from 0."},
	{"WEIR_DAG_FOLDER", "for an Airflow file or a DAG of a folder, the task manager's copy of the [DAG folder](dags.md#folders-of-dags)."},
	{"WEIR_RESULTS", "the path of a JSON file with the results of earlier tasks, by task name. The result of a mapped task is an array."},
	{"WEIR_ANSWER", "the path of a file to which the task may write its answer. See [the answer of a task](#the-answer-of-a-task)."},
	{"WEIR_LAKE", "the cluster's lake, so that `weir sql` needs no `--lake`."},
	{"WEIR_JOB_MANAGER", "an address of the cluster's REST API, so that commands such as `weir run` work in the task."},
	{"WEIR_TOKEN", "if the cluster requires authentication, a token with the rights of the user who submitted the DAG. It is valid while the task runs."},
}

// internalTaskVariables are for Weir's own processes in a task. Users do not see them.
var internalTaskVariables = []string{
	"WEIR_FUNCTIONS", "WEIR_SQL_FUNCTIONS", "WEIR_PYSPARK", "WEIR_HTTP_URL", "WEIR_HTTP_METHOD", "WEIR_HTTP_BODY",
	"WEIR_HOME_LAKE", "WEIR_HOME_JOB_MANAGER",
}

var taskAnswer = []entry{
	{"result", "any JSON value, which downstream tasks can read or map over."},
	{"follow", "the names of the direct downstream tasks that should run. The others are skipped, unless they are downstream of one of these."},
	{"skip", "`true` marks the task as skipped."},
	{"fail", "a reason. The task fails without further retries, whatever its exit code is."},
	{"again_in_s", "a number of seconds after which the process is started again. That is not a retry, and the task uses no slot while it waits."},
}

var airflowContext = []entry{
	{"logical_date", "the time at which the run is due. With `--airflow 2` or a data interval timetable, it is the start of the data interval."},
	{"ds ds_nodash", "the logical date as `2026-01-31` and as `20260131`."},
	{"ts ts_nodash ts_nodash_with_tz", "the logical date with its time, as `2026-01-31T06:00:00+00:00`, `20260131T060000` and `20260131T060000+0000`."},
	{"data_interval_start data_interval_end", "the logical date, and the time at which the run is due."},
	{"dag task", "the DAG and the operator."},
	{"dag_run run_id", "the run and its id."},
	{"ti task_instance", "the task instance, with `xcom_pull` and `xcom_push`."},
	{"task_instance_key_str", "the DAG's id, the task's id and `ds_nodash`, joined by two underscores."},
	{"params", "the parameters of the DAG and the task, with the values of this run."},
	{"var", "Airflow variables, as `var.value.NAME` and `var.json.NAME`."},
	{"conn", "Airflow connections, as `conn.NAME`."},
	{"outlets", "the outlets of the task."},
	{"macros", "the macros that are listed below."},
}

var airflow2Context = []entry{
	{"execution_date", "the logical date."},
	{"next_execution_date next_ds next_ds_nodash", "the end of the data interval, as a time and in the two date formats."},
	{"yesterday_ds tomorrow_ds", "the day before and the day after the logical date."},
}

func TestReferenceTaskVariables(t *testing.T) {
	const python = "schedule/airflow/python/airflow/"
	fakeSQL(t, printArguments)
	args, _, err := weir(t, "task", "sql", "a.sql")
	if err != nil {
		t.Fatal(err)
	}
	context := findInSource(t, python+"_context.py", `(?s)\ndef context\(.*?\n    values = \{(.*?)\n    \}`)
	older := findInSource(t, python+"_context.py", `(?s)\ndef context\(.*?values\.update(\(.*?)\n    return`)
	answer := findInSource(t, "internal/model/dagdef/dag.go", `(?s)type Answer struct \{(.*?)\n\tRetry `) // only the Airflow supervisor may set the rest
	checkDocumented(t, "taskPlaceholders", findInSource(t, "schedule/values.go", `"(run:\w+)"`), namesOf(taskPlaceholders))
	checkDocumented(t, "taskSQLParameters", findAll(`(?m)^(\w+)=`, args), namesOf(taskSQLParameters))
	checkDocumented(t, "taskAnswer", findAll(`json:"(\w+)`, answer...), namesOf(taskAnswer))
	checkDocumented(t, "airflowContext", findAll(`"(\w+)":`, context...), namesOf(airflowContext))
	checkDocumented(t, "airflow2Context", findAll(`[( ](\w+)=`, older...), namesOf(airflow2Context))
	macros := slices.Concat(
		findAll(`(\w+)=`, findInSource(t, python+"_context.py", `\nmacros = Macros\((.*)\)`)...),
		findAll(`"(\w+)"`, findInSource(t, python+"_context.py", `(?s)\nclass Macros\(.*?if name in \((.*?)\)`)...))
	filters := findInSource(t, python+"_templates.py", `\n    "(\w+)": lambda`)
	if len(macros) == 0 || len(filters) == 0 {
		t.Errorf("found the macros %v and the filters %v: adapt this test to the code in %s", macros, filters, python)
	}

	p := newReferencePage("Task variables")
	p.Prose("This page lists what the tasks of a [DAG](dags.md) know about their run. In a YAML DAG, values are never " +
		"substituted into shell commands or SQL text. A shell task reads environment variables, and a SQL task binds parameters. " +
		"Dates and times are in the schedule's `zone`, except in Airflow templates, where they are in UTC.")
	p.Code("yaml", `dag: report
parameters: {region: north}
tasks:
  export:
    shell: echo "$WEIR_RUN_DAY $REGION"
    env: {REGION: "${region}"}
  count:
    sql: select :day as day, :region as region
    after: export`)

	p.Block("## Environment variables")
	p.Prose("The process of a task gets these variables and those that the task sets under `env`. It also inherits the " +
		"environment of its task manager, except for the cluster's credentials.")
	listEntries(p, "NAME", taskEnvironment)

	p.Block("## SQL parameters")
	p.Prose("The statements of `sql` tasks and the rules of `expect` tasks can use these parameters. They can also use each of " +
		"the DAG's and the task's `parameters` as `:NAME`.")
	listEntries(p, ":NAME", taskSQLParameters)

	p.Block("## Placeholders in YAML DAGs")
	p.Prose("Placeholders are replaced in the values of a task's `env` and `parameters`, in the request of an `http` task, " +
		"and in the `file` and `table` of a `wait` task.")
	listEntries(p, "${NAME}", taskPlaceholders)
	p.Item("`${NAME}`: the DAG's parameter with that name.")
	p.Item("`${secret:NAME}`, `${env:NAME}`: a [secret](security.md), in `env`, `parameters` and HTTP headers. It must be the whole value.")

	p.Block("## The answer of a task")
	p.Prose("A process may write a JSON object with these fields to the file `$WEIR_ANSWER`. Except for `fail`, they take " +
		"effect only if the exit code is 0.")
	listEntries(p, "NAME", taskAnswer)

	p.Block("## Templates in Airflow files")
	p.Prose("With the [stand-in](airflow.md#the-stand-in), templates and the task context have these names and the DAG's own macros.")
	listEntries(p, "NAME", airflowContext)
	p.Prose("With `--airflow 2`, they also have these names.")
	listEntries(p, "NAME", airflow2Context)
	p.Prose("The macros are " + codeList(macros) + ". The filters are " + codeList(filters) +
		". Other filters, conditions and loops need Jinja on the machine that runs the task.")
	checkReferencePage(t, "task-variables.md", p)
}
