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

	retiming *retiming // nil unless the head makes its own watermarks
	ticking  *ticking  // nil unless the head has processing-time timers, and all its key groups

	now     int64
	port    int // input port of the rows in hand
	current atomic.Int32
	err     error // why it is dead
	errOp   int
	started bool
	bounded bool // the rows in flight are bounded by time

	next   int   // rotation over ins
	half   int   // input whose batch is partly consumed; -1: none
	served int64 // dues of the input that was read last: no other can claim its share of the time before

	overtaking bool  // the call of a row that timers are due before waits for room
	owes       int64 // rows that were read ahead of timers, less those that fired since
	ahead      ahead
	hot        hotKeys
	sources    *Idleness
	idle       bool  // no input, or split, holds time
	last       int   // the one that holds it back; -1: none
	timer      int64 // earliest over chain and receivers, as last announced
	slow       int64 // what all from here on have reached, as last announced
	phase      phase
	progress   bool // an operator consumed or emitted something in this piece of work
	returned   bool // calls of some operator came back
	yields     bool // answers of calls were sent last and more wait, so other work comes first
	releasing  *op  // it is sending the results that it held back; nil: none is
	stalled    bool // dirty memory is over the budget while a file is being written

	aside    *aside // nil: no input has a twin
	deferral deferral

	timing
	tracing
	handover
	moving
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
	m := &Machine{cfg: cfg, fx: cfg.Effects, bounded: bounded, align: NewAligner(len(cfg.Ins)), timer: dataflow.MaxTime, slow: dataflow.MinTime, half: -1, last: -1}
	m.trace()
	m.current.Store(-1)
	m.lastCut = cfg.LastEpoch
	m.clock.Clock, m.clockStopped = cfg.JobClock, cfg.JobClock.Final
	m.window = m.cfg.Window
	if bounded { // the limit of the head makes the slow start
		m.window.Rows = max(m.window.Rows, sparseRows)
	}
	for i := range cfg.Ops {
		c := &m.cfg.Ops[i]
		if c.Runner == nil && c.Source == nil && c.Writer == nil {
			c.Writer = unopened{}
		}
		o := &op{m: m, i: i, cfg: c, outs: make([]port, c.Outs), target: c.Watermark, reached: c.Watermark, finite: dataflow.MinTime, firing: dataflow.MinTime, passed: dataflow.MinTime, timer: dataflow.MaxTime}
		if cfg.Awaited == nil || i > 0 {
			o.aim()
		}
		o.host.o, o.memory = o, newOpMemory(c.Memory)
		o.told = c.Watermark
		o.writer.state = c.Writers[cfg.Subtask.Index]
		m.ops = append(m.ops, o)
		if c.Parent >= 0 {
			p := &m.ops[c.Parent].outs[c.ParentPort]
			p.to = append(p.to, o)
			wm := m.ops[c.Parent].told
			if wm < dataflow.MaxTime { // the end comes again
				o.mark(wm)
			}
		}
	}
	for i := range cfg.Outs {
		m.addOut(&m.cfg.Outs[i])
	}
	var ears []dataflow.Ear
	for _, in := range cfg.Ins {
		m.ins = append(m.ins, &input{recv: channel.NewReceiver(cfg.Attempt, m.cfg.Window), port: in.Port, wm: dataflow.MinTime})
		ears = append(ears, in.Ear)
	}
	m.sources = NewIdleness(cfg.Sources, ears)
	s := cfg.Ops[0].Source
	if s != nil {
		m.src = &source{m: m, gen: s, reader: cfg.Ops[0].Reader, gave: true}
		m.src.supplier, _ = readerAs[spi.Supplier](m.src.reader)
		m.src.within = func() bool { return false }
		if t, ok := readerAs[spi.Transactor](m.src.reader); ok {
			m.src.within = t.Within
		}
		_, m.src.timed = s.Lag()
		m.src.low = dataflow.MinTime
		if f, ok := s.(spi.Follower); ok {
			m.src.follows = f.Follows()
		}
		if p, ok := s.(spi.Limited); ok {
			m.src.pace, m.src.drift = newPace(p.Rate(), cfg.Ops[0].Parallelism), p.Drift()
		}
	}
	if r, ok := cfg.Ops[0].Runner.(spi.Retimer); ok {
		m.retiming = &retiming{m: m, runner: r, in: spi.EventTime{Low: dataflow.MinTime, High: dataflow.MinTime}}
	}
	if cfg.Awaited != nil {
		m.await(cfg.Awaited)
		m.cfg.Awaited = nil
	}
	for _, o := range m.ops {
		if o.cfg.Runner == nil || o.i == 0 && m.coming != nil {
			continue
		}
		was := m.enter(o.i)
		err := o.cfg.Runner.Open(o.host, o.cfg.Extra)
		if err == nil {
			err = o.resume()
		}
		m.leave(was)
		if err != nil {
			return nil, fmt.Errorf("operator %q: open: %w", o.cfg.Name, err)
		}
	}
	return m, nil
}

func (m *Machine) addOut(c *Out) {
	e := &out{m: m, cfg: c, wm: dataflow.MinTime, finite: dataflow.MinTime, rooms: make([]int, len(c.Channels))}
	e.mark(m.ops[c.Op].reached)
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
	if m.early {
		m.release()
	} else {
		m.begin()
	}
}

func (m *Machine) begin() {
	m.started = true
	if m.cfg.Finished {
		// The checkpoint contains the end: only the word of it is sent again.
		m.phase, m.endBegun = ending, true
		for _, o := range m.ops {
			o.ended = true
			o.target, o.reached, o.told = dataflow.MaxTime, dataflow.MaxTime, dataflow.MaxTime
			o.writer.last = true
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
	return what + m.from(what != "")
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
	m.untrace(false)
	m.beginTiming()
	m.updateLimits()
	m.tendOverflow()
	moved := true
	for moved && m.err == nil && !m.left {
		moved = m.work()
		if moved && !more() {
			break
		}
	}
	m.endTiming()
	if m.left {
		m.linger()
	}
	if m.err != nil || m.left {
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

// work does one piece of work: it reports whether there was any.
func (m *Machine) work() bool {
	m.progress = false
	if m.yields { // or a barrier would wait until a slow consumer has taken all answers
		m.yields = false
		return m.proceed() || m.sendReturned()
	}
	if m.sendReturned() {
		m.yields = m.returned
		return true
	}
	return m.proceed()
}

// proceed does one piece of work other than sending the answers of calls.
func (m *Machine) proceed() bool {
	if !m.drain() {
		return m.progress // rows wait for room: nothing may follow them
	}
	if m.releasing != nil {
		return m.releaseHeld(m.releasing)
	}
	if m.advancing {
		return m.advanceClock()
	}
	if m.deferral.due() {
		return m.deferral.pass()
	}
	if len(m.cfg.Replays) > 0 && m.phase == running {
		m.replay()
		return true
	}
	if m.due != 0 && (m.phase != ending || !m.endBegun) && !m.paused() && !m.defers() {
		if m.open != nil && m.open.spill || m.early {
			return false // until the spilled file is written, and the sinks have their rows
		}
		if m.awaitsTimers() {
			_, moved := m.settle()
			return moved
		}
		if m.takeClock() {
			return true
		}
		o := m.holder()
		if o != nil {
			return m.releaseHeld(o)
		}
		m.barrier()
		m.tendOverflow()
		return true
	}
	if m.phase == running && m.behind() {
		if m.readBarrier() || m.overtake() {
			return true
		}
		if m.overtaking {
			return false // no timer comes before the end of the row's call
		}
	}
	done, moved := m.settle()
	if !done || moved {
		return moved
	}
	if m.coming != nil {
		return m.welcome()
	}
	if m.sources.untold && m.phase == running && m.tell() {
		return true
	}
	switch m.phase {
	case ending:
		return m.endStep()
	case ended, finished:
		return false
	}
	if m.ticking != nil {
		return m.ticking.work()
	}
	if m.stalled {
		return false
	}
	if m.retiming != nil {
		return m.retiming.work()
	}
	if m.src != nil {
		return (!m.resting() || m.defers()) && m.src.poll()
	}
	return m.readInput()
}

// defers reports whether a barrier waits for the end of what the source's reader is within, or of its backlog.
func (m *Machine) defers() bool {
	return m.due != 0 && m.src != nil && m.phase == running && (m.src.within() || m.src.catchingUp())
}

// drain gives every waiting row its chance, the last operator first. It reports
// whether none is left.
func (m *Machine) drain() bool {
	clear := true
	for _, e := range m.outs {
		clear = e.drain() && clear
	}
	for i := len(m.ops) - 1; i >= 0; i-- {
		// A child may have made rows for edges and children behind it.
		clear = m.ops[i].drain() && clear
	}
	return clear && m.clear() && m.err == nil
}

// clear reports whether no row waits inside the chain.
func (m *Machine) clear() bool {
	return !slices.ContainsFunc(m.outs, func(e *out) bool { return !e.waiting.empty() }) &&
		!slices.ContainsFunc(m.ops, func(o *op) bool { return !o.waiting.empty() })
}

// blocked reports whether something that could go on waits for room.
func (m *Machine) blocked() bool {
	if !m.clear() || m.src != nil && m.src.held || m.behind() || m.releasing != nil || m.advancing || m.deferral.due() {
		return true
	}
	for i, in := range m.ins {
		if m.phase == running && in.recv.Len() > 0 && m.readable(i) {
			return true
		}
	}
	return false
}

// behind reports whether some operator has yet to reach its watermark.
func (m *Machine) behind() bool {
	return slices.ContainsFunc(m.ops, func(o *op) bool { return o.target > o.reached })
}

// settle moves event time on by one call, in the last operator that is behind.
// done: no operator is.
func (m *Machine) settle() (done, moved bool) {
	done = true
	for i := len(m.ops) - 1; i >= 0; i-- {
		d, mv := m.ops[i].advance()
		if mv {
			return false, true
		}
		done = done && d
	}
	return done, false
}

// finishTurn sends what is due and asks for the next turn.
func (m *Machine) finishTurn(quiet bool) {
	m.tendMemory()
	again := int64(math.MaxInt64)
	if m.resting() {
		again = m.rests
	} else if quiet && m.src != nil {
		again = m.src.quiet()
	}
	if quiet && m.retiming != nil {
		again = min(again, m.retiming.again())
	}
	if quiet && m.ticking != nil {
		again = min(again, m.ticking.again())
	}
	again = min(again, m.shed(), m.tendOverflow(), m.deferral.again())
	for _, e := range m.outs {
		again = min(again, e.tend(quiet))
	}
	if again != math.MaxInt64 {
		m.fx.WakeAt(again)
	}
	m.forget()
	m.updateLimits()
	m.grant()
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
