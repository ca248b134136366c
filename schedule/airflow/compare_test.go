package airflow

import (
	"bytes"
	"cmp"
	"encoding/json"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/weirstream/weir/internal/calendar"
	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule"
)

// python returns the interpreter of an environment with Airflow and mypy, as deploy/real/py.sh makes it.
func python(t *testing.T) string {
	t.Helper()
	if os.Getenv("WEIR_AIRFLOW") == "" {
		testenv.Missing(t, "WEIR_AIRFLOW names no python with Airflow: deploy/real/py.sh airflow prints one")
	}
	return os.Getenv("WEIR_AIRFLOW")
}

// A theirs is a DAG as testdata/compare.py tells it.
type theirs struct {
	DAG       string                `json:"dag"`
	When      string                `json:"when"`
	Zone      string                `json:"zone"`
	Start     string                `json:"start"`
	End       string                `json:"end"`
	Catchup   bool                  `json:"catchup"`
	MaxActive int                   `json:"max_active_runs"`
	Tasks     map[string]theirsTask `json:"tasks"`
}

type theirsTask struct {
	After    []string `json:"after"`
	When     string   `json:"when"`
	Retries  int      `json:"retries"`
	Delay    float64  `json:"delay_s"`
	Timeout  float64  `json:"timeout_s"`
	Pool     string   `json:"pool"`
	Priority int      `json:"priority"`
	Mapped   bool     `json:"mapped"`
}

// A real Airflow makes the same DAGs of the same files: ours, and those of its own examples that have
// nothing in them that Weir names as unknown.
func TestAsAirflow(t *testing.T) {
	testenv.QuickPart(t, "airflow")
	interpreter := python(t)
	files, err := filepath.Glob("testdata/dags/*.py")
	if err != nil {
		t.Fatal(err)
	}
	out, err := exec.Command(interpreter, "-c", "import airflow.example_dags as e; print(e.__path__[0])").Output()
	if err != nil {
		t.Fatal(err)
	}
	examples, err := filepath.Glob(filepath.Join(strings.TrimSpace(string(out)), "*.py"))
	if err != nil || len(examples) < 20 {
		t.Fatalf("%d examples, %v", len(examples), err)
	}
	ours := map[string][]schedule.DAG{}
	for _, file := range append(files, examples...) {
		file, err := filepath.Abs(file)
		if err != nil {
			t.Fatal(err)
		}
		if dags, err := Describe(t.Context(), interpreter, file, false); err == nil {
			ours[file] = dags
		} else if first, _, _ := strings.Cut(err.Error(), "\n"); !strings.HasPrefix(first, filepath.Base(file)+":") {
			t.Errorf("%s: %v", file, err)
		}
	}
	if len(ours) < 20 {
		t.Errorf("Weir reads %d of %d files", len(ours), len(files)+len(examples))
	}
	var stderr bytes.Buffer
	cmd := exec.Command(interpreter, append([]string{"testdata/compare.py"}, slices.Sorted(maps.Keys(ours))...)...)
	cmd.Env = append(os.Environ(), "AIRFLOW_HOME="+t.TempDir(), "PYTHONDONTWRITEBYTECODE=1")
	cmd.Stderr = &stderr
	if out, err = cmd.Output(); err != nil {
		t.Fatalf("%v: %s", err, stderr.Bytes())
	}
	var read map[string]struct {
		Error string
		DAGs  []theirs
	}
	if err := json.Unmarshal(out[bytes.LastIndexByte(bytes.TrimSpace(out), '\n')+1:], &read); err != nil {
		t.Fatal(err)
	}
	compared := 0
	for file, got := range ours {
		if read[file].Error != "" || len(read[file].DAGs) != len(got) {
			t.Errorf("%s: Airflow reads %d DAGs, Weir %d: %s", file, len(read[file].DAGs), len(got), read[file].Error)
		}
		for _, want := range read[file].DAGs {
			i := slices.IndexFunc(got, func(d schedule.DAG) bool { return d.Name == want.DAG })
			if i < 0 {
				t.Errorf("%s: Weir has no DAG %s", file, want.DAG)
				continue
			}
			compare(t, filepath.Base(file), got[i], want)
			compared++
		}
	}
	t.Logf("%d DAGs of %d files are equal, of %d files", compared, len(ours), len(files)+len(examples))
}

func compare(t *testing.T, file string, got schedule.DAG, want theirs) {
	t.Helper()
	for name, pair := range map[string][2]any{
		"next runs": {nextRuns(t, got.Schedule.When, got.Schedule.Zone), nextRuns(t, want.When, want.Zone)},
		"start":     {instant(t, got.Schedule.Start), instant(t, want.Start)},
		"end":       {instant(t, got.Schedule.End), instant(t, want.End)},
		"catchup":   {got.Schedule.Catchup, want.Catchup},
		"at a time": {got.MaxActive, want.MaxActive},
		"tasks":     {len(got.Tasks), len(want.Tasks)},
	} {
		if got.Schedule.When == "" && (name == "start" || name == "end" || name == "catchup") {
			continue // nothing is due
		}
		if !reflect.DeepEqual(pair[0], pair[1]) {
			t.Errorf("%s: DAG %s: %s: got %v, Airflow has %v", file, got.Name, name, pair[0], pair[1])
		}
	}
	for _, task := range got.Tasks {
		has, ok := want.Tasks[task.Name]
		if !ok {
			t.Errorf("%s: DAG %s: Airflow has no task %s", file, got.Name, task.Name)
			continue
		}
		mine := theirsTask{After: append([]string{}, task.After...), When: string(cmp.Or(task.When, schedule.AllSucceeded)), Retries: task.Retries, Delay: task.Delay.Seconds(),
			Timeout: task.Timeout.Seconds(), Pool: cmp.Or(task.Pool, "default_pool"), Priority: task.Priority, Mapped: task.Map != nil}
		slices.Sort(mine.After)
		if task.Retries == 0 {
			has.Delay = 0
		}
		if has.Timeout == 0 {
			mine.Timeout = 0 // a sensor's time is up by an argument of its own
		}
		if !reflect.DeepEqual(mine, has) {
			t.Errorf("%s: DAG %s: task %s:\n got %+v\nwant %+v", file, got.Name, task.Name, mine, has)
		}
	}
}

func nextRuns(t *testing.T, rule, zone string) (runs []time.Time) {
	if rule == "" {
		return nil
	}
	location, err := time.LoadLocation(zone)
	if err != nil {
		t.Fatal(err)
	}
	r, err := calendar.Parse(rule, location)
	if err != nil {
		t.Error(err)
	}
	at := time.Date(2026, 1, 1, 0, 0, 0, 0, time.UTC)
	for range 3 {
		at = r.Next(at)
		runs = append(runs, at.UTC())
	}
	return runs
}

func instant(t *testing.T, text string) time.Time {
	if text == "" {
		return time.Time{}
	}
	at, err := time.Parse(time.RFC3339, text)
	if err != nil {
		t.Error(err)
	}
	return at.UTC()
}

// Real Airflow still gives the lines that TestRecordedAirflowBehaviour in cmd/weir expects of Weir.
func TestRecordingOfAirflow(t *testing.T) {
	testenv.QuickPart(t, "airflow")
	dir, err := filepath.Abs("testdata/behaviour")
	if err != nil {
		t.Fatal(err)
	}
	home := t.TempDir()
	out := filepath.Join(home, "out")
	for _, args := range [][]string{{"-m", "airflow", "db", "migrate"}, {filepath.Join(dir, "core.py")}} {
		cmd := exec.Command(python(t), args...)
		cmd.Env = append(os.Environ(), "OUT="+out, "AIRFLOW_HOME="+home, "AIRFLOW__CORE__DAGS_FOLDER="+dir, "AIRFLOW__CORE__LOAD_EXAMPLES=False", "PYTHONDONTWRITEBYTECODE=1")
		if log, err := cmd.CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, log)
		}
	}
	seen, err := os.ReadFile(out)
	if err != nil {
		t.Fatal(err)
	}
	want, err := os.ReadFile(filepath.Join(dir, "core.txt"))
	if got := strings.Join(slices.Sorted(strings.Lines(string(seen))), ""); err != nil || got != string(want) {
		t.Errorf("%v: got\n%swant\n%s", err, got, want)
	}
}

// The Python in the binary is typed.
func TestTypes(t *testing.T) {
	testenv.QuickPart(t, "airflow")
	cmd := exec.Command(python(t), "-m", "mypy", "--strict", "--ignore-missing-imports", "--python-version", "3.11", "--cache-dir", t.TempDir(), "airflow")
	cmd.Dir = "python"
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("%v: %s", err, out)
	}
}
