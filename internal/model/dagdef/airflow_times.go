package dagdef

import (
	"cmp"
	"fmt"
	"reflect"
	"sort"
	"time"

	"github.com/weirstream/weir/internal/calendar"
)

// AirflowTimes makes a Schedule follow a timetable of Airflow, also in its first run and when the clocks change.
// With Crons or Runs, Schedule.When is only a description.
type AirflowTimes struct {
	Crons []string `json:"crons,omitempty"` // a run is due whenever one of them is
	// Interval is the length of the data interval of a TriggerTimetable. It ends when the run is due.
	Interval time.Duration `json:"interval_ns,omitempty"`
	// A cron TriggerTimetable without a start makes the run that was due before the submission if Immediately is
	// set or the run is at most Within late. The default is a tenth of the period, and at least five minutes.
	Immediately bool          `json:"run_immediately,omitempty"`
	Within      time.Duration `json:"run_within_ns,omitempty"`
	// Runs lists the runs of a timetable that only Python can compute. Each is three Unix times in seconds: when it
	// is due, and the start and the end of its data interval. The first PastRuns of them are only for backfills.
	Runs     [][]int64 `json:"runs,omitempty"`
	PastRuns int       `json:"past_runs,omitempty"`
	// BackfillByDue makes a backfill select from Runs by due time instead of logical date, as trigger timetables do.
	BackfillByDue bool `json:"backfill_by_due,omitempty"`
}

// MaxListedRuns bounds AirflowTimes.Runs, which lie in the memory of every job manager.
const MaxListedRuns = 10_000

// DataInterval returns Airflow's data interval of the scheduled or backfill run that Times.Interval gives a start
// and an end. The logical date is the start of the result.
func (s *Schedule) DataInterval(start, end time.Time) (from, to time.Time) {
	if s.Timetable == IntervalTimetable {
		return start, end
	}
	if s.Airflow == nil {
		return end, end
	}
	runs := runList(s.Airflow.Runs)
	if i := runs.search(end); i < len(runs) && runs.due(i).Equal(end) {
		return time.Unix(runs[i][1], 0).In(end.Location()), time.Unix(runs[i][2], 0).In(end.Location())
	}
	return end.Add(-s.Airflow.Interval), end
}

// Continues reports whether the next run of an old schedule stays as it is when s replaces it. Many Airflow files
// compute start_date from the current day, and Airflow does not start over each time that it moves.
func (s *Schedule) Continues(old Schedule, now time.Time) bool {
	started := func(s *Schedule) bool {
		t, err := s.Times()
		return err == nil && !t.start.After(now)
	}
	if (s.Once || s.Airflow != nil && !s.Catchup) && started(s) && started(&old) {
		old.Start = s.Start
	}
	return reflect.DeepEqual(old, *s)
}

// readAirflow sets the rule of a schedule that has AirflowTimes.
func (t *Times) readAirflow(s *Schedule) error {
	t.airflow = s.Airflow
	if runs := runList(s.Airflow.Runs); len(runs) > 0 {
		t.listedFrom = t.start
		t.rule, t.start, t.end = runs, time.Time{}, time.Time{} // the timetable has applied the bounds
		return runs.check()
	}
	texts := s.Airflow.Crons
	if len(texts) == 0 {
		texts = []string{s.When}
	}
	var rules union
	for _, text := range texts {
		rule, err := calendar.Parse(text, t.Zone)
		if err != nil {
			return err
		}
		rules, t.delta = append(rules, rule.AsAirflow()), rule.Every()
	}
	switch {
	case t.delta == 0:
		t.rule = rules
	case s.Catchup && !t.start.IsZero():
		t.rule = stride{t.start, t.delta}
	default:
		t.rule = floating(t.delta)
	}
	return nil
}

// firstOfAirflow is First without catch-up. Airflow starts with the latest run that is already due.
func (t *Times) firstOfAirflow(submitted time.Time) time.Time {
	rules, cron := t.rule.(union)
	if len(rules) > 1 {
		return t.firstOfAny(rules, submitted)
	}
	due := t.Last(submitted)
	switch {
	case !t.start.IsZero():
		if first := t.firstDue(); due.Before(first) {
			due = first
		}
	case cron && t.timetable == TriggerTimetable && !t.airflow.Immediately:
		next := rules.Next(due)
		if submitted.Sub(due) > cmp.Or(t.airflow.Within, max(next.Sub(due)/10, 5*time.Minute)) {
			due = next
		}
	}
	return t.unlessEnded(due)
}

// firstOfAny chooses among the first runs of several rules: the latest that is already due, or else the earliest.
func (t *Times) firstOfAny(rules union, submitted time.Time) time.Time {
	var past, future time.Time
	for _, r := range rules {
		single := *t
		single.rule = union{r}
		switch due := single.firstOfAirflow(submitted); {
		case !due.After(submitted) && due.After(past):
			past = due
		case due.After(submitted) && (future.IsZero() || due.Before(future)):
			future = due
		}
	}
	return cmp.Or(past, future)
}

// A floating rule is a timedelta without catch-up. It has no fixed times: each run counts from the one before.
type floating time.Duration

func (f floating) Next(after time.Time) time.Time  { return after.Add(time.Duration(f)) }
func (f floating) Prev(before time.Time) time.Time { return before.Add(-time.Duration(f)) }

// restart returns the due time with which the rule starts at an instant, or resumes after it has missed runs.
func (f floating) restart(at time.Time, timetable Timetable) time.Time {
	if timetable == IntervalTimetable {
		return stride{time.Unix(0, 0), time.Duration(f)}.Prev(at.Add(time.Microsecond))
	}
	return at.Truncate(time.Second)
}

// A union is due whenever one of its rules is.
type union []rule

func (u union) Next(after time.Time) (next time.Time) {
	for _, r := range u {
		if at := r.Next(after); !at.IsZero() && (next.IsZero() || at.Before(next)) {
			next = at
		}
	}
	return next
}

func (u union) Prev(before time.Time) (prev time.Time) {
	for _, r := range u {
		if at := r.Prev(before); at.After(prev) {
			prev = at
		}
	}
	return prev
}

// A runList is the rule of AirflowTimes.Runs.
type runList [][]int64

func (l runList) check() error {
	if len(l) > MaxListedRuns {
		return fmt.Errorf("the schedule lists %d runs, and the limit is %d", len(l), MaxListedRuns)
	}
	for i, run := range l {
		if len(run) != 3 || run[1] > run[2] || i > 0 && run[0] <= l[i-1][0] {
			return fmt.Errorf("run %d of the schedule is %v: want a due time after the previous one, a start and an end", i+1, run)
		}
	}
	return nil
}

// due returns when a run is due, or the zero time if the index is outside the list.
func (l runList) due(i int) time.Time {
	if i < 0 || i >= len(l) {
		return time.Time{}
	}
	return time.Unix(l[i][0], 0)
}

// search returns the index of the first run that is not due before an instant.
func (l runList) search(at time.Time) int {
	return sort.Search(len(l), func(i int) bool { return !l.due(i).Before(at) })
}

func (l runList) Next(after time.Time) time.Time  { return l.due(l.search(after.Add(1))) }
func (l runList) Prev(before time.Time) time.Time { return l.due(l.search(before) - 1) }

// between returns when the first and the last run are due whose logical dates, or due times, are in [from, to).
func (l runList) between(from, to time.Time, byDue bool) (first, last time.Time) {
	for i, run := range l {
		at := time.Unix(run[1], 0)
		if byDue {
			at = l.due(i)
		}
		if !at.Before(from) && at.Before(to) {
			last = l.due(i)
			first = cmp.Or(first, last)
		}
	}
	return first, last
}
