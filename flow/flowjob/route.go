package flowjob

import (
	"errors"
	"slices"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

const (
	otherwise = "otherwise" // the condition of the output that gets what no other takes
	toAll     = "all"       // before conditions of which each that is true counts
	evenly    = "evenly"    // what spread has instead of columns
)

// A route sends each row to the sink whose condition is the first that is true, or to all whose condition is.
type route struct {
	cases []item // named as their sinks
	rest  string
	all   bool
}

// checkLast reports a step that chooses sinks and is not the last.
func (s *step) checkLast() {
	if !s.last {
		s.at(s.value, "%s is the last step: what follows would not know whose rows it gets", s.kind.Name)
	}
}

func readRoute(s *step) action {
	r := new(route)
	if inner, ok := find(s.value, toAll); ok && inner.Kind == yaml.MappingNode {
		if len(s.value.Content) > 2 {
			s.at(s.value, "route sends a row to all sinks whose condition is true, or to the first: write all of them within all: {...}, or leave it out")
		}
		r.all, s.value = true, inner
	}
	for key, n := range yamlfile.Pairs(s.value) {
		if _, ok := find(s.flow.sinks, key.Value); !ok || s.flow.oneSink {
			s.at(key, "route names the sinks, and there is none named %q: write sinks: {%s: {kafka: ...}}", key.Value, key.Value)
		}
		if n.Value == otherwise {
			r.rest = key.Value
			continue
		}
		if r.rest != "" {
			s.at(key, "%s takes all that is left, so that nothing comes here: put it last", r.rest)
		}
		r.cases = append(r.cases, item{name: key.Value, value: s.expression(n)})
	}
	if len(s.value.Content) == 0 || s.value.Kind != yaml.MappingNode || r.rest == "" && !r.all {
		s.at(s.value, "route names sinks with their conditions, and one for the rest: {cheap: price < 10, dear: otherwise}")
	}
	for key := range yamlfile.Pairs(s.flow.sinks) {
		if _, ok := find(s.value, key.Value); !ok && !s.flow.oneSink {
			s.at(key, "route sends nothing to %s: give it a condition there", key.Value)
		}
	}
	s.checkLast()
	return r
}

func (r *route) demand(d *demand) {
	for _, c := range r.cases {
		d.reads(c.value)
	}
}

func (r *route) plan(s *step, in *shape) *shape {
	op := plan.Route{Otherwise: r.rest, All: r.all}
	if !s.clean(func() {
		for _, c := range r.cases {
			op.Cases = append(op.Cases, plan.Case{Output: c.name, Condition: s.resolve(c.value, in)})
		}
	}) {
		return nil
	}
	n, err := s.plan.Add(s.name, op, in.node)
	if wrong, ok := errors.AsType[*plan.PartError](err); ok {
		s.at(r.cases[wrong.Index].value.at, "%v", err)
	} else if err != nil {
		s.at(s.value, "%v", err)
	}
	return in.with(n)
}

// A spread sends each row to one of the sinks.
type spread struct {
	*Settings
	op plan.Spread
}

func readSpread(s *step) action {
	x := spread{Settings: &Settings{c: s.compiler, at: s.value, nodes: map[string]*yaml.Node{"spread": s.value}}}
	for key := range yamlfile.Pairs(s.flow.sinks) {
		x.op.To = append(x.op.To, key.Value)
	}
	if s.flow.oneSink || len(x.op.To) < 2 {
		s.at(s.value, "spread is between several sinks: write sinks: {a: {kafka: ...}, b: {kafka: ...}}")
		return nil
	}
	s.checkValue(s.value, Setting{Name: "spread", Type: List})
	if by := x.List("spread"); !slices.Equal(by, []string{evenly}) {
		x.op.By = by
	}
	s.checkLast()
	return x
}

func (x spread) demand(d *demand) { d.columns(x.op.By) }

func (x spread) plan(s *step, in *shape) *shape {
	if x.op.By != nil && !x.hasColumns("spread", in) {
		return nil
	}
	return in.with(s.node(x.op, in))
}
