package flowjob

import (
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/plan"
)

// A projection is what select, set, drop and rename do: it computes some columns, and may keep the other fields.
type projection struct {
	items   []item
	others  int          // the number of items that come before the other fields; -1 if those are not kept
	removed []*yaml.Node // names of fields that are not kept
}

// An item is a column that a projection computes.
type item struct {
	name    string
	value   *expression
	replace string // the column whose place it takes, if the rows have that
}

// star stands for all other fields in a select.
const star = "*"

func (p *projection) add(s *step, name *yaml.Node, value *expression, replace string) {
	switch {
	case name.Kind != yaml.ScalarNode || name.Value == "" || name.Value == star:
		s.at(name, "want the name of a column")
	case slices.ContainsFunc(p.items, func(x item) bool { return strings.EqualFold(x.name, name.Value) }):
		s.at(name, "%s is given twice", name.Value)
	case value != nil:
		p.items = append(p.items, item{name.Value, value, replace})
	}
}

func readSelect(s *step) action {
	p := &projection{others: -1}
	add := func(name, value *yaml.Node) {
		switch {
		case name.Value != star:
			p.add(s, name, s.expression(value), "")
		case p.others >= 0:
			s.at(name, "* is given twice")
		case value.Value != star && value.Tag != "!!null":
			s.at(value, "* stands for all other fields and takes no expression: write \"*\": \"*\"")
		default:
			p.others = len(p.items)
		}
	}
	switch {
	case s.value.Kind == yaml.ScalarNode && s.value.Value == star:
		p.others = 0
	case len(s.value.Content) == 0:
		s.at(s.value, "select names the columns, such as {sku: sku, total: price * amount}")
	case s.value.Kind == yaml.SequenceNode:
		for _, n := range s.value.Content {
			add(n, n)
		}
	default:
		for name, value := range yamlfile.Pairs(s.value) {
			add(name, value)
		}
	}
	return p
}

func readSet(s *step) action {
	p := new(projection)
	if s.value.Kind != yaml.MappingNode || len(s.value.Content) == 0 {
		s.at(s.value, "set names columns with their values, such as {total: price * amount}")
	}
	for name, value := range yamlfile.Pairs(s.value) {
		s.checkFieldName(name, "set names columns with their values, such as {total: price * amount}")
		p.add(s, name, s.expression(value), name.Value)
	}
	return p
}

func readDrop(s *step) action {
	p := &projection{removed: []*yaml.Node{s.value}}
	if s.value.Kind == yaml.SequenceNode && len(s.value.Content) > 0 {
		p.removed = s.value.Content
	}
	for _, n := range p.removed {
		s.checkFieldName(n, "drop names fields, such as [email, phone]")
	}
	return p
}

func readRename(s *step) action {
	const want = "rename names fields with their new names, such as {old: new}"
	p := new(projection)
	if s.value.Kind != yaml.MappingNode || len(s.value.Content) == 0 {
		s.at(s.value, want)
	}
	for old, name := range yamlfile.Pairs(s.value) {
		s.checkFieldName(old, want)
		s.checkFieldName(name, want)
		p.add(s, name, columnNamed(old, old.Value), old.Value)
		p.removed = append(p.removed, old)
	}
	return p
}

// checkFieldName reports what is not the name of a top-level field. A path would match no field, and go unnoticed.
func (s *step) checkFieldName(n *yaml.Node, want string) {
	switch {
	case n.Kind != yaml.ScalarNode || n.Tag == "!!null" || n.Value == "":
		s.at(n, "%s", want)
	case strings.Contains(n.Value, star) || strings.Contains(n.Value, "${"):
		s.at(n, "%s takes the exact names of fields, and no patterns or parameters", s.kind.Name)
	case strings.ContainsAny(n.Value, ".[") && n.Style&(yaml.SingleQuotedStyle|yaml.DoubleQuotedStyle) == 0:
		s.at(n, "%s takes top-level fields only: give the outer field a new value, or put the name in quotes if a field is called %s", s.kind.Name, n.Value)
	}
}

func (p *projection) demand(d *demand) {
	for _, x := range p.items {
		d.reads(x.value)
	}
	d.define(p.touched()...)
	if p.others < 0 {
		d.closed = true
		return
	}
	d.all()
	d.reshaped = true
}

// touched returns the names that do not keep their values.
func (p *projection) touched() (names []string) {
	for _, x := range p.items {
		names = append(names, x.name)
	}
	for _, n := range p.removed {
		names = append(names, n.Value)
	}
	return names
}

func (p *projection) plan(s *step, in *shape) *shape {
	out := &shape{open: in.open && p.others >= 0, untyped: map[string]bool{}}
	var op plan.Project
	reads := in
	if !s.clean(func() {
		reads = p.withProvenance(s, in)
		p.check(s, in)
		for _, x := range p.arranged(in) {
			value, untyped := s.typed(x.value, reads)
			op.Columns, out.untyped[strings.ToLower(x.name)] = append(op.Columns, plan.Column{Name: x.name, Value: value}), untyped
		}
	}) {
		return nil
	}
	if len(op.Columns) == 0 {
		s.at(s.value, "no column is left")
		return nil
	}
	if p.others >= 0 && in.has(plan.Rest) {
		for _, name := range p.touched() {
			if !in.has(name) {
				op.Hide = append(op.Hide, name)
			}
		}
	}
	return out.with(s.node(op, reads))
}

// check reports names that are removed but not there, and new names that would overwrite a column.
func (p *projection) check(s *step, in *shape) {
	for _, n := range p.removed {
		renamed := slices.ContainsFunc(p.items, func(x item) bool { return x.value.at == n }) // resolving it finds the fault
		if !in.has(n.Value) && !in.open && !in.isValue() && !renamed {
			s.noColumn(n, 0, n.Value, in)
		}
	}
	for _, x := range p.items {
		freed := slices.ContainsFunc(p.removed, func(n *yaml.Node) bool { return strings.EqualFold(n.Value, x.name) })
		if len(p.removed) > 0 && in.has(x.name) && !freed {
			s.at(x.value.at, "the rows have a column %s already: drop it first, or choose another name", x.name)
		}
	}
}

// arranged returns all columns of the result in their order.
func (p *projection) arranged(in *shape) []item {
	if p.others < 0 {
		return p.items
	}
	all, after, touched := slices.Clone(p.items[:p.others]), slices.Clone(p.items[p.others:]), p.touched()
	for _, f := range in.node.Schema.Fields {
		if i := slices.IndexFunc(after, func(x item) bool { return strings.EqualFold(x.replace, f.Name) }); i >= 0 {
			all = append(all, after[i])
			after = slices.Delete(after, i, i+1)
		} else if !column.ContainsFold(touched, f.Name) {
			all = append(all, item{name: f.Name, value: columnNamed(nil, f.Name)})
		}
	}
	return append(all, after...)
}

// withProvenance adds the columns of origin() and tick() to the rows, if the projection has these functions.
func (p *projection) withProvenance(s *step, in *shape) *shape {
	wanted := false
	for _, x := range p.items {
		tick := x.value.calls(tickCall)
		wanted = wanted || tick || x.value.calls(originCall)
		if tick && !slices.ContainsFunc(s.sources, func(from *source) bool { return from.input.Source.Ticks }) {
			s.at(x.value.at, "tick() is the time of a poll or of a record's arrival, and no source of this flow has one: use a field of the records")
		}
	}
	if !wanted {
		return in
	}
	return in.with(s.add(s.value, s.name, s.name+" origins", plan.Provenance{}, in.node))
}
