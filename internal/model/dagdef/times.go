package dagdef

import (
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/internal/calendar"
)

// Times says when runs of a DAG are due.
type Times struct {
	Zone       *time.Location
	rule       rule      // nil: never
	start, end time.Time // zero: no bound
	timetable  Timetable
	delta      time.Duration // of an Airflow schedule that is a timedelta; else 0
	airflow    *AirflowTimes // nil unless the rule comes from it
	once       bool          // only First is due, and rule is nil
	listedFrom time.Time     // of a runList: earlier runs are unknown
}

// A rule finds the instants at which runs are due. The zero time means that there is none.
type rule interface {
	Next(after time.Time) time.Time
	Prev(before time.Time) time.Time
}

// A stride is due at a fixed distance from an anchor, whatever the clocks of a zone show.
type stride struct {
	anchor time.Time
	step   time.Duration
}

func (s stride) Next(after time.Time) time.Time {
	past := (after.UnixMicro() - s.anchor.UnixMicro()) % s.step.Microseconds()
	if past < 0 {
		past += s.step.Microseconds()
	}
	return time.UnixMicro(after.UnixMicro() - past).Add(s.step)
}

func (s stride) Prev(before time.Time) time.Time { return s.Next(before.Add(-1)).Add(-s.step) }

// Times reads s.
func (s *Schedule) Times() (t Times, err error) {
	t.timetable, t.once = s.Timetable, s.Once
	t.Zone, err = s.location()
	if err != nil || s.Zone == "Local" {
		return t, fmt.Errorf("there is no time zone %q: write one such as Europe/Berlin or UTC", s.Zone)
	}
	if s.Start != "" {
		if t.start, err = Instant(s.Start, t.Zone); err != nil {
			return t, err
		}
	}
	if s.End != "" {
		if t.end, err = Instant(s.End, t.Zone); err != nil {
			return t, err
		}
	}
	if s.When != "" && s.Airflow != nil {
		if err := t.readAirflow(s); err != nil {
			return Times{Zone: t.Zone}, err
		}
	} else if s.When != "" {
		rule, err := calendar.Parse(s.When, t.Zone)
		if err != nil {
			return t, err
		}
		t.rule = rule
		if s.Timetable != "" {
			t.delta = rule.Every()
		}
		if t.delta > 0 && s.Catchup && !t.start.IsZero() {
			t.rule = stride{t.start, t.delta}
		}
	}
	return t, nil
}

func (s *Schedule) location() (*time.Location, error) {
	at, err := time.Parse("-07:00", s.Zone)
	if err != nil {
		return time.LoadLocation(s.Zone)
	}
	_, offset := at.Zone()
	return time.FixedZone(s.Zone, offset), nil
}

// Instant reads a date or a time, in zone where it names none.
func Instant(text string, zone *time.Location) (time.Time, error) {
	for _, layout := range []string{time.RFC3339, "2006-01-02T15:04Z07:00", "2006-01-02T15:04:05", "2006-01-02T15:04", "2006-01-02 15:04:05", "2006-01-02 15:04", time.DateOnly} {
		if t, err := time.ParseInLocation(layout, text, zone); err == nil {
			return t, nil
		}
	}
	return time.Time{}, fmt.Errorf("%q is no time: write 2026-01-31 or 2026-01-31T06:00", text)
}

// Next returns when a run is due first after an instant, which is the end of its interval. The
// zero time: never again.
func (t *Times) Next(after time.Time) time.Time {
	if t.rule == nil {
		return time.Time{}
	}
	if !t.start.IsZero() {
		if first := t.firstDue(); after.Before(first) {
			return t.unlessEnded(first)
		}
	}
	return t.unlessEnded(t.rule.Next(after))
}

// unlessEnded returns a due time, or the zero time if its run is after the end of the schedule.
func (t *Times) unlessEnded(due time.Time) time.Time {
	if due.IsZero() || !t.end.IsZero() && t.bounded(due).After(t.end) {
		return time.Time{}
	}
	return due
}

// firstDue returns when the first run of a schedule with a start is due.
func (t *Times) firstDue() time.Time {
	if t.timetable == "" {
		return t.rule.Next(t.start)
	}
	return t.firstFrom(t.start)
}

// bounded returns the instant of a run that must not be after the end of the schedule.
func (t *Times) bounded(due time.Time) time.Time {
	if t.timetable == IntervalTimetable && t.rule != nil {
		return t.rule.Prev(due)
	}
	return due
}

// firstFrom returns when the first run is due whose interval begins at an instant or later, or
// whose logical date is there.
func (t *Times) firstFrom(from time.Time) time.Time {
	at := t.rule.Next(from.Add(-time.Microsecond))
	if _, ok := t.rule.(floating); ok {
		at = from
	}
	if at.IsZero() || t.timetable == TriggerTimetable {
		return at
	}
	return t.rule.Next(at)
}

// lastBefore is like firstFrom, for the last run before an instant.
func (t *Times) lastBefore(to time.Time) time.Time {
	if t.timetable == TriggerTimetable {
		return t.rule.Prev(to)
	}
	return t.rule.Next(t.rule.Prev(to))
}

// ForBackfill returns the times of a backfill that has a run due at an instant. The start and the
// end of the schedule do not bound a backfill, and Airflow counts a timedelta from its first day.
func (t *Times) ForBackfill(due time.Time) Times {
	b := *t
	b.start, b.end = time.Time{}, time.Time{}
	if b.delta > 0 {
		b.rule = stride{due, b.delta}
	}
	return b
}

// Backfill returns when the first and the last run of the days from one to another are due. Both
// may also be times. Runs that are not due yet are left out.
func (t *Times) Backfill(fromText, toText string, now time.Time) (first, last time.Time, err error) {
	if t.rule == nil {
		return first, last, errors.New("a backfill needs a schedule that is based on time: use weir dag run --day instead")
	}
	from, err := Instant(fromText, t.dayZone())
	if err != nil {
		return first, last, err
	}
	to, err := Instant(toText, t.dayZone())
	if err != nil {
		return first, last, err
	}
	if len(toText) == len(time.DateOnly) {
		to = to.AddDate(0, 0, 1)
	} else if t.timetable != "" {
		to = to.Add(time.Microsecond) // Airflow includes the last logical date
	}
	if to.Before(from) || to.Equal(from) && len(toText) == len(time.DateOnly) {
		return first, last, fmt.Errorf("the first day %s is after the last day %s: swap them", fromText, toText)
	}
	b := t.ForBackfill(from)
	first, last = b.firstFrom(from), b.lastBefore(to)
	if runs, ok := t.rule.(runList); ok {
		if from.Before(t.listedFrom) && !t.SameDay(from, t.listedFrom) {
			return first, last, fmt.Errorf("the runs of this timetable are only known from %s on: start the backfill there", t.listedFrom.UTC().Format(time.DateOnly))
		}
		first, last = runs.between(from, to, t.airflow.BackfillByDue)
	}
	if last.After(now) {
		last = b.Last(now)
	}
	if first.IsZero() || first.After(last) {
		return first, last, fmt.Errorf("no run of the days from %s to %s is due yet", fromText, toText)
	}
	return first, last, nil
}

// DayRuns says how many runs a schedule has for a day.
type DayRuns int

// The values of DayRuns.
const (
	NoRun DayRuns = iota
	OneRun
	SeveralRuns
)

// OfDay returns the interval of a manual run for a day, which may also be a time. That is the interval of the
// schedule's run if it has one for the day, and otherwise the calendar day.
func (t *Times) OfDay(day string) (start, end time.Time, runs DayRuns, err error) {
	at, err := Instant(day, t.dayZone())
	if err != nil {
		return start, end, NoRun, err
	}
	// An error means that a backfill would find no run either.
	if first, last, err := t.Backfill(day, day, at.AddDate(100, 0, 0)); err == nil {
		if runs = SeveralRuns; first.Equal(last) {
			unbounded := t.ForBackfill(first)
			start, end = unbounded.Interval(first)
			return start, end, OneRun, nil
		}
	}
	if t.timetable == TriggerTimetable {
		return at.AddDate(0, 0, -1), at, runs, nil
	}
	return at, at.AddDate(0, 0, 1), runs, nil
}

// dayZone returns the zone in which users name the days of runs.
func (t *Times) dayZone() *time.Location {
	if t.timetable != "" {
		return time.UTC
	}
	return t.Zone
}

// SameDay reports whether two instants have the same date, in the zone in which runs have their days.
func (t *Times) SameDay(a, b time.Time) bool {
	return a.In(t.dayZone()).Format(time.DateOnly) == b.In(t.dayZone()).Format(time.DateOnly)
}

// LastDue is like Last, but returns nothing after the end of the schedule.
func (t *Times) LastDue(at time.Time) time.Time {
	last := t.Last(at)
	if t.airflow != nil {
		return t.unlessEnded(last) // Airflow does not make up for the last run before the end
	}
	if last.IsZero() || t.end.IsZero() || !t.bounded(last).After(t.end) {
		return last
	}
	if t.timetable == IntervalTimetable {
		return t.rule.Next(t.Last(t.end))
	}
	return t.Last(t.end)
}

// Nearest returns the time at which a run is due that is closest to an instant.
func (t *Times) Nearest(at time.Time) time.Time {
	before, after := t.Last(at), t.Next(at)
	if !after.IsZero() && after.Sub(at) < at.Sub(before) {
		return after
	}
	return before
}

// Last returns when a run was due last at an instant, or at it.
func (t *Times) Last(at time.Time) time.Time {
	if t.rule == nil {
		return time.Time{}
	}
	if f, ok := t.rule.(floating); ok {
		return f.restart(at, t.timetable)
	}
	return t.rule.Prev(at.Add(time.Microsecond))
}

// First returns when a DAG is due first that is submitted at an instant.
func (t *Times) First(submitted time.Time, catchup bool) time.Time {
	runs, listed := t.rule.(runList)
	switch {
	case t.once && t.start.IsZero():
		return t.unlessEnded(submitted.Truncate(time.Second))
	case t.once:
		return t.unlessEnded(t.start)
	case listed:
		return runs.due(t.airflow.PastRuns)
	case catchup && !t.start.IsZero() && t.start.Before(submitted):
		return t.Next(time.Time{})
	case t.airflow != nil:
		return t.firstOfAirflow(submitted)
	}
	return t.Next(submitted)
}

// Interval returns that of the run that is due at end.
func (t *Times) Interval(end time.Time) (start, _ time.Time) {
	end = end.In(t.Zone)
	if t.rule == nil {
		return end, end
	}
	if start = t.rule.Prev(end); start.IsZero() {
		start = end
	}
	return start.In(t.Zone), end
}

// EndsBeforeStart reports whether the schedule has an end that precedes its start.
func (t *Times) EndsBeforeStart() bool { return !t.end.IsZero() && t.end.Before(t.start) }
