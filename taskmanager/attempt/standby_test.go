package attempt

import (
	"fmt"
	"reflect"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

func planOf(t *testing.T, parallelism int) dataflow.Plan {
	p, err := dataflow.MakePlan(dataflow.Graph{
		Operators: []dataflow.Operator{{Name: "in", Kind: dataflow.KindSource}, {Name: "count", Kind: dataflow.KindOp, Keyed: true}},
		Edges:     []dataflow.Edge{{From: "in", To: "count", Exchange: dataflow.Hash}},
	}, parallelism, 12)
	if err != nil {
		t.Fatal(err)
	}
	return p
}

// Each subtask of a standby waits for what it goes on from, and for nothing else: of three that
// follow two, the first has its state on this disk, the second half of it, and the last none.
func TestStandby(t *testing.T) {
	before, plan := planOf(t, 2), planOf(t, 3)
	m := New(control.Deploy{Plan: plan, Subtasks: plan.Subtasks(), Beside: &control.Beside{Attempt: 1, Plan: before}}, "w")
	cut := func(e dataflow.Epoch, chain dataflow.OperatorID, index int, file dataflow.FileRef) Event {
		p := dataflow.Part{Subtask: dataflow.SubtaskID{Chain: chain, Index: index}, Operators: map[dataflow.OperatorID]dataflow.OpState{chain: {}}}
		if p.Groups = before.Groups(p.Subtask); chain == "count" {
			file.Groups = p.Groups
			p.Files = append(p.Files, file)
		}
		return Message{control.Cut{Epoch: e, Part: p}}
	}
	var none dataflow.FileRef
	for _, tt := range []struct {
		name string
		ev   Event
		want string
	}{
		{"nothing is said before it is poised", Repeat{}, ""},
		{"in/0 has to wait", Poised{Eager: plan.Subtasks()[1:]}, "running"},
		{"which is said again", Repeat{}, "running"},
		{"any split may be of any source", cut(7, "in", 0, none), ""},
		{"another epoch", cut(8, "in", 1, none), ""},
		{"all positions", cut(7, "in", 1, none), "in/1 in/2"},
		{"doubled", cut(7, "in", 1, none), ""},
		{"the other one may have come further in time", cut(7, "count", 0, dataflow.FileRef{Local: "here"}), ""},
		{"state that stays", cut(7, "count", 1, none), "count/0"},
		{"an end is not told yet", Ended{Subtask: dataflow.SubtaskID{Chain: "in", Index: 1}}, ""},
		{"state that moves is uploaded", cut(7, "count", 1, dataflow.FileRef{Object: "there"}), "count/1 count/2"},
		{"confirmed", Message{control.Deploy{Confirms: true, Restored: 7}}, "attempt.Confirm"},
		{"twice", Message{control.Deploy{Confirms: true, Restored: 7}}, ""},
		{"it is poised no more", Repeat{}, ""},
	} {
		var got []string
		for _, e := range m.Step(tt.ev) {
			if run, ok := e.(StartStandby); ok {
				got = append(got, run.Subtask.String())
			} else {
				got = append(got, strings.TrimPrefix(strings.TrimSpace(say(e)), "job manager: "))
			}
		}
		if strings.Join(got, " ") != tt.want {
			t.Fatalf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
	for _, s := range plan.Subtasks() {
		m.Step(Ready{s})
	}
	if got := m.Step(Message{control.Start{}}); len(got) != 2 || say(got[1]) != "job manager: in/1 ended\n" {
		t.Errorf("at the start it does %v, want the end told", got)
	}
}

// What ran ahead from one checkpoint does not pass for a restore of another.
func TestStandbyOfAnotherEpoch(t *testing.T) {
	plan := planOf(t, 1)
	m := New(control.Deploy{Plan: plan, Subtasks: plan.Subtasks(), Beside: &control.Beside{Plan: plan}}, "w")
	m.Step(Message{control.Cut{Epoch: 7}})
	if got := fmt.Sprint(m.Step(Message{control.Deploy{Confirms: true, Restored: 6}})); !strings.Contains(got, "from another checkpoint") || !m.Ahead() {
		t.Errorf("it does %s, want a failure", got)
	}
}

// A standby follows later checkpoints, one at a time. Of the last one the attempt before tells only what
// is new since, at once and when that is uploaded; a subtask runs with all of its files.
func TestStandbyCatchesUp(t *testing.T) {
	plan, count := planOf(t, 1), dataflow.SubtaskID{Chain: "count"}
	part := func(epochs int) dataflow.Part {
		p := dataflow.Part{Subtask: count, Groups: plan.Groups(count), Operators: map[dataflow.OperatorID]dataflow.OpState{"count": {}}}
		for e := range epochs {
			p.Files = append(p.Files, dataflow.FileRef{Epoch: dataflow.Epoch(e + 1), Object: "there", Length: 1, Groups: p.Groups})
		}
		return p
	}
	beside := func(e int) control.Deploy {
		return control.Deploy{Plan: plan, Subtasks: []dataflow.SubtaskID{count}, Parts: []dataflow.Part{part(e)}, Beside: &control.Beside{Plan: plan, Epoch: dataflow.Epoch(e)}}
	}
	next, poised := New(beside(1), "w"), Poised{Eager: []dataflow.SubtaskID{count}}
	for i, tt := range []struct {
		ev    Event
		holds dataflow.Epoch // as it says
		files int            // that it follows to
	}{{Message{beside(2)}, 0, 0}, {poised, 1, 0}, {Message{beside(2)}, 0, 2}, {Repeat{}, 0, 0}, {poised, 2, 0}, {Message{beside(2)}, 0, 0}, {Message{beside(1)}, 0, 0}, {Repeat{}, 2, 0}} {
		holds, files := dataflow.Epoch(0), 0
		for _, e := range next.Step(tt.ev) {
			if f, ok := e.(Follow); ok {
				files = len(f.Parts[0].Files)
			} else {
				holds = e.(Send).Message.(control.Running).Holds
			}
		}
		if holds != tt.holds || files != tt.files {
			t.Fatalf("step %d: it holds epoch %d and follows to %d files, want %d and %d", i, holds, files, tt.holds, tt.files)
		}
	}

	old, last := New(control.Deploy{Plan: plan, Subtasks: []dataflow.SubtaskID{count}}, "v"), part(3)
	last.Files[2].Object, last.Files[2].Local = "", "its disk"
	old.Step(Message{control.Trigger{Epoch: 3, Last: true, Since: 2}})
	early := old.Step(Cut{3, last.Clone()})[0].(Send).Message.(control.Cut)
	early.Part.Files[0].Local = "" // it does not travel
	if got := next.Step(Message{early}); len(early.Part.Files) != 1 || len(got) > 0 {
		t.Fatalf("the first word has %d files, and leads to %v", len(early.Part.Files), got)
	}
	uploaded := old.Step(Uploaded{Upload: old.Step(Acked{Epoch: 3, Part: last})[0].(Upload).Upload})
	got := next.Step(Message{uploaded[1].(Send).Message})
	if len(got) != 1 || len(got[0].(StartStandby).Parts[0].Files) != 3 {
		t.Errorf("after the upload it does %+v, want a run with three files", got)
	}
}

// A standby is told only the files that it lacks, and goes on from all of them or not at all.
func TestStandbyKeepsFiles(t *testing.T) {
	plan := planOf(t, 1)
	parts := func(objects ...string) []dataflow.Part {
		p := dataflow.Part{Subtask: dataflow.SubtaskID{Chain: "count"}}
		for _, o := range objects {
			p.Files = append(p.Files, dataflow.FileRef{Object: o})
		}
		return []dataflow.Part{p}
	}
	later := control.Deploy{Parts: parts("a", "b"), Beside: &control.Beside{Epoch: 2}}.Without(parts("a"))
	last := control.Deploy{Parts: parts("a", "b", "c"), Confirms: true}.Without(parts("a", "b"))
	begin := func(held []dataflow.Part) *Machine {
		m := New(control.Deploy{Plan: plan, Parts: held, Beside: &control.Beside{Plan: plan, Epoch: 1}}, "w")
		m.Step(Poised{})
		return m
	}
	m := begin(parts("a"))
	if got := m.Step(Message{later})[0].(Follow).Parts; !reflect.DeepEqual(got, parts("a", "b")) {
		t.Errorf("it follows to %+v", got)
	}
	if got := m.Step(Message{last})[0].(Confirm).Parts; !reflect.DeepEqual(got, parts("a", "b", "c")) {
		t.Errorf("it is confirmed with %+v", got)
	}
	for _, d := range []control.Deploy{later, last} {
		if got := fmt.Sprint(begin(parts("other")).Step(Message{d})); !strings.Contains(got, otherCheckpoint) {
			t.Errorf("with other files it does %s, want a failure", got)
		}
		d.Attempt = 2
		if v, _ := new(Roster).Judge(d); v != Missed {
			t.Errorf("a node without the head start has the verdict %d", v)
		}
	}
}

// Keyed subtasks are opened as soon as the barrier has passed all those before them, and get their stores
// as they come. The job manager hears that they are behind, and when they have caught up.
func TestAwait(t *testing.T) {
	before, plan := planOf(t, 2), planOf(t, 3)
	count := func(i int) dataflow.SubtaskID { return dataflow.SubtaskID{Chain: "count", Index: i} }
	here := []dataflow.SubtaskID{count(0), count(1)}
	m := New(control.Deploy{Plan: plan, Subtasks: here, Beside: &control.Beside{Plan: before, Heirs: []control.Heir{{Subtask: count(0), Of: count(0)}}}}, "w")
	cut := func(i int, speed float64, files ...dataflow.FileRef) Event {
		p := dataflow.Part{Subtask: count(i), Groups: before.Groups(count(i)), Files: files, Operators: map[dataflow.OperatorID]dataflow.OpState{"count": {}}}
		for k := range files {
			files[k].Groups = p.Groups
		}
		return Message{control.Cut{Epoch: 7, Part: p, Passed: speed > 0, Speed: speed}}
	}
	m.Step(Poised{Eager: here})
	for _, tt := range []struct {
		name string
		ev   Event
		want string
	}{
		{"the other one may have come further in time", cut(0, 5), ""},
		{"all have passed", cut(1, 9), "count/0 awaits at 5 with count/0, count/1 awaits at 5 with <nil>"},
		{"doubled, which is no part without files", cut(1, 9), ""},
		{"one is written", cut(0, 0, dataflow.FileRef{Local: "here"}), ""},
		{"the other one too, elsewhere", cut(1, 0, dataflow.FileRef{}), "count/0 runs"},
		{"before it is ready nobody asks", CaughtUp{count(0)}, ""},
		{"confirmed", Message{control.Deploy{Confirms: true, Restored: 7}}, "attempt.Confirm"},
		{"one is ready", Ready{count(0)}, ""},
		{"both are", Ready{count(1)}, "ready, behind: true"},
		{"the last one has caught up", CaughtUp{count(1)}, "caught_up"},
	} {
		var got []string
		for _, e := range m.Step(tt.ev) {
			text := fmt.Sprintf("%T", e)
			switch e := e.(type) {
			case Await:
				text = fmt.Sprintf("%s awaits at %v with %v", e.Subtask, e.Speed, e.Of)
			case StartStandby:
				text = e.Subtask.String() + " runs"
			case Send:
				if text = control.Name(e.Message); text == "ready" {
					text += fmt.Sprint(", behind: ", e.Message.(control.Ready).Behind)
				}
			}
			got = append(got, text)
		}
		if strings.Join(got, ", ") != tt.want {
			t.Fatalf("%s: %q, want %q", tt.name, got, tt.want)
		}
	}
}
