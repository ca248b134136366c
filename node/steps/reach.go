package steps

import (
	"maps"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
)

// This file finds the datasets that the rows of each operator and step go on to. Those are the ones that lack a record
// which is rejected there.

// An Expectation is a constraint whose violations are counted, and are no dead letters.
type Expectation struct {
	Name      string
	Dataset   api.Dataset
	Condition string   // in Spark's dialect
	Columns   []string // that it reads
	Keeps     bool     // the rows that violate it are written
}

// findReach fills Reaches and Expectations. p is nil for a Go job, whose dead letters name operators.
func (o *Outline) findReach(g *dataflow.Graph, p *plan.Plan) {
	next := map[dataflow.OperatorID][]dataflow.OperatorID{}
	for _, e := range g.Edges {
		next[e.From] = append(next[e.From], e.To)
	}
	o.Reaches, o.Expectations = map[dataflow.OperatorID][]api.Dataset{}, map[dataflow.OperatorID]Expectation{}
	o.letters = map[string][]api.Dataset{}
	// Operators follow their inputs, so the reach of their readers is known when they are visited backwards.
	distance := map[dataflow.OperatorID]int{}
	for _, op := range slices.Backward(g.Operators) {
		var reach []api.Dataset
		if op.Kind == dataflow.KindSink && !model.IsQueue(&op) {
			reach = slices.Clone(o.Datasets[op.Name])
		}
		readers := slices.DeleteFunc(next[op.Name], func(r dataflow.OperatorID) bool { return o.Reaches[r] == nil })
		slices.SortStableFunc(readers, func(a, b dataflow.OperatorID) int { return distance[a] - distance[b] })
		for _, reader := range readers {
			reach, distance[op.Name] = addDatasets(reach, o.Reaches[reader]), distance[readers[0]]+1
		}
		o.Reaches[op.Name], o.letters[string(op.Name)] = reach, reach
	}
	if p == nil {
		return
	}
	// An aggregate may compute the later steps of its view itself, so those of a file are found in its plan.
	ofNode := map[*plan.Node][]api.Dataset{}
	for _, n := range slices.Backward(p.Nodes) {
		switch op := n.Op.(type) {
		case plan.Write, plan.Materialize:
			ofNode[n] = addDatasets(ofNode[n], o.Datasets[dataflow.OperatorID(n.Name)])
		case plan.Expect:
			o.addExpectation(dataflow.OperatorID(n.Name), op)
		}
		for _, in := range n.Inputs {
			ofNode[in] = addDatasets(ofNode[in], ofNode[n])
		}
		for _, suffix := range []string{"", operator.LinesSuffix, operator.PollSuffix} {
			step := optimize.BaseName(n.Step) + suffix
			o.letters[step] = addDatasets(slices.Clone(o.letters[step]), ofNode[n])
		}
	}
}

func (o *Outline) addExpectation(name dataflow.OperatorID, op plan.Expect) {
	reach := o.Reaches[name]
	if len(reach) == 0 || op.OnViolation != plan.KeepRow && op.OnViolation != plan.DropRow {
		return
	}
	// The node is named after its view, unless that was renamed since. Then it is the nearest.
	named := func(d api.Dataset) bool { return strings.HasPrefix(strings.ToLower(string(name)), d.Name+" expects ") }
	o.Expectations[name] = Expectation{
		Name: op.Name, Dataset: reach[max(0, slices.IndexFunc(reach, named))], Condition: op.Condition.Format(),
		Columns: slices.Sorted(maps.Keys(plan.Reads(op.Condition))), Keeps: op.OnViolation == plan.KeepRow,
	}
}

func addDatasets(to, more []api.Dataset) []api.Dataset {
	for _, d := range more {
		if !slices.Contains(to, d) {
			to = append(to, d)
		}
	}
	return to
}

// Lacks reports whether a dataset would have got the dead letters of a step. It is true for a step that the job no
// longer has, because nothing is known of that.
func (o *Outline) Lacks(d api.Dataset, step string) bool {
	reach := o.letters[optimize.BaseName(step)]
	return len(reach) == 0 || slices.Contains(reach, d)
}
