package actors

import (
	"slices"

	"github.com/weirstream/weir/actors/subtask"
)

// snapshotPatience is the age of a turn from which a snapshot does not wait for its end.
const snapshotPatience = 10 * turnTime

// snapshot copies the counters between two messages. It waits for the message in
// progress, unless that is longer than a turn should be.
func (d *driver) snapshot() SubtaskStats {
	m := d.machine.Load()
	if m == nil || !d.mu.TryLock() {
		begin := d.turnStart.Load()
		age := int64(d.a.rt.clock.Monotonic()) - begin
		if begin != 0 && age > int64(snapshotPatience) {
			return d.duringTurn(m, age)
		}
		d.mu.Lock()
	}
	defer d.mu.Unlock()
	s := d.count()
	if d.sample != nil && len(d.sample.Rows) > 0 {
		s.Sample, d.sample = d.sample, nil
	}
	return s
}

// duringTurn returns the last counters, and adds the turn in progress to the operator that is running. A subtask
// with a slow operator is nearly always in such a turn.
func (d *driver) duringTurn(m *subtask.Machine, age int64) SubtaskStats {
	last := d.counted.Load()
	if last == nil || m == nil {
		return SubtaskStats{Subtask: d.id, Messages: d.box.posted.Load(), Lag: -1}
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

// count copies the counters, and keeps them for duringTurn. d.mu is held.
func (d *driver) count() SubtaskStats {
	s := SubtaskStats{Subtask: d.id, Busy: int64(d.busy), Blocked: int64(d.blocked), Idle: int64(d.idle), Messages: d.box.posted.Load(), Lag: -1}
	if d.m == nil {
		return s
	}
	if d.running { // a subtask that is stuck has no turns that would count
		switch gap := int64(d.a.rt.clock.Monotonic() - d.since); d.status {
		case subtask.Blocked:
			s.Blocked += gap
		case subtask.Idle:
			s.Idle += gap
		}
	}
	m := d.m.Stats()
	s.Backlog, s.Loading = m.Backlog, m.Loading
	s.Lag, s.Outside, s.Memory, s.Dirty = m.Lag, m.Outside, m.Memory, m.Dirty
	s.Barrier, s.Splits = m.Epoch, m.Splits
	for i, o := range m.Ops {
		s.Operators = append(s.Operators, OperatorStats{
			Operator: o.Name, RowsIn: o.RowsIn, RowsOut: o.RowsOut, Waiting: o.Waiting, Watermark: o.Watermark, Timer: o.Timer, HeldBy: m.HeldBy, Awaits: m.Awaits, Idle: m.IdleInput, Early: m.Early, HotKey: o.HotKey, HotShare: o.HotShare, Counts: d.counts[i].snapshot(),
			Worked: o.Worked, Saturated: o.Saturated, Failing: d.counts[i].requests.failing(),
		})
	}
	for _, o := range m.Outs {
		s.Outputs = append(s.Outputs, EdgeStats{Edge: o.Edge, Rows: o.Rows, Bytes: o.Bytes, Waiting: o.Waiting})
	}
	for _, in := range m.Ins {
		s.Inputs = append(s.Inputs, EdgeStats{Edge: in.Edge, Waiting: in.Waiting})
	}
	d.counted.Store(&s)
	return s
}

// Messages returns how many the subtasks have got so far. It is much cheaper than Snapshot.
func (a *Attempt) Messages() (n int64) {
	for _, d := range a.drivers {
		n += d.box.posted.Load()
	}
	return n
}
