package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// match lowers MATCH_RECOGNIZE. The operator emits the values that the measures read, and projections compute those.
func (b *builder) match(r *resolve.Match, d *domain) *block {
	s, x := b.lower(r.Input, d), r.Syntax
	op := plan.Match{Pattern: r.Pattern, Skip: r.Skip, SkipTo: r.SkipTo, AllRows: r.AllRows, Within: r.Within}
	op.Partition = unique(mapped(r.Partition, s.field))
	for _, k := range r.OrderBy {
		op.Order = append(op.Order, plan.SortKey{Column: s.fieldOf(k.Value), Order: k.Order})
	}
	op.Define = mapped(r.Define, s.definition)
	measures := &matchValues{input: s}
	results := mapped(r.Columns, func(c *resolve.Column) *expr.Expr { return measures.expr(c.Def.(*resolve.Expr)) })
	if s.carried != nil {
		b.cannotStream(x, "MATCH_RECOGNIZE reads each row once, and cannot read it again for a new value of an "+
			"outer column: move the condition on that column out of it")
	}
	if len(measures.all) == 0 && len(op.Partition) == 0 { // a row needs a column
		last := plan.Call{Function: plan.MatchLast, Argument: plan.Col(op.Order[0].Column)}
		measures.include(plan.MatchValue{Call: last})
	}
	op.Measures = measures.all
	out := b.newBlock(x, b.add(x, op, s.node), d)
	for i, c := range r.Columns {
		out.fields[c] = out.extend(x, results[i])[0]
	}
	return out
}

// definition lowers an item of DEFINE. The conditions that read only the current row are kept apart.
func (s *block) definition(def resolve.MatchDefinition) plan.Definition {
	values := &matchValues{input: s}
	ofCurrentRow := func(name string) *expr.Expr {
		for _, v := range values.all {
			isLast := v.Function == plan.MatchLast && v.Offset+v.Back == 0
			if v.Name == name && isLast && slices.Equal(v.Variables, []string{def.Variable}) {
				return v.Argument
			}
		}
		return nil
	}
	var current, rest []*expr.Expr
	for _, c := range def.Conditions {
		e := values.expr(c.Expr)
		if own := plan.Substitute(e, ofCurrentRow); own != nil {
			current = append(current, own)
		} else {
			rest = append(rest, e)
		}
	}
	d := plan.Definition{Variable: def.Variable}
	d.Current, d.Condition = plan.Chain("and", current...), plan.Chain("and", rest...)
	read := plan.Reads(d.Condition)
	d.Values = slices.DeleteFunc(values.all, func(v plan.MatchValue) bool { return !read[strings.ToLower(v.Name)] })
	return d
}

// matchValues collects the values that MEASURES, or one item of DEFINE, reads from a match.
type matchValues struct {
	input *block
	all   []plan.MatchValue
}

// expr returns an expression over the values and the columns of the partition.
func (m *matchValues) expr(e *resolve.Expr) *expr.Expr {
	values := mapped(e.Reads, m.value)
	out := e.Reads.Substitute(e.Bound, func(c *resolve.Column) *expr.Expr { return values[slices.Index(e.Reads, c)] })
	if out == nil {
		m.input.refuse(e.Syntax, "MATCH_RECOGNIZE cannot read a field of this aggregate: aggregate the field instead")
	}
	return out
}

func (m *matchValues) value(c *resolve.Column) *expr.Expr {
	def, ok := c.Def.(*resolve.MatchValue)
	if !ok {
		return plan.Col(m.input.field(c))
	}
	calls := []plan.Call{{Function: def.Function}}
	switch {
	case def.Aggregate != nil:
		calls = m.input.calls(def.Aggregate, nil)
	case def.Argument != nil:
		calls[0].Argument = m.input.typed(def.At, m.input.expr(def.Argument))
	}
	v := plan.MatchValue{Variables: def.Variables, Offset: def.Offset, Back: def.Back, Final: def.Final}
	return m.input.resultOf(def.Aggregate, mapped(calls, func(call plan.Call) string {
		v.Call = call
		return m.include(v)
	}))
}

// include adds a value unless it is there, and returns its name.
func (m *matchValues) include(v plan.MatchValue) string {
	text, taken := v.Signature(), m.input.node.Names()
	for _, other := range m.all {
		if other.Signature() == text {
			return other.Name
		}
		taken = append(taken, other.Name)
	}
	v.Name = plan.NewName(text, taken)
	m.all = append(m.all, v)
	return v.Name
}
