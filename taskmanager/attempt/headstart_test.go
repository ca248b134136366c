package attempt

import (
	"fmt"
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

// Each subtask of a head start waits for what it goes on from, and for nothing else: of three that
// follow two, the first has its state on this disk, the second half of it, and the last none.
func TestHeadStart(t *testing.T) {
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
			if run, ok := e.(RunAhead); ok {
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
func TestHeadStartOfAnotherEpoch(t *testing.T) {
	plan := planOf(t, 1)
	m := New(control.Deploy{Plan: plan, Subtasks: plan.Subtasks(), Beside: &control.Beside{Plan: plan}}, "w")
	m.Step(Message{control.Cut{Epoch: 7}})
	if got := fmt.Sprint(m.Step(Message{control.Deploy{Confirms: true, Restored: 6}})); !strings.Contains(got, "from another checkpoint") || !m.Ahead() {
		t.Errorf("it does %s, want a failure", got)
	}
}
