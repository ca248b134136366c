package subtask

import (
	"fmt"
	"math"
	"slices"
	"sync/atomic"

	"github.com/weirstream/weir/actors/channel"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file is the main loop of a subtask, one parallel instance of a chain of operators. It corresponds to the
// mailbox loop of Flink's StreamTask. The subtask's actor calls Turn, which repeats small steps of work until its
// time is used up or nothing is left to do. No step blocks: without room downstream, rows are queued and the turn
// ends.
//
// Each step does the first of these that applies (doWork, doOtherWork):
//
//	1. emit the results of asynchronous calls
//	2. move rows that are queued inside the chain
//	3. continue work that must not be interrupted, and replay dead letters
//	4. take the snapshot of a checkpoint whose barrier is aligned
//	5. advance watermarks and fire timers
//	6. announce idleness, or send the end of input
//	7. read the source or an input channel
//
// Invariants:
//   - Steps 3 to 7 run only while no row is queued inside the chain. No barrier or watermark therefore overtakes a
//     queued row, and a snapshot holds exactly the effect of the rows before its barrier.
//   - The first error is final. The Machine then does no more work, and the job restores a checkpoint.

// A Machine is the state of one subtask. Its first operator is called the head. Only one goroutine may use a Machine
// at a time.
type Machine struct {
	cfg   Config
	fx    Effects
	ops   []*op // the head first, parents before children
	outs  []*out
	chans []*outChan // the channels of all outs
	ins   []*input
	align *Aligner
	src   *source // nil unless the head is a source

	generator        *watermarkGenerator // nil unless the head generates its own watermarks
	processingTimers *processingTimers   // nil unless the head has such timers, and all its key groups

	now     int64        // processing time of the current turn, µs
	port    int          // the head's input port for the current rows
	current atomic.Int32 // index of the operator whose code is running; -1: none
	err     error        // the first failure
	errOp   int          // index of the operator that failed; -1: none
	started bool
	bounded bool // the rows in flight are bounded by time; see inflight.go

	nextInput    int   // where the round-robin over ins continues
	partialInput int   // the input whose batch is partly consumed; -1: none
	virtualTime  int64 // of fair queueing: that of the input that was read last

	overtaking         bool  // a row that was read ahead of due timers is in a paused call
	timerDebt          int64 // rows that were read ahead of timers, less the timers allowed to fire since
	prefetch           prefetchScratch
	hot                hotKeys
	idleness           *Idleness
	idle               bool  // no input or split holds the watermark back
	slowestInput       int   // the input or split that holds the watermark back; -1: none
	announcedTimer     int64 // nextTimer, as last sent upstream
	announcedAlignment int64 // alignmentWatermark, as last sent upstream
	phase              phase
	madeProgress       bool // an operator has consumed or emitted rows in this step
	hasAsyncResults    bool // some operator has results of asynchronous calls to emit
	otherWorkFirst     bool // the last step emitted such results, and more are waiting
	releasing          *op  // the operator that is emitting results that it held back; nil: none
	converting         *op  // the operator whose restored state is being converted; nil: none
	memoryStalled      bool // no input is read, because dirty state exceeds the budget; see memory.go

	diversion *diversion // nil unless rows of key groups in transit are diverted
	deferral  deferral

	timing
	tracing
	handover
	moveState
	epochState
	probeState
	clockState
	memoryState
	overflowState
	speedState
}

// A phase says how far the end of input has progressed.
type phase uint8

const (
	running  phase = iota
	ending         // the inputs have ended; the operators get the last watermark and End
	ended          // the end is sent downstream; sinks wait for a checkpoint that contains it
	finished       // nothing is left to do, and that has been reported
)

// A Status is the outcome of a turn.
type Status uint8

// The statuses of a turn.
const (
	More    Status = iota // work is left, so the caller schedules another turn
	Idle                  // nothing to do until a message, Wake or the time of WakeAt
	Blocked               // like Idle, but rows wait for credit or for room in a sink
)

// New builds the Machine of a subtask and opens its runners. Rows flow after Start or StartStandby.
func New(cfg Config) (*Machine, error) {
	bounded := cfg.Monotonic != nil
	cfg.defaults()
	m := &Machine{
		cfg: cfg, fx: cfg.Effects, bounded: bounded, align: NewAligner(len(cfg.Ins)),
		announcedTimer: dataflow.MaxTime, announcedAlignment: dataflow.MinTime, partialInput: -1, slowestInput: -1,
	}
	m.startTracing()
	m.current.Store(-1)
	m.lastSnapshot = cfg.LastEpoch
	m.clock.Clock, m.clockStopped = cfg.JobClock, cfg.JobClock.Final
	m.window = m.cfg.Window
	// The head's limit provides the slow start, so the window need not start small as well.
	if bounded {
		m.window.Rows = max(m.window.Rows, sparseRows)
	}
	for i := range cfg.Ops {
		c := &m.cfg.Ops[i]
		if c.Runner == nil && c.Source == nil && c.Writer == nil {
			c.Writer = unopenedWriter{} // a sink of a standby attempt; see Attach
		}
		o := &op{
			m: m, i: i, cfg: c, outs: make([]port, c.Outs), target: c.Watermark, reached: c.Watermark,
			finiteTarget: dataflow.MinTime, firingTo: dataflow.MinTime, inheritedWatermark: dataflow.MinTime,
		}
		// The head fires no timers before the state of all its key groups has arrived.
		if cfg.Awaited == nil || i > 0 {
			o.targetRestoredWatermark()
		}
		o.host.o, o.memory = o, newOpMemory(c.Memory)
		o.forwarded = c.Watermark
		o.writer.state = c.Writers[cfg.Subtask.Index]
		m.ops = append(m.ops, o)
		if c.Parent >= 0 {
			p := &m.ops[c.Parent].outs[c.ParentPort]
			p.to = append(p.to, o)
			// The barrier may have passed before this operator had reached the watermark that its parent had
			// forwarded. The parent will not forward it again. The end of time does come again, with the end of the
			// inputs.
			wm := m.ops[c.Parent].forwarded
			if wm < dataflow.MaxTime {
				o.setWatermark(wm)
			}
		}
	}
	for i := range cfg.Outs {
		m.addOut(&m.cfg.Outs[i])
	}
	var upstream []dataflow.Ear
	for _, in := range cfg.Ins {
		m.ins = append(m.ins, &input{recv: channel.NewReceiver(cfg.Attempt, m.cfg.Window), port: in.Port, wm: dataflow.MinTime})
		upstream = append(upstream, in.Ear)
	}
	m.idleness = NewIdleness(cfg.Sources, upstream)
	s := cfg.Ops[0].Source
	if s != nil {
		m.src = &source{m: m, runner: s, reader: cfg.Ops[0].Reader, mayHaveRows: true}
		m.src.supplier, _ = readerAs[spi.Supplier](m.src.reader)
		m.src.timeHolder, _ = readerAs[TimeHolder](m.src.reader)
		m.src.inTransaction = func() bool { return false }
		if t, ok := readerAs[spi.Transactor](m.src.reader); ok {
			m.src.inTransaction = t.Within
		}
		_, m.src.hasWatermarks = s.Lag()
		m.src.low = dataflow.MinTime
		if f, ok := s.(spi.Follower); ok {
			m.src.followsClock = f.Follows()
		}
		if p, ok := s.(spi.Limited); ok {
			m.src.limiter, m.src.drift = newRateLimiter(p.Rate(), cfg.Ops[0].Parallelism), p.Drift()
		}
	}
	if r, ok := cfg.Ops[0].Runner.(spi.Retimer); ok {
		m.generator = &watermarkGenerator{
			m: m, runner: r, in: spi.EventTime{Low: dataflow.MinTime, High: dataflow.MinTime},
		}
	}
	if cfg.Awaited != nil {
		m.awaitKeyGroups(cfg.Awaited)
		m.cfg.Awaited = nil
	}
	for _, o := range m.ops {
		// A head that awaits its state is opened later, by workWhileAwaiting.
		if o.cfg.Runner == nil || o.i == 0 && m.incoming != nil {
			continue
		}
		was := m.enter(o.i)
		err := o.cfg.Runner.Open(o.host, o.cfg.Extra)
		if err == nil {
			err = o.finishOpen()
		}
		m.leave(was)
		if err != nil {
			return nil, fmt.Errorf("operator %q: open: %w", o.cfg.Name, err)
		}
	}
	return m, nil
}

// addOut connects an outgoing edge to the port of its operator.
func (m *Machine) addOut(c *Out) {
	e := &out{m: m, cfg: c, wm: dataflow.MinTime, finiteWM: dataflow.MinTime, rooms: make([]int, len(c.Channels))}
	e.setWatermark(m.ops[c.Op].reached)
	e.open = make([]spi.Batch, len(c.Channels))
	for range c.Channels {
		oc := &outChan{i: len(m.chans), send: channel.NewSender(m.cfg.Attempt, m.cfg.Window), since: -1, wm: dataflow.MinTime, wmAt: math.MinInt64 / 2}
		e.chans = append(e.chans, oc)
		m.chans = append(m.chans, oc)
	}
	// Each sender starts its round-robin at a different receiver.
	if len(c.Channels) > 0 {
		e.next = m.cfg.Subtask.Index % len(c.Channels)
	}
	m.outs = append(m.outs, e)
	p := &m.ops[c.Op].outs[c.Port]
	p.to = append(p.to, e)
}

// Start lets rows flow into the sinks. The caller has started all their writers.
func (m *Machine) Start() {
	if m.standby {
		m.releaseStandbyRows()
	} else {
		m.beginRunning()
	}
}

// beginRunning lets turns do work.
func (m *Machine) beginRunning() {
	m.started = true
	if m.cfg.Finished {
		// The restored checkpoint contains the end of input. The operators do not end again, and only the message is
		// sent downstream again.
		m.phase, m.endBegun = ending, true
		for _, o := range m.ops {
			o.ended = true
			o.target, o.reached, o.forwarded = dataflow.MaxTime, dataflow.MaxTime, dataflow.MaxTime
			o.writer.preparedLast = true
		}
		for _, e := range m.outs {
			e.wm = dataflow.MaxTime
		}
	}
}

// Err returns why the subtask has failed, or nil. op names the operator that failed, or is "" if none did.
func (m *Machine) Err() (op dataflow.OperatorID, err error) {
	if m.err == nil || m.errOp < 0 {
		return "", m.err
	}
	return m.ops[m.errOp].cfg.Name, m.err
}

// Kill fails the subtask for an external reason.
func (m *Machine) Kill(err error) { m.fail(-1, err) }

// Doing describes the key and the record that the running operator is processing, for the message of a panic. It
// returns "" if neither is known.
func (m *Machine) Doing() (what string) {
	i := m.current.Load()
	if i >= 0 {
		if t, ok := m.cfg.Ops[i].Runner.(spi.Teller); ok {
			what = t.Doing()
		}
	}
	return what + m.describePosition(what != "")
}

// Current returns the operator whose code is running, "" if none is. It may be
// called from any goroutine.
func (m *Machine) Current() dataflow.OperatorID {
	i := m.current.Load()
	if i >= 0 {
		return m.cfg.Ops[i].Name
	}
	return ""
}

// fail records the first error. op is the index of the operator that caused it, or -1.
func (m *Machine) fail(op int, err error) {
	if m.err == nil {
		m.err, m.errOp = err, op
	}
}

// Turn does steps of work until more returns false or nothing is left to do. now is the processing time in
// microseconds. After a failure (see Err), Turn does nothing.
func (m *Machine) Turn(now int64, more func() bool) Status {
	m.now = now // may go back, as wall clocks do
	if m.err != nil || !m.started {
		return Idle
	}
	m.maybeStopTracing(false)
	m.beginTiming()
	m.updateLimits()
	m.updateOverflow()
	moved := true
	for moved && m.err == nil && !m.handedOver {
		moved = m.doWork()
		if moved && !more() {
			break
		}
	}
	m.endTiming()
	if m.handedOver {
		m.awaitShutdown()
	}
	if m.err != nil || m.handedOver {
		return Idle
	}
	m.finishTurn(!moved)
	switch {
	case m.err != nil:
		return Idle
	case moved:
		return More
	case m.blocked():
		return Blocked
	}
	return Idle
}

// doWork does one step, and reports whether it made progress.
func (m *Machine) doWork() bool {
	m.madeProgress = false
	// Results alternate with other work. Otherwise a barrier would wait until a slow consumer has taken all results.
	if m.otherWorkFirst {
		m.otherWorkFirst = false
		return m.doOtherWork() || m.emitAsyncResults()
	}
	if m.emitAsyncResults() {
		m.otherWorkFirst = m.hasAsyncResults
		return true
	}
	return m.doOtherWork()
}

// doOtherWork does one step other than emitting the results of asynchronous calls.
func (m *Machine) doOtherWork() bool {
	if !m.drain() {
		return m.madeProgress // rows wait for room, and nothing may overtake them
	}
	if m.converting != nil {
		return m.convertState(m.converting)
	}
	if m.releasing != nil {
		return m.releaseHeld(m.releasing)
	}
	if m.advancingClock {
		return m.advanceClock()
	}
	if m.deferral.needsPass() {
		return m.deferral.runPass()
	}
	if len(m.cfg.Replays) > 0 && m.phase == running {
		m.replay()
		return true
	}
	// State cannot be snapshotted while only some operators have ended, or in the middle of a paused call.
	if m.dueEpoch != 0 && (m.phase != ending || !m.endBegun) && !m.paused() && !m.sourceDelaysBarrier() {
		if m.pending != nil && m.pending.spill || m.standby {
			return false // until the spill is written and the sinks are started
		}
		if m.awaitsTimers() {
			_, moved := m.advanceEventTime()
			return moved
		}
		if m.adoptEpochClock() {
			return true
		}
		o := m.firstHolder()
		if o != nil {
			return m.releaseHeld(o)
		}
		m.takeSnapshot()
		m.updateOverflow()
		return true
	}
	// Very many timers may be due at once. Barriers, and the rows in front of them, need not wait for all.
	if m.phase == running && m.hasPendingWatermark() {
		if m.readBarrier() || m.readAheadOfTimers() {
			return true
		}
		if m.overtaking {
			return false // no timer may fire while the row's call is paused
		}
	}
	done, moved := m.advanceEventTime()
	if !done || moved {
		return moved
	}
	if m.incoming != nil {
		return m.workWhileAwaiting()
	}
	if m.idleness.hasUnannounced && m.phase == running && m.announceIdleness() {
		return true
	}
	switch m.phase {
	case ending:
		return m.sendEnd()
	case ended, finished:
		return false
	}
	if m.processingTimers != nil {
		return m.processingTimers.work()
	}
	if m.memoryStalled {
		return false
	}
	if m.generator != nil {
		return m.generator.work()
	}
	if m.src != nil {
		// Even a suspended source reads on if a barrier waits for it.
		return (!m.isSuspended() || m.sourceDelaysBarrier()) && m.src.poll()
	}
	return m.readInput()
}

// sourceDelaysBarrier reports whether the barrier that is due must wait until the source has read to the end of a
// database transaction, or of its initial backlog.
func (m *Machine) sourceDelaysBarrier() bool {
	return m.dueEpoch != 0 && m.src != nil && m.phase == running && (m.src.inTransaction() || m.src.catchingUp())
}

// drain moves queued rows on, and reports whether none is left. It starts downstream, to make room for the rest.
func (m *Machine) drain() bool {
	drained := true
	for _, e := range m.outs {
		drained = e.drain() && drained
	}
	for i := len(m.ops) - 1; i >= 0; i-- {
		drained = m.ops[i].drain() && drained
	}
	// An operator may have queued new rows for edges and children that were drained before it.
	return drained && m.isDrained() && m.err == nil
}

// isDrained reports whether no row is queued inside the chain.
func (m *Machine) isDrained() bool {
	return !slices.ContainsFunc(m.outs, func(e *out) bool { return !e.waiting.empty() }) &&
		!slices.ContainsFunc(m.ops, func(o *op) bool { return !o.waiting.empty() })
}

// blocked reports, after a step without progress, whether work is waiting. The subtask is then backpressured.
func (m *Machine) blocked() bool {
	if !m.isDrained() || m.src != nil && m.src.backpressured || m.hasPendingWatermark() ||
		m.converting != nil || m.releasing != nil || m.advancingClock || m.deferral.needsPass() {
		return true
	}
	for i, in := range m.ins {
		if m.phase == running && in.recv.Len() > 0 && m.readable(i) {
			return true
		}
	}
	return false
}

// hasPendingWatermark reports whether some operator has yet to reach its watermark.
func (m *Machine) hasPendingWatermark() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool { return o.target > o.reached })
}

// advanceEventTime makes one call towards a pending watermark, in the most downstream operator that can make
// progress. done reports that every operator has reached its watermark.
func (m *Machine) advanceEventTime() (done, moved bool) {
	done = true
	for i := len(m.ops) - 1; i >= 0; i-- {
		d, mv := m.ops[i].advanceWatermark()
		if mv {
			return false, true
		}
		done = done && d
	}
	return done, false
}

// finishTurn frees memory, sends the rows, watermarks and credit that are due, and requests the next wakeup. quiet
// says that the turn has run out of work.
func (m *Machine) finishTurn(quiet bool) {
	m.enforceMemoryBudget()
	wakeAt := int64(math.MaxInt64)
	if m.isSuspended() {
		wakeAt = m.suspendedUntil
	} else if quiet && m.src != nil {
		wakeAt = m.src.nextWakeup()
	}
	if quiet && m.generator != nil {
		wakeAt = min(wakeAt, m.generator.nextWakeup())
	}
	if quiet && m.processingTimers != nil {
		wakeAt = min(wakeAt, m.processingTimers.nextWakeup())
	}
	wakeAt = min(wakeAt, m.shedMemory(), m.updateOverflow(), m.deferral.nextWakeup())
	for _, e := range m.outs {
		wakeAt = min(wakeAt, e.flushDue(quiet))
	}
	if wakeAt != math.MaxInt64 {
		m.fx.WakeAt(wakeAt)
	}
	m.decayRecentCounts()
	m.updateLimits()
	m.grantCredit()
}

// nextTimer returns the earliest event-time timer here or downstream. Senders do not delay a watermark that fires it.
func (m *Machine) nextTimer() int64 {
	t := int64(dataflow.MaxTime)
	for _, o := range m.ops {
		if o.cfg.Runner != nil {
			t = min(t, o.cfg.Runner.NextTimer())
		}
	}
	for _, c := range m.chans {
		if !c.closed {
			t = min(t, c.send.Timer())
		}
	}
	return t
}

// Credit records credit that the receiver of output channel i has granted.
func (m *Machine) Credit(i int, c channel.Credit) {
	m.chans[i].send.Grant(c)
	for _, b := range c.Free {
		m.Reuse(i, b)
	}
}

// Reuse takes back an empty batch that was sent on output channel i.
func (m *Machine) Reuse(i int, b spi.Batch) {
	for _, e := range m.outs {
		if i < e.chans[0].i+len(e.chans) {
			e.reuse(b)
			return
		}
	}
}

// Wake notifies the subtask that its reader has rows or that a writer has room.
func (m *Machine) Wake() {
	if m.src != nil {
		m.src.dry = false
	}
}
