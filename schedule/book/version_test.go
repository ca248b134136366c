package book

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"testing"

	"github.com/weirstream/weir/internal/testenv"
	"github.com/weirstream/weir/schedule"
)

func upgraded(t *testing.T) *Book {
	t.Helper()
	b := New()
	do(t, b, 1, Command{Upgrade: &Upgrade{}})
	return b
}

// Intervals answers as a plain set does, whatever the order of its runs, and has a stretch for each gap.
func TestIntervals(t *testing.T) {
	for seed := range testenv.Seeds(40) {
		r := rand.New(rand.NewPCG(seed, 2))
		var v Intervals
		ran := map[int64]bool{}
		for range r.IntN(200) {
			day := r.Int64N(60) - 10
			v, ran[day] = v.with(10*day, 10*day+10), true
		}
		stretches := 0
		for day := int64(-12); day < 52; day++ {
			if v.Covers(10*day, 10*day+10) != ran[day] || v.Covers(10*day-5, 10*day+5) != (ran[day] && ran[day-1]) {
				t.Fatalf("seed %d: %v is wrong about day %d", seed, v, day)
			}
			if ran[day] && !ran[day-1] {
				stretches++
			}
		}
		if len(v) != stretches {
			t.Fatalf("seed %d: %v, want %d stretches", seed, v, stretches)
		}
	}
	var v Intervals
	for i := range int64(maxStretches + 5) {
		v = v.with(20*i, 20*i+10)
	}
	if len(v) != maxStretches || !v.Covers(0, 10) || v.Covers(20*maxStretches-10, 20*maxStretches) {
		t.Errorf("%d stretches, the first is %v", len(v), v[0])
	}
}

// Which failures make a run fail, by the rules of YAML files, of Airflow and of version 1.
func TestRunState(t *testing.T) {
	with := func(when schedule.Trigger, t schedule.Task) schedule.Task { t.When = when; return t }
	notify, cleanUp, publish := with(schedule.OneFailed, shell("x", "load")), with(schedule.AllDone, shell("x", "load")), shell("publish", "load")
	for _, tt := range []struct {
		name               string
		after              []schedule.Task
		yaml, airflow, old Phase
	}{
		{"nothing follows", nil, Failed, Failed, Failed},
		{"a handler", []schedule.Task{notify}, Succeeded, Succeeded, Succeeded},
		{"a handler beside a task that never ran", []schedule.Task{notify, publish}, Failed, Failed, Succeeded},
		{"a last task that always runs", []schedule.Task{cleanUp}, Failed, Succeeded, Failed},
		{"a handler behind a task that never ran", []schedule.Task{publish, with(schedule.OneFailed, shell("x", "load", "publish"))}, Failed, Succeeded, Succeeded},
	} {
		for i, want := range []Phase{tt.yaml, tt.airflow, tt.old} {
			b := New()
			if i < 2 {
				b = upgraded(t)
			}
			submit(t, b, schedule.DAG{Name: "d", Airflow: i == 1, Tasks: append([]schedule.Task{shell("load")}, tt.after...)})
			do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
			end(t, b, "d/r", "load", End{Phase: Failed})
			if tt.after != nil {
				end(t, b, "d/r", "x", End{Phase: Succeeded})
			}
			if got := b.s.Runs["d/r"].Phase; got != want {
				t.Errorf("%s, rules %d: %s, want %s", tt.name, i, phases(b, "d/r"), want)
			}
		}
	}
}

// The results of a mapped task's good items outlive the failure of another item.
func TestResultsOfFailedMap(t *testing.T) {
	for airflow, items := range map[bool]int{false: 3, true: 2} {
		each, next := shell("each"), shell("next", "each")
		each.Map, next.Map, next.When = json.RawMessage(`[1,2,3]`), json.RawMessage(`"each"`), schedule.AllDone
		b := upgraded(t)
		submit(t, b, schedule.DAG{Name: "d", Airflow: airflow, Tasks: []schedule.Task{each, next}})
		do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
		for i, e := range []End{{Phase: Failed}, {Phase: Succeeded, Result: json.RawMessage(`20`)}, {Phase: Succeeded, Result: json.RawMessage(`30`)}} {
			e.Of = Of{Run: "d/r", Task: "each", Item: i + 1, Try: 1}
			do(t, b, 3, Command{Start: &Start{Of: e.Of}})
			do(t, b, 4, Command{End: &e})
		}
		run := b.s.Runs["d/r"]
		if got := string(b.s.Results(run, "next")); got != `{"each":[null,20,30]}` || len(run.Tasks["next"].Items) != items {
			t.Errorf("Airflow: %v: the results are %s, and %d items follow", airflow, got, len(run.Tasks["next"].Items))
		}
	}
}

// oldEntries are those of one run, as version 1 wrote them. The arguments are its start, end and next end.
const oldEntries = `{"at_us":%[2]d,"do":[{"begin":{"dag":"d","run":"r%[2]d","kind":"scheduled","start_us":%[1]d,"end_us":%[2]d,"next_us":%[3]d}},
{"start":{"run":"d/r%[2]d","task":"a","try":1,"node":"n"}},{"end":{"run":"d/r%[2]d","task":"a","try":1,"phase":"success"}}]}`

// An old log forgets the runs that it forgot then. After the upgrade, a replica that replayed it equals one
// that started from a snapshot of any point.
func TestUpgradeIsDeterministic(t *testing.T) {
	log := []string{`{"at_us":1,"do":[{"submit":{"dag":{"dag":"d","tasks":[{"name":"a","process":{"command":["true"]}}]},"next_us":10}}]}`}
	for i := range 130 {
		if i == 120 {
			log = append(log, `{"at_us":1205,"do":[{"upgrade":{"ran":{"d":[[0,200]]}}}]}`)
		}
		log = append(log, fmt.Sprintf(oldEntries, 10*i, 10*i+10, 10*i+20))
	}
	var want []byte
	for _, snapshotAt := range []int{-1, 50, 120, 121, 125} {
		b := New()
		for i, entry := range log {
			if _, ok := b.Apply([]byte(entry)).(Answer); !ok {
				t.Fatalf("%s was not applied", entry)
			}
			if i == snapshotAt {
				snapshot, err := b.Snapshot()
				if b = New(); err != nil || b.Restore(snapshot) != nil {
					t.Fatal("the snapshot does not restore", err)
				}
			}
		}
		if ran := fmt.Sprint(b.s.DAGs["d"].Ran); len(b.s.Runs) != keptRuns+10 || ran != "[[0 1300]]" {
			t.Errorf("%d runs are known, and %s has run", len(b.s.Runs), ran)
		}
		got, err := b.Snapshot()
		if want == nil {
			want = got
		}
		if err != nil || !bytes.Equal(got, want) {
			t.Errorf("with a snapshot after entry %d the state differs, %v", snapshotAt, err)
		}
	}
}
