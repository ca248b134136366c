package actors

import (
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
)

// SubtaskStats are the counters of one subtask since it was opened. Times are
// nanoseconds of the runtime's clock.
type SubtaskStats struct {
	Subtask   dataflow.SubtaskID
	Busy      int64  // inside turns
	Blocked   int64  // between turns, for want of credit or room in a sink
	Idle      int64  // between turns, for want of input
	Messages  int64  // mailbox messages received
	Lag       int64  // of a source: records known to wait; -1 if unknown or none
	Backlog   bool   // as in subtask.Stats
	Loading   bool   // likewise
	Outside   string // what a source waits for, other than rows
	Memory    int64  // bytes held by the runners
	Dirty     int64  // bytes of them not evictable
	Operators []OperatorStats
	Outputs   []EdgeStats
	Inputs    []EdgeStats // only what waits
	Sample    *Sample     // what was seen since it was asked for, once; nil: nothing new

	Barrier dataflow.Epoch // the newest that has passed
	Splits  int            // of its source
}

// OperatorStats are the counters of one operator of a subtask.
type OperatorStats struct {
	Operator  dataflow.OperatorID
	RowsIn    int64
	RowsOut   int64
	Waiting   int64            // rows that the operator before it has made and it has not taken
	Watermark int64            // reached, timers fired; dataflow.MinTime before any
	Timer     int64            // the next window or timer; dataflow.MaxTime if none
	HeldBy    string           // the input, or split, that holds the watermark back; "" if none
	Idle      bool             // nothing that it reads holds event time back
	Early     bool             // its source waits for slower ones
	Awaits    string           // the input that a barrier is awaited from, though others brought it; "" if none
	HotKey    string           // that most of its rows have, for people; "" if none
	HotShare  float64          // of its rows
	Worked    int64            // ns in its own code
	Saturated int64            // ns in which it took no rows, because it waited for its calls or its external system
	Counts    map[string]int64 // what the operator or connector counted by name
	Failing   string           // the external systems whose requests keep failing, and why; "" if none
}

// EdgeStats are the counters of one channel group: an edge of the plan.
type EdgeStats struct {
	Edge  int // index into Plan.Edges
	Rows  int64
	Bytes int64 // estimated from samples for local channels

	Waiting int64 // rows that are not sent, or not read
}

// maxSnapshotWait is the age of a turn from which a snapshot does not wait for its end.
const maxSnapshotWait = 10 * turnTime

// Snapshot returns the counters of every subtask here. A subtask whose operator
// holds its turn has the counters from before that turn, and the time of the turn so far.
func (a *Attempt) Snapshot() []SubtaskStats {
	out := make([]SubtaskStats, 0, len(a.subtasks))
	for _, sub := range a.subtasks {
		out = append(out, sub.snapshot())
	}
	return out
}

// snapshot copies the counters between two messages. It waits for the message in
// progress, unless that is longer than a turn should be.
func (sub *subtaskActor) snapshot() SubtaskStats {
	m := sub.sharedMachine.Load()
	if m == nil || !sub.mu.TryLock() {
		begin := sub.turnStart.Load()
		age := int64(sub.a.rt.clock.Monotonic()) - begin
		if begin != 0 && age > int64(maxSnapshotWait) {
			return sub.statsDuringTurn(m, age)
		}
		sub.mu.Lock()
	}
	defer sub.mu.Unlock()
	s := sub.collectStats()
	if sub.sample != nil && len(sub.sample.Rows) > 0 {
		s.Sample, sub.sample = sub.sample, nil
	}
	return s
}

// statsDuringTurn returns the last counters, and adds the turn in progress to the operator that is running. A subtask
// with a slow operator is nearly always in such a turn.
func (sub *subtaskActor) statsDuringTurn(m *subtask.Machine, age int64) SubtaskStats {
	last := sub.lastStats.Load()
	if last == nil || m == nil {
		return SubtaskStats{Subtask: sub.id, Messages: sub.mailbox.posted.Load(), Lag: -1}
	}
	s, running := *last, m.Current()
	s.Busy += age
	s.Operators = slices.Clone(s.Operators)
	for i := range s.Operators {
		if s.Operators[i].Operator == running {
			s.Operators[i].Worked += age
		}
	}
	return s
}

// collectStats copies the counters, and keeps them for duringTurn. d.mu is held.
func (sub *subtaskActor) collectStats() SubtaskStats {
	s := SubtaskStats{
		Subtask: sub.id, Busy: int64(sub.busy), Blocked: int64(sub.blocked), Idle: int64(sub.idle),
		Messages: sub.mailbox.posted.Load(), Lag: -1,
	}
	if sub.machine == nil {
		return s
	}
	if sub.running { // a subtask that is stuck has no turns that would count
		switch gap := int64(sub.a.rt.clock.Monotonic() - sub.lastTurnEnd); sub.status {
		case subtask.Blocked:
			s.Blocked += gap
		case subtask.Idle:
			s.Idle += gap
		}
	}
	m := sub.machine.Stats()
	s.Backlog, s.Loading = m.Backlog, m.Loading
	s.Lag, s.Outside, s.Memory, s.Dirty = m.Lag, m.Outside, m.Memory, m.Dirty
	s.Barrier, s.Splits = m.Epoch, m.Splits
	for i, o := range m.Ops {
		s.Operators = append(s.Operators, OperatorStats{
			Operator: o.Name, RowsIn: o.RowsIn, RowsOut: o.RowsOut, Waiting: o.Waiting,
			Watermark: o.Watermark, Timer: o.Timer, HeldBy: m.HeldBy, Awaits: m.Awaits, Idle: m.IdleInput,
			Early: m.Early, HotKey: o.HotKey, HotShare: o.HotShare, Counts: sub.counters[i].snapshot(),
			Worked: o.Worked, Saturated: o.Saturated, Failing: sub.counters[i].outages.failing(),
		})
	}
	for _, o := range m.Outs {
		s.Outputs = append(s.Outputs, EdgeStats{Edge: o.Edge, Rows: o.Rows, Bytes: o.Bytes, Waiting: o.Waiting})
	}
	for _, in := range m.Ins {
		s.Inputs = append(s.Inputs, EdgeStats{Edge: in.Edge, Waiting: in.Waiting})
	}
	sub.lastStats.Store(&s)
	return s
}

// Messages returns how many the subtasks have got so far. It is much cheaper than Snapshot.
func (a *Attempt) Messages() (n int64) {
	for _, sub := range a.subtasks {
		n += sub.mailbox.posted.Load()
	}
	return n
}

// opCounters are the named counters of one operator, and the outcomes of its requests.
type opCounters struct {
	outages outageTracker
	memory  *jobmem.Operator

	mu     sync.Mutex
	byName map[string]int64 // guarded by mu
}

func (c *opCounters) add(metric string, n int64) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.byName == nil {
		c.byName = map[string]int64{}
	}
	c.byName[metric] += n
}

func (c *opCounters) snapshot() map[string]int64 {
	c.mu.Lock()
	defer c.mu.Unlock()
	return maps.Clone(c.byName)
}
