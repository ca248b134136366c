package lineage

import (
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/streaming"
)

// OfJob returns the outputs of a flow or an SQL job. An output that reads a view of the same file has that view as its
// input. Views with a schedule are outputs of their DAGs.
func OfJob(d jobfile.Definition, params map[string]string) ([]api.Output, error) {
	p, err := d.Plan(params)
	if err != nil {
		return nil, err
	}
	t := newTracer(d.Connectors())
	job, isSQL := d.(*sqljob.Job)
	if isSQL && job.Compiled != nil {
		t.views = job.Compiled.ViewRows
		for _, v := range job.Compiled.Views {
			if v.Node != nil {
				t.queries[v.Node.Name] = v.Query
			}
		}
		for _, insert := range job.Compiled.Inserts {
			t.queries[insert.Node.Name] = insert.Query
		}
	}
	outputs, err := t.outputs(p)
	if isSQL {
		goals := map[api.Dataset]time.Duration{}
		for view, goal := range job.Freshness {
			goals[Table(view)] = goal
		}
		for i := range outputs {
			outputs[i].Freshness = goals[outputs[i].Dataset]
		}
	}
	return outputs, err
}

// OfPlan returns an output for each view, sink, mirrored table and dead-letter queue of a plan. The optimizer has merged
// the views of an SQL job, so the inputs of each are sources here; see OfJob.
func OfPlan(p *plan.Plan, connectors *spec.Registry) ([]api.Output, error) {
	return newTracer(connectors).outputs(p)
}

// OfEndpoints returns the datasets of each source and sink of a plan, by the name of its operator. Those of a failover
// follow the sink's own.
func OfEndpoints(p *plan.Plan, connectors *spec.Registry) (map[dataflow.OperatorID][]api.Dataset, error) {
	ends, err := exec.EndpointsOf(p, connectors)
	if err != nil {
		return nil, err
	}
	all := map[dataflow.OperatorID][]api.Dataset{}
	add := func(operator string, some ...api.Dataset) {
		all[dataflow.OperatorID(operator)] = append(all[dataflow.OperatorID(operator)], some...)
	}
	for _, in := range ends.Inputs {
		add(in.Name, ofConnector(in.Source.Name, in.Name, in.Datasets())...)
	}
	for _, queue := range ends.Queues() {
		ends.Outputs = append(ends.Outputs, exec.NamedOutput{Name: exec.QueueSink, Output: queue})
	}
	for _, out := range ends.Outputs {
		add(out.Name, ofConnector(out.Sink.Name, out.Name, out.Datasets())...)
	}
	for _, n := range p.Nodes {
		if view, ok := n.Op.(plan.Materialize); ok {
			add(n.Name, Table(view.Table))
		}
	}
	return all, nil
}

func (t *tracer) outputs(p *plan.Plan) ([]api.Output, error) {
	ends, err := exec.EndpointsOf(p, t.connectors)
	if err != nil {
		return nil, err
	}
	sinks := map[string][]*spec.Output{}
	for _, out := range ends.Outputs {
		sinks[out.Name] = append(sinks[out.Name], out.Output)
	}
	var set outputSet
	for _, n := range p.Nodes {
		switch op := n.Op.(type) {
		case plan.Materialize:
			r := t.written(n)
			set.add(api.Output{Dataset: Table(op.Table), Mode: api.WriteView, Inputs: r.inputs, Columns: r.describe(n.Schema)})
			if target := op.Properties[streaming.CopiedToProperty]; target != "" {
				set.add(api.Output{Dataset: Table(target), Mode: api.WriteReplace, Inputs: r.inputs})
			}
		case plan.Write:
			r := t.written(n)
			for _, out := range sinks[n.Name] {
				o := api.Output{Mode: api.WriteAppend, Inputs: r.inputs, Columns: r.describe(n.Schema)}
				if out.Keyed() || op.Changes && (out.Ordered || !out.Sink.Log) {
					o.Mode = api.WriteChange
				}
				for _, o.Dataset = range ofConnector(out.Sink.Name, n.Name, out.Datasets()) {
					set.add(o)
				}
			}
		case plan.Mirror:
			t.mirror(n, op, sinks[op.SinkName][0], &set)
		}
	}
	for _, queue := range ends.Queues() {
		o := api.Output{Mode: api.WriteDeadLetters, Columns: new(rows).describe(plan.DeadLetterSchema)}
		for _, in := range ends.Inputs {
			o.Inputs = append(o.Inputs, inputsOf(false, ofConnector(in.Source.Name, in.Name, in.Datasets())...)...)
		}
		o.Inputs = joinInputs(o.Inputs)
		for _, o.Dataset = range ofConnector(queue.Sink.Name, exec.QueueSink, queue.Datasets()) {
			set.add(o)
		}
	}
	if t.err != nil {
		return nil, t.err
	}
	return set.all, nil
}

// written returns the rows that a view or a sink gets.
func (t *tracer) written(n *plan.Node) *rows {
	if query := t.queries[n.Name]; query != nil {
		return t.compute(query)
	}
	return t.compute(n)
}

// mirror adds an output for each table that a source captures.
func (t *tracer) mirror(n *plan.Node, op plan.Mirror, out *spec.Output, to *outputSet) {
	in := t.open(n, op.Source, nil)
	if in == nil {
		return
	}
	for _, from := range ofConnector(in.Source.Name, n.Name, in.Datasets()) {
		for _, d := range out.Datasets() {
			d.Name = strings.ReplaceAll(d.Name, "{table}", from.Name)
			to.add(api.Output{Dataset: Dataset(d), Mode: api.WriteChange, Inputs: inputsOf(false, from)})
		}
	}
}

// open returns the source of a node, or nil after it has noted an error.
func (t *tracer) open(n *plan.Node, c plan.Connector, declared []column.Field) *spec.Input {
	source := t.connectors.Source(c.Name)
	if source == nil {
		t.err = fmt.Errorf("%s: this weir has no source %q", n.Name, c.Name)
		return nil
	}
	in, err := source.Open(c.Options, declared)
	if err != nil {
		t.err = fmt.Errorf("%s: %w", n.Name, err)
		return nil
	}
	return in
}

// TakesChanges reports whether a Delta source with some stored options reads updates and deletes, or takes only
// the new rows of such commits. Either way, it goes on when the rows of its table are replaced.
func TakesChanges(options map[string]string) bool {
	return options[spec.FollowOption] == spec.FollowChanges || options["changes"] == "feed" ||
		options["rows"] == "static" || options[spec.NewRowsOption] != ""
}
