package attempt

import (
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/control"
)

// This file decides a node's part in region failover, as in Flink's RestartPipelinedRegionFailoverStrategy: after a
// failure, only the connected subtasks restart and the rest of the attempt keeps running. The job manager gives each
// restart a new, higher number, called As, and drives it in three steps:
//
//	job manager     node
//	Halt{As}    ->  close the subtasks        -> Halted{As}
//	Resume{As}  ->  restore them              -> Resumed{As}
//	Start{As}   ->  let them process rows
//
// Invariants:
//   - Each step runs once per number. A duplicate only repeats the answer, and a lower number is ignored.
//   - From a failure or a Halt until the Start, the region is reported as failed at every tick. The job manager that is
//     restarting it recognizes the report by its number and ignores it. A new leader restarts the region, so a restart
//     is never left half done.
//   - Failures and ends of subtasks that are being closed are not reported.

// Regions divides the subtasks of a plan into failover regions. Two subtasks are in one region if they exchange rows,
// or if they run the same operator and tied reports true for it. Each region is in the order of the plan.
func Regions(p *dataflow.Plan, tied func(*dataflow.Operator) bool) (all [][]dataflow.SubtaskID) {
	index := p.Index()
	// This is a union-find with path compression.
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
		// Any exchange but Forward connects all subtasks of both chains.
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

// Neighbours returns the subtasks outside some that exchange rows with it. A subtask appears once per channel.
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

// regionFailover is the Machine's state for region restarts.
type regionFailover struct {
	restartNumbers map[dataflow.SubtaskID]dataflow.Attempt // the As of each subtask's last restart
	failures       []regionFailure
	committed      map[dataflow.OperatorID]control.Committed // the newest commit of each sink

	halt       control.Halt         // the newest
	restarting []dataflow.SubtaskID // the local subtasks of halt
	phase      failoverPhase
	notReady   []dataflow.SubtaskID // those of them that are still being restored
	notStarted []dataflow.Attempt   // restarts that are restored and wait for their Start
}

// A regionFailure is repeated to the job manager until its region restarts.
type regionFailure struct {
	control.Failed
	synthetic bool // nothing failed here: it stands for a Halt whose Start has not come yet
}

type failoverPhase int

const (
	halting failoverPhase = iota // the subtasks of the newest Halt, if there is one, are being closed
	halted
	opening
)

// NotRestarted is the reason of a synthetic failure. It takes effect only if the job manager changes during a restart.
const NotRestarted = "the job manager changed while subtasks here were restarting"

// isHalted reports whether s is being closed or is closed for a restart, so that its events are stale.
func (m *Machine) isHalted(s dataflow.SubtaskID) bool {
	return (m.phase == halting || m.phase == halted) && slices.Contains(m.restarting, s)
}

// failRegion reports the first failure of a region since its last restart.
func (m *Machine) failRegion(f control.Failed) {
	f.To, f.As = m.to, m.restartNumbers[f.Subtask]
	isCause := func(o regionFailure) bool { return o.As >= f.As && slices.Contains(o.Region, f.Subtask) }
	if !m.failed && !m.isHalted(f.Subtask) && !slices.ContainsFunc(m.failures, isCause) {
		m.failures = append(m.failures, regionFailure{Failed: f})
		m.send(f)
	}
}

// haltRegion closes the subtasks of a Halt. If they are closed already, it repeats the answer.
func (m *Machine) haltRegion(h control.Halt) {
	if h.As == m.halt.As && m.phase == halted {
		m.send(control.Halted{To: m.to, As: h.As})
	}
	if h.As <= m.halt.As {
		return
	}
	m.start() // the other regions must run, even if the attempt's Start was lost
	m.halt, m.phase = h, halting
	m.restarting = slices.DeleteFunc(slices.Clone(m.subtasks), func(s dataflow.SubtaskID) bool {
		return !slices.Contains(h.Subtasks, s)
	})
	m.dropSupersededFailures(h)
	// As-1 marks the failure as older than this restart, so the job manager that sent the Halt ignores it.
	notRestarted := control.Failed{To: m.to, Reason: NotRestarted, Region: h.Subtasks, As: h.As - 1}
	m.failures = append(m.failures, regionFailure{Failed: notRestarted, synthetic: true})
	// Restarted subtasks read their input again, so their earlier ends no longer hold.
	m.repeated = slices.DeleteFunc(m.repeated, func(msg control.Message) bool {
		e, ok := msg.(control.Ended)
		return ok && slices.Contains(m.restarting, e.Subtask)
	})
	m.emit(Halt{h.As, m.restarting})
}

// takeOverSubtasks adds the subtasks of a lost worker to this node, and halts the regions that restart with them.
func (m *Machine) takeOverSubtasks(d control.Deploy) {
	if d.Takes.As > m.halt.As {
		// A subtask that is neither here nor part of the restart would never be opened. The job manager expects it to
		// be running here, so the process that had it must have died.
		if slices.ContainsFunc(d.Subtasks, func(s dataflow.SubtaskID) bool {
			return !slices.Contains(m.subtasks, s) && !slices.Contains(d.Takes.Subtasks, s)
		}) {
			m.fail(control.Failed{Reason: "its worker process ended while subtasks moved to it"})
			return
		}
		m.start() // the subtasks that were here before
		m.subtasks = d.Subtasks
		m.gatherer.Expect(len(d.Subtasks))
		m.emit(Own{d.Subtasks})
	}
	m.haltRegion(*d.Takes)
}

// dropSupersededFailures removes the subtasks of a Halt from the recorded failures, and drops the failures that have no
// local subtask left.
func (m *Machine) dropSupersededFailures(h control.Halt) {
	for i, f := range m.failures {
		m.failures[i].Region = slices.DeleteFunc(slices.Clone(f.Region), func(s dataflow.SubtaskID) bool {
			return slices.Contains(h.Subtasks, s)
		})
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

// resumeRegion restores the halted subtasks. If they are restored already, it repeats the answer.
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

// startRegion starts the subtasks of a restart, once.
func (m *Machine) startRegion(as dataflow.Attempt) {
	i := slices.Index(m.notStarted, as)
	if i >= 0 {
		m.notStarted = slices.Delete(m.notStarted, i, i+1)
		m.failures = slices.DeleteFunc(m.failures, func(f regionFailure) bool { return f.As == as-1 && f.synthetic })
		m.order(control.Start{To: m.to, As: as})
	}
}

// reportCommit tells the job manager that a sink has committed, and remembers it for handleCommit.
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

// handleCommit passes a Commit on to the sink, or answers it directly if that epoch is committed already. A restarted
// committer would not know that, and would find the transactions fenced by the restarted writers.
func (m *Machine) handleCommit(c control.Commit) {
	done := m.committed[c.Sink]
	if c.Epoch <= done.Epoch {
		done.Epoch = c.Epoch
		m.send(done)
	} else {
		m.order(c)
	}
}
