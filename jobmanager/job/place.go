package job

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager/fsm"
)

// A Node is a process that runs subtasks. A process that starts again is another one.
type Node struct {
	Name    string
	First   string // name that its process had first, if it got others since
	Slots   int
	Drained bool // it is to be left: it takes no more
	Busy    bool // others are better, if there are enough; hearsay
	Version string
	Foreign bool    // it runs another weir than the job manager
	Address string  // where other task managers reach it
	Load    float64 // threads that run or wait for each processor of its machine; hearsay

	NoRounds      bool // it speaks an older protocol than control.Rounds
	NoSortedJoins bool // or than control.SortedJoins
}

// Process names the process of a node, which may lose its place and get another name.
func (n Node) Process() string { return cmp.Or(n.First, n.Name) }

// A Placement says which subtasks of a plan run on which node.
type Placement struct {
	Node     string
	Subtasks []dataflow.SubtaskID
}

// Place divides the subtasks of a plan of j evenly over nodes, or says how many slots are
// missing. A slot takes one subtask of each operator of a slot group.
func Place(j *fsm.Job, p *dataflow.Plan, nodes []Node) ([]Placement, error) {
	return Layout{}.Place(j, p, nodes)
}

// Place is as the function, and leaves as many key groups as it can on the nodes that have them in l.
func (l Layout) Place(j *fsm.Job, p *dataflow.Plan, nodes []Node) (out []Placement, err error) {
	all := nodes
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Drained || n.Slots < 1 })
	slotOf, groups := slotsOf(p)
	if len(nodes) > 0 { // jobs begin with different nodes: small ones would all meet on the first
		at := turn(j.ID) % len(nodes)
		nodes = l.first(calmFirst(slices.Concat(nodes[at:], nodes[:at])))
	}
	slots, err := spread(nodes, groups, j.Together)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, undrain(all))
	}
	slots = l.stay(p, slots, groups, slotOf)
	for _, s := range p.Subtasks() {
		node := slots[slotOf(s)]
		i := slices.IndexFunc(out, func(o Placement) bool { return o.Node == node })
		if i < 0 {
			i, out = len(out), append(out, Placement{Node: node})
		}
		out[i].Subtasks = append(out[i].Subtasks, s)
	}
	return out, nil
}

// Slots returns how many slots a plan needs.
func Slots(p *dataflow.Plan) int {
	_, groups := slotsOf(p)
	return len(groups)
}

// slotGroups has the name of its group for each slot; those of a group are neighbours.
type slotGroups []string

// slotsOf numbers the slots that a plan needs.
func slotsOf(p *dataflow.Plan) (slotOf func(dataflow.SubtaskID) int, groups slotGroups) {
	widest, groupOf := map[string]int{}, map[dataflow.OperatorID]string{}
	for _, c := range p.Chains {
		groupOf[c.ID] = c.SlotGroup
		widest[c.SlotGroup] = max(widest[c.SlotGroup], c.Parallelism)
	}
	first := map[string]int{} // slot of each group
	for _, group := range slices.Sorted(maps.Keys(widest)) {
		first[group] = len(groups)
		groups = append(groups, slices.Repeat([]string{group}, widest[group])...)
	}
	return func(s dataflow.SubtaskID) int { return first[groupOf[s.Chain]] + s.Index }, groups
}

// undrain says which nodes would have room, but are drained.
func undrain(nodes []Node) (text string) {
	for _, n := range nodes {
		if n.Drained && n.Slots > 0 {
			text += fmt.Sprintf("; %s is drained: weir nodes drain %s --undo gives back its %d", n.Name, n.Name, n.Slots)
		}
	}
	return text
}

// turn returns the number of a job, from 0.
func turn(id dataflow.JobID) int {
	n, err := strconv.Atoi(string(id[strings.LastIndexByte(string(id), '-')+1:]))
	if err != nil {
		return 0 // it has none yet
	}
	return max(n-1, 0)
}

// spread returns the nodes of slots, neighbours together. No node has two more than another that
// has room, of all and of each group.
func spread(nodes []Node, groups slotGroups, together bool) (slots []string, err error) {
	need, all, most := len(groups), 0, 0
	for _, n := range nodes {
		all, most = all+n.Slots, max(most, n.Slots)
	}
	if need > all {
		return nil, fmt.Errorf("the job needs %d slots, the cluster has %d: lower the parallelism or add task managers", need, all)
	}
	if together {
		for _, n := range nodes {
			if n.Slots >= need {
				return slices.Repeat([]string{n.Name}, need), nil
			}
		}
		return nil, fmt.Errorf("the job was built with an older weir, whose process needs %d slots of one task manager, the largest has %d: build it again with this one, lower the parallelism, or start a task manager with more --slots", need, most)
	}
	var dealt []int // in turn, and each group begins where the one before ended
	for round := 0; len(dealt) < need; round++ {
		for i, n := range nodes {
			if round < n.Slots && len(dealt) < need {
				dealt = append(dealt, i)
			}
		}
	}
	for from := 0; from < need; {
		to := groups.end(from)
		slices.Sort(dealt[from:to])
		from = to
	}
	for _, i := range dealt {
		slots = append(slots, nodes[i].Name)
	}
	return slots, nil
}

// end returns the first slot behind the group of a slot.
func (g slotGroups) end(slot int) int {
	for group := g[slot]; slot < len(g) && g[slot] == group; {
		slot++
	}
	return slot
}

// crowding is least where each group is spread evenly over the nodes of slots.
func (g slotGroups) crowding(slots []string) (pairs int) {
	has := map[[2]string]int{}
	for i, node := range slots {
		pairs += has[[2]string{g[i], node}]
		has[[2]string{g[i], node}]++
	}
	return pairs
}
