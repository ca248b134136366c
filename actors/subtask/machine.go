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

// A Machine is one subtask. See the package's doc.
type Machine struct {
	cfg   Config
	fx    Effects
	ops   []*op
	outs  []*out
	chans []*outChan // all channels of outs, flat
	ins   []*input
	align *Aligner
	src   *source // nil unless the head is a source

	generator        *watermarkGenerator // nil unless the head makes its own watermarks
	processingTimers *processingTimers   // nil unless the head has processing-time timers, and all its key groups

	now     int64
	port    int // input port of the rows in hand
	current atomic.Int32
	err     error // why it is dead
	errOp   int
	started bool
	bounded bool // the rows in flight are bounded by time

	nextInput    int   // rotation over ins
	partialInput int   // input whose batch is partly consumed; -1: none
	virtualTime  int64 // dues of the input that was read last: no other can claim its share of the time before

	overtaking         bool  // the call of a row that timers are due before waits for room
	timerDebt          int64 // rows that were read ahead of timers, less those that fired since
	prefetch           prefetchScratch
	hot                hotKeys
	idleness           *Idleness
	idle               bool  // no input, or split, holds time
	slowestInput       int   // the one that holds it back; -1: none
	announcedTimer     int64 // earliest over chain and receivers, as last announced
	announcedAlignment int64 // what all from here on have reached, as last announced
	phase              phase
	madeProgress       bool // an operator consumed or emitted something in this piece of work
	hasAsyncResults    bool // calls of some operator came back
	otherWorkFirst     bool // answers of calls were sent last and more wait, so other work comes first
	releasing          *op  // it is sending the results that it held back; nil: none is
	memoryStalled      bool // dirty memory is over the budget while a file is being written

	diversion *diversion // nil: no input has a twin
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

// phase is how far the end of input has come.
type phase uint8

const (
	running  phase = iota
	ending         // inputs are over: last watermark, then End of each operator
	ended          // the end is sent; sinks wait for an epoch that contains it
	finished       // Ended was reported
)

// A Status says what a turn left behind.
type Status uint8

// The statuses of a turn.
const (
	More    Status = iota // there is work: post the next turn
	Idle                  // nothing to do until mail, Wake or WakeAt
	Blocked               // as Idle, but rows wait for credit or room in a sink
)

// New builds the machine of an opened subtask and opens its runners.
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
	if bounded { // the limit of the head makes the slow start
		m.window.Rows = max(m.window.Rows, sparseRows)
	}
	for i := range cfg.Ops {
		c := &m.cfg.Ops[i]
		if c.Runner == nil && c.Source == nil && c.Writer == nil {
			c.Writer = unopenedWriter{}
		}
		o := &op{
			m: m, i: i, cfg: c, outs: make([]port, c.Outs), target: c.Watermark, reached: c.Watermark,
			finiteTarget: dataflow.MinTime, firingTo: dataflow.MinTime, inheritedWatermark: dataflow.MinTime,
		}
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
			wm := m.ops[c.Parent].forwarded
			if wm < dataflow.MaxTime { // the end comes again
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

func (m *Machine) addOut(c *Out) {
	e := &out{m: m, cfg: c, wm: dataflow.MinTime, finiteWM: dataflow.MinTime, rooms: make([]int, len(c.Channels))}
	e.setWatermark(m.ops[c.Op].reached)
	e.open = make([]spi.Batch, len(c.Channels))
	for range c.Channels {
		oc := &outChan{i: len(m.chans), send: channel.NewSender(m.cfg.Attempt, m.cfg.Window), since: -1, wm: dataflow.MinTime, wmAt: math.MinInt64 / 2}
		e.chans = append(e.chans, oc)
		m.chans = append(m.chans, oc)
	}
	if len(c.Channels) > 0 {
		e.next = m.cfg.Subtask.Index % len(c.Channels)
	}
	m.outs = append(m.outs, e)
	p := &m.ops[c.Op].outs[c.Port]
	p.to = append(p.to, e)
}

// Start lets rows flow: every sink's writer has been started.
func (m *Machine) Start() {
	if m.standby {
		m.releaseStandbyRows()
	} else {
		m.beginRunning()
	}
}

func (m *Machine) beginRunning() {
	m.started = true
	if m.cfg.Finished {
		// The checkpoint contains the end: only the word of it is sent again.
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

// Err returns why the machine is dead, nil while it lives. op names the operator
// that failed, "" if it was none.
func (m *Machine) Err() (op dataflow.OperatorID, err error) {
	if m.err == nil || m.errOp < 0 {
		return "", m.err
	}
	return m.ops[m.errOp].cfg.Name, m.err
}

// Kill ends the machine for a reason outside of it.
func (m *Machine) Kill(err error) { m.fail(-1, err) }

// Doing says what the operator whose code is running is at, "" if it does not tell.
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

func (m *Machine) fail(op int, err error) {
	if m.err == nil {
		m.err, m.errOp = err, op
	}
}

// Turn works until more says no or nothing is left to do. now is processing time
// in microseconds. After an error (Err) it does nothing.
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

// doWork does one piece of work: it reports whether there was any.
func (m *Machine) doWork() bool {
	m.madeProgress = false
	if m.otherWorkFirst { // or a barrier would wait until a slow consumer has taken all answers
		m.otherWorkFirst = false
		return m.doOtherWork() || m.emitAsyncResults()
	}
	if m.emitAsyncResults() {
		m.otherWorkFirst = m.hasAsyncResults
		return true
	}
	return m.doOtherWork()
}

// doOtherWork does one piece of work other than sending the answers of calls.
func (m *Machine) doOtherWork() bool {
	if !m.drain() {
		return m.madeProgress // rows wait for room: nothing may follow them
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
	if m.dueEpoch != 0 && (m.phase != ending || !m.endBegun) && !m.paused() && !m.sourceDelaysBarrier() {
		if m.pending != nil && m.pending.spill || m.standby {
			return false // until the spilled file is written, and the sinks have their rows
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
	if m.phase == running && m.hasPendingWatermark() {
		if m.readBarrier() || m.readAheadOfTimers() {
			return true
		}
		if m.overtaking {
			return false // no timer comes before the end of the row's call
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
		return (!m.isSuspended() || m.sourceDelaysBarrier()) && m.src.poll()
	}
	return m.readInput()
}

// sourceDelaysBarrier reports whether a barrier waits for the end of what the source's reader is within, or of its backlog.
func (m *Machine) sourceDelaysBarrier() bool {
	return m.dueEpoch != 0 && m.src != nil && m.phase == running && (m.src.inTransaction() || m.src.catchingUp())
}

// drain gives every waiting row its chance, the last operator first. It reports
// whether none is left.
func (m *Machine) drain() bool {
	drained := true
	for _, e := range m.outs {
		drained = e.drain() && drained
	}
	for i := len(m.ops) - 1; i >= 0; i-- {
		// A child may have made rows for edges and children behind it.
		drained = m.ops[i].drain() && drained
	}
	return drained && m.isDrained() && m.err == nil
}

// isDrained reports whether no row waits inside the chain.
func (m *Machine) isDrained() bool {
	return !slices.ContainsFunc(m.outs, func(e *out) bool { return !e.waiting.empty() }) &&
		!slices.ContainsFunc(m.ops, func(o *op) bool { return !o.waiting.empty() })
}

// blocked reports whether something that could go on waits for room.
func (m *Machine) blocked() bool {
	if !m.isDrained() || m.src != nil && m.src.backpressured || m.hasPendingWatermark() ||
		m.releasing != nil || m.advancingClock || m.deferral.needsPass() {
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

// advanceEventTime moves event time on by one call, in the last operator that is behind.
// done: no operator is.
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

// finishTurn sends what is due and asks for the next turn.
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

// nextTimer is the earliest event time at which something happens here or at a
// receiver.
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

// Credit files credit that came back for output channel i.
func (m *Machine) Credit(i int, c channel.Credit) {
	m.chans[i].send.Grant(c)
	for _, b := range c.Free {
		m.Reuse(i, b)
	}
}

// Reuse gives back an empty container that left through output channel i.
func (m *Machine) Reuse(i int, b spi.Batch) {
	for _, e := range m.outs {
		if i < e.chans[0].i+len(e.chans) {
			e.reuse(b)
			return
		}
	}
}

// Wake tells that a reader has rows or a writer has room.
func (m *Machine) Wake() {
	if m.src != nil {
		m.src.dry = false
	}
}
