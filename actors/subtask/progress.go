package subtask

import (
	"encoding/json"
	"slices"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

func wantsProgress(op *dataflow.Operator) bool {
	return op.Kind == dataflow.KindSink && op.Connector != nil && op.Connector.Options[spi.ProgressOption] == "true"
}

// watchers returns the sinks with spi.ProgressOption that an operator leads to, or is.
func watchers(g *dataflow.Graph, name dataflow.OperatorID) (sinks []dataflow.OperatorID) {
	reached := map[dataflow.OperatorID]bool{name: true}
	for _, op := range g.Operators { // in topological order
		if !reached[op.Name] {
			continue
		}
		if wantsProgress(&op) {
			sinks = append(sinks, op.Name)
		}
		for _, k := range g.Out(op.Name) {
			reached[g.Edges[k].To] = true
		}
	}
	return sinks
}

// noteCaughtUp finds out whether the source has nothing left to read, unless that was so before or nobody asks.
func (s *source) noteCaughtUp() {
	if s.caughtUp || s.m.ops[0].cfg.Watchers == nil {
		return
	}
	switch table, versioned := readerAs[spi.VersionedReader](s.reader); {
	case s.reader == nil || s.reader.Ended():
		s.caughtUp = true
	case versioned:
		s.caughtUp = table.CaughtUp()
	case s.supplier != nil:
		s.caughtUp = !slices.Contains(s.supplier.Supply(nil), spi.Waiting)
	default:
		s.caughtUp = s.reader.Lag() <= 0
	}
}

// progress returns what only the source knows of its spi.Progress.
func (s *source) progress() spi.Progress {
	s.noteCaughtUp()
	r, ok := readerAs[spi.VersionedReader](s.reader)
	return spi.Progress{CaughtUp: s.caughtUp, Partial: ok && r.Partial()}
}

// progressHandles returns the handles that tell watching sinks of a cut, whose writers have prepared. Unlike other
// handles they are not carried into a later epoch.
func (m *Machine) progressHandles(c *cut) (handles []dataflow.CommitHandle) {
	for _, o := range m.ops {
		if o.cfg.Watchers == nil {
			continue
		}
		p, st := spi.Progress{}, c.part.Operators[o.cfg.Name]
		if o.cfg.Source != nil {
			p = c.source
		}
		p.Operator, p.Watermark, p.Ended, p.Writer, p.Splits = o.cfg.Name, st.Watermark, c.part.Finished, o.writer.state, st.Splits
		data, _ := json.Marshal(p) // plain data cannot fail
		for _, sink := range o.cfg.Watchers {
			if o.cfg.Source == nil && sink != o.cfg.Name { // it only gets the rows that this sink rejects
				continue
			}
			handles = append(handles, dataflow.CommitHandle{Sink: sink, Subtask: m.cfg.Subtask.Index, Epoch: c.epoch, Seq: spi.ProgressSeq, Data: data})
		}
	}
	return handles
}
