package supervisor

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"path"
	"strings"
	"time"

	"github.com/google/uuid"

	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/taskmanager/process"
)

// A session is one step of a try: it tells the process what to do, and collects its answer for the scheduler.
type session struct {
	launch *process.Launch
	try    schedule.Try
	folder string       // in the store; what is beside it expires with the run's logs
	next   continuation // from the previous step, and then for the next one

	settings *settings
	xcoms    *xcoms
	runs     runs
	assets   assets

	ended  bool // the process has said how the step ends
	answer schedule.Answer
	report report
}

// A continuation links the steps of a deferred task. It is kept in the store, because the arguments of a trigger may be
// large or contain credentials.
type continuation struct {
	Deferral *deferral   `json:"deferral,omitempty"`
	Resume   *resumption `json:"resume,omitempty"`
}

type deferral struct {
	Request  json.RawMessage `json:"request"` // the SDK's DeferTask
	Since    time.Time       `json:"since"`
	Deadline time.Time       `json:"deadline,omitzero"` // from execution_timeout
}

type resumption struct {
	Method    string          `json:"next_method"`
	Arguments json.RawMessage `json:"next_kwargs"`
}

// A report is what weir_airflow.run adds to the SDK's messages.
type report struct {
	Parsed   bool        `json:"parsed"` // the DAG file has loaded
	Error    string      `json:"error"`
	Skip     []string    `json:"skip"`
	Deadline time.Time   `json:"deadline"`
	Resume   *resumption `json:"resume"`
}

// An order tells a forked process what it is for.
type order struct {
	Mode       string            `json:"mode"` // task, trigger, crash, or Try.Callback
	Dir        string            `json:"dir"`
	Env        map[string]string `json:"env"`
	Unset      []string          `json:"unset"`
	Parameters map[string]string `json:"parameters"`
	Reason     string            `json:"reason"`
	Deferral   *deferral         `json:"deferral"`
}

func (s *Supervisor) newSession(ctx context.Context, l *process.Launch) (*session, error) {
	x := &session{launch: l, folder: l.Task.Log}
	if strings.HasPrefix(path.Base(x.folder), "again") {
		x.folder = path.Dir(x.folder)
	}
	err := json.Unmarshal(l.Task.Try, &x.try)
	if err != nil {
		return nil, err
	}
	if x.settings, err = s.settingsOf(l); err != nil {
		return nil, err
	}
	x.runs, x.assets = runs{x.settings.client}, assets{x.settings.client}
	if x.xcoms, err = newXComs(&x.try, x.folder, x.settings.values, x.runs); err != nil {
		return nil, err
	}
	if x.try.Next == nil {
		return x, nil
	}
	stored, err := x.settings.get(ctx, x.continuationKey(unquoted(x.try.Next.State)))
	if err == nil && stored == nil {
		err = errors.New("it is not in the checkpoint store: clear the task")
	}
	if err != nil {
		return nil, fmt.Errorf("the state of the deferred task: %w", err)
	}
	return x, json.Unmarshal(stored, &x.next)
}

func (x *session) continuationKey(name string) string { return x.folder + ".deferred/" + name }

func (x *session) order() order {
	o := order{Mode: cmp.Or(x.try.Callback, "task"), Dir: x.launch.Dir, Env: x.launch.Env, Unset: x.settings.shadowed(),
		Parameters: x.try.Run.Parameters, Reason: x.try.Reason, Deferral: x.next.Deferral}
	if o.Deferral != nil {
		o.Mode = "trigger"
	}
	return o
}

func (x *session) startupDetails() object {
	t := &x.try
	id := func(name string) uuid.UUID { return uuid.NewSHA1(uuid.NameSpaceURL, []byte(name)) }
	server := object{"dag_run": dagRun(&t.Run), "max_tries": t.Number - 1 + t.Retries, "should_retry": t.Retries > 0, "task_reschedule_count": t.Reschedules}
	if r := x.next.Resume; r != nil {
		server["next_method"], server["next_kwargs"] = r.Method, r.Arguments
	}
	return object{
		"type": "StartupDetails", "dag_rel_path": t.SDK.File, "bundle_info": object{"name": bundleName},
		"start_date": t.Began, "sentry_integration": "", "ti_context": server,
		"ti": object{
			"id": id(x.folder), "dag_version_id": id(x.launch.Task.Bundle), "dag_id": t.Run.DAG, "run_id": t.Run.AirflowID,
			"task_id": t.Task, "map_index": t.MapIndex, "try_number": t.Number,
		},
	}
}

// bundleName is Airflow's name for the folder that the setting dags_folder names.
const bundleName = "dags-folder"

// failedWithoutError is the reason of a failure for which the SDK has no exception.
const failedWithoutError = "the task failed: see its log"

// record takes a message about the outcome of the step.
func (x *session) record(q *request) error {
	var m struct {
		outlets
		Tasks      []json.RawMessage `json:"tasks"` // a name, or a name and a map index
		RetryIn    *float64          `json:"retry_delay_seconds"`
		Reschedule time.Time         `json:"reschedule_date"`
	}
	err := json.Unmarshal(q.body, &m)
	if err != nil {
		return err
	}
	now, a := clock.Wall().Now(), &x.answer
	switch q.Type {
	case "WeirReport":
		if err := json.Unmarshal(q.body, &x.report); err != nil || x.report.Resume == nil {
			return err
		}
		x.next, a.Next = continuation{Resume: x.report.Resume}, &schedule.Next{}
	case "SkipDownstreamTasks":
		for _, task := range m.Tasks {
			var pair [2]json.RawMessage
			if json.Unmarshal(task, &pair) == nil {
				task = pair[0]
			}
			a.SkipTasks = append(a.SkipTasks, unquoted(task))
		}
		return nil
	case "SucceedTask":
		if a.Events, err = m.events(); err != nil {
			return err
		}
	case "RetryTask":
		a.Retry, a.RetryIn = failedWithoutError, m.RetryIn
	case "RescheduleTask":
		a.Again = max(m.Reschedule.Sub(now), time.Millisecond).Seconds()
	case "DeferTask":
		x.next, a.Next = continuation{Deferral: &deferral{Request: q.body, Since: now}}, &schedule.Next{Deferred: true}
	case "TaskState":
		a.Skip = q.State == "skipped"
		if !a.Skip {
			a.Fail = failedWithoutError
		}
	}
	x.ended = true
	return nil
}

// explain prefers the exception that the process reported to its exit code.
func (x *session) explain(err error) error {
	if err != nil && x.report.Error != "" {
		return errors.New(x.report.Error)
	}
	return err
}

// finish returns the answer for the scheduler.
func (x *session) finish(ctx context.Context) (_ json.RawMessage, err error) {
	a := x.answer
	for _, reason := range []*string{&a.Fail, &a.Retry} {
		if *reason != "" {
			*reason = fmt.Sprintf("%.2000s", x.launch.Masker.Hide(cmp.Or(x.report.Error, *reason)))
		}
	}
	a.SkipTasks = append(a.SkipTasks, x.report.Skip...)
	if a.Next != nil {
		if x.next.Deferral != nil {
			x.next.Deferral.Deadline = x.report.Deadline
		}
		state, err := json.Marshal(x.next)
		if err != nil {
			return nil, err
		}
		name := segment(string(x.launch.Task.Job))
		if err := x.settings.put(ctx, x.continuationKey(name), state); err != nil {
			return nil, fmt.Errorf("the state of the deferred task: %w", err)
		}
		a.Next.State = quoted(name)
	}
	if err := x.xcoms.addTo(ctx, &a); err != nil {
		return nil, err
	}
	return json.Marshal(a)
}
