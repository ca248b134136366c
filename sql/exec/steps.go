package exec

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file maps the operators of a job back to the steps that the user wrote, so that a job's graph and metrics can be
// shown in the user's terms. The mapping is not stored. It is found by lowering the plan again, which always yields the
// same operators in the same order.

// A Step is a source, a transformation or a sink as the author of a job knows it. It may have become several nodes, and
// each of those several operators.
type Step struct {
	Name   string
	Kind   string // the type of the connector or of the transformation
	Label  string // a short description with names but no expressions, which may hold secrets
	Detail string // what it computes
	Line   int

	Windowed    bool // it emits when windows close
	DeadLetters bool // it stands for all operators that handle rejected records
}

// StepsOf lowers a plan and returns the step of each operator. ofNode gives the step of each node. Operators that
// belong to no node, such as the source of a replay and the sink of the sample, are left out.
func StepsOf(p *plan.Plan, o Options, ofNode map[*plan.Node]*Step) (map[dataflow.OperatorID]*Step, error) {
	var b *builder
	job, err := stream.Build(nil, func(g *stream.Graph) error {
		b = newBuilder(g, p, o)
		return b.build(p)
	})
	if err != nil {
		return nil, err
	}
	deadLetters := &Step{Name: dataflow.DeadLetters, Kind: "drop", Label: "dropped records", DeadLetters: true}
	if b.endpoints.Queue != nil {
		deadLetters.Kind, deadLetters.Label = b.endpoints.Queue.Sink.Name, dataflow.DeadLetters
	}
	all := map[dataflow.OperatorID]*Step{}
	for i, op := range job.Graph().Operators {
		switch purpose := b.Purposes[i]; {
		case purpose.DeadLetters:
			all[op.Name] = deadLetters
		case purpose.Node != nil:
			all[op.Name] = ofNode[purpose.Node]
			// A mirror is a single node, but the user wrote it as a source and a sink.
			if mirror, ok := purpose.Node.Op.(plan.Mirror); ok && op.Kind == dataflow.KindSink {
				all[op.Name] = &Step{Name: mirror.SinkName, Kind: mirror.Sink.Name, Label: mirror.SinkName}
			}
		}
	}
	return all, nil
}
