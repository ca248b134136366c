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

// This file assigns the subtasks of a plan to task managers, as Flink's slot sharing does. The functions are pure.
//
// A slot holds one subtask of each operator of a slot group, so a group needs as many slots as its highest
// parallelism, and subtasks with the same index share a node. Placement has three steps:
//
//   1. Order the nodes: those that ran the job come first, and busy ones come after others.
//   2. Hand out the slots round-robin, so that the job and each slot group are spread evenly.
//   3. Permute the result, so that most key groups stay on the node that has their files (locality.go).
//
// Invariant: no node gets more slots than it offers, and a drained node gets none.

// A Node is a task manager process. A process that was restarted is a different Node.
type Node struct {
	Name    string
	First   string // the first name of its process, if it has rejoined under another name since
	Slots   int
	Drained bool   // it gets no new subtasks, because an operator has drained it or because it is sick
	Sick    string // why it cannot write to its disks, according to gossip; a sick node cannot hand a job over
	Busy    bool   // according to gossip; it comes after the others in the round-robin
	Version string
	Foreign bool    // it runs a different build of Weir than the job manager
	Address string  // where other task managers reach it
	Load    float64 // runnable threads per processor of its machine, according to gossip

	OnlySick bool // it is Drained only because it is sick, and not by an operator
}

// Process identifies the process of a node. It stays the same when the node rejoins under another name.
func (n Node) Process() string { return cmp.Or(n.First, n.Name) }

func takesSubtasks(n Node) bool { return !n.Drained && n.Slots > 0 }

func isMember(nodes []Node, name string) bool {
	return slices.ContainsFunc(nodes, func(n Node) bool { return n.Name == name })
}

// A Placement says which subtasks of a plan run on which node.
type Placement struct {
	Node     string
	Subtasks []dataflow.SubtaskID
}

func indexOfNode(placed []Placement, node string) int {
	return slices.IndexFunc(placed, func(p Placement) bool { return p.Node == node })
}

func runsOn(placed []Placement, node string) bool { return indexOfNode(placed, node) >= 0 }

// Place divides the subtasks of a plan of j evenly over nodes, or says how many slots are
// missing. A slot takes one subtask of each operator of a slot group.
func Place(j *fsm.Job, p *dataflow.Plan, nodes []Node) ([]Placement, error) {
	return Layout{}.Place(j, p, nodes)
}

// Place is like the function Place, but keeps as many key groups as possible on the nodes that have them in l.
func (l Layout) Place(j *fsm.Job, p *dataflow.Plan, nodes []Node) (out []Placement, err error) {
	all := nodes
	nodes = slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return !takesSubtasks(n) })
	slotOf, groups := slotsOf(p)
	if len(nodes) > 0 { // each job starts at another node, or all small jobs would share the first one
		at := jobIndex(j.ID) % len(nodes)
		nodes = l.sortUsedFirst(sortBusyLast(slices.Concat(nodes[at:], nodes[:at])))
	}
	slots, err := spreadSlots(nodes, groups)
	if err != nil {
		return nil, fmt.Errorf("%w%s", err, describeDrained(all))
	}
	slots = l.keepKeyGroups(p, slots, groups, slotOf)
	for _, s := range p.Subtasks() {
		node := slots[slotOf(s)]
		i := indexOfNode(out, node)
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

// slotGroups has the name of the slot group for each slot. The slots of a group are adjacent.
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

// groupBySlot divides subtasks by the slot that they use, and omits empty slots.
func groupBySlot(subtasks []dataflow.SubtaskID, plan *dataflow.Plan) [][]dataflow.SubtaskID {
	slotOf, groups := slotsOf(plan)
	slots := make([][]dataflow.SubtaskID, len(groups))
	for _, s := range subtasks {
		slots[slotOf(s)] = append(slots[slotOf(s)], s)
	}
	return slices.DeleteFunc(slots, func(slot []dataflow.SubtaskID) bool { return len(slot) == 0 })
}

// describeDrained returns the part of an error message that names the drained nodes which have slots.
func describeDrained(nodes []Node) (text string) {
	for _, n := range nodes {
		if n.OnlySick {
			text += fmt.Sprintf("; %s is sick: %s", n.Name, n.Sick)
		} else if n.Drained && n.Slots > 0 {
			text += fmt.Sprintf("; %s is drained: weir nodes drain %s --undo gives back its %d", n.Name, n.Name, n.Slots)
		}
	}
	return text
}

// jobIndex returns the sequence number in a job's ID, counted from 0.
func jobIndex(id dataflow.JobID) int {
	n, err := strconv.Atoi(string(id[strings.LastIndexByte(string(id), '-')+1:]))
	if err != nil {
		return 0 // the job has no ID yet
	}
	return max(n-1, 0)
}

// spreadSlots returns a node for each slot. The numbers of slots on nodes that have room differ by at most one. Within
// a slot group, the slots of a node are adjacent.
func spreadSlots(nodes []Node, groups slotGroups) (slots []string, err error) {
	need, all := len(groups), 0
	for _, n := range nodes {
		all += n.Slots
	}
	if need > all {
		return nil, fmt.Errorf("the job needs %d slots, the cluster has %d: lower the parallelism or add task managers",
			need, all)
	}
	var chosen []int // indexes of nodes, round-robin; each group continues where the previous one ended
	for round := 0; len(chosen) < need; round++ {
		for i, n := range nodes {
			if round < n.Slots && len(chosen) < need {
				chosen = append(chosen, i)
			}
		}
	}
	for from := 0; from < need; {
		to := groups.end(from)
		slices.Sort(chosen[from:to])
		from = to
	}
	for _, i := range chosen {
		slots = append(slots, nodes[i].Name)
	}
	return slots, nil
}

// end returns the first slot after the group that a slot belongs to.
func (g slotGroups) end(slot int) int {
	for group := g[slot]; slot < len(g) && g[slot] == group; {
		slot++
	}
	return slot
}

// imbalance counts the pairs of slots that share both a group and a node. It is lowest for an even spread.
func (g slotGroups) imbalance(slots []string) (pairs int) {
	has := map[[2]string]int{}
	for i, node := range slots {
		pairs += has[[2]string{g[i], node}]
		has[[2]string{g[i], node}]++
	}
	return pairs
}

// sortBusyLast returns the nodes with the busy ones at the end, and otherwise in order. It overwrites its argument.
func sortBusyLast(nodes []Node) []Node {
	others := slices.DeleteFunc(slices.Clone(nodes), func(n Node) bool { return n.Busy })
	return append(others, slices.DeleteFunc(nodes, func(n Node) bool { return !n.Busy })...)
}
