package job

import (
	"cmp"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// A Layout is a plan as it runs.
type Layout struct {
	Plan   *dataflow.Plan
	Placed []Placement
}

// heirs pairs keyed subtasks of next with those of l on their node, the most key groups in common first.
// It returns how many of its groups stay so, of all.
func (l Layout) heirs(next Layout) (heirs []control.Heir, stay, all int) {
	common := func(h control.Heir) int { return l.Plan.Groups(h.Of).Intersect(next.Plan.Groups(h.Subtask)).Len() }
	for _, on := range next.Placed {
		var pairs []control.Heir
		i := slices.IndexFunc(l.Placed, func(p Placement) bool { return p.Node == on.Node })
		for _, s := range on.Subtasks {
			if len(next.Plan.Graph.Operator(s.Chain).States) == 0 {
				continue
			}
			all += next.Plan.Groups(s).Len()
			if i < 0 {
				continue
			}
			for _, was := range l.Placed[i].Subtasks {
				h := (control.Heir{Subtask: s, Of: was})
				if was.Chain == s.Chain && common(h) > 0 {
					pairs = append(pairs, h)
				}
			}
		}
		slices.SortStableFunc(pairs, func(a, b control.Heir) int { return cmp.Compare(common(b), common(a)) })
		for _, h := range pairs {
			if !slices.ContainsFunc(heirs, func(o control.Heir) bool { return o.Subtask == h.Subtask || o.Of == h.Of }) {
				heirs, stay = append(heirs, h), stay+common(h)
			}
		}
	}
	return heirs, stay, all
}

// first returns nodes with those in front that run something of it. That they are busy may be its own doing.
func (l Layout) first(nodes []Node) []Node {
	other := func(n Node) bool { return !runsOn(l.Placed, n.Name) }
	return append(slices.DeleteFunc(slices.Clone(nodes), other), slices.DeleteFunc(nodes, func(n Node) bool { return !other(n) })...)
}

// stay deals the nodes of slots out again, so that most key groups of p are where they were. Each
// node keeps its number of slots, and slot groups are spread as well as they were.
func (l Layout) stay(p *dataflow.Plan, slots []string, groups slotGroups, slotOf func(dataflow.SubtaskID) int) []string {
	var all []choice
	for _, on := range l.Placed {
		stays := make([]int, len(slots))
		for _, was := range on.Subtasks {
			had, c := l.Plan.Groups(was), p.Chain(was.Chain)
			if had.Len() <= 0 || c == nil {
				continue
			}
			for i := dataflow.OwnerOf(had.From, p.KeyGroups, c.Parallelism); i <= dataflow.OwnerOf(had.To-1, p.KeyGroups, c.Parallelism); i++ {
				s := dataflow.SubtaskID{Chain: c.ID, Index: i}
				stays[slotOf(s)] += p.Groups(s).Intersect(had).Len()
			}
		}
		for slot, n := range stays {
			if n > 0 {
				all = append(all, choice{slot, on.Node, n})
			}
		}
	}
	slices.SortStableFunc(all, func(a, b choice) int { return cmp.Compare(b.groups, a.groups) })
	out := deal(slots, 0, all)
	if groups.crowding(out) > groups.crowding(slots) {
		out = nil
		for from := 0; from < len(slots); from = len(out) {
			out = append(out, deal(slots[from:groups.end(from)], from, all)...)
		}
	}
	return out
}

// A choice is a node for a slot.
type choice struct {
	slot   int
	node   string
	groups int // key groups that stay by it
}

// deal gives the slots from the first on their nodes in another order, by the earliest choices that can be had.
func deal(slots []string, first int, all []choice) []string {
	out, dealt, left := make([]string, len(slots)), make([]bool, len(slots)), slices.Clone(slots)
	for _, c := range all {
		i, slot := slices.Index(left, c.node), c.slot-first
		if i >= 0 && slot >= 0 && slot < len(slots) && !dealt[slot] {
			out[slot], dealt[slot], left = c.node, true, slices.Delete(left, i, i+1)
		}
	}
	for slot := range out {
		if !dealt[slot] {
			out[slot], left = left[0], left[1:]
		}
	}
	return out
}
