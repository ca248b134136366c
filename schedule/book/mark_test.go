package book

import (
	"bytes"
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/schedule"
)

// change applies a Clear or a Mark of d/r and returns its tasks. A preview must name the same ones and change nothing.
func change(t *testing.T, b *Book, c Command) string {
	t.Helper()
	before, _ := b.Snapshot()
	previewed, err := b.Preview("d/r", c)
	if after, _ := b.Snapshot(); err != nil || !bytes.Equal(before, after) {
		t.Fatalf("the preview has changed the state, or failed: %v", err)
	}
	tasks := do(t, b, 9, c)
	if fmt.Sprint(previewed) != fmt.Sprint(tasks) {
		t.Errorf("the preview has %v, and the command %v", previewed, tasks)
	}
	return strings.Join(tasks.([]string), " ")
}

func mark(phase Phase, tasks ...string) Command {
	return Command{Mark: &Mark{Run: "d/r", Phase: phase, Tasks: tasks, By: "anna"}}
}

// begun returns a book with the run d/r of some tasks.
func begun(t *testing.T, tasks ...schedule.Task) *Book {
	b := upgraded(t)
	submit(t, b, schedule.DAG{Name: "d", Tasks: tasks})
	do(t, b, 2, Command{Begin: &Begin{DAG: "d", ID: "r", Kind: Manual}})
	return b
}

func TestMark(t *testing.T) {
	for _, tt := range []struct {
		name, before  string // s, f or r (it runs) of the first tasks
		mark          Command
		changed, want string
	}{
		{"success resumes what is downstream", "f", mark(Succeeded, "a"), "a b c", "a=success b=ready c=waiting running"},
		{"success of the last failure ends the run", "ssf", mark(Succeeded, "c"), "c", "a=success b=success c=success success"},
		{"success clears a failed task downstream", "sf", mark(Succeeded, "a"), "b c", "a=success b=ready c=waiting running"},
		{"success stops a running task", "r", mark(Succeeded, "a"), "a b", "a=success b=ready c=waiting running"},
		{"success behind a failure", "f", mark(Succeeded, "b"), "b c", "a=failed b=success c=ready running"},
		{"failed is not retried", "r", mark(Failed, "a"), "a b c", "a=failed b=upstream_failed c=upstream_failed failed"},
		{"failed leaves ended tasks", "sss", mark(Failed, "b"), "b", "a=success b=failed c=success failed"},
		{"the same state changes nothing", "f", mark(Failed, "a"), "", "a=failed b=upstream_failed c=upstream_failed failed"},
		{"the run succeeds", "sf", mark(Succeeded), "b c", "a=success b=success c=success success"},
		{"the run fails", "sr", mark(Failed), "b c", "a=success b=failed c=skipped failed"},
		{"an ended run fails", "sss", mark(Failed), "", "a=success b=success c=success failed"},
	} {
		t.Run(tt.name, func(t *testing.T) {
			a := shell("a")
			a.Retries = 2
			b := begun(t, a, shell("b", "a"), shell("c", "b"))
			var running []Stopping
			for i, how := range tt.before {
				of := b.s.Runs["d/r"].Of(string(rune('a' + i)))
				if of.Try = 1; how != 'r' {
					end(t, b, "d/r", of.Task, End{Phase: map[rune]Phase{'s': Succeeded, 'f': Failed}[how]})
					continue
				}
				do(t, b, 3, Command{Start: &Start{Of: of, Node: "n"}})
				running = append(running, Stopping{Of: of, Node: "n"})
			}
			if got := change(t, b, tt.mark); got != tt.changed {
				t.Errorf("%q have changed, want %q", got, tt.changed)
			}
			for _, x := range running {
				apply(t, b, 10, Command{End: &End{Of: x.Of, Phase: Failed, Due: 11}})
			}
			if got := phases(b, "d/r"); got != tt.want || fmt.Sprint(b.s.Stopping) != fmt.Sprint(running) {
				t.Errorf("%s, and %v are to be stopped; want %s and %v", got, b.s.Stopping, tt.want, running)
			}
		})
	}
}

func TestMarkMappedTask(t *testing.T) {
	each := shell("each")
	each.Map = json.RawMessage(`[1,2,3]`)
	b := begun(t, each, shell("next", "each"))
	first, second := Of{Run: "d/r", Task: "each", Item: 1, Try: 1}, Of{Run: "d/r", Task: "each", Item: 2, Try: 1}
	do(t, b, 3, Command{Start: &Start{Of: first, Node: "n"}})
	do(t, b, 3, Command{Start: &Start{Of: second, Node: "n"}})
	do(t, b, 4, Command{End: &End{Of: first, Phase: Succeeded, Result: json.RawMessage(`10`)}})
	change(t, b, mark(Succeeded, "each"))
	if got := string(b.s.Results(b.s.Runs["d/r"], "next")); got != `{"each":[10,null,null]}` || phases(b, "d/r") != "each=success next=ready running" {
		t.Errorf("%s with the results %s", phases(b, "d/r"), got)
	}
	if len(b.s.Stopping) != 1 || b.s.Stopping[0].Item != 2 || b.s.Running(second) {
		t.Errorf("%v are to be stopped", b.s.Stopping)
	}
}

// A task that succeeded repeats its writes when it is cleared, even if it was marked as failed in between.
func TestMarkedTaskGetsNewKey(t *testing.T) {
	b := begun(t, shell("a"), shell("b", "a"))
	end(t, b, "d/r", "a", End{Phase: Succeeded})
	change(t, b, mark(Failed, "a"))
	if got := change(t, b, Command{Clear: &Clear{Run: "d/r", Tasks: []string{"a"}}}); got != "a b" || b.s.Runs["d/r"].Tasks["a"].Redone != 1 {
		t.Errorf("%q run again, a with the key %d", got, b.s.Runs["d/r"].Tasks["a"].Redone)
	}
}

// An archived run keeps its own definition unless tasks are to run.
func TestMarkArchivedRun(t *testing.T) {
	for task, want := range map[string]string{"a": "a=success new=ready running", "b": "a=failed b=success failed"} {
		b := begun(t, shell("a"), shell("b", "a"))
		end(t, b, "d/r", "a", End{Phase: Failed})
		run, c := b.s.Runs["d/r"], mark(Succeeded, task)
		c.Mark.Restore = &Restore{Run: run, Instance: b.s.DAGs["d"].Instance, Definition: b.s.Definitions[run.Definition]}
		do(t, b, 5, Command{Archived: &Archived{Run: "d/r", Order: run.Order}})
		submit(t, b, schedule.DAG{Name: "d", Tasks: []schedule.Task{shell("a"), shell("new", "a")}})
		if change(t, b, c); phases(b, "d/r") != want {
			t.Errorf("after marking %s: %s, want %s", task, phases(b, "d/r"), want)
		}
		if _, refused := apply(t, b, 10, Command{Archived: &Archived{Run: "d/r", Order: run.Order}}).(Refusal); !refused {
			t.Error("the copy from before the mark counts as archived")
		}
	}
}
