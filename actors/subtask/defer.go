package subtask

import (
	"math"

	"github.com/weirstream/weir/internal/failpoint"
	"github.com/weirstream/weir/stream/spi"
)

// This file decides when a keyed operator buffers and sorts its input rows instead of processing them at once.
//
// In random key order, each row misses the processor's cache once the state is large. If the state exceeds the memory
// budget, each row also loads the state of its key, and the next spill writes it again. The first operator of the chain
// (the head), if it is a spi.Deferrer, therefore sorts its rows first, as Flink does in batch mode. It begins with that
// when its state grows quickly, as in a first load or a rebuild, or when it keeps returning to spilled keys:
//
//	direct --quick growth or many rewrites--> deferring --barrier, end, pause or limit--> passing --> direct
//
// A pass loads and writes each key once, in the order of the store, so the files that it spills hardly overlap. An
// aggregate also emits each group once, instead of a retraction for every few rows. Only a pass before a barrier ends
// the deferring, and only if it did not spill and the load seems to be over.
//
// Invariant: deferred rows are part of no checkpoint, so all are processed before a barrier or the end of input.

const (
	// Rows are deferred if a sample of sampledRows rows has at least one rewrite for every rowsPerRewrite rows. A
	// rewrite is a change to state that had already been written to the store.
	sampledRows    = 4096
	rowsPerRewrite = 8

	// Rows are also deferred if the state grows by loadBytes within loadNanos. A stream that is slower than that is
	// processed as it arrives, which leaves its barriers no work to wait for. The first loadBytes may take any time,
	// so that a first load is recognized on a busy machine too.
	loadBytes = 2 << 20
	loadNanos = 250e6

	// A load goes on across a barrier if it has brought loadRows rows since the last one. Its state may have stopped
	// growing long before, as that of an aggregate does once it has seen each group.
	loadRows = 1 << 20

	// passNanos is how long a pass should take, since a barrier waits for it. The rate of the next rows is only a
	// guess, so their number is bounded too: by passRows, or by passGrowth times the rows of the last pass. Each pass
	// may write all state again, and growing passes keep the sum of that linear in the input.
	passNanos  = 30e9
	passRows   = 16 << 20
	passGrowth = 4

	// pauseMicros is the time without input after which a pass begins.
	pauseMicros = 1_000_000

	// loadPauseMicros replaces it in a load, which should wait for its barrier. One input of a join is often silent
	// while the operator before it sorts, and a pass with both inputs reads no state back.
	loadPauseMicros = 120_000_000
)

type deferPhase uint8

const (
	direct    deferPhase = iota // rows are processed as they arrive, and sampled
	deferring                   // rows are buffered
	passing                     // the buffered rows are being processed
)

// A deferral decides when the head of a subtask defers rows. The zero value never does.
type deferral struct {
	head       *op
	runner     spi.Deferrer
	phase      deferPhase
	hasSpilled bool // state has spilled since the last pass began
	isLoad     bool // deferring has begun because the state grew

	rows     int64   // in the sample, or deferred
	began    int64   // start of the sample or the pass, by Config.Monotonic
	rewrites int64   // the runner's count before the sample
	memory   int64   // the runner's bytes before the sample
	limit    int64   // number of deferred rows at which a pass begins
	passed   int64   // rows in the passes since the last barrier
	passRate float64 // rows a nanosecond in the last pass
	pauseAt  int64   // processing time from which the input counts as paused
}

// hasRows reports whether deferred rows have yet to be processed.
func (d *deferral) hasRows() bool { return d.phase >= deferring && d.rows > 0 }

// noteSpill is called when dirty state has been frozen for lack of memory.
func (d *deferral) noteSpill() {
	if d.runner != nil && d.phase == direct && !d.hasSpilled {
		d.beginSample()
	}
	d.hasSpilled = true
}

func (d *deferral) beginSample() {
	d.phase, d.rows, d.began, d.rewrites = direct, 0, d.head.m.cfg.Monotonic(), d.runner.Rewrites()
	d.memory, _ = d.runner.Memory()
}

// rate returns the rows a nanosecond of the current sample or pass.
func (d *deferral) rate() float64 {
	return float64(d.rows) / float64(max(1, d.head.m.cfg.Monotonic()-d.began))
}

// beforeBatch is called before the head gets the first row of a batch, and decides whether deferring begins with it.
func (d *deferral) beforeBatch(rows int) {
	if d.runner == nil || d.phase != direct {
		return
	}
	if d.rows == 0 { // the time without input must not count
		d.beginSample()
	}
	if d.isWorthwhile() && d.isAllowed() {
		d.beginDeferring()
	} else {
		d.rows += int64(rows)
	}
}

func (d *deferral) isAllowed() bool {
	m := d.head.m
	// Tracing follows single rows through the chain, and a handover needs quick barriers. Neither suits deferring.
	traced, handingOver := m.normalBatchRows > 0, m.standby || m.handoverSoon()
	return !traced && !handingOver
}

// isWorthwhile reports whether the sample calls for deferring. It begins the next one when this one cannot any more.
func (d *deferral) isWorthwhile() bool {
	if forced := failpoint.Bulk(); forced != "" || d.rows < sampledRows {
		return forced == failpoint.BulkAlways
	}
	memory, _ := d.runner.Memory()
	inTime := d.head.m.cfg.Monotonic()-d.began <= loadNanos || d.memory < loadBytes
	rewrites := d.hasSpilled && (d.runner.Rewrites()-d.rewrites)*rowsPerRewrite >= d.rows
	d.isLoad = inTime && memory-d.memory >= loadBytes
	if rewrites || d.isLoad {
		return true
	}
	if !inTime || d.hasSpilled { // spilled state stops growing in memory, so only its rewrites count
		d.beginSample()
	}
	return false
}

// beginDeferring ends a sample or a pass.
func (d *deferral) beginDeferring() {
	limit := min(max(d.rate(), d.passRate)*passNanos, float64(max(passRows, passGrowth*d.rows)))
	d.phase, d.rows, d.limit = deferring, 0, max(int64(limit), sampledRows)
}

// deferRows replaces the head's Step in the phase deferring.
func (d *deferral) deferRows(b spi.Batch, from int) (consumed int, err error) {
	m := d.head.m
	full, err := d.runner.Defer(m.port, b, from)
	if full {
		d.limit = 0 // the runner's buffer is full, so a pass begins next
	}
	d.rows, d.pauseAt = d.rows+int64(b.Len()-from), m.now+pauseMicros
	if d.isLoad {
		d.pauseAt = m.now + loadPauseMicros
	}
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
		d.endPass()
	}
	return true
}

func (d *deferral) endPass() {
	d.passRate, d.passed = d.rate(), d.passed+d.rows
	goesOn := true
	if d.head.m.dueEpoch != 0 {
		d.isLoad, d.passed = d.passed >= loadRows, 0
		goesOn = d.isLoad || d.hasSpilled
	}
	if goesOn && d.isAllowed() {
		d.beginDeferring()
	} else {
		d.beginSample()
	}
}

// nextWakeup returns the time at which a pause in the input would start a pass, or math.MaxInt64.
func (d *deferral) nextWakeup() int64 {
	if d.hasRows() && d.pauseAt > d.head.m.now {
		return d.pauseAt
	}
	return math.MaxInt64
}
