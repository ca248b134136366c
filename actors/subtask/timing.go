package subtask

// timing attributes the time of a subtask to its operators. It feeds their drainMeters and the statistics that
// name the bottleneck of a job. All times are nanoseconds of Config.Monotonic.
type timing struct {
	switchedAt int64 // when the current operator was entered or returned to
	turnBegan  int64
	turnEnded  int64
}

// opTime is what timing knows of one operator.
type opTime struct {
	worked    int64 // in its own code, without that of its consumers in the chain
	loading   int64 // the part of worked in which it read state
	saturated int64 // between turns, while it was full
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

// processingNanos returns the time of the operator that counts against its limit. Reading state does not, because
// it gets cheaper with the number of rows that wait, and window.go bounds those.
func (o *op) processingNanos() int64 { return o.worked - o.loading }

// recordConsumed records a call in which the operator took so many rows. before is what processing returned before it.
func (o *op) recordConsumed(rows, before int64) {
	o.rowsIn += rows
	o.recent += rows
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

// endTiming measures the operators whose rows wait for calls. Their rate is that of their answers, because they
// accept rows at once until their capacity is used up.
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
