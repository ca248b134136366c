package job_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
	"github.com/weirstream/weir/jobmanager/job"
)

// A slot holds one subtask of each operator: slot groups add up, chains of one group
// share, and so the subtasks of one index meet on one node.
func TestPlace(t *testing.T) {
	chains := func(text ...string) (out []dataflow.Chain) { // id:parallelism:group
		for _, c := range text {
			f := strings.Split(c, ":")
			out = append(out, dataflow.Chain{ID: dataflow.OperatorID(f[0]), Parallelism: int(f[1][0] - '0'), SlotGroup: f[2]})
		}
		return out
	}
	for _, tt := range []struct {
		name   string
		chains []dataflow.Chain
		slots  []int
		want   string
	}{
		{"nothing", nil, []int{1}, "[]"},
		{"the widest counts", chains("a:2:", "b:3:"), []int{2, 2}, "[{n0 [a/0 a/1 b/0 b/1]} {n1 [b/2]}]"},
		{"one slot too few", chains("a:2:", "b:5:", "c:1:"), []int{2, 2}, "needs 5 slots, the cluster has 4"},
		{"groups add up", chains("a:1:", "b:1:x", "c:2:x"), []int{1, 1, 1}, "[{n0 [a/0]} {n1 [b/0 c/0]} {n2 [c/1]}]"},
		{"each group is spread", chains("a:3:", "b:3:x"), []int{3, 3, 3}, "[{n0 [a/0 b/0]} {n1 [a/1 b/1]} {n2 [a/2 b/2]}]"},
		{"and all of them together", chains("a:2:", "b:2:x"), []int{3, 3, 3}, "[{n0 [a/0 b/0]} {n1 [a/1]} {n2 [b/1]}]"},
		{"groups that do not fit together", chains("a:2:", "b:3:x", "c:4:x"), []int{5}, "needs 6 slots"},
	} {
		var nodes []job.Node
		for i, n := range tt.slots {
			nodes = append(nodes, job.Node{Name: fmt.Sprintf("n%d", i), Slots: n})
		}
		got, err := job.Place(&fsm.Job{}, &dataflow.Plan{Chains: tt.chains}, nodes)
		if text := fmt.Sprint(got, err); !strings.Contains(text, tt.want) {
			t.Errorf("%s: %s, want %s", tt.name, text, tt.want)
		}
	}
}

// Jobs share the nodes evenly: within one, where there is room, and each begins with the
// next node. A drained node gets nothing, and a job that must run in one process needs one node.
func TestPlaceSpreads(t *testing.T) {
	for _, tt := range []struct {
		name        string
		job         fsm.Job
		parallelism int
		nodes       []job.Node
		want        string
	}{
		{"evenly", fsm.Job{}, 4, []job.Node{{Name: "a", Slots: 4}, {Name: "b", Slots: 4}, {Name: "c", Slots: 4}}, "a2 b1 c1"},
		{"where there is room", fsm.Job{}, 5, []job.Node{{Name: "a", Slots: 1}, {Name: "b", Slots: 4}, {Name: "c", Slots: 2}}, "a1 b2 c2"},
		{"the second job", fsm.Job{ID: "job-000002"}, 1, []job.Node{{Name: "a", Slots: 4}, {Name: "b", Slots: 4}}, "b1"},
		{"one is drained", fsm.Job{}, 2, []job.Node{{Name: "a", Slots: 4, Drained: true}, {Name: "b", Slots: 4}}, "b2"},
		{"all are", fsm.Job{}, 1, []job.Node{{Name: "a", Slots: 4, Drained: true}}, "needs 1 slots, the cluster has 0: lower the parallelism or add task managers; a is drained: weir nodes drain a --undo gives back its 4"},
	} {
		got, err := job.Place(&tt.job, &dataflow.Plan{Chains: []dataflow.Chain{{ID: "x", Parallelism: tt.parallelism}}}, tt.nodes)
		text := fmt.Sprint(err)
		if err == nil {
			text = ""
			for _, p := range got {
				text += fmt.Sprintf("%s%d ", p.Node, len(p.Subtasks))
			}
		}
		if !strings.Contains(text, tt.want) {
			t.Errorf("%s: %q, want %q", tt.name, text, tt.want)
		}
	}
}
