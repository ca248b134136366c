package actors

import "github.com/weirstream/weir/actors/subtask"

// snapshot copies the counters between two messages. It waits for the message in
// progress, unless that is longer than a turn should be.
func (d *driver) snapshot() SubtaskStats {
	if m := d.machine.Load(); m == nil || !d.mu.TryLock() {
		if begin := d.turnStart.Load(); begin != 0 && int64(d.a.rt.clock.Monotonic())-begin > int64(10*turnTime) {
			return SubtaskStats{Subtask: d.id, Messages: d.box.posted.Load(), Lag: -1}
		}
		d.mu.Lock()
	}
	defer d.mu.Unlock()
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
	if d.sample != nil && len(d.sample.Rows) > 0 {
		s.Sample, d.sample = d.sample, nil
	}
	m := d.m.Stats()
	s.Lag, s.Outside, s.Memory, s.Dirty = m.Lag, m.Outside, m.Memory, m.Dirty
	for i, o := range m.Ops {
		s.Operators = append(s.Operators, OperatorStats{
			Operator: o.Name, RowsIn: o.RowsIn, RowsOut: o.RowsOut, Waiting: o.Waiting, Watermark: o.Watermark, Timer: o.Timer, HeldBy: m.HeldBy, Awaits: m.Awaits, Idle: m.IdleInput, Early: m.Early, HotKey: o.HotKey, HotShare: o.HotShare, Counts: d.counts[i].snapshot(),
		})
	}
	for _, o := range m.Outs {
		s.Outputs = append(s.Outputs, EdgeStats{Edge: o.Edge, Rows: o.Rows, Bytes: o.Bytes, Waiting: o.Waiting})
	}
	for _, in := range m.Ins {
		s.Inputs = append(s.Inputs, EdgeStats{Edge: in.Edge, Waiting: in.Waiting})
	}
	return s
}
