package job

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// When a node is lost, or the job's process on it, the regions restart that had subtasks there, on all their
// nodes. The subtasks of a lost node go to others. It may still run them for a while, fenced by their
// new number as a former attempt is; and it may tell the next job manager that it does, so the log has its name.

// A move says where subtasks are to run whose process is gone.
type move struct {
	subtasks []dataflow.SubtaskID // all that restart for it
	placed   []Placement          // of the whole attempt
	takers   []string             // nodes that do not have all of theirs
	left     string               // the node that is lost; "": none
}

// gone ends the attempt for the failure of a node, or restarts what ran there.
func (d *Driver) gone(node string, msg control.Failed) {
	var mv *move
	i := slices.IndexFunc(d.placed, func(p Placement) bool { return p.Node == node })
	if i >= 0 && !msg.Unfit {
		mv = d.moveOf(i)
		if mv != nil {
			msg.Region = mv.subtasks
		}
	}
	if mv == nil && d.joins() && slices.Contains(d.mend.parted, node) { // that was the first sign of it
		d.restartAllFor(reasonOf(msg))
		return
	}
	d.failedAnd(msg, mv)
}

// moveOf returns how the regions of d.placed[i] can restart without the rest; nil if they cannot, or there is no rest.
func (d *Driver) moveOf(i int) *move {
	lost, rest := d.placed[i], slices.Delete(slices.Clone(d.placed), i, i+1)
	there := func(p Placement) bool {
		return slices.ContainsFunc(d.opts.Nodes, func(n Node) bool { return n.Name == p.Node })
	}
	its := func(s dataflow.SubtaskID) bool { return slices.Contains(lost.Subtasks, s) }
	regions := slices.DeleteFunc(slices.Clone(d.regions), func(r []dataflow.SubtaskID) bool { return !slices.ContainsFunc(r, its) })
	mv := &move{subtasks: slices.Concat(regions...), placed: rest, left: lost.Node}
	spared := func(s dataflow.SubtaskID) bool { return !slices.Contains(mv.subtasks, s) }
	if len(regions) == 0 || !slices.ContainsFunc(rest, func(p Placement) bool { return there(p) && slices.ContainsFunc(p.Subtasks, spared) }) {
		return nil
	}
	if there(lost) {
		return &move{subtasks: mv.subtasks, placed: d.placed, takers: []string{lost.Node}}
	}
	nodes := sortBusyLast(slices.DeleteFunc(withoutExcluded(d.opts.Nodes, d.apart), func(n Node) bool { return n.Drained || n.Foreign }))
	for _, r := range regions {
		homeless := slices.DeleteFunc(slices.Clone(r), func(s dataflow.SubtaskID) bool { return !its(s) })
		if len(homeless) == len(r) && mv.give(r, &d.job.Plan, nodes) { // its rows need no connection
			continue
		}
		for _, slot := range groupBySlot(homeless, &d.job.Plan) {
			if !mv.give(slot, &d.job.Plan, nodes) {
				return nil
			}
		}
	}
	return mv
}

// groupBySlot divides subtasks by the slot that they take.
func groupBySlot(subtasks []dataflow.SubtaskID, plan *dataflow.Plan) [][]dataflow.SubtaskID {
	slotOf, groups := slotsOf(plan)
	need := len(groups)
	slots := make([][]dataflow.SubtaskID, need)
	for _, s := range subtasks {
		slots[slotOf(s)] = append(slots[slotOf(s)], s)
	}
	return slices.DeleteFunc(slots, func(slot []dataflow.SubtaskID) bool { return len(slot) == 0 })
}

// give puts subtasks on the node that has their slots already, or else the fewest. It reports whether one has room.
func (mv *move) give(subtasks []dataflow.SubtaskID, plan *dataflow.Plan, nodes []Node) bool {
	slots := func(some []dataflow.SubtaskID) int { return len(groupBySlot(some, plan)) }
	var best Placement
	at, least := -1, -1
	for _, n := range nodes {
		var has []dataflow.SubtaskID
		i := slices.IndexFunc(mv.placed, func(p Placement) bool { return p.Node == n.Name })
		if i >= 0 {
			has = mv.placed[i].Subtasks
		}
		all := slices.Concat(has, subtasks)
		cost := slots(all)
		if cost > n.Slots {
			continue
		}
		if cost == slots(has) {
			cost = 0
		}
		if least < 0 || cost < least {
			best, at, least = Placement{n.Name, all}, i, cost
		}
	}
	switch {
	case least < 0:
		return false
	case at < 0:
		mv.placed = append(mv.placed, best)
	default:
		mv.placed[at] = best
	}
	mv.takers = append(mv.takers, best.Node)
	return true
}

// apply makes a move part of a mend.
func (d *Driver) apply(mv *move, m *mend) {
	d.placed, d.ran.Placed, d.lost = mv.placed, mv.placed, ""
	m.takers = append(m.takers, mv.takers...)
	if mv.left != "" {
		d.left = append(slices.Clone(d.left), mv.left)
	}
}

// handTo returns a Halt for a node that has to be given subtasks with it.
func (d *Driver) handTo(h control.Halt) control.Deploy {
	msg := d.deployOf()
	msg.To, msg.Restored, msg.Takes, msg.Regions = h.To, d.restored, &h, d.regions
	msg.SameBuild = d.sameBuild(d.placed)
	msg.Subtasks = d.placed[slices.IndexFunc(d.placed, func(p Placement) bool { return p.Node == h.Node })].Subtasks
	return msg
}
