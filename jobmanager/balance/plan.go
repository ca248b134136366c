package balance

import (
	"cmp"
	"maps"
	"slices"
)

// This file plans moves. It shifts one slot of a job at a time on paper, and then merges the shifts of each job into one
// move. There are two reasons for a shift:
//
//   - Spread: the job has at least two more slots on one node than on another.
//   - Load: a node is more than Tolerance above or below its share of the load. If its slots are too large for a shift
//     to help, and it is far off, one of them is swapped for a smaller one.
//
// Invariants:
//   - No shift makes a job less evenly spread, so a restart keeps the layout that a move has made.
//   - Each step for load lowers the sum of the squares of the nodes' deviations. So planning ends, and no later plan for
//     the same loads moves anything back.

const (
	// Tolerance is how far a node's load may be from its share.
	Tolerance = 0.1
	// SlotLoad is what a slot counts for even if it is idle, in processors. It stands for memory and checkpoints, and
	// keeps the noise in the load of small jobs from deciding anything.
	SlotLoad = 0.05

	// swapTolerance is the Tolerance for swaps, which cost two moves.
	swapTolerance = 0.13
	// margin is how many times its own load a slot must be exceeded by the gap between two nodes. At 1, a slot could
	// go back and forth between two nodes whenever noise changes their order.
	margin = 1.5
	// typicalState is the size of state that makes a move twice as expensive as one without state.
	typicalState = 256 << 20
)

// A Node is a task manager that takes work.
type Node struct {
	Name  string
	Slots int // the most that one job may use, at least 1; its share of the load is in proportion to this
	// Slowdown is how many times as long work takes there as on an idle machine. Values below 1 count as 1.
	Slowdown float64
}

// A Job is a job that runs.
type Job struct {
	Name       string
	Parts      map[string]Part // by node
	StateBytes int64
	Stays      bool     // it only counts as load
	Avoid      []string // nodes that must get none of it
}

// A Part is what a job has on one node.
type Part struct {
	Slots int
	Load  float64 // in processors, with SlotLoad
}

// A Move gives a job another number of slots on some nodes.
type Move struct {
	Job      string
	Parts    map[string]Part // the whole job afterwards, by node
	From, To []string        // the nodes that lose and gain slots
	Bytes    int64           // the state that changes its node
	Spreads  bool            // the job itself is uneven; otherwise the load of the nodes is the reason
}

// Slots returns the slots of the job after the move, by node.
func (m Move) Slots() map[string]int {
	slots := map[string]int{}
	for name, p := range m.Parts {
		slots[name] = p.Slots
	}
	return slots
}

// A NodeLoad is what a node carries, and what it would carry in a perfect balance. Both are in processors.
type NodeLoad struct{ Load, Share float64 }

// Loads returns the load of each node.
func Loads(nodes []Node, jobs []Job) (all []NodeLoad) {
	p := newPlanner(nodes, jobs)
	for _, n := range p.nodes {
		all = append(all, NodeLoad{n.load, p.mean * float64(n.Slots)})
	}
	return all
}

// A planner is the cluster on paper.
type planner struct {
	nodes []*node
	jobs  []*job
	mean  float64 // load for each slot that nodes offer
}

type node struct {
	Node
	load float64
	jobs []*job // that have had a slot here and may move
}

type job struct {
	Job
	before  map[string]Part // nil until it is shifted
	slots   int
	spreads bool
}

// level is the load of a node relative to its size.
func (n *node) level() float64 { return n.load / float64(n.Slots) }

// Plan returns the moves that balance the nodes, most useful first. It does not change its arguments.
func Plan(nodes []Node, jobs []Job) (moves []Move) {
	p := newPlanner(nodes, jobs)
	if len(p.nodes) < 2 {
		return nil
	}
	var shifted []*job
	shift := func(j *job, from, to *node) {
		if j.before == nil {
			j.before, j.Parts = j.Parts, maps.Clone(j.Parts)
			shifted = append(shifted, j)
		}
		j.shift(from, to)
	}
	for _, j := range p.jobs {
		for from, to := p.nextSpread(j); from != nil; from, to = p.nextSpread(j) {
			shift(j, from, to)
			j.spreads = true
		}
	}
	for s := p.nextStep(); s.out != nil; s = p.nextStep() {
		shift(s.out, s.from, s.to)
		if s.back != nil {
			shift(s.back, s.to, s.from)
		}
	}
	for _, j := range shifted {
		m := j.move()
		if len(m.To) > 0 {
			moves = append(moves, m)
		}
	}
	return moves
}

func newPlanner(nodes []Node, jobs []Job) *planner {
	p, byName, size := new(planner), map[string]*node{}, 0
	for _, n := range nodes {
		byName[n.Name] = &node{Node: n}
		p.nodes, size = append(p.nodes, byName[n.Name]), size+n.Slots
	}
	for _, given := range jobs {
		j := &job{Job: given}
		for name, part := range j.Parts {
			j.slots += part.Slots
			j.Stays = j.Stays || byName[name] == nil // it is leaving that node already
		}
		for name, part := range j.Parts {
			n := byName[name]
			if n == nil {
				continue
			}
			n.load += part.Load
			if !j.Stays {
				n.jobs = append(n.jobs, j)
			}
		}
		if !j.Stays {
			p.jobs = append(p.jobs, j)
		}
	}
	for _, n := range p.nodes {
		p.mean += n.load / float64(size)
	}
	return p
}

// fits reports whether a node may get one more slot of j.
func (j *job) fits(n *node) bool {
	return j.Parts[n.Name].Slots < n.Slots && !slices.Contains(j.Avoid, n.Name)
}

// mayShift reports whether a slot of j may go from one node to another for their load.
func (j *job) mayShift(from, to *node) bool {
	return j.Parts[from.Name].Slots > j.Parts[to.Name].Slots && j.fits(to)
}

// slotLoad returns the load of a slot of j on the node that has it, and what it would be on another.
func (j *job) slotLoad(from, to *node) (here, there float64) {
	here = j.Parts[from.Name].Load / float64(j.Parts[from.Name].Slots)
	return here, here + (here-SlotLoad)*(max(1, to.Slowdown)/max(1, from.Slowdown)-1)
}

// cost returns what a shift of j costs, in shifts without state.
func (j *job) cost() float64 { return 1 + float64(j.StateBytes)/float64(j.slots)/typicalState }

func (j *job) shift(from, to *node) {
	here, there := j.slotLoad(from, to)
	left, got := j.Parts[from.Name], j.Parts[to.Name]
	j.Parts[from.Name], j.Parts[to.Name] = Part{left.Slots - 1, left.Load - here}, Part{got.Slots + 1, got.Load + there}
	from.load, to.load = from.load-here, to.load+there
	if !slices.Contains(to.jobs, j) {
		to.jobs = append(to.jobs, j)
	}
}

// nextSpread returns the nodes between which a slot makes j more even, or nil. Load decides between equal nodes.
func (p *planner) nextSpread(j *job) (from, to *node) {
	if j.before == nil && j.slots == len(j.Parts) { // the usual case, with one slot on each of its nodes
		return nil, nil
	}
	compare := func(a, b *node) int {
		return cmp.Or(cmp.Compare(j.Parts[a.Name].Slots, j.Parts[b.Name].Slots), cmp.Compare(a.level(), b.level()))
	}
	from = slices.MaxFunc(p.nodes, compare)
	for _, n := range p.nodes {
		if j.fits(n) && (to == nil || compare(n, to) < 0) {
			to = n
		}
	}
	if to == nil || j.Parts[from.Name].Slots-j.Parts[to.Name].Slots < 2 {
		return nil, nil
	}
	return from, to
}

// A step shifts a slot for load. In a swap, a slot of another job goes the other way.
type step struct {
	from, to  *node
	out, back *job
}

// nextStep returns the next step, which has no job if there is none. It prefers the fullest and the emptiest node.
func (p *planner) nextStep() step {
	slices.SortStableFunc(p.nodes, func(a, b *node) int { return cmp.Compare(b.level(), a.level()) })
	for _, tolerance := range []float64{Tolerance, swapTolerance} {
		for _, from := range p.nodes {
			overloaded := from.level() > p.mean*(1+tolerance)
			for _, to := range slices.Backward(p.nodes) {
				if from.level() <= p.mean || to.level() >= p.mean || !overloaded && to.level() >= p.mean*(1-tolerance) {
					break
				}
				s := p.bestStep(from, to, tolerance == swapTolerance)
				if s.out != nil {
					return s
				}
			}
		}
	}
	return step{}
}

// bestStep returns the shift or the swap that brings two nodes closest to their shares for its cost.
func (p *planner) bestStep(from, to *node, swap bool) (best step) {
	most := 0.0
	consider := func(s step, lost, gained, cost float64) {
		// These are the two terms by which the sum of the squares changes.
		linear := 2 * ((from.level()-p.mean)*lost - (to.level()-p.mean)*gained)
		square := lost*lost/float64(from.Slots) + gained*gained/float64(to.Slots)
		// A step that is lost in the noise, such as a swap of equal slots, would be repeated for ever.
		if linear >= margin*square && lost > SlotLoad/2 && (linear-square)/cost > most {
			best, most = s, (linear-square)/cost
		}
	}
	for _, out := range from.jobs {
		if !out.mayShift(from, to) {
			continue
		}
		lost, gained := out.slotLoad(from, to)
		if !swap {
			consider(step{from, to, out, nil}, lost, gained, out.cost())
			continue
		}
		for _, back := range to.jobs {
			if back.mayShift(to, from) {
				given, got := back.slotLoad(to, from)
				// It must halve the excess, or noise in similar slots would look like a gain.
				if lost-got > (from.level()-p.mean)*float64(from.Slots)/2 {
					consider(step{from, to, out, back}, lost-got, gained-given, out.cost()+back.cost())
				}
			}
		}
	}
	return best
}

// move returns the sum of the shifts of j.
func (j *job) move() Move {
	m := Move{Job: j.Name, Parts: map[string]Part{}, Spreads: j.spreads}
	for _, name := range slices.Sorted(maps.Keys(j.Parts)) {
		now, before := j.Parts[name].Slots, j.before[name].Slots
		if now > 0 {
			m.Parts[name] = j.Parts[name]
		}
		if now < before {
			m.From = append(m.From, name)
		} else if now > before {
			m.To = append(m.To, name)
			m.Bytes += j.StateBytes / int64(j.slots) * int64(now-before)
		}
	}
	return m
}
