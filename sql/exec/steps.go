package exec

import (
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A Step is a source, a transformation or a sink as the author of a job knows it. It may have become several nodes, and
// each of those several operators.
type Step struct {
	Name   string
	Kind   string // the connector or the transformation
	Label  string // it has names, but no expressions, which may hold secrets
	Detail string // what it computes
	Line   int

	Windowed    bool // it emits when windows close
	DeadLetters bool // it is all that handles rejected records
}

// StepsOf lowers a plan, and returns the step of each operator given that of each node. The operators that serve
// no node, which read a replay or write the sample, are left out.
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
			if mirror, ok := purpose.Node.Op.(plan.Mirror); ok && op.Kind == dataflow.KindSink {
				all[op.Name] = &Step{Name: mirror.SinkName, Kind: mirror.Sink.Name, Label: mirror.SinkName}
			}
		}
	}
	return all, nil
}
