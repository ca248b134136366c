package sdk

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule"
)

const timetablesHead = `from datetime import timedelta
import pendulum
from dateutil.relativedelta import relativedelta
from airflow.sdk import *
from airflow.timetables.events import EventsTimetable

dags = []

def add(name, schedule, start, end, catchup, *dates):
    params = dict(zip(("submitted", "from", "to"), dates))
    dags.append(DAG(name, schedule=schedule, start_date=start, end_date=end, catchup=catchup, params=params))
    with dags[-1]:
        BaseOperator(task_id="a")

`

// mostRuns is MOST of testdata/timetables.py.
const mostRuns = 60

// randomSchedule returns the arguments of add for a seed. Half of the days are shortly before the clocks change.
func randomSchedule(seed uint64) string {
	r := rand.New(rand.NewPCG(seed, 53))
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	zone := pick(`"UTC"`, `"Europe/Berlin"`, `"Europe/London"`, `"America/New_York"`, `"Asia/Kolkata"`, `"Australia/Sydney"`, "pendulum.FixedTimezone(-12600)")
	day := func() time.Time {
		days := []int{r.IntN(500), []int{70, 91, 98, 280, 301, 308}[r.IntN(6)] - r.IntN(4)}
		return time.Date(2024, 1, days[r.IntN(2)], 0, 0, 0, 0, time.UTC)
	}
	days, hour := 20, pick("1", "2", fmt.Sprint(r.IntN(24)))
	instant := func(day time.Time) string {
		return fmt.Sprintf("pendulum.datetime(%d, %d, %d, %s, tz=%s)", day.Year(), day.Month(), day.Day(), pick("0", hour, "13, 37"), zone)
	}
	cron := fmt.Sprintf("%d %s * * %s", r.IntN(60), hour, pick("*", "*", "1-5"))
	switch r.IntN(5) {
	case 0:
		cron, days = pick("@daily", "@weekly", "@monthly", "0 0 1 */3 *", "@midnight"), 60
	case 1:
		cron, days = pick("@hourly", "*/40 * * * *", "15 */6 * * *", "0 8-17 * * MON-FRI", "0,30 1-3 * * *", "5/25 22-2/2 * * *"), 3
	case 2:
		cron, days = "0 "+hour+" "+pick("1,15 * *", "L * *", "31 * *", "* * 5#2", "* * L3", "13 * FRI", "*/10 * *", "*/2 * 1", "*/1 * 1", "1-31 * WED", "5 * 0-6", "* * SAT-MON", "1 */2 *", "* * 7", "? * 2"), 90
	}
	delta := pick("timedelta(days=1)", "timedelta(days=7)", "timedelta(hours=36)", "timedelta(minutes=500)", "relativedelta(days=2)")
	options := pick("", ", interval=timedelta(hours=30)", ", run_immediately=True", ", run_immediately=timedelta(hours=9)")
	trigger := fmt.Sprintf("CronTriggerTimetable(%q, timezone=%s%s)", cron, zone, options)
	interval := fmt.Sprintf("CronDataIntervalTimetable(%q, timezone=%s)", cron, zone)
	timetable := pick(`"`+cron+`"`, trigger, interval, interval, delta, "DeltaDataIntervalTimetable("+delta+")",
		"DeltaTriggerTimetable("+delta+", interval=timedelta(hours=2))",
		fmt.Sprintf(`MultipleCronTriggerTimetable(%q, "10 12 * * *", timezone=%s%s)`, cron, zone, options),
		"AssetOrTimeSchedule(timetable="+pick(trigger, interval)+`, assets=[Asset("a")])`)
	first, from := day(), day()
	start, end, catchup := instant(first), instant(first.AddDate(0, 0, 1+r.IntN(days))), pick("True", "False")
	if strings.HasPrefix(timetable, "Multiple") && strings.Contains(options, "interval") {
		catchup = "True" // without it, Airflow loses the runs of all expressions but one
	}
	if strings.HasPrefix(timetable, "Multiple") {
		end = instant(first.AddDate(0, 0, 7+days)) // after the submission; the manual has the difference otherwise
	}
	if catchup == "False" {
		start = pick(start, start, "None")
	}
	if r.IntN(10) == 0 { // the parser lists these runs
		events := fmt.Sprintf("EventsTimetable([%s, %s, %s])", instant(day()), instant(day()), instant(first))
		timetable = pick(events, `"0 6 * * 1 30"`, `CronTriggerTimetable("0 9 1 * *", timezone="UTC", interval=relativedelta(months=1))`, "DeltaDataIntervalTimetable(relativedelta(months=1))")
		start, end, catchup, from = first.Format("pendulum.datetime(2006, 1, 2)"), instant(first.AddDate(1, 0, 0)), "True", first
	}
	submitted := first.Add(time.Duration(r.IntN(6*24*60)-24*60) * time.Minute)
	return fmt.Sprintf("%s, %s, %s, %s, %q, %q, %q", timetable, start, end, catchup,
		submitted.Format(time.RFC3339), from.Format(time.DateOnly), from.AddDate(0, 0, r.IntN(days)).Format(time.DateOnly))
}

// A run is when it is due, its logical date, and the end of its data interval.
type run [3]int64

func (r run) String() string {
	return fmt.Sprint(time.Unix(r[0], 0).UTC().Format(time.RFC3339), r[1]-r[0], r[2]-r[0])
}

// atClockChange reports whether the clocks change at a run's logical date. Airflow sometimes loses such a run.
func (r run) atClockChange(d schedule.DAG) bool {
	zone, err := time.LoadLocation(d.Schedule.Zone)
	if err != nil {
		return false // a fixed offset
	}
	changed, _ := time.Unix(r[1], 0).In(zone).ZoneBounds()
	return changed.Unix() == r[1]
}

// runsOf does for Weir what testdata/timetables.py does for Airflow.
func runsOf(t *testing.T, d schedule.DAG) map[string][]run {
	times, err := d.Schedule.Times()
	if err != nil {
		t.Fatal(err)
	}
	submitted, err := time.Parse(time.RFC3339, d.Parameters["submitted"])
	if err != nil {
		t.Fatal(err)
	}
	runs := map[string][]run{}
	add := func(kind string, due time.Time) {
		start, end := d.Schedule.DataInterval(times.Interval(due))
		runs[kind] = append(runs[kind], run{due.Unix(), start.Unix(), end.Unix()})
	}
	for due := times.First(submitted, d.Schedule.Catchup); !due.IsZero() && len(runs["scheduled"]) < mostRuns; due = times.Next(due) {
		add("scheduled", due)
	}
	first, last, err := times.Backfill(d.Parameters["from"], d.Parameters["to"], submitted.AddDate(5, 0, 0))
	times = times.ForBackfill(first)
	for due := first; err == nil && !due.IsZero() && !due.After(last); due = times.Next(due) {
		add("backfill", due)
	}
	return runs
}

// Scheduled runs, with and without catch-up, and backfills have Airflow's times, logical dates and data intervals.
func TestRunTimesAsAirflow(t *testing.T) {
	testenv.Part(t, "airflow")
	t.Setenv("AIRFLOW__DAG_PROCESSOR__DAG_FILE_PROCESSOR_TIMEOUT", "600") // one file has all DAGs
	lines, written := []string{timetablesHead}, map[string]string{}
	for seed := range testenv.Seeds(1000) {
		name := fmt.Sprint("seed", seed)
		written[name] = randomSchedule(seed)
		lines = append(lines, fmt.Sprintf("add(%q, %s)", name, written[name]))
	}
	folder := writeFolder(t, map[string]string{"schedules.py": strings.Join(lines, "\n")})
	eachAirflow(t, func(t *testing.T, python string) {
		f := parse(t, Options{Python: python, Folder: folder}, "schedules.py")[0]
		if len(f.DAGs) != len(written) {
			t.Fatalf("%d DAGs, %v", len(f.DAGs), f.Err)
		}
		var theirs map[string]map[string][]run
		if err := json.Unmarshal(runScript(t, python, "timetables.py", filepath.Join(folder, f.Path)), &theirs); err != nil {
			t.Fatal(err)
		}
		compared, extra := 0, 0
		for _, d := range f.DAGs {
			ours := runsOf(t, d)
			for kind, want := range theirs[d.Name] {
				compared += len(want)
				got := slices.DeleteFunc(slices.Clone(ours[kind]), func(r run) bool { return r.atClockChange(d) && !slices.Contains(want, r) })
				extra += len(ours[kind]) - len(got)
				same := 0
				for same < min(len(got), len(want)) && got[same] == want[same] {
					same++
				}
				if !slices.Equal(got, want) {
					t.Errorf("%s, %s runs of %s, after %d equal ones:\n got %v\nwant %v", d.Name, kind, written[d.Name], same, got[same:], want[same:])
				}
			}
		}
		t.Logf("%d runs of %d schedules; Weir has %d more at changes of the clocks", compared, len(written), extra)
		if compared < 10*len(written) || extra > 5 {
			t.Error("too few runs were compared, or too many differ")
		}
	})
}
