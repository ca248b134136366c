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
//   - Load: a node is more than Tolerance above or below its share of the load.
//
// Invariants:
//   - No shift makes a job less evenly spread, so a restart keeps the layout that a move has made.
//   - Each shift for load lowers the sum of the squares of the nodes' loads. So planning ends, and no later plan for the
//     same loads moves anything back.

const (
	// Tolerance is how far a node's load may be from its share.
	Tolerance = 0.1
	// SlotLoad is what a slot counts for even if it is idle, in processors. It stands for memory and checkpoints, and
	// keeps the noise in the load of small jobs from deciding anything.
	SlotLoad = 0.05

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
	for j, from, to := p.nextRelief(); j != nil; j, from, to = p.nextRelief() {
		shift(j, from, to)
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

func (j *job) slotLoad(n *node) float64 {
	return j.Parts[n.Name].Load / float64(j.Parts[n.Name].Slots)
}

func (j *job) shift(from, to *node) {
	load, left, got := j.slotLoad(from), j.Parts[from.Name], j.Parts[to.Name]
	j.Parts[from.Name], j.Parts[to.Name] = Part{left.Slots - 1, left.Load - load}, Part{got.Slots + 1, got.Load + load}
	from.load, to.load = from.load-load, to.load+load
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

// nextRelief returns the next shift for load, or nil. It prefers the fullest and the emptiest node.
func (p *planner) nextRelief() (j *job, from, to *node) {
	slices.SortStableFunc(p.nodes, func(a, b *node) int { return cmp.Compare(b.level(), a.level()) })
	for _, from := range p.nodes {
		if from.level() <= p.mean {
			break
		}
		overloaded := from.level() > p.mean*(1+Tolerance)
		for _, to := range slices.Backward(p.nodes) {
			if to.level() >= p.mean || !overloaded && to.level() >= p.mean*(1-Tolerance) {
				break
			}
			j := bestJob(from, to)
			if j != nil {
				return j, from, to
			}
		}
	}
	return nil, nil, nil
}

// bestJob returns the job whose slot narrows the gap between two nodes most for its cost, or nil.
func bestJob(from, to *node) (best *job) {
	gap, perLoad := from.level()-to.level(), (1/float64(from.Slots)+1/float64(to.Slots))/2
	most := 0.0
	for _, j := range from.jobs {
		if j.Parts[from.Name].Slots <= j.Parts[to.Name].Slots || !j.fits(to) {
			continue
		}
		load := j.slotLoad(from)
		gain, cost := load*(gap-load*perLoad), 1+float64(j.StateBytes)/float64(j.slots)/typicalState
		if gap >= margin*load*perLoad && gain/cost > most {
			best, most = j, gain/cost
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
