package airflow

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"os"
	"os/exec"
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
from airflow.sdk import DAG
from airflow.providers.standard.operators.empty import EmptyOperator
from airflow.timetables.interval import CronDataIntervalTimetable, DeltaDataIntervalTimetable
from airflow.timetables.trigger import CronTriggerTimetable, DeltaTriggerTimetable

dags = []

def add(name, schedule, start, end):
    dags.append(DAG(name, schedule=schedule, start_date=start, end_date=end, catchup=True))
    EmptyOperator(task_id="a", dag=dags[-1])

`

// randomSchedule returns the arguments of add for a seed, and the days of a backfill.
func randomSchedule(seed uint64) (arguments string, from, to time.Time) {
	r := rand.New(rand.NewPCG(seed, 8))
	pick := func(of ...string) string { return of[r.IntN(len(of))] }
	zone := pick("UTC", "UTC", "Europe/Berlin", "Europe/London", "America/New_York", "Asia/Seoul", "Asia/Kolkata", "Australia/Sydney")
	days, hour := 20, fmt.Sprint(r.IntN(24))
	var rule string
	switch r.IntN(8) {
	case 0:
		rule, days = pick("@daily", "@weekly", "@monthly"), 100
	case 1:
		rule, days = pick("@hourly", "*/20 * * * *", "15 */6 * * *", "0 8-17 * * MON-FRI"), 4
	case 2:
		rule, days = "0 "+hour+" "+pick("1,15 * *", "L * *", "31 * *", "* * 5#2", "13 * FRI", "*/10 * *", "*/2 * 1", "* * SAT-MON", "1 */2 *", "* * 7"), 150
	case 3, 4:
		rule = fmt.Sprintf("%d %s * * %s", r.IntN(60), hour, pick("*", "*", "1-5"))
	}
	timetable := fmt.Sprintf(pick("%[1]q", "CronTriggerTimetable(%q, timezone=%q)", "CronDataIntervalTimetable(%q, timezone=%q)"), rule, zone)
	if rule == "" {
		timetable = fmt.Sprintf(pick("%s", "DeltaTriggerTimetable(%s)", "DeltaDataIntervalTimetable(%s)"), "timedelta("+pick("days=1", "days=7", "hours=6", "hours=36", "minutes=500")+")")
	}
	day := func() time.Time { return time.Date(2024, 1, 1+r.IntN(500), 0, 0, 0, 0, time.UTC) }
	instant := func(day time.Time) string {
		return fmt.Sprintf("pendulum.datetime(%d, %d, %d, %s, tz=%q)", day.Year(), day.Month(), day.Day(), pick("0", "0", hour, "13, 37"), zone)
	}
	start, from := day(), day()
	return fmt.Sprintf("%s, %s, %s", timetable, instant(start), instant(start.AddDate(0, 0, 1+r.IntN(days)))), from, from.AddDate(0, 0, r.IntN(days))
}

// Catch-up and backfill give the logical dates that the timetables of a real Airflow give.
func TestTimetablesAsAirflow(t *testing.T) {
	testenv.QuickPart(t, "airflow")
	interpreter, file := python(t), filepath.Join(t.TempDir(), "schedules.py")
	text, written := timetablesHead, map[string]string{}
	days, backfills := map[string][2]string{}, map[string][2]time.Time{}
	for seed := range testenv.Seeds(1000) {
		name := fmt.Sprint("seed", seed)
		arguments, from, to := randomSchedule(seed)
		text += fmt.Sprintf("add(%q, %s)\n", name, arguments)
		written[name], days[name] = arguments, [2]string{from.Format(time.DateOnly), to.Format(time.DateOnly)}
		backfills[name] = [2]time.Time{from, to.Add(24*time.Hour - time.Second)}
	}
	asked, err := json.Marshal(backfills)
	if err == nil {
		err = os.WriteFile(file, []byte(text), 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
	dags, err := Describe(t.Context(), interpreter, file, false)
	if err != nil || len(dags) != len(days) {
		t.Fatalf("%d DAGs, %v", len(dags), err)
	}
	var stderr bytes.Buffer
	cmd := exec.Command(interpreter, "testdata/timetables.py", file)
	cmd.Env = append(os.Environ(), "AIRFLOW_HOME="+t.TempDir(), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stdin, cmd.Stderr = bytes.NewReader(asked), &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%v: %s", err, stderr.Bytes())
	}
	var theirs map[string]map[string][]time.Time
	if err := json.Unmarshal(out[bytes.LastIndexByte(bytes.TrimSpace(out), '\n')+1:], &theirs); err != nil {
		t.Fatal(err)
	}
	runs, moved := 0, 0
	for _, d := range dags {
		catchup, backfill := logicalDates(t, d.Schedule, days[d.Name][0], days[d.Name][1])
		for kind, got := range map[string][]time.Time{"catchup": catchup, "backfill": backfill} {
			want := theirs[d.Name][kind]
			runs += len(want)
			switch {
			case slices.EqualFunc(got, want, time.Time.Equal):
			case sameButForClockChanges(t, d.Schedule, got, want):
				moved++
			default:
				t.Errorf("%s, %s of %s, days %v:\n got %v\nwant %v", d.Name, kind, written[d.Name], days[d.Name], got, want)
			}
		}
	}
	if runs < 10*len(dags) {
		t.Errorf("only %d runs were compared", runs)
	}
	t.Logf("%d runs of %d schedules; %d series differ in the time of a run at a change of the clocks", runs, len(dags), moved)
}

// sameButForClockChanges reports whether a cron schedule has the same days, and other times only within
// an hour of a change of the clocks. See package calendar for that difference.
func sameButForClockChanges(t *testing.T, s schedule.Schedule, got, want []time.Time) bool {
	zone, err := time.LoadLocation(s.Zone)
	if err != nil {
		t.Fatal(err)
	}
	return !strings.HasPrefix(s.When, "every") && slices.EqualFunc(got, want, func(a, b time.Time) bool {
		_, before := a.Add(-61 * time.Minute).In(zone).Zone()
		_, after := a.Add(61 * time.Minute).In(zone).Zone()
		return a.Equal(b) || before != after && a.UTC().Format(time.DateOnly) == b.UTC().Format(time.DateOnly)
	})
}

// logicalDates returns those of all runs of a schedule with an end, and those of a backfill.
func logicalDates(t *testing.T, s schedule.Schedule, from, to string) (catchup, backfill []time.Time) {
	t.Helper()
	times, err := s.Times()
	if err != nil {
		t.Fatal(err)
	}
	logical := func(times *schedule.Times, due time.Time) time.Time {
		start, end := times.Interval(due)
		if s.Timetable == schedule.IntervalTimetable {
			return start.UTC()
		}
		return end.UTC()
	}
	now := time.Date(2026, 12, 1, 0, 0, 0, 0, time.UTC)
	for due := times.First(now, true); !due.IsZero(); due = times.Next(due) {
		catchup = append(catchup, logical(&times, due))
	}
	first, last, err := times.Backfill(from, to, now)
	if err != nil {
		return catchup, nil // it has no run
	}
	times = times.ForBackfill(first)
	for due := first; !due.After(last); due = times.Next(due) {
		backfill = append(backfill, logical(&times, due))
	}
	return catchup, backfill
}

// describeText returns the DAGs of a file with the given text.
func describeText(t *testing.T, text string, older bool) ([]schedule.DAG, error) {
	t.Helper()
	testenv.Program(t, "python3")
	file := filepath.Join(t.TempDir(), "dag.py")
	if err := os.WriteFile(file, []byte(text), 0o600); err != nil {
		t.Fatal(err)
	}
	return Describe(t.Context(), "", file, older)
}

// The start and end dates, here those of a task, and the days of a backfill are logical dates.
func TestLogicalDates(t *testing.T) {
	const text = `from datetime import datetime
from airflow.sdk import DAG, task
with DAG("d", schedule="30 5 * * *", catchup=True):
    task(lambda: 1, task_id="a", start_date=datetime(2025, 6, 1, 5, 30), end_date=datetime(2025, 6, 2, 5, 30))()
`
	day := func(d int) time.Time { return time.Date(2025, 6, d, 5, 30, 0, 0, time.UTC) }
	for _, older := range []bool{false, true} {
		dags, err := describeText(t, text, older)
		if err != nil {
			t.Fatal(err)
		}
		catchup, backfill := logicalDates(t, dags[0].Schedule, "2025-06-09", "2025-06-10")
		if !slices.Equal(catchup, []time.Time{day(1), day(2)}) || !slices.Equal(backfill, []time.Time{day(9), day(10)}) || !dags[0].Airflow {
			t.Errorf("as Airflow 2: %v: catch-up runs %v, the backfill %v", older, catchup, backfill)
		}
	}
	dags, err := describeText(t, text+`    task(lambda: 1, task_id="b", start_date=datetime(2025, 6, 2))()`, false)
	if err != nil || dags[0].Tasks[0].End.IsZero() || dags[0].Tasks[1].Start.Day() != 2 || dags[0].Schedule.End != "" {
		t.Errorf("tasks with dates of their own are not kept out of other runs: %v", err)
	}
}

// A task sees the results of the mapped instances that left one. SIGTERM runs its clean-up and callback.
func TestPartialResultsAndSIGTERM(t *testing.T) {
	testenv.Part(t, "random")
	dags, err := describeText(t, `import os, signal, time
from airflow.sdk import DAG, task
with DAG("d"):
    @task(on_failure_callback=lambda context: print("told of", type(context["exception"]).__name__))
    def slow():
        try:
            os.kill(os.getpid(), signal.SIGTERM)
            time.sleep(30)
        finally:
            print("cleaned up")
    slow()
    task(list, task_id="all")(task(lambda n: n if n != 5 else None, task_id="each").expand(n=[5, 0]))
`, false)
	if err != nil {
		t.Fatal(err)
	}
	r := runDAG(t, dags[0])
	r.want(map[string]string{"slow": "failed", "each": "succeeded [null,0]", "all": "succeeded [0]"})
	if log := r.logs["slow"]; !strings.Contains(log, "cleaned up") || !strings.Contains(log, "told of AirflowTaskTimeout") {
		t.Errorf("after SIGTERM it printed %s", log)
	}
}
