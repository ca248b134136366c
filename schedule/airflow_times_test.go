package schedule

import (
	"strings"
	"testing"
	"time"
)

// Package schedule/airflow/sdk compares many more schedules with a real Airflow.
func TestFirstRunsOfAirflow(t *testing.T) {
	submitted := time.Date(2026, 3, 28, 10, 0, 0, 0, time.UTC)
	at, plain := submitted.Unix(), &AirflowTimes{}
	listed := &AirflowTimes{Runs: [][]int64{{at - 60, 0, 0}, {at + 60, 0, 0}}, PastRuns: 1}
	for name, c := range map[string]struct {
		schedule Schedule
		want     string
	}{
		"once":                  {Schedule{Once: true, Start: "2026-01-01"}, "01-01 00:00"},
		"once without a start":  {Schedule{Once: true}, "03-28 10:00"},
		"once after the end":    {Schedule{Once: true, End: "2026-01-01"}, ""},
		"latest, then a gap":    {Schedule{When: "30 2 * * *", Zone: "Europe/Berlin", Start: "2026-01-01", Airflow: plain}, "03-28 01:30, 03-29 01:30"},
		"long after the latest": {Schedule{When: "0 2 * * *", Airflow: plain}, "03-29 02:00, 03-30 02:00"},
		"just after the latest": {Schedule{When: "0 14 * * *", Zone: "+05:30", Airflow: plain}, "03-28 08:30, 03-29 08:30"},
		"timedelta":             {Schedule{When: "every 36h", Start: "2026-01-01", Airflow: plain}, "03-28 10:00, 03-29 22:00"},
		"listed":                {Schedule{When: "2 events", Airflow: listed}, "03-28 10:01"},
	} {
		c.schedule.Timetable = TriggerTimetable
		times, err := c.schedule.Times()
		var got []string
		for due := times.First(submitted, false); !due.IsZero() && len(got) < 2; due = times.Next(due) {
			got = append(got, due.UTC().Format("01-02 15:04"))
		}
		if err != nil || strings.Join(got, ", ") != c.want {
			t.Errorf("%s: got %v, %v; want %s", name, got, err, c.want)
		}
	}
}

func TestListedRunsAreChecked(t *testing.T) {
	s := Schedule{When: "custom", Start: "2026-01-01", Timetable: TriggerTimetable}
	for _, runs := range [][][]int64{{{1}}, {{5, 2, 1}}, {{5, 1, 2}, {5, 2, 3}}} {
		s.Airflow = &AirflowTimes{Runs: runs}
		if _, err := s.Times(); err == nil {
			t.Errorf("%v was accepted", runs)
		}
	}
	s.Airflow.Runs = [][]int64{{1_770_000_000, 1_770_000_000, 1_770_000_000}}
	times, err := s.Times()
	if err == nil {
		_, _, err = times.Backfill("2025-12-01", "2026-12-01", time.Unix(1_800_000_000, 0))
	}
	if err == nil || !strings.Contains(err.Error(), "only known from 2026-01-01") {
		t.Errorf("a backfill before the list: %v", err)
	}
}

func TestMovingStartDate(t *testing.T) {
	now := time.Date(2026, 3, 28, 0, 0, 0, 0, time.UTC)
	for _, old := range []Schedule{{Once: true}, {When: "every 168h", Airflow: &AirflowTimes{}}, {When: "every 168h"}} {
		moved, future := old, old
		old.Start, moved.Start, future.Start = "2026-03-26", "2026-03-27", "2026-04-01"
		if moved.Continues(old, now) != (old.Once || old.Airflow != nil) || future.Continues(old, now) || !old.Continues(old, now) {
			t.Errorf("%+v", old)
		}
	}
}
