package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// Regions divides the subtasks of a plan into those that restart together: they exchange rows, or are of one
// operator that is tied. Each is in the order of the plan.
func Regions(p *dataflow.Plan, tied func(*dataflow.Operator) bool) (all [][]dataflow.SubtaskID) {
	index := p.Index()
	above := map[dataflow.SubtaskID]dataflow.SubtaskID{}
	var top func(s dataflow.SubtaskID) dataflow.SubtaskID
	top = func(s dataflow.SubtaskID) dataflow.SubtaskID {
		if up, ok := above[s]; ok {
			above[s] = top(up)
			return above[s]
		}
		return s
	}
	join := func(a dataflow.OperatorID, i int, b dataflow.OperatorID, j int) {
		x, y := top(dataflow.SubtaskID{Chain: a, Index: i}), top(dataflow.SubtaskID{Chain: b, Index: j})
		if x != y {
			above[x] = y
		}
	}
	tie := func(c *dataflow.Chain) {
		for i := range c.Parallelism {
			join(c.ID, i, c.ID, 0)
		}
	}
	for i := range p.Chains {
		c := &p.Chains[i]
		if slices.ContainsFunc(c.Operators, func(op dataflow.OperatorID) bool { return tied(index.Operator(op)) }) {
			tie(c)
		}
	}
	for _, e := range p.Edges {
		if p.Graph.Edges[e.Edge].Exchange != dataflow.Forward {
			tie(index.Chain(e.From))
			tie(index.Chain(e.To))
		}
		for i := range min(index.Chain(e.From).Parallelism, index.Chain(e.To).Parallelism) {
			join(e.From, i, e.To, i)
		}
	}
	place := map[dataflow.SubtaskID]int{}
	for _, s := range p.Subtasks() {
		if _, ok := place[top(s)]; !ok {
			place[top(s)], all = len(all), append(all, nil)
		}
		all[place[top(s)]] = append(all[place[top(s)]], s)
	}
	return all
}

// Neighbours returns the other subtasks of a plan that some exchange rows with, as often as they have a channel.
func Neighbours(x *dataflow.PlanIndex, some []dataflow.SubtaskID) (others []dataflow.SubtaskID) {
	p, own := x.Plan, map[dataflow.SubtaskID]bool{}
	for _, s := range some {
		own[s] = true
		for _, ch := range x.Inputs(s) {
			others = append(others, dataflow.SubtaskID{Chain: p.Edges[ch.Edge].From, Index: ch.From})
		}
		for _, ch := range x.Outputs(s) {
			others = append(others, dataflow.SubtaskID{Chain: p.Edges[ch.Edge].To, Index: ch.To})
		}
	}
	return slices.DeleteFunc(others, func(s dataflow.SubtaskID) bool { return own[s] })
}

// mending is what a Machine knows of subtasks that restart while the attempt goes on.
//
// From a failure or a Halt until their Start they are said to have failed, again and again. The job manager
// that restarts them knows by the number that this is no news; another one restarts them anew.
type mending struct {
	as        map[dataflow.SubtaskID]dataflow.Attempt // that a subtask was opened under; none: the attempt's
	broken    []failure
	committed map[dataflow.OperatorID]control.Committed // the newest of each sink

	halt    control.Halt         // the newest
	mine    []dataflow.SubtaskID // of it
	step    mendStep
	waiting []dataflow.SubtaskID // not opened yet
	opened  []dataflow.Attempt   // numbers under which subtasks wait for their Start
}

// A failure is repeated to the job manager until its region restarts.
type failure struct {
	control.Failed
	ordered bool // nothing failed here: it stands for a Halt whose Start has yet to come
}

type mendStep int

const (
	halting mendStep = iota // those of the newest Halt, if there is one, are being closed
	halted
	opening
)

// NotRestarted is the failure of subtasks whose job manager was gone before they ran again.
const NotRestarted = "the job manager changed while subtasks here were restarting"

// closed reports whether what s says is of a subtask that is given up.
func (m *Machine) closed(s dataflow.SubtaskID) bool {
	return (m.step == halting || m.step == halted) && slices.Contains(m.mine, s)
}

// failRegion tells of the first failure in a region.
func (m *Machine) failRegion(f control.Failed) {
	f.To, f.As = m.to, m.as[f.Subtask]
	echo := func(o failure) bool { return o.As >= f.As && slices.Contains(o.Region, f.Subtask) }
	if !m.failed && !m.closed(f.Subtask) && !slices.ContainsFunc(m.broken, echo) {
		m.broken = append(m.broken, failure{Failed: f})
		m.send(f)
	}
}

// haltRegion closes subtasks, or says again that they are.
func (m *Machine) haltRegion(h control.Halt) {
	if h.As == m.halt.As && m.step == halted {
		m.send(control.Halted{To: m.to, As: h.As})
	}
	if h.As <= m.halt.As {
		return
	}
	m.start() // the others run, whether the word of that came or not
	m.halt, m.step = h, halting
	m.mine = slices.DeleteFunc(slices.Clone(m.subtasks), func(s dataflow.SubtaskID) bool { return !slices.Contains(h.Subtasks, s) })
	m.forget(h)
	notRestarted := control.Failed{To: m.to, Reason: NotRestarted, Region: h.Subtasks, As: h.As - 1}
	m.broken = append(m.broken, failure{Failed: notRestarted, ordered: true})
	m.again = slices.DeleteFunc(m.again, func(msg control.Message) bool {
		e, ok := msg.(control.Ended)
		return ok && slices.Contains(m.mine, e.Subtask)
	})
	m.do(Halt{h.As, m.mine})
}

// take adds the subtasks that a Deploy has more, and halts what it says.
func (m *Machine) take(d control.Deploy) {
	if d.Takes.As > m.halt.As {
		if slices.ContainsFunc(d.Subtasks, func(s dataflow.SubtaskID) bool {
			return !slices.Contains(m.subtasks, s) && !slices.Contains(d.Takes.Subtasks, s)
		}) {
			m.fail(control.Failed{Reason: "its worker process ended while subtasks moved to it"})
			return
		}
		m.start() // those that were here
		m.subtasks = d.Subtasks
		m.gather.Expect(len(d.Subtasks))
		m.do(Own{d.Subtasks})
	}
	m.haltRegion(*d.Takes)
}

// forget takes the subtasks of a Halt out of the failures before it, and drops those that have none of this node left.
func (m *Machine) forget(h control.Halt) {
	for i, f := range m.broken {
		m.broken[i].Region = slices.DeleteFunc(slices.Clone(f.Region), func(s dataflow.SubtaskID) bool { return slices.Contains(h.Subtasks, s) })
	}
	m.broken = slices.DeleteFunc(m.broken, func(f failure) bool {
		return !slices.ContainsFunc(f.Region, func(s dataflow.SubtaskID) bool { return slices.Contains(m.subtasks, s) })
	})
}

func (m *Machine) regionHalted(as dataflow.Attempt) {
	if as == m.halt.As {
		m.step = halted
		m.send(control.Halted{To: m.to, As: as})
	}
}

// resumeRegion opens the subtasks again, or says again that they are.
func (m *Machine) resumeRegion(r control.Resume) {
	switch {
	case r.As != m.halt.As:
	case m.step == halted:
		m.step, m.waiting = opening, slices.Clone(m.mine)
		if m.as == nil {
			m.as = map[dataflow.SubtaskID]dataflow.Attempt{}
		}
		for _, s := range m.mine {
			m.as[s] = r.As
		}
		m.do(Resume{r, m.mine})
	case m.step == opening && len(m.waiting) == 0:
		m.send(control.Resumed{To: m.to, As: r.As})
	}
}

func (m *Machine) regionReady(s dataflow.SubtaskID) {
	i := slices.Index(m.waiting, s)
	if m.step == opening && i >= 0 {
		m.waiting = slices.Delete(m.waiting, i, i+1)
		if len(m.waiting) == 0 {
			m.opened = append(m.opened, m.halt.As)
			m.send(control.Resumed{To: m.to, As: m.halt.As})
		}
	}
}

// startRegion starts the subtasks that were opened under a number, once.
func (m *Machine) startRegion(as dataflow.Attempt) {
	i := slices.Index(m.opened, as)
	if i >= 0 {
		m.opened = slices.Delete(m.opened, i, i+1)
		m.broken = slices.DeleteFunc(m.broken, func(f failure) bool { return f.As == as-1 && f.ordered })
		m.order(control.Start{To: m.to, As: as})
	}
}

// noteCommit tells that a sink has committed.
func (m *Machine) noteCommit(c control.Committed) {
	c.To = m.to
	if m.committed == nil {
		m.committed = map[dataflow.OperatorID]control.Committed{}
	}
	if c.Epoch >= m.committed[c.Sink].Epoch {
		m.committed[c.Sink] = c
	}
	m.send(c)
}

// commit passes a Commit on unless it is done. A committer that was opened again does not know that, and
// would find the transactions fenced by the writers that were.
func (m *Machine) commit(c control.Commit) {
	done := m.committed[c.Sink]
	if c.Epoch <= done.Epoch {
		done.Epoch = c.Epoch
		m.send(done)
	} else {
		m.order(c)
	}
}
