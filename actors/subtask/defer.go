package subtask

import (
	"math"

	"github.com/weirstream/weir/stream/spi"
)

// This file decides when a keyed operator buffers and sorts its input rows instead of processing them at once.
//
// If rows arrive in random key order and the state exceeds the memory budget, each row loads the state of its key,
// and the next spill writes it again. The first operator of the chain (the head), if it is a spi.Deferrer, then sorts
// its rows first, as Flink does in batch mode:
//
//	direct --spill--> sampling --many rewrites--> deferring --barrier, end, pause or limit--> passing --> direct
//
// A pass loads and writes each key once, in the order of the store, so the files that it spills hardly overlap. If a
// pass spills, the next rows are deferred too.
//
// Invariants:
//   - Deferred rows are part of no checkpoint, so all of them are processed before a barrier or the end of input.
//   - A subtask that has never spilled defers no row.

const (
	// Rows are deferred if a sample of sampledRows rows has at least one rewrite for every rowsPerRewrite rows. A
	// rewrite is a change to state that had already been written to the store.
	sampledRows    = 4096
	rowsPerRewrite = 8

	// passNanos is how long a pass should take, since a barrier waits for it. The rate of the next rows is only a
	// guess, so passRows bounds them too.
	passNanos = 15e9
	passRows  = 4 << 20

	// pauseMicros is the time without input after which a pass begins.
	pauseMicros = 1_000_000
)

type deferPhase uint8

const (
	direct    deferPhase = iota // rows are processed as they arrive
	sampling                    // the same, while rewrites are counted
	deferring                   // rows are buffered
	passing                     // the buffered rows are being processed
)

// A deferral decides when the head of a subtask defers rows. The zero value never does.
type deferral struct {
	head       *op
	runner     spi.Deferrer
	phase      deferPhase
	hasSpilled bool // state has spilled since the last pass began

	rows     int64   // in the sample, or deferred
	began    int64   // start of the sample or the pass, by Config.Monotonic
	rewrites int64   // the runner's count before the sample
	limit    int64   // number of deferred rows at which a pass begins
	passRate float64 // rows a nanosecond in the last pass
	pauseAt  int64   // processing time from which the input counts as paused
}

// hasRows reports whether deferred rows have yet to be processed.
func (d *deferral) hasRows() bool { return d.phase >= deferring && d.rows > 0 }

// noteSpill is called when dirty state has been frozen for lack of memory.
func (d *deferral) noteSpill() {
	d.hasSpilled = true
	if d.runner != nil && d.phase == direct {
		d.beginSample()
	}
}

func (d *deferral) beginSample() {
	d.phase, d.rows, d.began, d.rewrites = sampling, 0, d.head.m.cfg.Monotonic(), d.runner.Rewrites()
}

// rate returns the rows a nanosecond of the current sample or pass.
func (d *deferral) rate() float64 {
	return float64(d.rows) / float64(max(1, d.head.m.cfg.Monotonic()-d.began))
}

// noteConsumed is called when the head has taken the last row of a batch.
func (d *deferral) noteConsumed(rows int) {
	if d.phase != sampling {
		return
	}
	d.rows += int64(rows)
	if d.rows < sampledRows {
		return
	}
	m := d.head.m
	// Tracing follows single rows through the chain, and a handover needs quick barriers. Neither suits deferring.
	traced, handingOver := m.normalBatchRows > 0, m.standby || m.handoverSoon()
	if traced || handingOver || (d.runner.Rewrites()-d.rewrites)*rowsPerRewrite < d.rows {
		d.beginSample()
		return
	}
	d.beginDeferring()
}

func (d *deferral) beginDeferring() {
	d.limit = int64(min(max(d.rate(), d.passRate)*passNanos, passRows))
	d.phase, d.rows = deferring, 0
}

// deferRows replaces the head's Step in the phase deferring.
func (d *deferral) deferRows(b spi.Batch, from int) (consumed int, err error) {
	m := d.head.m
	full, err := d.runner.Defer(m.port, b, from)
	if full {
		d.limit = 0 // the runner's buffer is full, so a pass begins next
	}
	d.rows, d.pauseAt = d.rows+int64(b.Len()-from), m.now+pauseMicros
	return b.Len() - from, err
}

// needsPass reports whether a pass must begin or continue.
func (d *deferral) needsPass() bool {
	if d.phase == passing {
		return true
	}
	// A call of the head that is paused outside a pass must finish first.
	if !d.hasRows() || d.head.paused() {
		return false
	}
	m := d.head.m
	return m.dueEpoch != 0 || m.phase != running || d.rows >= d.limit || m.now >= d.pauseAt && m.Queued() == 0
}

// runPass processes some deferred rows, and reports whether it could. The subtask does nothing else until all are
// processed, even if the checkpoint that started the pass is aborted.
func (d *deferral) runPass() (moved bool) {
	head, m := d.head, d.head.m
	if d.phase != passing {
		d.phase, d.began, d.hasSpilled = passing, m.cfg.Monotonic(), false
	}
	// Memory is normally checked at the end of a turn. Under backpressure every turn may end within a paused call,
	// where nothing can spill, so it is checked here too.
	if !head.paused() {
		m.enforceMemoryBudget()
	}
	if !head.hasRoom() || m.memoryStalled && !head.paused() {
		return false
	}
	was := m.enter(0)
	m.position = ""
	done, err := d.runner.ProcessDeferred()
	m.leave(was)
	if err != nil {
		m.fail(0, m.codeError(err))
	}
	if done {
		d.phase, d.passRate = direct, d.rate()
		if d.hasSpilled {
			d.beginDeferring()
		}
	}
	return true
}

// nextWakeup returns the time at which a pause in the input would start a pass, or math.MaxInt64.
func (d *deferral) nextWakeup() int64 {
	if d.hasRows() && d.pauseAt > d.head.m.now {
		return d.pauseAt
	}
	return math.MaxInt64
}
