package subtask

import (
	"context"
	"math"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A job is handed over at a barrier. The subtasks before it tell what they leave as soon as that
// is fixed, and those behind it go on from there at once, while the checkpoint is still being
// completed and committed. Nobody can see what they make of that head start, for their sinks
// are not open yet: rows wait before them. So it may come to nothing at any moment.

// handover is what a machine knows of either side of one.
type handover struct {
	leaves dataflow.Epoch // behind which another attempt is to go on; 0: none
	rests  int64          // until then the source is not read, µs; 0: it is
	young  bool           // it had a head start, and no barrier since
	early  bool           // rows flow, and the sinks are not started
}

const (
	// restMicros is how long a source rests behind the last barrier. What it read would only be
	// read again; but the job manager that was to end it may be gone.
	restMicros = 5_000_000

	keptBytes  = 32 << 20 // may wait before a sink that is not started
	aheadRows  = 2 << 10  // may wait for a subtask whose state is still on its way
	aheadBytes = 16 << 20
)

// Leave tells, before its Trigger, that another attempt is to go on behind an epoch.
func (m *Machine) Leave(e dataflow.Epoch) {
	m.leaves = max(m.leaves, e)
	m.tellCut()
}

// tellCut hands over what the last epoch leaves, as soon as its state is written. The ack names
// the same files: others that the next attempt had would be kept by no manifest.
func (m *Machine) tellCut() {
	c := m.open
	if c == nil || c.spill || c.dead || c.writing || c.told || c.epoch != m.leaves || m.err != nil {
		return
	}
	c.told = true
	if m.cfg.Store != nil {
		c.part.Files = slices.Clone(m.cfg.Store.Files())
	}
	m.fx.Cut(c.epoch, c.part.Clone())
}

// rest is called at each barrier.
func (m *Machine) rest(e dataflow.Epoch) {
	m.rests = 0
	if e == m.leaves {
		m.rests = m.now + restMicros
	}
}

// resting reports whether the source is not to be read now.
func (m *Machine) resting() bool { return m.now < m.rests && m.now >= m.rests-restMicros }

// RunAhead lets rows flow before Start, as far as the sinks. Config.Ops has no writers then.
func (m *Machine) RunAhead() {
	m.begin()
	m.early, m.young, m.eased, m.patience = true, true, true, patienceNanos
}

// farthest returns how many of the batches that wait are foreseen at once. Behind a head start much
// waits and no state is in memory: to load it for all would keep the first row as long as the last.
func (m *Machine) farthest(next []spi.Batch) int {
	rows, most := 0, math.MaxInt
	if m.easedSparse() {
		most = m.cfg.BatchRows / smallPart / 2 // more would not make a row cheaper
	} else if m.young {
		most = m.cfg.BatchRows
	}
	for i, b := range next {
		rows += b.Len()
		if rows >= most {
			return i + 1
		}
	}
	return len(next)
}

// Attach gives a machine that runs ahead the sinks of ops, which are as Config.Ops with all
// parts of the checkpoint. They take no row before Start.
func (m *Machine) Attach(ops []Op) {
	for i, o := range m.ops {
		if _, ok := o.cfg.Writer.(unopened); ok {
			o.cfg.Writer, o.cfg.Bad, o.cfg.Letters = ops[i].Writer, ops[i].Bad, ops[i].Letters
			o.cfg.Flusher, o.cfg.Sink = ops[i].Flusher, ops[i].Sink
			o.writer.state = ops[i].Writers[m.cfg.Subtask.Index]
		}
	}
}

// keep takes rows for a sink that is not started, and returns how many. Where dead letters are
// read none wait: event time would go on without those that are among them. A slow sink is kept
// a second of its work, because the next barrier waits for it.
func (o *op) keep(b spi.Batch, from int) int {
	if o.kept.bytes >= keptBytes || o.cfg.Rate > 0 && o.rowsIn >= o.cfg.Rate || len(o.outs) > 1 && len(o.outs[1].to) > 0 {
		return 0
	}
	o.kept.add(b, from, false)
	return b.Len() - from
}

// release lets the sinks have what was kept for them, before all else.
func (m *Machine) release() {
	m.early = false
	for _, o := range m.ops {
		o.rowsIn -= o.kept.len() // they are counted when it takes them
		for i := range o.kept.rows {
			o.kept.rows[i].bytes = 0 // no call has overshot by them
		}
		o.waiting.rows, o.kept = append(o.kept.rows, o.waiting.rows...), backlog{}
	}
}

// unopened stands for a writer until Attach. It is given no row and no barrier.
type unopened struct{}

func (unopened) Start(context.Context) error                             { return nil }
func (unopened) Write(spi.Batch, int) (int, error)                       { return 0, nil }
func (unopened) Prepare(dataflow.Epoch, bool, func(spi.Prepared, error)) {}
func (unopened) Finished(dataflow.Epoch)                                 {}
func (unopened) Close() error                                            { return nil }
