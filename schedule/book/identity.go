package book

import (
	"cmp"
	"encoding/json"
	"time"

	"github.com/weirstream/weir/schedule"
)

// An Identity is how Airflow tells the runs of a DAG apart.
type Identity struct {
	RunID       string    `json:"run_id"`
	LogicalDate time.Time `json:"logical_date,omitzero"` // zero: it has none
	RunAfter    time.Time `json:"run_after"`
}

// A Trigger has Airflow's settings for a manual run.
type Trigger struct {
	RunID         string          `json:"run_id,omitempty"`
	LogicalDate   time.Time       `json:"logical_date,omitzero"` // zero: it follows from the interval
	NoLogicalDate bool            `json:"no_logical_date,omitempty"`
	RunAfter      time.Time       `json:"run_after,omitzero"`
	Conf          json.RawMessage `json:"conf,omitempty"`
}

// Release lets a run start whose NotBefore has passed.
type Release struct {
	Run string `json:"run"`
}

// Identity returns that of a run. One that stores none is known by its ID.
func (s *State) Identity(r *Run) Identity {
	if r.Identity != nil {
		return *r.Identity
	}
	logical, after := r.Start, r.End
	if rule := &s.Definitions[r.Definition].Schedule; rule.Timetable == schedule.TriggerTimetable {
		logical = r.End
	}
	if r.Kind == Manual || r.Kind == Event {
		after = cmp.Or(r.Instance, r.Began) // when it began, and no other run has the same
	}
	return Identity{RunID: r.ID, LogicalDate: time.UnixMicro(logical).UTC(), RunAfter: time.UnixMicro(after).UTC()}
}

// ScheduledInterval returns Airflow's data interval of a run that the schedule or a backfill has started.
func (s *State) ScheduledInterval(r *Run) (start, end time.Time) {
	start, end = time.UnixMicro(r.Start).UTC(), time.UnixMicro(r.End).UTC()
	if rule := &s.Definitions[r.Definition].Schedule; rule.Timetable != "" && !rule.Continuous {
		return rule.DataInterval(start, end)
	}
	return start, end
}

// identify gives a new run the Identity that it keeps, if its DAG has an SDK or it has a Trigger.
func (s *State) identify(r *Run, t *Trigger) {
	sdk := s.Definitions[r.Definition].SDK
	if sdk == nil && t == nil {
		return
	}
	id := s.Identity(r)
	if sdk != nil {
		if r.Kind == Scheduled || r.Kind == Backfills {
			id.LogicalDate, _ = s.ScheduledInterval(r)
		}
		stamp := id.RunAfter
		if sdk.Airflow2 && (r.Kind == Scheduled || r.Kind == Backfills) {
			stamp = id.LogicalDate
		}
		id.RunID = r.Kind.AirflowType() + "__" + isoFormat(stamp)
		if r.Kind == Event && !sdk.Airflow2 {
			id.LogicalDate = time.Time{}
		}
	}
	if t != nil {
		id.RunID, r.Conf = cmp.Or(t.RunID, id.RunID), t.Conf
		if t.NoLogicalDate || !t.LogicalDate.IsZero() {
			id.LogicalDate = t.LogicalDate
		}
		if !t.RunAfter.IsZero() {
			id.RunAfter = t.RunAfter
		}
		if first := max(t.RunAfter.UnixMicro(), t.LogicalDate.UnixMicro()); first > r.Began {
			r.NotBefore = first
		}
	}
	r.Identity = &id
}

// isoFormat writes a time as Python does.
func isoFormat(t time.Time) string {
	if t.Nanosecond() == 0 {
		return t.Format("2006-01-02T15:04:05-07:00")
	}
	return t.Format("2006-01-02T15:04:05.000000-07:00")
}

// checkUnique refuses a Trigger whose run id or logical date a run in the state has. The caller has checked the archive.
func (s *State) checkUnique(dag string, t *Trigger) error {
	if t == nil {
		return nil
	}
	for _, r := range s.of[dag] {
		if id := s.Identity(r); id.RunID == t.RunID || !t.LogicalDate.IsZero() && id.LogicalDate.Equal(t.LogicalDate) {
			return refuse("%s has a run with this run id or logical date already", dag)
		}
	}
	return nil
}

func (s *State) release(c *Release, at int64) error {
	r, err := s.run(c.Run)
	if err == nil {
		r.NotBefore = 0
		s.admit(r.DAG, at)
	}
	return err
}

// omitByDate takes the tasks out of a run whose dates do not include its logical date. Backfills run all tasks.
func (s *State) omitByDate(r *Run, def *schedule.DAG, at int64) {
	date := s.Identity(r).LogicalDate
	if date.IsZero() || r.Kind == Backfills {
		return
	}
	for i := range def.Tasks {
		d := &def.Tasks[i]
		outside := !d.Start.IsZero() && date.Before(d.Start) || !d.End.IsZero() && date.After(d.End)
		if t := r.Tasks[d.Name]; outside && t.Phase == Waiting {
			t.Phase, t.Absent, t.Since, t.Reason = Skipped, true, at, "the run's logical date is outside its start_date and end_date"
		}
	}
}
