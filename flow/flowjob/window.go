package flowjob

import (
	"errors"
	"maps"
	"slices"
	"strings"
	"time"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

var dedupeSettings = []Setting{
	{Name: "by", Type: List, Required: true, Doc: "the columns that are alike in rows that came twice"},
	{Name: "within", Type: Span, Required: true, Doc: "how long a row is remembered; one that comes later is new"},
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
	{Name: "every", Type: Span, Required: true, Doc: "how often there is a result, such as 1m"},
	{Name: "over", Type: Span, Doc: "the time that a result covers; as long as every by default"},
	{Name: "by", Type: List, Doc: "columns; each of their values has results of its own"},
	{Name: "select", Type: Fields, Required: true, Doc: "results, which are expressions over count, sum, avg, min and max: {sales: count(), revenue: sum(price)}"},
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
	at               *yaml.Node
	call             plan.Call
	argument, filter *expression // either may be nil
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
			w.results = append(w.results, item{name: name.Value, value: s.bind(n, w.extractCalls(s, name.Value, n, tree))})
		}
	}
	return w
}

// asAggregate returns the call of an aggregate function that a node is, or nil.
func asAggregate(n syntax.Node) *syntax.Call {
	if call, ok := n.(*syntax.Call); ok && slices.Contains(expr.AggregateNames, strings.ToLower(call.Name.String())) {
		return call
	}
	return nil
}

// extractCalls returns a result with columns in place of its aggregates. State is kept under the names of these columns:
// that of the result if it is one aggregate, and otherwise that of the result with the text of the aggregate.
func (w *window) extractCalls(s *step, result string, at *yaml.Node, tree syntax.Expr) syntax.Expr {
	alone := asAggregate(tree) != nil
	w.computed = w.computed || !alone
	nested := false
	syntax.Walk(tree, func(n syntax.Node) bool {
		outer := asAggregate(n)
		syntax.Walk(outer, func(inner syntax.Node) bool {
			if asAggregate(inner) != nil && inner != n && !nested {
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
		call := asAggregate(n)
		if call == nil {
			return n
		}
		name := result
		if !alone {
			name += ": " + syntax.Print(call, syntax.Spark)
		}
		if !slices.ContainsFunc(w.calls, func(c aggregateCall) bool { return c.call.Name == name }) {
			w.calls = append(w.calls, readCall(s, name, at, call))
		}
		return &syntax.Column{Span: call.Span, Name: syntax.NewName(name)}
	})
}

func readCall(s *step, name string, at *yaml.Node, call *syntax.Call) aggregateCall {
	c := aggregateCall{at: at, call: plan.Call{Name: name, Function: strings.ToLower(call.Name.String()), Distinct: call.Distinct, Wide: true}}
	c.filter = s.bind(at, call.Filter)
	switch {
	case call.Over != nil || call.OrderBy != nil || call.WithinGroup != nil || call.IgnoreNulls:
		s.within(at, call.From, "%s takes only DISTINCT and FILTER here, because the step sets its window", c.call.Function)
	case len(call.Args) > 1:
		s.within(at, call.From, "%s takes one argument", c.call.Function)
	case len(call.Args) == 1:
		if _, all := call.Args[0].(*syntax.Star); !all {
			c.argument = s.bind(at, call.Args[0])
		}
	}
	return c
}

func (w *window) demand(d *demand) {
	d.windowed = true
	d.columns(w.List("by"))
	for _, c := range w.calls {
		d.reads(c.argument)
		d.reads(c.filter)
	}
	d.closed = true
}

func (w *window) plan(s *step, in *shape) *shape {
	every := w.Span("every", time.Minute)
	op := plan.Aggregate{Keys: w.List("by"), Window: &plan.Window{Size: w.Span("over", every), Slide: every}, TextKeys: true}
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
			op.Calls = append(op.Calls, c.resolve(s, in))
		}
	}) {
		return nil
	}
	n, err := s.plan.Add(s.name, op, in.node)
	if wrong, ok := errors.AsType[*plan.CallError](err); ok {
		s.expressionFault(w.calls[wrong.Index].at, wrong.Err)
	} else if err != nil {
		w.Fault("by", "%v", err)
	}
	switch {
	case err != nil:
		return nil
	case w.computed:
		return w.planResults(s, &shape{node: n}, len(n.Schema.Fields)-len(op.Calls))
	}
	return &shape{node: n}
}

func (c aggregateCall) resolve(s *step, in *shape) plan.Call {
	call := c.call
	if c.filter != nil {
		call.Filter = s.resolve(c.filter, in)
	}
	if c.argument == nil {
		return call
	}
	if call.Argument = s.resolve(c.argument, in); call.Argument == nil {
		return call
	}
	if t, err := plan.TypeOf(call.Argument, in.node.Schema); err != nil || t.IsVariant() && call.Function != "count" {
		s.at(c.at, "the type of %q is not known: declare it at the source, or cast it, %s(cast(%s as double))", call.Argument.String(), call.Function, call.Argument)
	}
	return call
}

// resultsSuffix follows the name of a window in that of the step which computes results from its aggregates.
const resultsSuffix = " results"

// planResults adds that step. The first columns of its input, the keys and the bounds of the window, stay.
func (w *window) planResults(s *step, in *shape, first int) *shape {
	p := &projection{others: -1}
	for _, f := range in.node.Schema.Fields[:first] {
		p.items = append(p.items, item{name: f.Name, value: &expression{tree: plan.Col(f.Name)}})
	}
	p.items = append(p.items, w.results...)
	for _, r := range w.results {
		named := map[string]bool{}
		r.value.tree.Columns(named)
		for _, name := range slices.Sorted(maps.Keys(named)) {
			if !in.has(name) {
				s.at(r.value.at, "%s must stand within an aggregate, such as max(%s), or be listed under by", name, name)
				return nil
			}
		}
	}
	results := *s
	results.name += resultsSuffix
	return p.plan(&results, in)
}
