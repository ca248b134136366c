package jobmanager

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
)

// This file sums the metrics of a job's sources and sinks into figures for the whole job. Some sources measure their
// lag in records and others in bytes, and the two are never added up. An unknown lag is nil, and not 0.

// Totals are the figures of a whole job.
type Totals struct {
	In, Out         int64 // of all sources, and of all sinks but the dead-letter queue
	InRate, OutRate float64
	Lag, LagBytes   *int64 // nil if no source knows its lag in that unit
}

// TotalsOf sums the sources and the sinks of a job.
func TotalsOf(j *Info) (t Totals) {
	ends := map[dataflow.OperatorID]*dataflow.Operator{}
	for i := range j.Plan.Graph.Operators {
		op := &j.Plan.Graph.Operators[i]
		if op.Kind != dataflow.KindOp {
			ends[op.Name] = op
		}
	}
	for _, o := range j.Operators {
		switch op := ends[o.Operator]; {
		case op == nil:
		case op.Kind == dataflow.KindSource:
			t.In, t.InRate = t.In+o.Out, t.InRate+o.OutRate
			if !j.Phase.Terminal() {
				AddLag(&t.Lag, &t.LagBytes, op.Connector, o)
			}
		case op.Kind == dataflow.KindSink && !model.IsQueue(op):
			t.Out, t.OutRate = t.Out+o.In, t.OutRate+o.InRate
		}
	}
	return t
}

// AddLag adds the lag of a source, if it is known, to the figure for its unit.
func AddLag(records, bytes **int64, source *dataflow.Connector, o OperatorInfo) {
	switch {
	case source == nil || !o.LagKnown:
	case model.LagsInBytes(source):
		AddFigure(bytes, o.Lag)
	default:
		AddFigure(records, o.Lag)
	}
}

// AddFigure adds n to an optional number, for which nil means unknown. It stores a new pointer.
func AddFigure(figure **int64, n int64) {
	if *figure != nil {
		n += **figure
	}
	*figure = &n
}
