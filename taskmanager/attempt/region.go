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
	parent := map[dataflow.SubtaskID]dataflow.SubtaskID{}
	var root func(s dataflow.SubtaskID) dataflow.SubtaskID
	root = func(s dataflow.SubtaskID) dataflow.SubtaskID {
		if up, ok := parent[s]; ok {
			parent[s] = root(up)
			return parent[s]
		}
		return s
	}
	join := func(a dataflow.OperatorID, i int, b dataflow.OperatorID, j int) {
		x, y := root(dataflow.SubtaskID{Chain: a, Index: i}), root(dataflow.SubtaskID{Chain: b, Index: j})
		if x != y {
			parent[x] = y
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
	regionIndex := map[dataflow.SubtaskID]int{}
	for _, s := range p.Subtasks() {
		if _, ok := regionIndex[root(s)]; !ok {
			regionIndex[root(s)], all = len(all), append(all, nil)
		}
		all[regionIndex[root(s)]] = append(all[regionIndex[root(s)]], s)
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

// regionFailover is what a Machine knows of subtasks that restart while the attempt goes on.
//
// From a failure or a Halt until their Start they are said to have failed, again and again. The job manager
// that restarts them knows by the number that this is no news; another one restarts them anew.
type regionFailover struct {
	restartNumbers map[dataflow.SubtaskID]dataflow.Attempt // that a subtask was opened under; none: the attempt's
	failures       []regionFailure
	committed      map[dataflow.OperatorID]control.Committed // the newest of each sink

	halt       control.Halt         // the newest
	restarting []dataflow.SubtaskID // of it
	phase      failoverPhase
	notReady   []dataflow.SubtaskID // not opened yet
	notStarted []dataflow.Attempt   // numbers under which subtasks wait for their Start
}

// A regionFailure is repeated to the job manager until its region restarts.
type regionFailure struct {
	control.Failed
	synthetic bool // nothing failed here: it stands for a Halt whose Start has yet to come
}

type failoverPhase int

const (
	halting failoverPhase = iota // those of the newest Halt, if there is one, are being closed
	halted
	opening
)

// NotRestarted is the failure of subtasks whose job manager was gone before they ran again.
const NotRestarted = "the job manager changed while subtasks here were restarting"

// isHalted reports whether what s says is of a subtask that is given up.
func (m *Machine) isHalted(s dataflow.SubtaskID) bool {
	return (m.phase == halting || m.phase == halted) && slices.Contains(m.restarting, s)
}

// failRegion tells of the first failure in a region.
func (m *Machine) failRegion(f control.Failed) {
	f.To, f.As = m.to, m.restartNumbers[f.Subtask]
	isCause := func(o regionFailure) bool { return o.As >= f.As && slices.Contains(o.Region, f.Subtask) }
	if !m.failed && !m.isHalted(f.Subtask) && !slices.ContainsFunc(m.failures, isCause) {
		m.failures = append(m.failures, regionFailure{Failed: f})
		m.send(f)
	}
}

// haltRegion closes subtasks, or says again that they are.
func (m *Machine) haltRegion(h control.Halt) {
	if h.As == m.halt.As && m.phase == halted {
		m.send(control.Halted{To: m.to, As: h.As})
	}
	if h.As <= m.halt.As {
		return
	}
	m.start() // the others run, whether the word of that came or not
	m.halt, m.phase = h, halting
	m.restarting = slices.DeleteFunc(slices.Clone(m.subtasks), func(s dataflow.SubtaskID) bool { return !slices.Contains(h.Subtasks, s) })
	m.dropSupersededFailures(h)
	notRestarted := control.Failed{To: m.to, Reason: NotRestarted, Region: h.Subtasks, As: h.As - 1}
	m.failures = append(m.failures, regionFailure{Failed: notRestarted, synthetic: true})
	m.repeated = slices.DeleteFunc(m.repeated, func(msg control.Message) bool {
		e, ok := msg.(control.Ended)
		return ok && slices.Contains(m.restarting, e.Subtask)
	})
	m.emit(Halt{h.As, m.restarting})
}

// takeOverSubtasks adds the subtasks that a Deploy has more, and halts what it says.
func (m *Machine) takeOverSubtasks(d control.Deploy) {
	if d.Takes.As > m.halt.As {
		if slices.ContainsFunc(d.Subtasks, func(s dataflow.SubtaskID) bool {
			return !slices.Contains(m.subtasks, s) && !slices.Contains(d.Takes.Subtasks, s)
		}) {
			m.fail(control.Failed{Reason: "its worker process ended while subtasks moved to it"})
			return
		}
		m.start() // those that were here
		m.subtasks = d.Subtasks
		m.gatherer.Expect(len(d.Subtasks))
		m.emit(Own{d.Subtasks})
	}
	m.haltRegion(*d.Takes)
}

// dropSupersededFailures takes the subtasks of a Halt out of the failures before it, and drops those that have none of this node left.
func (m *Machine) dropSupersededFailures(h control.Halt) {
	for i, f := range m.failures {
		m.failures[i].Region = slices.DeleteFunc(slices.Clone(f.Region), func(s dataflow.SubtaskID) bool { return slices.Contains(h.Subtasks, s) })
	}
	m.failures = slices.DeleteFunc(m.failures, func(f regionFailure) bool {
		return !slices.ContainsFunc(f.Region, func(s dataflow.SubtaskID) bool { return slices.Contains(m.subtasks, s) })
	})
}

func (m *Machine) handleRegionHalted(as dataflow.Attempt) {
	if as == m.halt.As {
		m.phase = halted
		m.send(control.Halted{To: m.to, As: as})
	}
}

// resumeRegion opens the subtasks again, or says again that they are.
func (m *Machine) resumeRegion(r control.Resume) {
	switch {
	case r.As != m.halt.As:
	case m.phase == halted:
		m.phase, m.notReady = opening, slices.Clone(m.restarting)
		if m.restartNumbers == nil {
			m.restartNumbers = map[dataflow.SubtaskID]dataflow.Attempt{}
		}
		for _, s := range m.restarting {
			m.restartNumbers[s] = r.As
		}
		m.emit(Resume{r, m.restarting})
	case m.phase == opening && len(m.notReady) == 0:
		m.send(control.Resumed{To: m.to, As: r.As})
	}
}

func (m *Machine) handleRegionReady(s dataflow.SubtaskID) {
	i := slices.Index(m.notReady, s)
	if m.phase == opening && i >= 0 {
		m.notReady = slices.Delete(m.notReady, i, i+1)
		if len(m.notReady) == 0 {
			m.notStarted = append(m.notStarted, m.halt.As)
			m.send(control.Resumed{To: m.to, As: m.halt.As})
		}
	}
}

// startRegion starts the subtasks that were opened under a number, once.
func (m *Machine) startRegion(as dataflow.Attempt) {
	i := slices.Index(m.notStarted, as)
	if i >= 0 {
		m.notStarted = slices.Delete(m.notStarted, i, i+1)
		m.failures = slices.DeleteFunc(m.failures, func(f regionFailure) bool { return f.As == as-1 && f.synthetic })
		m.order(control.Start{To: m.to, As: as})
	}
}

// reportCommit tells that a sink has committed.
func (m *Machine) reportCommit(c control.Committed) {
	c.To = m.to
	if m.committed == nil {
		m.committed = map[dataflow.OperatorID]control.Committed{}
	}
	if c.Epoch >= m.committed[c.Sink].Epoch {
		m.committed[c.Sink] = c
	}
	m.send(c)
}

// handleCommit passes a Commit on unless it is done. A committer that was opened again does not know that, and
// would find the transactions fenced by the writers that were.
func (m *Machine) handleCommit(c control.Commit) {
	done := m.committed[c.Sink]
	if c.Epoch <= done.Epoch {
		done.Epoch = c.Epoch
		m.send(done)
	} else {
		m.order(c)
	}
}
