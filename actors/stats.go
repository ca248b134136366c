package actors

import (
	"maps"
	"slices"
	"sync"

	"github.com/weirstream/weir/actors/subtask"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/jobmem"
)

// This file collects the counters of subtasks, from which the worker reports metrics such as throughput, watermarks and
// backpressure. Like Flink, it divides a subtask's time into busy, backpressured (Blocked) and idle.
//
// Invariant: counters are copied between two messages of the subtask's actor, so they are consistent with each other. A
// snapshot does not wait for a turn that has already run for maxSnapshotWait, because that is when the metrics are
// needed most. It returns the last copy instead, with the time of that turn added.

// SubtaskStats are the counters of one subtask since it was opened. Times are in nanoseconds.
type SubtaskStats struct {
	Subtask   dataflow.SubtaskID
	Busy      int64  // in turns, or waiting for a processor
	Blocked   int64  // backpressured: waiting for credit, or for room in a sink
	Idle      int64  // waiting for input
	Messages  int64  // mailbox messages received
	Lag       int64  // the records that a source has yet to read; -1 if unknown or no source
	Backlog   bool   // the source has not yet read what its input had when it started
	Loading   bool   // the source is reading the first snapshot of a table
	Outside   string // what a source waits for, other than rows
	Memory    int64  // bytes that the operators hold
	Dirty     int64  // those of them that cannot be evicted yet
	Operators []OperatorStats
	Outputs   []EdgeStats
	Inputs    []EdgeStats // only Edge and Waiting are set
	Sample    *Sample     // see Attempt.Sample; returned once, and otherwise nil

	Barrier dataflow.Epoch // the newest barrier that has passed
	Splits  int            // the number of splits that its source reads
}

// OperatorStats are the counters of one operator of a subtask.
type OperatorStats struct {
	Operator  dataflow.OperatorID
	RowsIn    int64
	RowsOut   int64
	Waiting   int64            // rows that the previous operator has emitted and this one has not taken
	Watermark int64            // up to which timers have fired; dataflow.MinTime at first
	Timer     int64            // the time of the next window or timer; dataflow.MaxTime if none
	HeldBy    string           // the input, or split, that holds the watermark back; "" if none
	Idle      bool             // its inputs are idle, and do not hold event time back
	Early     bool             // its source is paused by watermark alignment
	Awaits    string           // the input that barrier alignment is waiting for; "" if none
	HotKey    string           // the key of most of its rows, formatted for people; "" if none
	HotShare  float64          // that key's share of its rows
	Worked    int64            // ns in its own code
	Saturated int64            // ns in which it took no rows, because it waited for an external system
	Counts    map[string]int64 // what the operator or connector counted by name
	Failing   string           // the external systems whose requests keep failing, and why; "" if none
}

// EdgeStats are the counters of a subtask's channels on one edge of the plan.
type EdgeStats struct {
	Edge  int // index into Plan.Edges
	Rows  int64
	Bytes int64 // estimated from samples for local channels

	Waiting int64 // rows that an output has not sent, or an input has not read
}

// maxSnapshotWait is the age of a turn beyond which a snapshot does not wait for its end.
const maxSnapshotWait = 10 * turnTime

// Snapshot returns the counters of every subtask. It has nothing to do with a snapshot of state.
func (a *Attempt) Snapshot() []SubtaskStats {
	out := make([]SubtaskStats, 0, len(a.subtasks))
	for _, sub := range a.subtasks {
		out = append(out, sub.snapshot())
	}
	return out
}

// snapshot returns the subtask's counters, and its sample if that has rows.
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

// statsDuringTurn returns the last counters, and adds the age of the current turn to the operator that is running. A
// subtask with a slow operator is nearly always in such a turn.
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

// collectStats copies the counters, and keeps the copy for statsDuringTurn. sub.mu is held.
func (sub *subtaskActor) collectStats() SubtaskStats {
	s := SubtaskStats{
		Subtask: sub.id, Busy: int64(sub.busy), Blocked: int64(sub.blocked), Idle: int64(sub.idle),
		Messages: sub.mailbox.posted.Load(), Lag: -1,
	}
	if sub.machine == nil {
		return s
	}
	// Waiting time is added up at the next turn, which a stuck subtask never has. So add the current wait here.
	if sub.running {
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

// Messages returns the number of messages that the subtasks have received so far. It is much cheaper than Snapshot.
func (a *Attempt) Messages() (n int64) {
	for _, sub := range a.subtasks {
		n += sub.mailbox.posted.Load()
	}
	return n
}

// opCounters are the named counters of one operator, its outages and its memory account. They are safe for concurrent
// use, because connectors and background calls update them.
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
