package runner

import (
	"encoding/json"
	"time"

	"github.com/weirstream/weir/schedule"
	"github.com/weirstream/weir/schedule/book"
)

// RunState returns Airflow's name for the phase of a run.
func RunState(phase book.Phase, queued bool) string {
	switch {
	case queued:
		return "queued"
	case phase == book.Cancelled:
		return string(book.Failed)
	}
	return string(phase)
}

// InstanceState returns Airflow's name for the state of a task instance. It is empty while the instance waits.
func InstanceState(t *book.Task) string {
	switch {
	case t.Deferred():
		return "deferred"
	case t.Phase == book.Waiting:
		return ""
	case t.Phase == book.Ready || t.Phase == book.Retrying && t.Next != nil:
		return "scheduled"
	case t.Phase == book.Retrying && t.Again > 0:
		return "up_for_reschedule"
	case t.Phase == book.Retrying:
		return "up_for_retry"
	}
	return RunState(t.Phase, false)
}

// Info describes a run in Airflow's terms.
func Info(b *book.State, run *book.Run) schedule.RunInfo {
	id := b.Identity(run)
	info := schedule.RunInfo{
		DAG: run.DAG, ID: run.ID, AirflowID: id.RunID, Type: run.Kind.AirflowType(), State: RunState(run.Phase, run.Queued),
		LogicalDate: id.LogicalDate, RunAfter: id.RunAfter, Began: time.UnixMicro(max(run.Began, run.Admitted)).UTC(),
		Conf: run.Conf, Parameters: run.Parameters, Events: run.Events,
	}
	if run.Ended != 0 {
		info.Ended = time.UnixMicro(run.Ended).UTC()
	}
	if !id.LogicalDate.IsZero() {
		start, end := dataInterval(b, run, id.LogicalDate)
		info.IntervalStart, info.IntervalEnd = start.UTC(), end.UTC()
	}
	return info
}

// dataInterval returns Airflow's data interval. That of a manual run is the last complete one of its schedule.
func dataInterval(b *book.State, run *book.Run, logical time.Time) (start, end time.Time) {
	s := &b.Definitions[run.Definition].Schedule
	switch {
	case run.Kind == book.Scheduled || run.Kind == book.Backfills:
		return b.ScheduledInterval(run)
	case s.Timetable == schedule.TriggerTimetable:
		return s.DataInterval(logical, logical)
	}
	if run.Kind == book.Manual && run.Start == run.End && s.When != "" {
		if times, err := s.Times(); err == nil {
			times = times.ForBackfill(logical) // a timedelta ends there
			if last := times.Last(logical); !last.IsZero() {
				return times.Interval(last)
			}
		}
	}
	return time.UnixMicro(run.Start), time.UnixMicro(run.End)
}

// tryOf returns the schedule.Try of a process that the Airflow package runs.
func tryOf(b *book.State, run *book.Run, of book.Of, t *book.Task) json.RawMessage {
	try := schedule.Try{
		SDK: *b.Definitions[run.Definition].SDK, Run: Info(b, run), Task: of.Task, MapIndex: of.Item - 1, Number: of.Try,
		Retries: t.Spare, Began: time.UnixMicro(t.First).UTC(), Reschedules: t.Reschedules, Next: t.Next, Result: t.Result,
	}
	if of.Task == book.CallbackTask {
		c := run.PendingCallback()
		try.Task, try.MapIndex, try.Number = c.Task, c.Item-1, max(1, c.Try)
		try.Callback, try.Reason, try.Run.State = "success", c.Reason, string(c.Outcome)
		if c.Outcome == book.Failed {
			try.Callback = "failure"
		}
	}
	text, err := json.Marshal(try)
	if err != nil {
		panic(err) // the state is kept as JSON
	}
	return text
}

// callbackTimeout is how long the callbacks of a run may take.
const callbackTimeout = 10 * time.Minute

// callbackOf describes the pending callback of a run as a task, with the environment of the DAG's other processes.
func callbackOf(b *book.State, run *book.Run) (*schedule.Task, book.Of, *book.Task) {
	def := &schedule.Task{Name: book.CallbackTask, Timeout: callbackTimeout, Process: &schedule.Process{Command: []string{schedule.SDKCommand}}}
	for _, t := range b.Definitions[run.Definition].Tasks {
		if t.UsesSDK() {
			def.Process, def.Priority = t.Process, max(def.Priority, t.Priority)
		}
	}
	c, of := run.PendingCallback(), run.Of(book.CallbackTask)
	of.Try = c.Number
	return def, of, &c.Process
}

// deferAgain ends a deferred process so that another takes its place.
func deferAgain(of book.Of, t *book.Task) *book.End {
	return &book.End{Of: of, Phase: book.Ready, Result: t.Result, Report: t.Report}
}
