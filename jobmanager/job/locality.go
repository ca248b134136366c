package job

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file keeps keyed state local when a job is placed again, like Flink's local recovery. A key group that stays
// on its node needs no download. Two greedy matchings, largest overlap of key groups first, achieve that:
// keepKeyGroups chooses a node for each slot, and pairSuccessors chooses the old subtask whose in-memory state a new
// one takes over in a handover.
//
// For example, if nodes b and a ran subtasks 0 and 1, a rescale to 4 puts the new subtasks on b, b, a, a.
//
// Invariant: locality never costs balance. Each node keeps the number of slots that place.go gave it, and the slot
// groups are spread no worse.

// A Layout is a plan together with the nodes that run its subtasks.
type Layout struct {
	Plan   *dataflow.Plan
	Placed []Placement
}

// pairSuccessors pairs each keyed subtask of next with at most one subtask of l on the same node, and the reverse. It
// also returns how many key groups the pairs have in common, and how many the keyed subtasks of next have in total.
func (l Layout) pairSuccessors(next Layout) (successors []control.Heir, kept, total int) {
	common := func(h control.Heir) int { return l.Plan.Groups(h.Of).Intersect(next.Plan.Groups(h.Subtask)).Len() }
	for _, on := range next.Placed {
		var pairs []control.Heir
		i := indexOfNode(l.Placed, on.Node)
		for _, s := range on.Subtasks {
			if len(next.Plan.Graph.Operator(s.Chain).States) == 0 {
				continue
			}
			total += next.Plan.Groups(s).Len()
			if i < 0 {
				continue
			}
			for _, was := range l.Placed[i].Subtasks {
				h := control.Heir{Subtask: s, Of: was}
				if was.Chain == s.Chain && common(h) > 0 {
					pairs = append(pairs, h)
				}
			}
		}
		slices.SortStableFunc(pairs, func(a, b control.Heir) int { return cmp.Compare(common(b), common(a)) })
		for _, h := range pairs {
			conflicts := func(o control.Heir) bool { return o.Subtask == h.Subtask || o.Of == h.Of }
			if !slices.ContainsFunc(successors, conflicts) {
				successors, kept = append(successors, h), kept+common(h)
			}
		}
	}
	return successors, kept, total
}

// sortUsedFirst moves the nodes that l uses to the front, even busy ones, because this very job may be their load.
// Those with more slots come first, so that a restart does not undo a Move. It overwrites its argument.
func (l Layout) sortUsedFirst(nodes []Node) []Node {
	slots := map[string]int{}
	for _, p := range l.Placed {
		slots[p.Node] = len(groupBySlot(p.Subtasks, l.Plan))
	}
	slices.SortStableFunc(nodes, func(a, b Node) int { return cmp.Compare(slots[b.Name], slots[a.Name]) })
	return nodes
}

// keepKeyGroups permutes the nodes of slots, so that most key groups of p stay where l has them.
func (l Layout) keepKeyGroups(
	p *dataflow.Plan, slots []string, groups slotGroups, slotOf func(dataflow.SubtaskID) int,
) []string {
	var preferences []slotPreference
	for _, on := range l.Placed {
		kept := make([]int, len(slots))
		for _, was := range on.Subtasks {
			had, c := l.Plan.Groups(was), p.Chain(was.Chain)
			if had.Len() <= 0 || c == nil {
				continue
			}
			last := dataflow.OwnerOf(had.To-1, p.KeyGroups, c.Parallelism)
			for i := dataflow.OwnerOf(had.From, p.KeyGroups, c.Parallelism); i <= last; i++ {
				s := dataflow.SubtaskID{Chain: c.ID, Index: i}
				kept[slotOf(s)] += p.Groups(s).Intersect(had).Len()
			}
		}
		for slot, n := range kept {
			if n > 0 {
				preferences = append(preferences, slotPreference{slot, on.Node, n})
			}
		}
	}
	slices.SortStableFunc(preferences, func(a, b slotPreference) int { return cmp.Compare(b.groups, a.groups) })
	out := reassignSlots(slots, 0, preferences)
	if groups.imbalance(out) > groups.imbalance(slots) {
		// Permuting all slots has concentrated a slot group, so permute only within each group.
		out = nil
		for from := 0; from < len(slots); from = len(out) {
			out = append(out, reassignSlots(slots[from:groups.end(from)], from, preferences)...)
		}
	}
	return out
}

// A slotPreference says that a node already has some of the key groups of a slot.
type slotPreference struct {
	slot   int
	node   string
	groups int // how many
}

// reassignSlots permutes the nodes of slots, whose first element is slot number first. It grants the preferences in
// order where it can, and fills the remaining slots with the remaining nodes.
func reassignSlots(slots []string, first int, preferences []slotPreference) []string {
	out, assigned, unused := make([]string, len(slots)), make([]bool, len(slots)), slices.Clone(slots)
	for _, c := range preferences {
		i, slot := slices.Index(unused, c.node), c.slot-first
		if i >= 0 && slot >= 0 && slot < len(slots) && !assigned[slot] {
			out[slot], assigned[slot], unused = c.node, true, slices.Delete(unused, i, i+1)
		}
	}
	for slot := range out {
		if !assigned[slot] {
			out[slot], unused = unused[0], unused[1:]
		}
	}
	return out
}
