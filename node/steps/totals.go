package steps

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/jobmanager"
	"github.com/weirstream/weir/sql/exec"
)

// Totals are the figures of a whole job.
type Totals struct {
	In, Out         int64 // of all sources, and of all sinks but the dead-letter queue
	InRate, OutRate float64
	Lag, LagBytes   *int64 // nil if no source tells
}

// TotalsOf sums the sources and the sinks of a job.
func TotalsOf(j *jobmanager.Info) (t Totals) {
	for _, o := range j.Operators {
		switch op := j.Plan.Graph.Operator(o.Operator); {
		case op.Kind == dataflow.KindSource:
			t.In, t.InRate = t.In+o.Out, t.InRate+o.OutRate
			if !j.Phase.Terminal() {
				AddLag(&t.Lag, &t.LagBytes, op.Connector, o)
			}
		case op.Kind == dataflow.KindSink && !exec.IsQueue(op):
			t.Out, t.OutRate = t.Out+o.In, t.OutRate+o.InRate
		}
	}
	return t
}

// AddLag adds the lag of a source, if it is known, to the figure for its unit.
func AddLag(records, bytes **int64, source *dataflow.Connector, o jobmanager.OperatorInfo) {
	switch {
	case source == nil || !o.LagKnown:
	case jobmanager.LagsInBytes(source):
		Add(bytes, o.Lag)
	default:
		Add(records, o.Lag)
	}
}

// Add adds to a figure, which is known from then on.
func Add(figure **int64, n int64) {
	if *figure != nil {
		n += **figure
	}
	*figure = &n
}
