package flowjob

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

var dedupeSettings = []Setting{
	{Name: "by", Type: List, Required: true, Doc: "the columns that are equal in duplicates"},
	{Name: "within", Type: Span, Required: true, Doc: "how long a value is remembered, in event time; a later duplicate counts as new"},
}

type dedupe struct{ *Settings }

func readDedupe(s *step) action {
	s.needTime("dedupe")
	return dedupe{s.block()}
}

func (x dedupe) demand(d *demand) { d.columns(x.List("by")) }

func (x dedupe) plan(s *step, in *shape) *shape {
	if !x.hasColumns("by", in) {
		return nil
	}
	op := plan.Deduplicate{Keys: x.List("by"), Within: x.Span("within", time.Hour), TextKeys: true}
	return in.with(s.add(x.nodes["by"], s.name, s.name, op, in.node))
}

var windowSettings = []Setting{
	{Name: "every", Type: Span, Required: true, Doc: "the interval between results, such as 1m"},
	{Name: "over", Type: Span, Doc: "the time that each result covers, by default that interval; a longer time gives sliding windows"},
	{Name: "by", Type: List, Doc: "the grouping columns"},
	{Name: "select", Type: Fields, Required: true, Doc: "results, which are expressions over aggregates: {sales: count(), revenue: sum(price)}"},
}

// A window aggregates rows, and computes results from the aggregates.
type window struct {
	*Settings
	calls    []aggregateCall
	results  []item
	computed bool // a result is more than one aggregate
}

// An aggregateCall is an aggregate function within a result.
type aggregateCall struct {
	at   *yaml.Node
	name string // of its column and its state
	call *syntax.Call
}

func readWindow(s *step) action {
	s.needTime("window")
	w := &window{Settings: s.block()}
	results := w.nodes["select"]
	if results != nil && results.Tag != "" && (results.Kind != yaml.MappingNode || len(results.Content) == 0) {
		w.Fault("select", "select names the results, such as {sales: count()}")
	}
	taken := append(w.List("by"), "start", "end")
	for name, n := range yamlfile.Pairs(results) {
		if slices.ContainsFunc(taken, func(other string) bool { return strings.EqualFold(other, name.Value) }) {
			s.at(name, "%s is the name of another column of the result", name.Value)
		}
		taken = append(taken, name.Value)
		if tree := s.syntaxTree(n); tree != nil {
			w.results = append(w.results, item{name: name.Value, value: s.checked(n, w.extractCalls(s, name.Value, n, tree))})
		}
	}
	return w
}

// asAggregate returns the call of an aggregate function that a node is, or nil.
func (s *step) asAggregate(n syntax.Node) *syntax.Call {
	if call, ok := n.(*syntax.Call); ok && s.scope().IsAggregate(call.Name) {
		return call
	}
	return nil
}

// extractCalls returns a result with columns in place of its aggregates. State is kept under the names of these columns:
// that of the result if it is one aggregate, and otherwise that of the result with the text of the aggregate.
func (w *window) extractCalls(s *step, result string, at *yaml.Node, tree syntax.Expr) syntax.Expr {
	alone := s.asAggregate(tree) != nil
	w.computed = w.computed || !alone
	nested := false
	syntax.Walk(tree, func(n syntax.Node) bool {
		outer := s.asAggregate(n)
		syntax.Walk(outer, func(inner syntax.Node) bool {
			if s.asAggregate(inner) != nil && inner != n && !nested {
				nested = true
				s.within(at, inner.Pos().From, "an aggregate cannot stand within another: aggregate the results in a second window step")
			}
			return true
		})
		return outer == nil
	})
	if nested {
		return nil
	}
	return syntax.Rewrite(tree, func(n syntax.Node) syntax.Node {
		call := s.asAggregate(n)
		if call == nil {
			return n
		}
		name := result
		if !alone {
			name += ": " + syntax.Print(call, syntax.Spark)
		}
		if !slices.ContainsFunc(w.calls, func(c aggregateCall) bool { return c.name == name }) {
			w.calls = append(w.calls, readCall(s, name, at, call))
		}
		return &syntax.Column{Span: call.Span, Name: syntax.NewName(name)}
	})
}

func readCall(s *step, name string, at *yaml.Node, call *syntax.Call) aggregateCall {
	if call.Over != nil {
		s.within(at, call.From, "%s takes no OVER here, because the step sets its window", callName(call))
	}
	if e := s.checked(at, call.Filter); e != nil {
		call.Filter = e.tree
	}
	for i, argument := range call.Args {
		if e := s.checked(at, argument); e != nil {
			call.Args[i] = e.tree
		}
	}
	if len(call.Args) == 0 && callName(call) == "count" {
		call.Args = []syntax.Expr{&syntax.Star{Span: call.Span}}
	}
	return aggregateCall{at, name, call}
}

func (w *window) demand(d *demand) {
	d.windowed = true
	d.columns(w.List("by"))
	for _, c := range w.calls {
		d.visit(c.call, false)
	}
	d.closed = true
}

func (w *window) plan(s *step, in *shape) *shape {
	every := w.Span("every", time.Minute)
	size := plan.Window{Size: w.Span("over", every), Slide: every}.In(s.flow.scope.Location())
	op := plan.Aggregate{Keys: w.List("by"), Window: &size, TextKeys: true}
	var values []plan.Column
	if !s.clean(func() {
		w.hasColumns("by", in)
		for _, name := range op.Keys {
			if outer, _, isPath := strings.Cut(name, "."); isPath && in.has(outer) && in.isUntyped(name) {
				w.Fault("by", "by names columns, and %s is a field within one: make it a column first, as in set: {key: %s}", name, name)
			} else if in.isUntyped(name) {
				w.Fault("by", "the type of column %s is not known: declare it at the source, fields: {%s: string}", name, name)
			}
		}
		for _, c := range w.calls {
			calls, value := c.resolve(s, in)
			op.Calls, values = append(op.Calls, calls...), append(values, plan.Column{Name: c.name, Value: value})
		}
	}) {
		return nil
	}
	n, err := s.plan.Add(s.name, op, in.node)
	if err != nil {
		w.Fault("by", "%v", err)
		return nil
	}
	first := len(n.Schema.Fields) - len(op.Calls)
	if !slices.EqualFunc(op.Calls, values, func(c plan.Call, v plan.Column) bool { return c.Name == v.Name }) {
		finish, name := plan.Pick(n.Names()[:first]), s.name+" aggregates"
		finish.Columns = append(finish.Columns, values...)
		if n = s.add(s.value, name, name, finish, n); n == nil {
			return nil
		}
	}
	if w.computed {
		return w.planResults(s, &shape{node: n}, first)
	}
	return &shape{node: n}
}

// resolve returns the calls that an aggregate needs, and its value from their results.
func (c aggregateCall) resolve(s *step, in *shape) (calls []plan.Call, value *expr.Expr) {
	var tree syntax.Expr
	if !s.clean(func() { tree = s.resolveNames(&expression{at: c.at, tree: c.call}, in) }) {
		return nil, nil
	}
	bound, err := s.scope().Aggregate(tree.(*syntax.Call), in.node.Schema)
	if err != nil {
		s.expressionFault(c.at, err)
		return nil, nil
	}
	s.checkUnnamedDialect(&expression{at: c.at}, tree, in.node.Schema)
	var results []*expr.Expr
	for i, call := range resolve.PlanCalls(bound.Calls) {
		call.Name = c.name
		if bound.Result != nil {
			call.Name = fmt.Sprintf("%s: part %d", c.name, i+1)
		}
		if call.Argument != nil && len(c.call.Args) == 1 {
			call.Argument.Text = syntax.Print(c.call.Args[0], syntax.Spark)
		}
		if call.Filter != nil && c.call.Filter != nil {
			call.Filter.Text = syntax.Print(c.call.Filter, syntax.Spark)
		}
		if _, err := call.Bind(in.node); err != nil {
			s.expressionFault(c.at, err)
			return nil, nil
		}
		calls, results = append(calls, call), append(results, plan.Col(call.Name))
	}
	if bound.Result != nil {
		return calls, bound.Result(results)
	}
	return calls, results[0]
}

// resultsSuffix follows the name of a window in that of the step which computes results from its aggregates.
const resultsSuffix = " results"

// planResults adds that step. The first columns of its input, the keys and the bounds of the window, stay.
func (w *window) planResults(s *step, in *shape, first int) *shape {
	p := &projection{others: -1}
	for _, f := range in.node.Schema.Fields[:first] {
		p.items = append(p.items, item{name: f.Name, value: columnNamed(nil, f.Name)})
	}
	p.items = append(p.items, w.results...)
	for _, r := range w.results {
		var named demand
		named.reads(r.value)
		for _, field := range named.fields {
			if name := field.name; !in.has(name) {
				s.at(r.value.at, "%s must stand within an aggregate, such as max(%s), or be listed under by", name, name)
				return nil
			}
		}
	}
	results := *s
	results.name += resultsSuffix
	return p.plan(&results, in)
}
