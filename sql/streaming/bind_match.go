package streaming

import (
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// A recognizer is a MATCH_RECOGNIZE clause while it is bound.
type recognizer struct {
	block // of the input
	x     *syntax.MatchRecognize
	op    plan.Match
	sets  map[string][]string // by the name of a variable or a SUBSET in lower case, its variables
}

var skips = map[string]plan.Skip{
	"": plan.SkipToNextRow, "TO NEXT ROW": plan.SkipToNextRow, "PAST LAST ROW": plan.SkipPastLastRow,
	"TO FIRST": plan.SkipToFirst, "TO LAST": plan.SkipToLast,
}

func (b *binder) matchRecognize(x *syntax.MatchRecognize, outer *block) *relation {
	r := &recognizer{x: x, sets: map[string][]string{}}
	r.block = block{binder: b, Select: &syntax.Select{Span: x.Span}, relation: *b.tableRef(x.Table, outer), outer: outer}
	if x.Show != "" && x.Show != "SHOW EMPTY MATCHES" && x.Show != "OMIT EMPTY MATCHES" { // no match is empty
		b.refuse(x, "%s is not supported: to find what does not happen in time, end the pattern with [^variable] and give it WITHIN", x.Show)
	}
	r.op = plan.Match{Pattern: r.pattern(x.Pattern), Skip: skips[x.Skip], AllRows: x.RowsPerMatch == "ALL ROWS", Within: r.within()}
	b.check(x.Pattern, r.op.Pattern.Check(r.op.Within > 0))
	r.subsets()
	if x.SkipTo.Name != "" {
		r.op.SkipTo = r.variables(x.SkipTo)
		b.check(&x.SkipTo, r.op.CheckSkip())
	}
	partition, order := r.keys()
	r.define()

	measures := r.newValues("")
	var out []plan.Column
	keep := func(c namedColumn) {
		if !slices.Contains(r.op.Partition, c.field) {
			out = append(out, plan.Column{Name: c.name, Value: plan.Col(measures.last(x, plan.Col(c.field)))})
		}
	}
	for _, c := range partition {
		out = append(out, plan.Column{Name: c.name, Value: plan.Col(c.field)})
	}
	for i := 0; r.op.AllRows && i < len(order); i++ {
		keep(order[i])
	}
	for _, m := range x.Measures {
		if m.Alias.Name == "" {
			b.fail(m, Invalid, "a measure needs a name: add AS and one")
		}
		out = append(out, plan.Column{Name: m.Alias.Name, Value: measures.bind(m.X)})
	}
	for _, c := range r.columns {
		if r.op.AllRows && !slices.ContainsFunc(order, func(key namedColumn) bool { return key.field == c.field }) {
			keep(c)
		}
	}
	if out == nil {
		b.fail(x, Invalid, "MATCH_RECOGNIZE has no columns here: add MEASURES or PARTITION BY")
	}
	if len(measures.values) == 0 && len(partition) == 0 { // a row needs a column
		measures.last(x, plan.Col(r.op.Order[0].Column))
	}
	r.op.Measures = measures.values
	return b.aliased(x, r.result(out), x.Alias)
}

// result adds the node, and computes the columns that the query sees from its values.
func (r *recognizer) result(columns []plan.Column) *relation {
	out := &relation{node: r.add(r.x, r.op, r.node)}
	for _, c := range columns {
		if out.find(nil, c.Name) != nil {
			r.fail(r.x, syntax.Duplicate, "MATCH_RECOGNIZE has two columns named %s: rename the measure", c.Name)
		}
		out.columns = append(out.columns, namedColumn{name: c.Name, field: r.extend(r.x, out, c.Value)[0]})
	}
	return out
}

// keys binds PARTITION BY and ORDER BY, and returns the columns that they name.
func (r *recognizer) keys() (partition, order []namedColumn) {
	named := func(x syntax.Expr) (c namedColumn, ok bool) {
		name, ok := x.(*syntax.Column)
		if !ok {
			return c, false
		}
		r.column(name)
		c, within, ok := r.own(name)
		return c, ok && len(within) == 0
	}
	for _, x := range r.x.PartitionBy {
		c, ok := named(x)
		if !ok {
			r.refuse(x, "PARTITION BY of MATCH_RECOGNIZE takes columns: compute this in a subquery")
		}
		partition, r.op.Partition = append(partition, c), unique(append(r.op.Partition, c.field))
	}
	if r.x.OrderBy == nil {
		r.fail(r.x, Invalid, "MATCH_RECOGNIZE needs ORDER BY with a time attribute: a column with a WATERMARK, or one that is PROCTIME()")
	}
	for _, o := range r.x.OrderBy {
		if c, ok := named(o.X); ok {
			order = append(order, c)
		}
		r.op.Order = append(r.op.Order, sortKey(r.fieldsOf(o.X)[0], o))
	}
	return partition, order
}

func (r *recognizer) within() time.Duration {
	if r.x.Within == nil {
		return 0
	}
	d, ok := plan.Duration(r.scalar(r.x.Within, new(column.Schema)))
	if !ok || d <= 0 {
		r.fail(r.x.Within, Invalid, "WITHIN takes a positive interval of days or smaller units, below 100 years, such as INTERVAL '30' MINUTE")
	}
	return d
}

// pattern binds a pattern, and notes its variables.
func (r *recognizer) pattern(x *syntax.Pattern) (p plan.Pattern) {
	switch x.Kind {
	case syntax.PatternVariable, syntax.PatternNot:
		name := strings.ToLower(x.Name.Name)
		if r.sets[name] == nil {
			r.sets[name] = []string{x.Name.Name}
		}
		if p.Variable = r.sets[name][0]; x.Kind == syntax.PatternNot {
			p.Kind = plan.PatternAbsent
		}
	case syntax.PatternSequence:
		p.Kind = plan.PatternSequence
		for _, item := range x.Items {
			p.Parts = append(p.Parts, r.pattern(item).Elements()...)
		}
		if len(p.Parts) == 1 {
			return p.Parts[0]
		}
	case syntax.PatternAlternation:
		p.Kind = plan.PatternChoice
		for _, item := range x.Items {
			p.Parts = append(p.Parts, r.pattern(item))
		}
	case syntax.PatternRepeat:
		p = plan.Pattern{Kind: plan.PatternRepeat, Parts: []plan.Pattern{r.pattern(x.Items[0])}, Min: x.Min, Max: x.Max, Reluctant: x.Reluctant}
	case syntax.PatternPermute:
		r.refuse(x, "PERMUTE is not supported: write the orders as alternatives, as in (A B | B A)")
	case syntax.PatternExclude:
		r.refuse(x, "the exclusion {- -} is not supported: filter the result on CLASSIFIER()")
	case syntax.PatternStart, syntax.PatternEnd:
		r.refuse(x, "the anchors ^ and $ are not supported, because the partition of a stream has no known start or end")
	default:
		r.refuse(x, "%s is not supported in a pattern", syntax.Print(x, syntax.Spark))
	}
	return p
}

func (r *recognizer) subsets() {
	for _, s := range r.x.Subsets {
		var members []string
		for _, v := range s.Variables {
			members = append(members, r.variables(v)...)
		}
		name := strings.ToLower(s.Name.Name)
		if r.sets[name] != nil {
			r.fail(s, syntax.Duplicate, "%s is already the name of a variable or a SUBSET: choose another", s.Name.Name)
		}
		r.sets[name] = unique(members)
	}
}

// variables returns the variables that a name stands for.
func (r *recognizer) variables(name syntax.Ident) []string {
	set := r.sets[strings.ToLower(name.Name)]
	if set == nil {
		r.fail(&name, Invalid, "the pattern has no variable %s, only %s", name.Name, strings.Join(r.op.Pattern.Variables(), ", "))
	}
	return set
}

// define binds DEFINE. The parts of a condition that read only the current row are kept apart.
func (r *recognizer) define() {
	for _, x := range r.x.Define {
		d := plan.Definition{Variable: r.variables(x.Name)[0]}
		if !strings.EqualFold(d.Variable, x.Name.Name) {
			r.fail(x, Invalid, "%s is a SUBSET: define its variables instead", x.Name.Name)
		}
		if slices.ContainsFunc(r.op.Define, func(other plan.Definition) bool { return other.Variable == d.Variable }) {
			r.fail(x, syntax.Duplicate, "%s is defined twice: join the conditions with AND", x.Name.Name)
		}
		values := r.newValues(d.Variable)
		var current, rest []*expr.Expr
		for _, part := range conjuncts(x.Condition) {
			e := values.bind(part)
			if t := r.typeOf(part, e, values.schema); t.Kind != column.KindBoolean && !t.IsVoid() {
				r.fail(part, Invalid, "a condition is needed here, and this is a %s: compare it with a value", t)
			}
			if own := plan.Substitute(e, values.ofCurrentRow); own != nil {
				current = append(current, own)
			} else {
				rest = append(rest, e)
			}
		}
		d.Current, d.Condition = plan.Chain("and", current...), plan.Chain("and", rest...)
		read := plan.Reads(d.Condition)
		d.Values = slices.DeleteFunc(values.values, func(v plan.MatchValue) bool { return !read[strings.ToLower(v.Name)] })
		r.op.Define = append(r.op.Define, d)
	}
}
