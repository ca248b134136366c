package dagdef

import (
	"cmp"
	"encoding/json"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/internal/syntax"
)

// A DAG is tasks that run in an order, again and again.
type DAG struct {
	Name        string            `json:"dag" required:"true"`
	Description string            `json:"description,omitempty"`
	Parameters  map[string]string `json:"parameters,omitempty"` // with their defaults
	Schedule    Schedule          `json:"schedule,omitzero"`
	MaxActive   int               `json:"max_active_runs,omitempty"` // 1
	Tasks       []Task            `json:"tasks" required:"true"`
	Alerts      Alerts            `json:"alerts,omitzero"`
	// Airflow makes runs follow Airflow's rules: only the tasks without downstream tasks decide whether
	// a run succeeded, and a mapped task's items without a result are left out when another maps over it.
	Airflow bool `json:"airflow,omitempty"`
	// AirflowTriggers gives one_done and all_done_min_one_success Airflow's meaning in a DAG without SDK. It is set only
	// if a task has one of them.
	AirflowTriggers bool `json:"airflow_triggers,omitempty" since:"23"`
	// Files are what the processes of tasks find in their folder: text by name when a DAG is
	// submitted, the hash of that text once it is kept.
	Files map[string]string `json:"files,omitempty"`
	// SignedBy names the key that made Signature, which covers the bytes of Signed. A job manager verifies the
	// signature when the DAG is submitted, and keeps only the name.
	SignedBy  string `json:"signed_by,omitempty"`
	Signature []byte `json:"signature,omitempty"`

	// Bundle is the hash of the archive of the DAG's folder. Processes find its files below $WEIR_DAG_FOLDER.
	Bundle string `json:"bundle,omitempty"`
	// Source names the folder of DAGs that this one was submitted with. Syncing that folder replaces or retires it.
	Source       string `json:"source,omitempty"`
	SourceFile   string `json:"source_file,omitempty"`   // that defines the DAG, relative to that folder
	SourceDigest string `json:"source_digest,omitempty"` // by which a sync tells whether the DAG has changed
	Retired      bool   `json:"retired,omitempty"`       // its file is gone, so the job manager has removed its schedule
	// SDK is set if the real Airflow package runs the tasks. Runs then follow the rules of Airflow's scheduler for
	// each instance of a mapped task.
	SDK            *SDK          `json:"sdk,omitempty"`
	Groups         []MappedGroup `json:"mapped_groups,omitempty"`
	Callbacks      Callbacks     `json:"callbacks,omitzero"`
	Timeout        time.Duration `json:"run_timeout_ns,omitempty"`
	MaxActiveTasks int           `json:"max_active_tasks,omitempty"` // of one run; 0: no limit
	MaxFailedRuns  int           `json:"max_failed_runs,omitempty"`  // in a row, after which the DAG is paused
	FailFast       bool          `json:"fail_fast,omitempty"`        // the first failure stops all tasks but teardowns
	StartPaused    bool          `json:"start_paused,omitempty"`     // when it is submitted for the first time
}

// A Schedule says when runs begin. The zero value: when somebody says so.
type Schedule struct {
	// When is a rule of package calendar: cron's five fields, @daily and its kin, or "every 15m".
	When string `json:"when,omitempty"`
	Zone string `json:"zone,omitempty"` // of the tz database, or with Airflow an offset such as +05:30; UTC
	// Start and End bound what is due: RFC 3339 or a date in Zone. Without Start nothing
	// is due before the DAG was submitted.
	Start string `json:"start,omitempty"`
	End   string `json:"end,omitempty"`
	// Catchup makes all that was missed while nobody could run it, not only the last.
	Catchup bool    `json:"catchup,omitempty"`
	Overlap Overlap `json:"overlap,omitempty"`
	// After names tables, files, topics and DAGs whose news begin a run. One of a table has the
	// parameters version, and version_before of the run before it, -1 for the first.
	After *Wait `json:"after,omitempty"`
	// Timetable gives runs a logical date, as Airflow does. Start, End, the day of a run and the days
	// of a backfill then refer to that date, and days are those of UTC.
	Timetable Timetable `json:"timetable,omitempty"`

	Once       bool `json:"once,omitempty"`       // a single run, at Start
	Continuous bool `json:"continuous,omitempty"` // a run starts when the previous one has ended
	// Assets starts runs in addition to When. An asset with the URI weir://PATH also has an event when that table
	// has new commits.
	Assets *AssetCondition `json:"assets,omitempty"`
	// Airflow refines When for a DAG with an SDK.
	Airflow *AirflowTimes `json:"airflow,omitempty"`
}

// Describe says when runs begin, for people.
func (s *Schedule) Describe() string {
	switch {
	case s.Assets != nil && (s.When != "" || s.Once || s.Continuous):
		timed := *s
		timed.Assets = nil
		return timed.Describe() + " or after " + s.Assets.describe(false)
	case s.Assets != nil:
		return "after " + s.Assets.describe(false)
	case s.Once:
		return "once"
	case s.Continuous:
		return "continuously"
	case s.When != "" && s.Zone != "":
		return s.When + " " + s.Zone
	case s.When != "":
		return s.When
	case s.After != nil:
		all := []string{s.After.Table, s.After.File, s.After.Topic, s.After.DAG}
		return "after " + strings.Join(slices.DeleteFunc(all, func(name string) bool { return name == "" }), " & ")
	}
	return "when asked"
}

// describe writes a condition with Airflow's operators.
func (c *AssetCondition) describe(nested bool) string {
	if c.Asset != nil {
		return cmp.Or(c.Asset.Name, c.Asset.URI)
	}
	parts, operator := c.All, " & "
	if len(c.Any) > 0 {
		parts, operator = c.Any, " | "
	}
	var texts []string
	for _, part := range parts {
		texts = append(texts, part.describe(true))
	}
	if nested && len(texts) > 1 {
		return "(" + strings.Join(texts, operator) + ")"
	}
	return cmp.Or(c.Alias, strings.Join(texts, operator))
}

// A Timetable says which instant of a run is its logical date.
type Timetable string

// The timetables of Airflow.
const (
	TriggerTimetable  Timetable = "trigger"  // the time at which the run is due
	IntervalTimetable Timetable = "interval" // the start of its data interval
)

// Overlap says what happens to a run that is due while MaxActive others are under way.
type Overlap string

// The kinds of Overlap.
const (
	Queue Overlap = "queue" // it begins when one of them has ended; the default
	Skip  Overlap = "skip"  // it is left out
)

// A Task is one thing to do in each run. One of Process, Job, Wait has what; none: nothing
// is done, and what follows waits for it all the same.
type Task struct {
	Name  string   `json:"name" required:"true"`
	After []string `json:"after,omitempty"`
	When  Trigger  `json:"when,omitempty"` // AllSucceeded

	Process *Process `json:"process,omitempty"`
	Job     *Job     `json:"job,omitempty"`
	Wait    *Wait    `json:"wait,omitempty"`

	Retries  int           `json:"retries,omitempty"`
	Delay    time.Duration `json:"retry_delay_ns,omitempty"`     // before the first retry; 10s
	MaxDelay time.Duration `json:"retry_max_delay_ns,omitempty"` // it doubles up to here; 0: it stays
	Timeout  time.Duration `json:"timeout_ns,omitempty"`         // of one try; 0: none
	Pool     string        `json:"pool,omitempty"`               // which has so many places, see weir dag pool
	Priority int           `json:"priority,omitempty"`           // higher ones begin first
	Past     bool          `json:"depends_on_past,omitempty"`    // it begins when it has succeeded, or was skipped, in the run before

	// Map runs the task once for each element: a JSON array, or the name of a task before it
	// whose result is one, as a JSON string.
	Map json.RawMessage `json:"map,omitempty"`

	Operator string  `json:"operator,omitempty"`     // the name of its class in Airflow
	Expand   *Length `json:"expand,omitempty"`       // maps the task without giving the scheduler the elements
	Group    string  `json:"mapped_group,omitempty"` // the innermost of DAG.Groups that contains it
	Setup    bool    `json:"setup,omitempty"`
	Teardown bool    `json:"teardown,omitempty"`
	FailsRun bool    `json:"fails_run,omitempty"` // of a teardown: its failure counts for the run
	Marker   *Marker `json:"marker,omitempty"`
	Outlets  []Asset `json:"outlets,omitempty"` // as declared; the events come from Answer.Events
	// Start and End bound the logical dates of the runs in which the task takes part.
	Start             time.Time `json:"start,omitzero"`
	End               time.Time `json:"end,omitzero"`
	Backoff           float64   `json:"retry_backoff,omitempty"`       // the factor of the delay up to MaxDelay; 2
	PoolSlots         int       `json:"pool_slots,omitempty"`          // 1
	MaxActive         int       `json:"max_active,omitempty"`          // instances in all runs; 0: no limit
	MaxActivePerRun   int       `json:"max_active_per_run,omitempty"`  // instances in one run; 0: no limit
	WaitForDownstream bool      `json:"wait_for_downstream,omitempty"` // Past also covers its direct downstream tasks
	TaskGroups        []string  `json:"task_groups,omitempty"`         // the ids of all task groups that contain it
}

// Does says what a task does, for people.
func (t *Task) Does() string {
	switch {
	case t.Operator != "":
		return t.Operator
	case t.Process != nil:
		return strings.Join(t.Process.Command, " ")
	case t.Job != nil:
		return "job " + path.Base(t.Job.Pack)
	case t.Wait != nil:
		return "waits"
	}
	return "nothing"
}

// SQLFile returns the name of the file with the statements of an sql task, and false for other tasks.
func (t *Task) SQLFile() (string, bool) {
	if args := t.arguments("sql"); len(args) == 1 {
		return args[0], true
	}
	return "", false
}

// Rules returns the table and the rules of an expect task, and no rules for other tasks.
func (t *Task) Rules() (table string, rules []string) {
	if args := t.arguments("expect"); len(args) > 1 {
		return args[0], args[1:]
	}
	return "", nil
}

// arguments returns those of weir task KIND without the flags, or nil if the task runs something else.
func (t *Task) arguments(kind string) []string {
	p := t.Process
	if p == nil || len(p.Command) < 4 || !slices.Equal(p.Command[:3], []string{"weir", "task", kind}) {
		return nil
	}
	return slices.DeleteFunc(slices.Clone(p.Command[3:]), func(word string) bool {
		return word == SparkFlag || word == NonANSIFlag || strings.HasPrefix(word, ZoneFlag)
	})
}

// These flags end the command of an sql or expect task. An older weir fails at one that it does not know, and so never
// gives the statements another meaning.
const (
	SparkFlag   = "--dialect=spark"
	NonANSIFlag = "--ansi=false"
	ZoneFlag    = "--time-zone=" // before the name of the zone
)

// SQLDialect returns the dialect of an sql task's statements or an expect task's rules.
func (t *Task) SQLDialect() syntax.Dialect {
	if t.Process != nil && slices.Contains(t.Process.Command, SparkFlag) {
		return syntax.Spark
	}
	return syntax.DuckDB
}

// Trigger says which ends of the tasks before let a task begin. The words are Airflow's.
type Trigger string

// The triggers.
const (
	AllSucceeded Trigger = "all_success" // else it is skipped with the first that is, or fails with the first that does
	AllFailed    Trigger = "all_failed"
	AllDone      Trigger = "all_done" // however they ended
	AllSkipped   Trigger = "all_skipped"
	OneSucceeded Trigger = "one_success" // the others need not have ended
	OneFailed    Trigger = "one_failed"  // likewise
	OneDone      Trigger = "one_done"    // likewise, succeeded or failed
	NoneFailed   Trigger = "none_failed"
	NoneSkipped  Trigger = "none_skipped"
	OneOfAll     Trigger = "none_failed_min_one_success"
	AllDoneOne   Trigger = "all_done_min_one_success"
	Always       Trigger = "always"                 // at once
	AfterSetup   Trigger = "all_done_setup_success" // of teardowns
)

// A Process is started once for each try, on a task manager, in a folder of its own with the
// DAG's Files. It fails with any exit code but 0.
//
// In its environment are WEIR_DAG, WEIR_RUN, WEIR_TASK, WEIR_TRY (from 1), WEIR_RUN_DAY (the
// date on which the run's interval began, in the DAG's zone, or Airflow's ds), WEIR_RUN_START and WEIR_RUN_END
// (RFC 3339, with the zone's offset), WEIR_RUN_ZONE, WEIR_PARAMETERS (a JSON object), WEIR_ONCE
// (a name that is the same in every try, for weir sql --once), WEIR_RETRIES_LEFT (after this try),
// WEIR_TRY_BEGAN (RFC 3339: when the first process of this try did, see Answer.Again),
// WEIR_ITEM (the element where Task.Map is given, a text as it is) and WEIR_ITEM_JSON, and two paths: WEIR_RESULTS is a JSON
// object with the results of the tasks that ended before, by name (an array where one is
// mapped); to WEIR_ANSWER the process may write an Answer.
type Process struct {
	Command []string          `json:"command"`
	Env     map[string]string `json:"env,omitempty"` // a value may be secret:NAME or env:NAME, and stays hidden
}

// An Answer is what the process of a task has to say besides its exit code. All but Fail counts
// only with 0.
type Answer struct {
	// Fail is why the task failed for good: it is not tried again, whatever the exit code.
	Fail   string          `json:"fail,omitempty"`
	Result json.RawMessage `json:"result,omitempty"` // at most MaxResult bytes
	// Follow are the tasks right behind this one that are to run; the others are skipped.
	// nil: all are.
	Follow []string `json:"follow,omitempty"`
	Skip   bool     `json:"skip,omitempty"` // this task counts as skipped
	// Again asks for another process after so many seconds, which is no retry: a sensor that
	// does not want to hold a slot while it waits. Timeout counts from the first.
	Again float64 `json:"again_in_s,omitempty"`

	// The other fields are for DAGs with an SDK. There, Result is kept however the process ends.

	Retry     string       `json:"retry,omitempty"`      // why the try failed; it is retried if retries remain
	RetryIn   *float64     `json:"retry_in_s,omitempty"` // replaces the task's delay before that retry
	Returned  bool         `json:"returned,omitempty"`   // the task has a return value
	Length    *int         `json:"length,omitempty"`     // of that value, if another task maps over it
	SkipTasks []string     `json:"skip_tasks,omitempty"` // downstream tasks that a branch or a short circuit skips
	Next      *Next        `json:"next,omitempty"`
	Events    []AssetEvent `json:"events,omitempty"`
}

// MaxResult bounds the result of a task: it lies in the memory of every job manager.
const MaxResult = 16 << 10

// A Job is a job or a flow that reads what there is. The next run of its task goes on there.
type Job struct {
	Pack        string            `json:"pack"` // as POST /packs answered, or its kept path
	Name        string            `json:"name,omitempty"`
	Parameters  map[string]string `json:"parameters,omitempty"`
	Parallelism int               `json:"parallelism,omitempty"`
	Endless     bool              `json:"endless,omitempty"` // it is not told to end with what there is now
	Fresh       bool              `json:"fresh,omitempty"`   // as weir run --fresh

	Autoscale *model.Autoscale `json:"autoscale,omitempty"` // in place of Parallelism
}

// A Wait ends when all that is given is so. It holds no slot.
type Wait struct {
	For   time.Duration `json:"for_ns,omitempty"`
	Until string        `json:"until,omitempty"` // a time of the day in the DAG's zone on which the interval ends, 15:04
	File  string        `json:"file,omitempty"`  // in the lake, or a URL; with * the first that is there
	Table string        `json:"table,omitempty"` // of the lake: it has a version that came after the one the last run saw
	DAG   string        `json:"dag,omitempty"`   // its run of the same day succeeded, or of the same moment if it has several a day
	// Tasks of DAG must have succeeded in that run; none: all of it.
	Tasks   []string      `json:"tasks,omitempty"`
	Earlier time.Duration `json:"earlier_ns,omitempty"` // the run of DAG is that of so long before
	Topic   string        `json:"topic,omitempty"`      // of Schedule.After alone: it has records that the last run did not begin for
}

// Alerts say who hears of a run, by the names of channels that the cluster's settings have.
type Alerts struct {
	Failure []string      `json:"failure,omitempty"`
	Late    []string      `json:"late,omitempty"`
	LateBy  time.Duration `json:"late_after_ns,omitempty"` // since the run was due
}
