package job_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// Key groups stay on their nodes where they can, and the subtasks are still spread evenly. A letter
// is the node of one keyed subtask.
func TestKeyGroupsStay(t *testing.T) {
	for _, tt := range []struct {
		name, before, nodes string
		parallelism         int
		want                string
	}{
		{"the same again, whoever comes first", "cb", "abc", 2, "cb"},
		{"one takes the place of a node that is gone", "abc", "bcd", 3, "dbc"},
		{"halves are cut in two", "ba", "ab", 4, "bbaa"},
		{"a new node gets what is left", "ab", "abc", 4, "aabc"},
		{"fewer", "cabb", "abc", 3, "cab"},
		{"nodes that are not needed any more", "aabc", "abc", 2, "ab"},
	} {
		before, _ := dataflow.MakePlan(graph(), len(tt.before), 120)
		plan, _ := dataflow.MakePlan(graph(), tt.parallelism, 120)
		was := job.Layout{Plan: &before}
		for i, node := range tt.before {
			was.Placed = append(was.Placed, job.Placement{Node: string(node), Subtasks: []dataflow.SubtaskID{{Chain: "count", Index: i}}})
		}
		var nodes []job.Node
		for _, name := range tt.nodes {
			nodes = append(nodes, job.Node{Name: string(name), Slots: 2})
		}
		placed, err := was.Place(&fsm.Job{}, &plan, nodes)
		got := make([]string, tt.parallelism)
		for _, p := range placed {
			for _, s := range p.Subtasks {
				got[s.Index] = p.Node
			}
		}
		if err != nil || strings.Join(got, "") != tt.want {
			t.Errorf("%s: %s, %v, want %s", tt.name, got, err, tt.want)
		}
	}
}

// Keeping key groups on their nodes does not concentrate a slot group on one node.
func TestSlotGroupsStaySpread(t *testing.T) {
	g := graph()
	g.Operator("count").SlotGroup = "heavy"
	plan, err := dataflow.MakePlan(g, 2, 120)
	if err != nil {
		t.Fatal(err)
	}
	was := job.Layout{Plan: &plan, Placed: []job.Placement{{Node: "b", Subtasks: []dataflow.SubtaskID{{Chain: "count", Index: 0}, {Chain: "count", Index: 1}}}}}
	placed, err := was.Place(&fsm.Job{}, &plan, []job.Node{{Name: "a", Slots: 4}, {Name: "b", Slots: 4}})
	got := make([]string, 2)
	for _, p := range placed {
		for _, s := range p.Subtasks {
			if s.Chain == "count" {
				got[s.Index] = p.Node
			}
		}
	}
	if strings.Join(got, "") != "ba" || err != nil {
		t.Errorf("the keyed subtasks are on %q, want one that stays on b and one on a: %v", got, err)
	}
}
