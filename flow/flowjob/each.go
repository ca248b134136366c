package flowjob

import (
	"strconv"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// An each makes a row of each element of an array.
type each struct {
	at     *yaml.Node
	item   string      // the column of the element; "": the element is the row
	array  *expression // nil: the record is the array
	inner  []*expression
	record bool // the step takes apart the records of the sources, which are arrays
}

func readEach(s *step) action {
	e := &each{at: s.value}
	if e.at.Kind == yaml.MappingNode && len(e.at.Content) == 2 {
		e.item, e.at = e.at.Content[0].Value, e.at.Content[1]
	}
	if e.at.Kind != yaml.ScalarNode || e.at.Value == "" {
		s.at(e.at, "each names an array of the record, such as \"$.items[*]\"")
		return nil
	}
	path := strings.TrimSuffix(strings.TrimSuffix(strings.TrimPrefix(e.at.Value, "$"), "[*]"), ".")
	levels := strings.Split(path, "[*]")
	if first := strings.TrimPrefix(levels[0], "."); first != "" {
		if _, err := strconv.Atoi(first); err == nil {
			first = "`" + first + "`"
		}
		e.array = e.level(s, first)
	}
	for _, inner := range levels[1:] {
		level := e.level(s, syntax.Print(&syntax.Column{Name: syntax.NewName(plan.Element)}, syntax.Spark)+inner)
		if level != nil {
			level.text = "[*]" + inner
		}
		e.inner = append(e.inner, level)
	}
	e.record = e.array == nil && s.first && e.item == ""
	return e
}

// level reads one part of the path, which is an expression.
func (e *each) level(s *step, text string) *expression {
	n := *e.at
	n.Value = text
	return s.expression(&n)
}

func (e *each) demand(d *demand) {
	d.reads(e.array)
	d.whole = d.whole || e.record && !d.closed
	if e.item == "" {
		d.closed = true
	}
	d.define(e.item)
}

func (e *each) plan(s *step, in *shape) *shape {
	op := plan.Unnest{As: e.item}
	switch {
	case e.array != nil:
		array := s.resolve(e.array, in)
		if array == nil {
			return nil
		}
		op.Arrays = append(op.Arrays, array)
	case in.isValue():
		op.Arrays = append(op.Arrays, plan.Col(plan.Rest))
		op.Arrays[0].Text = "the record"
	default:
		s.at(e.at, "only the first step can take a record apart that is an array itself")
		return nil
	}
	// The plan checks a path again, with the real type of the element.
	element := &shape{node: &plan.Node{Schema: column.NewSchema(column.Col(plan.Element, column.VariantType()))}}
	for _, level := range e.inner {
		array := s.resolve(level, element)
		if array == nil {
			return nil
		}
		op.Arrays = append(op.Arrays, array)
	}
	if in.has(e.item) {
		s.at(s.value, "%s is the name of a field already: choose another name for the element, or drop the field first", e.item)
		return nil
	}
	n := s.add(e.at, s.name, s.name, op, in.node)
	if n == nil {
		return nil
	}
	if e.item == "" {
		return &shape{node: n}
	}
	out := &shape{n, in.open, map[string]bool{strings.ToLower(e.item): n.Schema.Fields[len(n.Schema.Fields)-1].Type.IsVariant()}}
	for name, untyped := range in.untyped {
		out.untyped[name] = out.untyped[name] || untyped
	}
	return out
}
