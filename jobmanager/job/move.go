package job

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// When a node is lost, or the job's process on it, its subtasks restart as regions do, if none of them hangs together
// with one of another node. Those of a lost node go to others. It may still run them for a while, fenced by their
// new number as a former attempt is; and it may tell the next job manager that it does, so the log has its name.

// A move says where subtasks are to run whose process is gone.
type move struct {
	placed []Placement // of the whole attempt
	takers []string    // nodes that do not have all of theirs
	left   string      // the node that is lost; "": none
}

// gone ends the attempt for the failure of a node, or restarts what ran there.
func (d *Driver) gone(node string, msg control.Failed) {
	var mv *move
	if i := slices.IndexFunc(d.placed, func(p Placement) bool { return p.Node == node }); i >= 0 && !msg.Unfit {
		if mv = d.moveOf(i); mv != nil {
			msg.Region = d.placed[i].Subtasks
		}
	}
	d.failedAnd(msg, mv)
}

// moveOf returns how the subtasks of d.placed[i] can restart without the rest; nil if they cannot, or there is no rest.
func (d *Driver) moveOf(i int) *move {
	lost, rest := d.placed[i], slices.Delete(slices.Clone(d.placed), i, i+1)
	there := func(p Placement) bool {
		return slices.ContainsFunc(d.opts.Nodes, func(n Node) bool { return n.Name == p.Node })
	}
	its := func(s dataflow.SubtaskID) bool { return slices.Contains(lost.Subtasks, s) }
	regions := slices.DeleteFunc(slices.Clone(d.regions), func(r []dataflow.SubtaskID) bool { return !slices.ContainsFunc(r, its) })
	if len(slices.Concat(regions...)) != len(lost.Subtasks) || !slices.ContainsFunc(rest, there) {
		return nil
	}
	if there(lost) {
		return &move{placed: d.placed, takers: []string{lost.Node}}
	}
	mv := &move{placed: rest, left: lost.Node}
	nodes := calmFirst(slices.DeleteFunc(amicable(d.opts.Nodes, d.apart), func(n Node) bool { return n.Drained || n.Foreign }))
	for _, r := range regions {
		if !mv.give(r, &d.job.Plan, nodes) {
			return nil
		}
	}
	return mv
}

// give puts a region on the node that has its slots already, or else the fewest. It reports whether one has room.
func (mv *move) give(region []dataflow.SubtaskID, plan *dataflow.Plan, nodes []Node) bool {
	slotOf, _ := slotsOf(plan)
	slots := func(subtasks []dataflow.SubtaskID) int {
		taken := map[int]bool{}
		for _, s := range subtasks {
			taken[slotOf(s)] = true
		}
		return len(taken)
	}
	var best Placement
	at, least := -1, -1
	for _, n := range nodes {
		var has []dataflow.SubtaskID
		i := slices.IndexFunc(mv.placed, func(p Placement) bool { return p.Node == n.Name })
		if i >= 0 {
			has = mv.placed[i].Subtasks
		}
		all := slices.Concat(has, region)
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
	msg.Subtasks = d.placed[slices.IndexFunc(d.placed, func(p Placement) bool { return p.Node == h.Node })].Subtasks
	return msg
}
