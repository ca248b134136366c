package subtask

// This file attributes the time of a subtask to its operators. The measurements bound the rows in flight
// (drain_meter.go), and the statistics use them to name the bottleneck of a job. All times are nanoseconds of
// Config.Monotonic.
//
// Chained operators call each other directly, so every call into an operator is bracketed by enter and leave.
//
// Invariant: at most one operator is current at any moment, and only that one is charged. An operator's time thus
// excludes that of the operators to which it emits. Time between turns counts only for an operator that waits for an
// external system.

// timing holds the timestamps of a subtask.
type timing struct {
	switchedAt int64 // when the current operator was entered or returned to
	turnBegan  int64
	turnEnded  int64
}

// opTime holds the measurements of one operator.
type opTime struct {
	worked    int64 // in its own code, without that of its consumers in the chain
	loading   int64 // the part of worked in which it read state
	saturated int64 // between turns, while isFull was set
	isFull    bool  // it takes no rows until an external system responds
	calling   bool  // it had calls in flight at the end of the last turn
	answered  int64 // rowsOut at that time
}

// enter makes op the operator whose code runs, until leave is called with the result.
func (m *Machine) enter(op int) (was int32) {
	was = m.current.Load()
	now := m.cfg.Monotonic()
	if was >= 0 {
		m.ops[was].worked += now - m.switchedAt
	}
	m.switchedAt = now
	m.current.Store(int32(op))
	return was
}

func (m *Machine) leave(was int32) { m.enter(int(was)) }

// processingNanos returns the time of the operator that counts against its limit on rows in flight. Reading state
// does not count, because it gets cheaper with more queued rows, and credit_window.go bounds those.
func (o *op) processingNanos() int64 { return o.worked - o.loading }

// recordConsumed records a call in which the operator took rows. before is processingNanos from before that call.
func (o *op) recordConsumed(rows, before int64) {
	o.rowsIn += rows
	o.recent += rows
	// Asynchronous operators are measured in endTiming, and the sink of a standby attempt has only buffered the rows.
	if o.waiter == nil && (o.cfg.Writer == nil || !o.m.standby) {
		o.meter.observe(rows, o.processingNanos()-before)
	}
}

// beginTiming accounts for the time since the last turn.
func (m *Machine) beginTiming() {
	m.turnBegan = m.cfg.Monotonic()
	gap := m.turnBegan - m.turnEnded
	for _, o := range m.ops {
		if o.isFull {
			o.saturated += gap
		}
		if o.isFull || o.calling {
			o.meter.wait(gap)
		}
	}
}

// endTiming measures the asynchronous operators. Their rate is that of their results, because they accept rows at
// once until their capacity is used up.
func (m *Machine) endTiming() {
	m.turnEnded = m.cfg.Monotonic()
	for _, o := range m.ops {
		if o.waiter == nil {
			continue
		}
		answers := o.rowsOut - o.answered
		if o.calling || answers > 0 {
			o.meter.wait(m.turnEnded - m.turnBegan)
			o.meter.observe(answers, 0)
		}
		o.answered, o.calling = o.rowsOut, o.calls > 0 || o.hasResults
		o.isFull = o.waiter.Room() == 0 && !o.hasResults
	}
}

// saturatedUntilNow includes the time since the last turn.
func (o *op) saturatedUntilNow() int64 {
	if !o.isFull {
		return o.saturated
	}
	return o.saturated + o.m.cfg.Monotonic() - o.m.turnEnded
}
