package book

import (
	"bytes"
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/schedule"
)

// do applies one command and fails if it is refused.
func do(t *testing.T, b *Book, at int64, c Command) any {
	t.Helper()
	a := apply(t, b, at, c)
	if no, ok := a.(Refusal); ok {
		t.Fatalf("%+v: %s", c, no)
	}
	return a
}

func apply(t *testing.T, b *Book, at int64, c Command) any {
	t.Helper()
	raw, err := json.Marshal(Entry{At: at, Do: []Command{c}})
	if err != nil {
		t.Fatal(err)
	}
	a, ok := b.Apply(raw).(Answer)
	if !ok {
		t.Fatalf("%s was not applied", raw)
	}
	return a[0]
}

func submit(t *testing.T, b *Book, d schedule.DAG) {
	t.Helper()
	if err := d.Check(); err != nil {
		t.Fatal(err)
	}
	do(t, b, 1, Command{Submit: &Submit{DAG: d}})
}

func shell(name string, after ...string) schedule.Task {
	return schedule.Task{Name: name, After: after, Process: &schedule.Process{Command: []string{"true"}}}
}

// phases of a run's tasks, in order.
func phases(b *Book, key string) string {
	var out []string
	b.Look(func(s *State) {
		r := s.Runs[key]
		for _, d := range s.Definitions[r.Definition].Tasks {
			out = append(out, d.Name+"="+string(r.Tasks[d.Name].Phase))
		}
		out = append(out, string(r.Phase))
	})
	return strings.Join(out, " ")
}

// end starts a task and ends it.
func end(t *testing.T, b *Book, key, task string, e End) {
	t.Helper()
	var try int
	b.Look(func(s *State) { try = s.Runs[key].Tasks[task].Try + 1 })
	e.Of = Of{Run: key, Task: task, Try: try}
	do(t, b, 3, Command{Start: &Start{Of: e.Of, Node: "n"}})
	do(t, b, 4, Command{End: &e})
}

// What each trigger makes of the ends before it, as Airflow's documentation has it.
func TestTriggers(t *testing.T) {
	for _, tt := range []struct {
		when schedule.Trigger
		ends string // s, f, k (skipped) or - (it runs) of the tasks before
		want Phase
	}{
		{"", "ss", Ready}, {"", "s-", Waiting}, {"", "f-", UpstreamFailed}, {"", "sk", Skipped},
		{schedule.AllFailed, "ff", Ready}, {schedule.AllFailed, "fs", Skipped}, {schedule.AllFailed, "f-", Waiting},
		{schedule.AllDone, "fk", Ready}, {schedule.AllDone, "f-", Waiting},
		{schedule.AllSkipped, "kk", Ready}, {schedule.AllSkipped, "ks", Skipped},
		{schedule.OneSucceeded, "s-", Ready}, {schedule.OneSucceeded, "ff", UpstreamFailed}, {schedule.OneSucceeded, "kk", Skipped},
		{schedule.OneFailed, "f-", Ready}, {schedule.OneFailed, "ss", Skipped},
		{schedule.OneDone, "s-", Ready}, {schedule.OneDone, "k-", Waiting}, {schedule.OneDone, "kk", Skipped},
		{schedule.NoneFailed, "sk", Ready}, {schedule.NoneFailed, "f-", UpstreamFailed},
		{schedule.NoneSkipped, "sf", Ready}, {schedule.NoneSkipped, "k-", Skipped},
		{schedule.OneOfAll, "sk", Ready}, {schedule.OneOfAll, "kk", Skipped}, {schedule.OneOfAll, "sf", UpstreamFailed},
		{schedule.AllDoneOne, "sf", Ready}, {schedule.AllDoneOne, "ff", UpstreamFailed},
		{schedule.Always, "--", Ready},
	} {
		b := New()
		c := shell("c", "a", "b")
		c.When = tt.when
		submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a"), shell("b"), c}})
		do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
		for i, e := range tt.ends {
			if p := map[rune]Phase{'s': Succeeded, 'f': Failed, 'k': Skipped}[e]; p != "" {
				end(t, b, "d/r", string(rune('a'+i)), End{Phase: p})
			}
		}
		b.Look(func(s *State) {
			if got := s.Runs["d/r"].Tasks["c"].Phase; got != tt.want {
				t.Errorf("%s after %s: %s, want %s", tt.when, tt.ends, got, tt.want)
			}
		})
	}
}

// The two rules whose meaning in a YAML DAG is not Airflow's.
func TestAirflowTriggers(t *testing.T) {
	for _, tt := range []struct {
		when          schedule.Trigger
		a, b          Phase
		yaml, airflow Phase
	}{
		{schedule.OneDone, UpstreamFailed, Running, Ready, Waiting},
		{schedule.OneDone, UpstreamFailed, Skipped, Ready, Skipped},
		{schedule.OneDone, Failed, Running, Ready, Ready},
		{schedule.AllDoneOne, Skipped, Succeeded, Ready, Skipped},
		{schedule.AllDoneOne, Skipped, Running, Waiting, Skipped},
		{schedule.AllDoneOne, Skipped, Failed, UpstreamFailed, Skipped},
		{schedule.AllDoneOne, Skipped, Skipped, Skipped, Skipped},
	} {
		task := &schedule.Task{After: []string{"a", "b"}, When: tt.when}
		tasks := map[string]*Task{"a": {Phase: tt.a}, "b": {Phase: tt.b}}
		for airflow, want := range map[bool]Phase{false: tt.yaml, true: tt.airflow} {
			if got := verdict(&schedule.DAG{AirflowTriggers: airflow}, task, tasks); got != want {
				t.Errorf("%s after %s and %s, Airflow %v: %s, want %s", tt.when, tt.a, tt.b, airflow, got, want)
			}
		}
	}
}

// Clearing a failed task runs it and what is behind it, nothing else; its retries begin anew.
func TestClear(t *testing.T) {
	b := New()
	mid := shell("b", "a")
	mid.Retries = 1
	submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a"), mid, shell("c", "b"), shell("x", "a")}, Alerts: schedule.Alerts{Failure: []string{"ops"}}})
	do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
	end(t, b, "d/r", "a", End{Phase: Succeeded})
	end(t, b, "d/r", "x", End{Phase: Succeeded})
	end(t, b, "d/r", "b", End{Phase: Failed, Reason: "no disk", Due: 1})
	if got := phases(b, "d/r"); got != "a=success b=retrying c=waiting x=success running" {
		t.Error(got)
	}
	end(t, b, "d/r", "b", End{Phase: Failed, Reason: "no disk", Due: 1})
	if got := phases(b, "d/r"); got != "a=success b=failed c=upstream_failed x=success failed" {
		t.Error(got)
	}
	do(t, b, 5, Command{Clear: &Clear{Run: "d/r", Tasks: []string{"b"}}})
	if got := phases(b, "d/r"); got != "a=success b=ready c=waiting x=success running" {
		t.Error(got)
	}
	end(t, b, "d/r", "b", End{Phase: Succeeded})
	end(t, b, "d/r", "c", End{Phase: Succeeded})
	var news []string
	b.Look(func(s *State) {
		for _, n := range s.News {
			news = append(news, fmt.Sprint(n.What, n.Incident, n.Reason))
		}
		if got := s.Runs["d/r"].Tasks["b"].Try; got != 3 {
			t.Errorf("b was tried %d times, want 3", got)
		}
	})
	if !slices.Equal(news, []string{"failedrtask b: no disk", "recoveredr"}) {
		t.Errorf("people heard %q", news)
	}
}

// A branch chooses what follows; a task that is also behind the chosen one waits for it.
func TestBranch(t *testing.T) {
	b := New()
	join := shell("join", "choose", "left", "right")
	join.When = schedule.OneOfAll
	submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("choose"), shell("left", "choose"), shell("right", "choose"), join}})
	do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
	end(t, b, "d/r", "choose", End{Phase: Succeeded, Chose: true, Follow: []string{"left"}})
	if got := phases(b, "d/r"); got != "choose=success left=ready right=skipped join=waiting running" {
		t.Error(got)
	}
	end(t, b, "d/r", "left", End{Phase: Succeeded})
	end(t, b, "d/r", "join", End{Phase: Succeeded})
	if got := phases(b, "d/r"); got != "choose=success left=success right=skipped join=success success" {
		t.Error(got)
	}
}

// Random runs: no task begins before its trigger allows, all end, and the state is the same
// after a replay and after a snapshot in the middle.
func TestRandomRuns(t *testing.T) {
	for seed := range uint64(200) {
		r := rand.New(rand.NewPCG(seed, 1))
		d := schedule.DAG{Name: "d"}
		for i := range 2 + r.IntN(8) {
			task := shell(fmt.Sprint("t", i))
			for j := range i {
				if r.IntN(3) == 0 {
					task.After = append(task.After, fmt.Sprint("t", j))
				}
			}
			task.Retries = r.IntN(2)
			if r.IntN(4) == 0 {
				task.When = schedule.AllDone
			}
			if r.IntN(6) == 0 {
				task.Map = json.RawMessage(`[1,"b",null]`)
			}
			d.Tasks = append(d.Tasks, task)
		}
		b, replay, again := New(), New(), New()
		var log [][]byte
		change := func(c Command) {
			raw, err := json.Marshal(Entry{At: int64(len(log) + 1), Do: []Command{c}})
			if err != nil {
				t.Fatal(err)
			}
			if a, ok := b.Apply(raw).(Answer); !ok || a[0] != nil && c.Begin == nil {
				t.Fatalf("seed %d: %s: %v", seed, raw, a)
			}
			log = append(log, raw)
		}
		if seed%2 == 0 {
			change(Command{Upgrade: &Upgrade{}})
		}
		change(Command{Submit: &Submit{DAG: d}})
		change(Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
		for steps := 0; ; steps++ {
			var of []Of
			b.Look(func(s *State) {
				run := s.Runs["d/r"]
				for _, def := range d.Tasks {
					task := run.Tasks[def.Name]
					for i, x := range append([]*Task{task}, task.Items...) {
						if x.Phase != Ready && x.Phase != Retrying || len(task.Items) > 0 && i == 0 {
							continue
						}
						for _, before := range def.After {
							if p := run.Tasks[before].Phase; !p.Over() || def.When == "" && p != Succeeded {
								t.Fatalf("seed %d: %s is %s, and %s before it %s", seed, def.Name, x.Phase, before, p)
							}
						}
						of = append(of, Of{Run: "d/r", Task: def.Name, Item: i, Try: x.Try + 1})
					}
				}
				if len(of) == 0 && !run.Phase.Over() {
					t.Fatalf("seed %d: nothing is ready and the run is %s", seed, run.Phase)
				}
			})
			if len(of) == 0 {
				break
			}
			if steps == 3 {
				snap, err := b.Snapshot()
				if err != nil {
					t.Fatal(err)
				}
				if err := again.Restore(snap); err != nil {
					t.Fatal(err)
				}
			}
			one := of[r.IntN(len(of))]
			change(Command{Start: &Start{Of: one, Node: "n"}})
			change(Command{End: &End{Of: one, Phase: []Phase{Succeeded, Succeeded, Failed, Skipped}[r.IntN(4)], Result: json.RawMessage(`1`), Due: r.Int64N(2)}})
			if steps >= 3 {
				for _, raw := range log[len(log)-2:] {
					again.Apply(raw)
				}
			}
		}
		for _, raw := range log {
			replay.Apply(raw)
		}
		want, err := b.Snapshot()
		if err != nil {
			t.Fatal(err)
		}
		if got, _ := replay.Snapshot(); !bytes.Equal(got, want) {
			t.Fatalf("seed %d: another state after a replay:\n%s\n%s", seed, got, want)
		}
		if got, _ := again.Snapshot(); len(got) > 0 && !bytes.Equal(got, want) {
			t.Fatalf("seed %d: another state after a snapshot:\n%s\n%s", seed, got, want)
		}
	}
}

// A run that is cleared takes the definition that its DAG has by now, a mended one. What a task
// wrote before it failed is not written again; what it wrote when it succeeded is.
func TestClearTakesWhatWasMended(t *testing.T) {
	b := New()
	submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a"), shell("b", "a"), shell("old", "b")}})
	do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
	end(t, b, "d/r", "a", End{Phase: Succeeded})
	end(t, b, "d/r", "b", End{Phase: Failed})
	mended := shell("b", "a")
	mended.Process.Command = []string{"false"}
	submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a"), mended, shell("new", "b")}})
	do(t, b, 5, Command{Clear: &Clear{Run: "d/r", Tasks: []string{"b"}}})
	if got := phases(b, "d/r"); got != "a=success b=ready new=waiting running" {
		t.Error(got)
	}
	end(t, b, "d/r", "b", End{Phase: Succeeded})
	end(t, b, "d/r", "new", End{Phase: Succeeded})
	do(t, b, 5, Command{Clear: &Clear{Run: "d/r", Tasks: []string{"new"}}})
	b.Look(func(s *State) {
		r := s.Runs["d/r"]
		if got := s.Task(r, "b").Process.Command[0]; got != "false" || r.Tasks["b"].Redone != 0 || r.Tasks["new"].Redone != 1 {
			t.Errorf("it runs %s; redone %d and %d times", got, r.Tasks["b"].Redone, r.Tasks["new"].Redone)
		}
	})
	if no, ok := apply(t, b, 6, Command{Clear: &Clear{Run: "d/r", Tasks: []string{"old"}}}).(Refusal); !ok || !strings.Contains(string(no), `no task "old"`) {
		t.Errorf("a task that is gone: %v", no)
	}
}

// A run of an older day does not end the trouble of a newer one.
func TestRecovered(t *testing.T) {
	b := New()
	submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a")}, Alerts: schedule.Alerts{Failure: []string{"ops"}}})
	for _, tt := range []struct {
		id   string
		end  int64
		how  Phase
		news int
	}{{"3", 3, Failed, 1}, {"2", 2, Succeeded, 1}, {"4", 4, Failed, 1}, {"5", 5, Succeeded, 2}} {
		do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: tt.id, Kind: Manual, End: tt.end}})
		end(t, b, "d/"+tt.id, "a", End{Phase: tt.how})
		b.Look(func(s *State) {
			if len(s.News) != tt.news {
				t.Errorf("after run %s people hear %+v", tt.id, s.News)
			}
		})
	}
}
