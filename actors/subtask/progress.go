package subtask

import (
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// This file reports to sinks how far their input has progressed at each checkpoint. A materialized view, or a table
// that publishes its watermark, needs to know the positions of its sources, their watermarks, and whether they have
// caught up or are idle. A sink that asks for this is called a watcher.
//
// The first half of the file finds the watchers of each operator in the job graph. The second half builds a
// spi.Progress at each barrier, and sends it to the watcher's committer as an extra commit handle in the checkpoint.
//
// Invariants:
//   - A progress report describes exactly the barrier of its checkpoint. Unlike prepared output, it is therefore
//     never carried over from an aborted checkpoint to the next one.
//   - A sink is reported as idle only after it has received all rows that the watermark has released.

// hasHook reports whether an operator has the named hook. job may be nil.
func hasHook(job spi.Job, op dataflow.OperatorID, name string) bool {
	return job != nil && slices.ContainsFunc(job.Hooks(op), func(h spi.Hook) bool { return h.Name == name })
}

// WithHooks returns a copy of t that also knows the hooks of the job, by which further sinks become watchers.
func (t *Topology) WithHooks(job spi.Job) *Topology {
	hooked := *t
	hooked.job, hooked.watchers = job, findWatchers(t.PlanIndex, job)
	hooked.microBatches = slices.ContainsFunc(t.Plan.Graph.Operators, func(op dataflow.Operator) bool {
		return op.Kind == dataflow.KindSource && hasHook(job, op.Name, spi.MicroBatchHook)
	})
	return &hooked
}

// findWatchers returns, for each operator, the watchers among itself and the sinks downstream of it, in the order of
// the graph.
func findWatchers(x *dataflow.PlanIndex, job spi.Job) map[dataflow.OperatorID][]dataflow.OperatorID {
	g, all := &x.Plan.Graph, map[dataflow.OperatorID][]dataflow.OperatorID{}
	var watch func(op, sink dataflow.OperatorID, onlyKind string)
	// watch walks upstream from a sink. If onlyKind is set, it skips connectors of other kinds.
	watch = func(op, sink dataflow.OperatorID, onlyKind string) {
		c := x.Operator(op).Connector
		if onlyKind != "" && c != nil && c.Kind != onlyKind {
			return
		}
		n := len(all[op])
		if n > 0 && all[op][n-1] == sink { // already reached on another path
			return
		}
		all[op] = append(all[op], sink)
		for _, k := range x.In(op) {
			watch(g.Edges[k].From, sink, onlyKind)
		}
	}
	for i := range g.Operators {
		switch sink := &g.Operators[i]; {
		case sink.Kind != dataflow.KindSink || sink.Connector == nil:
		case sink.Connector.Options[spi.ProgressOption] == "true":
			watch(sink.Name, sink.Name, "")
		case hasHook(job, sink.Name, spi.ProgressOption) || hasHook(job, sink.Name, spi.WatermarkHook):
			watch(sink.Name, sink.Name, sink.Connector.Kind)
		}
	}
	return all
}

// feedsView reports whether a chain leads to a materialized view. Only views use the option; other sinks use a hook.
func (t *Topology) feedsView(chain *dataflow.Chain) bool {
	isView := func(sink dataflow.OperatorID) bool {
		return t.Operator(sink).Connector.Options[spi.ProgressOption] == "true"
	}
	return slices.ContainsFunc(t.watchers[chain.Operators[0]], isView)
}

// awaitsTimers reports whether a barrier has to wait until all operators have reached their watermarks.
func (m *Machine) awaitsTimers() bool {
	return m.cfg.FeedsView && slices.ContainsFunc(m.ops, func(o *op) bool { return o.finiteTarget > o.reached })
}

// noteCaughtUp checks whether a watched source has read its initial backlog. Once true, that stays true.
func (s *source) noteCaughtUp() {
	if s.caughtUp || s.m.ops[0].cfg.Watchers == nil {
		return
	}
	s.caughtUp, s.caughtUpAt = s.isCaughtUp(), s.m.now
}

// isCaughtUp asks the reader whether it has read its backlog, through the most exact interface that it offers.
func (s *source) isCaughtUp() (is bool) {
	switch table, versioned := readerAs[spi.VersionedReader](s.reader); {
	case s.reader == nil || s.reader.Ended():
		return true
	case versioned:
		is = table.CaughtUp()
	case s.supplier != nil:
		is = !slices.Contains(s.supplier.Supply(nil), spi.Waiting)
	default:
		is = s.reader.Lag() <= 0
	}
	r, ok := readerAs[spi.BacklogReader](s.reader)
	// Under a steady stream, a reader may never run out of rows, and still be past its backlog.
	return is || ok && r.PastBacklog()
}

// hasBacklog returns Stats.Backlog. It leaves caughtUp alone, so that no progress report depends on when it is called.
func (s *source) hasBacklog() bool {
	s.pastBacklog = s.pastBacklog || s.caughtUp || s.m.phase >= running && s.isCaughtUp()
	return !s.pastBacklog
}

// settleMicros is the time that a watermark is given to reach the sinks after its source's idle timeout.
const settleMicros = 3_000_000

// settling reports whether the source's watermark may still advance without new input, because an idle timeout is
// running (spi.Progress.Settling).
func (s *source) settling() bool {
	timer, ok := s.runner.(spi.IdleTimer)
	if !ok || !s.hasWatermarks || s.m.phase != running {
		return false
	}
	if !s.caughtUp || s.m.ops[0].cfg.Until != nil || s.holdsTime() || s.m.now-s.caughtUpAt < timer.IdleTimeout(s.supply) {
		s.settledAt = 0
		return true
	}
	if s.settledAt == 0 { // the timeout may have ended just now, as when the writer of a table has become idle
		s.settledAt = s.m.now + settleMicros
	}
	return s.m.now < s.settledAt
}

// progress returns the fields of spi.Progress that only the source knows.
func (s *source) progress() spi.Progress {
	s.noteCaughtUp()
	r, ok := readerAs[spi.VersionedReader](s.reader)
	return spi.Progress{CaughtUp: s.caughtUp, Partial: ok && r.Partial(), Settling: s.settling()}
}

// idleAt returns the highest watermark of the sources if all are idle and the chain has a watching sink. Otherwise,
// or if that sink may still lack rows, it returns active.
func (m *Machine) idleAt() int64 {
	if !m.idle || m.phase != running || m.idleness.hasUnannounced || m.awaitsCalls() {
		return active
	}
	at := int64(active)
	for _, o := range m.ops {
		if o.cfg.Watchers == nil || o.cfg.Source != nil {
			continue
		}
		if o.forwarded < m.ops[0].target {
			return active
		}
		at = m.idleness.High()
	}
	return at
}

// becameIdle reports whether a sink has to learn that its sources are idle, which lets its table's watermark advance.
func (m *Machine) becameIdle() bool {
	at := m.idleAt()
	publishes := func(o *op) bool { return o.cfg.PublishesWatermark }
	return at != active && at != m.acked.idleAt && slices.ContainsFunc(m.ops, publishes)
}

// progressHandles returns the progress reports of a snapshot as commit handles. Its sinks must have prepared.
func (m *Machine) progressHandles(snap *snapshot) (handles []dataflow.CommitHandle) {
	for _, o := range m.ops {
		if o.cfg.Watchers == nil {
			continue
		}
		p, st := spi.Progress{}, snap.part.Operators[o.cfg.Name]
		if o.cfg.Source != nil {
			p = snap.source
		} else if snap.idleAt != active {
			p.IdleAt = new(max(snap.idleAt, st.Watermark))
		}
		p.Operator, p.Watermark, p.Ended = o.cfg.Name, st.Watermark, snap.part.Finished
		p.Writer, p.Splits, p.Clock = o.writer.state, st.Splits, snap.part.Clock.Micros
		data, _ := json.Marshal(p) // plain data cannot fail
		for _, sink := range o.cfg.Watchers {
			// A sink reports only to itself. A watcher downstream of it receives just its dead letters.
			if o.cfg.Source == nil && sink != o.cfg.Name {
				continue
			}
			handles = append(handles, dataflow.CommitHandle{
				Sink: sink, Subtask: m.cfg.Subtask.Index, Epoch: snap.epoch, Seq: spi.ProgressSeq, Data: data,
			})
		}
	}
	return handles
}
