// Package steps shows a job as its author wrote it: the operators that Weir adds are part of the step that they serve.
//
// An Outline says which step each operator belongs to, and does not change while a job runs. Outline.Steps adds the
// current figures.
//
// Concurrency: an Outline is immutable, and Outlines may be used from any goroutine. Durability: none.
package steps

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/model"
	"github.com/weirstream/weir/project/jobfile"
	"github.com/weirstream/weir/project/lineage"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/stream"
)

// An Outline is the structure of one version of a job.
type Outline struct {
	Outputs  []api.Output                          // without their columns
	Datasets map[dataflow.OperatorID][]api.Dataset // of each source and sink; those of a failover follow the sink's own
	// Reaches has the outputs that the rows of each operator go on to, the nearest first.
	Reaches      map[dataflow.OperatorID][]api.Dataset
	Expectations map[dataflow.OperatorID]Expectation

	letters  map[string][]api.Dataset // like Reaches, by the step that a dead letter names
	language string
	unknown  string // why the steps are those of the graph, although the job is a file
	steps    []step // each after its inputs
	stepOf   map[dataflow.OperatorID]int
}

// Language says how the job is written, as api.JobSteps does.
func (o *Outline) Language() string { return o.language }

// Complete reports false if the outline of a flow or an SQL job had to be made without its file.
func (o *Outline) Complete() bool { return o.unknown == "" }

// A step is an api.Step without figures.
type step struct {
	api.Step
	title    dataflow.OperatorID // the words for it in a sentence, which no other step has
	windowed bool
	// Rows come in at entries and leave at exits.
	entries, exits []dataflow.OperatorID
}

// OfFile returns the outline of a flow or an SQL job whose stored graph is g.
func OfFile(d jobfile.Definition, params map[string]string, g *dataflow.Graph, connectors *spec.Registry) (*Outline, error) {
	written, err := d.Outline(params)
	if err != nil {
		return nil, err
	}
	plan, err := d.Plan(params)
	if err != nil {
		return nil, err
	}
	o := &Outline{language: api.FlowLanguage}
	if _, ok := d.(*sqljob.Job); ok {
		o.language = api.SQLLanguage
	}
	if o.Outputs, err = lineage.OfPlan(plan, connectors); err != nil {
		return nil, err
	}
	if o.Datasets, err = lineage.OfEndpoints(plan, connectors); err != nil {
		return nil, err
	}
	o.group(g, written)
	o.findReach(g, plan)
	return o, nil
}

// OfGraph returns the outline of a Go job.
func OfGraph(g *dataflow.Graph, connectors *spec.Registry) *Outline {
	o := &Outline{language: api.GoLanguage, Outputs: lineage.OfGraph(g, connectors), Datasets: map[dataflow.OperatorID][]api.Dataset{}}
	written := map[dataflow.OperatorID]*exec.Step{}
	for _, op := range g.Operators {
		s := ofOperator(op)
		written[op.Name] = s
		if op.Connector != nil {
			o.Datasets[op.Name] = lineage.OfOperator(op, connectors)
		}
		for _, i := range g.In(op.Name) {
			switch from := g.Operator(g.Edges[i].From); {
			case op.Kind == dataflow.KindSink && from.Type == stream.ChangesType: // stream.Write has added it
				written[from.Name] = s
			case from.Kind == dataflow.KindSource && op.Name == from.Name+" changes": // delta.Static has added it
				written[op.Name] = written[from.Name]
			}
		}
	}
	o.group(g, written)
	o.findReach(g, nil)
	return o
}

func ofOperator(op dataflow.Operator) *exec.Step {
	s := &exec.Step{Name: string(op.Name), Kind: op.Type, Label: string(op.Name), Detail: op.Description, Windowed: op.Window != "", DeadLetters: model.IsQueue(&op)}
	if op.Connector != nil {
		s.Kind = op.Connector.Kind
	}
	return s
}

// group makes the steps of a graph. An operator that written lacks, because an older version of Weir planned the graph,
// is a step of its own.
func (o *Outline) group(g *dataflow.Graph, written map[dataflow.OperatorID]*exec.Step) {
	for i := range o.Outputs {
		o.Outputs[i].Columns = nil
	}
	var order []*exec.Step // by their last operators, from which the rows of a step leave
	members := map[*exec.Step][]dataflow.Operator{}
	for _, op := range slices.Backward(g.Operators) {
		w := cmp.Or(written[op.Name], ofOperator(op))
		if members[w] == nil {
			order = append(order, w)
		}
		members[w] = slices.Insert(members[w], 0, op)
	}
	o.stepOf = map[dataflow.OperatorID]int{}
	for _, w := range slices.Backward(order) {
		for _, op := range members[w] {
			o.stepOf[op.Name] = len(o.steps)
		}
		o.steps = append(o.steps, o.newStep(w, members[w]))
	}
	o.findEnds(g)
	o.distinguish()
}

func (o *Outline) newStep(w *exec.Step, members []dataflow.Operator) step {
	s := step{Step: api.Step{Name: w.Name, Role: api.StepRole, Kind: w.Kind, Label: w.Label, Detail: w.Detail, Line: w.Line}, windowed: w.Windowed}
	for _, op := range members {
		s.Operators = append(s.Operators, op.Name)
		if op.Keyed {
			s.Keyed = append(s.Keyed, op.Name)
		}
		switch {
		case op.Kind == dataflow.KindSource && op.Name == members[0].Name:
			s.Role = api.SourceRole
		case op.Kind == dataflow.KindSink:
			s.Role = api.SinkRole
		default:
			continue
		}
		if datasets := o.Datasets[op.Name]; len(datasets) > 0 {
			s.Dataset, s.Label = &datasets[0], datasets[0].Name
			for _, d := range datasets[1:] {
				s.Label += ", " + d.Name
			}
		}
	}
	s.title = dataflow.OperatorID(fmt.Sprintf("the %s %q", s.Role, s.Label))
	if w.DeadLetters {
		s.Role, s.title = api.DeadLettersRole, "the dead-letter output"
	}
	return s
}

func (o *Outline) findEnds(g *dataflow.Graph) {
	fed, feeds := map[dataflow.OperatorID]bool{}, map[dataflow.OperatorID]bool{}
	for _, e := range g.Edges {
		if o.stepOf[e.From] == o.stepOf[e.To] {
			feeds[e.From], fed[e.To] = true, true
		}
	}
	for i := range o.steps {
		s := &o.steps[i]
		s.entries = slices.DeleteFunc(slices.Clone(s.Operators), func(op dataflow.OperatorID) bool { return fed[op] })
		s.exits = slices.DeleteFunc(slices.Clone(s.Operators), func(op dataflow.OperatorID) bool { return feeds[op] })
		if s.Role == api.DeadLettersRole { // most letters go straight to its last operator
			s.entries = s.exits
		}
	}
}

// distinguish makes names and titles unique.
func (o *Outline) distinguish() {
	titles := map[dataflow.OperatorID]int{}
	for _, s := range o.steps {
		titles[s.title]++
	}
	names, taken := map[string]bool{}, map[dataflow.OperatorID]bool{}
	for i := range o.steps {
		s := &o.steps[i]
		if titles[s.title] > 1 && s.Line > 0 {
			s.title += dataflow.OperatorID(fmt.Sprint(" in line ", s.Line))
		}
		s.Name, s.title = unique(s.Name, names), unique(s.title, taken)
	}
}

func unique[T ~string](text T, taken map[T]bool) T {
	own := text
	for n := 2; taken[own]; n++ {
		own = T(fmt.Sprintf("%s (%d)", text, n))
	}
	taken[own] = true
	return own
}

// IsFile reports whether a graph may be that of a flow or an SQL job. Their rows have no Go type.
func IsFile(g *dataflow.Graph) bool {
	return slices.ContainsFunc(g.Operators, func(op dataflow.Operator) bool { return strings.HasSuffix(op.Elem, "record.Row") })
}
