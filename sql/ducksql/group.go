package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// group replaces the rows of a block by a subquery that computes its keys and its basic aggregate functions.
func (b *block) group() {
	g, alias := b.Group, b.alias()
	var selected []string
	output := func(v value) value {
		i := slices.Index(selected, v.text)
		if i < 0 {
			i, selected = len(selected), append(selected, v.text)
		}
		return value{text: alias + "." + columnName(i), typ: v.typ, traits: v.traits & readsClock, origin: v.origin}
	}
	b.guards = &b.where
	var rows relation
	keys := make([]string, len(g.Keys)) // empty for one that is in no set
	for i, c := range g.Keys {
		v, _ := literal(column.Scalar{}, c.Type)
		if slices.ContainsFunc(g.Sets, func(set []int) bool { return slices.Contains(set, i) }) {
			v = b.expr(c.Def.(*resolve.Key).Value)
			keys[i] = v.text
		}
		b.add(&rows, c.ID, output(v))
	}
	for _, c := range g.Aggregates {
		switch def := c.Def.(type) {
		case *resolve.Grouping:
			b.add(&rows, c.ID, output(value{text: castText(groupingBits(def, keys), c.Type), typ: c.Type}))
		case *resolve.Aggregate:
			results := b.basicCalls(def, "")
			for i, v := range results {
				results[i] = output(v)
			}
			b.add(&rows, c.ID, b.combine(def, results))
		}
	}
	items := []string{"count(*)"}
	for i, text := range selected {
		items = append(items, text+" AS "+columnName(i))
	}
	rows.from = "(SELECT " + strings.Join(items, ", ") + b.rows.clause() + clause(" WHERE ", b.where, " AND ") +
		b.groupBy(keys) + ") " + alias
	b.rows, b.where, b.guards = rows, nil, nil
}

func (b *block) groupBy(keys []string) string {
	var sets []string
	for _, set := range b.Group.Sets {
		var members []string
		for _, key := range set {
			members = append(members, keys[key])
		}
		if len(b.Group.Sets) == 1 && (set != nil || !b.Group.NeedsRows) {
			return clause(" GROUP BY ", members, ", ")
		}
		sets = append(sets, "("+strings.Join(members, ", ")+")")
		b.count(b.Syntax, sets[len(sets)-1])
	}
	text := clause(" GROUP BY GROUPING SETS (", sets, ", ") + ")"
	if b.Group.NeedsRows {
		text += " HAVING count(*) > 0"
	}
	return text
}

func groupingBits(x *resolve.Grouping, keys []string) string {
	terms := make([]string, len(x.Keys))
	for i, key := range x.Keys {
		terms[i] = fmt.Sprint(int64(1) << (len(x.Keys) - 1 - i))
		if keys[key] != "" {
			terms[i] += " * GROUPING(" + keys[key] + ")"
		}
	}
	return strings.Join(terms, " + ")
}

// basicCalls prints the basic functions of an aggregate function. over follows each call.
func (s *scope) basicCalls(a *resolve.Aggregate, over string) (results []value) {
	in := s.read(a.Syntax, a.Reads)
	for _, c := range resolve.PlanCalls(a.Calls) {
		results = append(results, s.aggregateCall(a.Syntax, in, c, over))
	}
	return results
}

// combine computes an aggregate function from the results of its basic ones.
func (s *scope) combine(a *resolve.Aggregate, results []value) value {
	v := results[0]
	if a.Result != nil {
		v = s.apply(a.Syntax, a.Result, results...)
	}
	v.traits |= readsRows
	return v
}

// aggregateCall prints a basic aggregate function. over follows each call.
func (s *scope) aggregateCall(at *syntax.Call, in *inputs, c plan.Call, over string) value {
	var conditions []string
	argument := value{text: "*"}
	if c.Argument != nil {
		argument = s.finish(at, in, c.Argument)
	}
	if c.Filter != nil {
		condition := s.finish(at, in, plan.Apply("and", c.Filter, plan.Bool(true))).text
		if argument.has(fails | overflows) { // DuckDB computes it for all rows
			argument.text = "CASE WHEN " + condition + " THEN " + argument.text + " END"
		}
		conditions = append(conditions, condition)
	}
	ofArrival := []string{"first", "last", "collect_list", "listagg", "values", "earliest", "latest"}
	if slices.Contains(ofArrival, c.Function) && !strings.Contains(over, " ORDER BY ") {
		s.volatile = strings.ToLower(at.Name.String()) // it sees the order in which rows arrive
	}
	switch c.Function {
	case "values", "sorted_values", "earliest", "latest", "bit_and", "bit_or", "bit_xor", "at_min", "at_max", "covariance":
		f, err := expr.NewAggregate(expr.AggregateCall{Function: c.Function, Argument: argument.typ})
		s.must(at, err)
		return value{text: castText(s.batchAggregate(c, argument, conditions, over), f.Type), typ: f.Type}
	}
	over = filterText(conditions) + over
	if argument.typ != nil && argument.typ.IsVoid() { // which a plan cannot hold
		if c.Function != "count" {
			return value{text: "min(" + argument.text + ")" + over, typ: argument.typ}
		}
		c.Argument = plan.Null(boolean)
	}
	f, err := c.Bind(&plan.Node{Schema: &in.schema})
	s.must(at, err)
	call := func(name string, t *column.Type) value {
		distinct := ""
		if c.Distinct {
			distinct = "DISTINCT "
		}
		return value{text: castText(fmt.Sprintf("%s(%s%s)%s", name, distinct, argument.text, over), t), typ: t}
	}
	if (c.Function == "min" || c.Function == "max") && !argument.typ.Primitive() {
		text := fmt.Sprintf("arg_%s(%s, %s)%s", c.Function, argument.text, s.sortable(argument).text, over)
		return value{text: text, typ: f.Type}
	}
	switch c.Function {
	case "count", "sum", "min", "max", "var_pop", "var_samp", "stddev_pop", "stddev_samp":
		return call(c.Function, f.Type)
	case "avg":
		if f.Type.Kind == column.KindDecimal {
			return s.average(call("sum", column.DecimalOf(column.MaxPrecision, argument.typ.Scale)), call("count", long), f.Type)
		}
		return value{text: "(" + call("sum", double).text + " / " + call("count", long).text + ")", typ: double}
	}
	c.Distinct = false // the fold does that, and keeps the order
	return s.folded(f, call("list", column.ListOf(argument.typ)))
}

func filterText(conditions []string) string {
	if conditions == nil {
		return ""
	}
	return clause(" FILTER (WHERE ", conditions, " AND ") + ")"
}

// batchAggregate prints a function that DuckDB has in another form.
func (s *scope) batchAggregate(c plan.Call, v value, conditions []string, over string) string {
	tail, argument := filterText(append(conditions, v.text+" IS NOT NULL"))+over, v.text
	if c.Distinct {
		argument = "DISTINCT " + v.text
	}
	switch c.Function {
	case "values":
		return "COALESCE(list(" + argument + ")" + tail + ", [])"
	case "sorted_values":
		return "COALESCE(list_sort(list(" + argument + ")" + tail + "), [])"
	case "at_min", "at_max":
		key := field(v, 0)
		if s.Replay.TiesByValue && v.typ.Ordered() {
			key = v
		}
		v.text = "arg_" + c.Function[len("at_"):] + "(" + v.text + ", " + s.sortable(key).text + ")" + tail
		return field(v, 1).text
	case "covariance":
		return "covar_pop(" + field(v, 0).text + ", " + field(v, 1).text + ")" + tail
	}
	return cmp.Or(map[string]string{"earliest": "first", "latest": "last"}[c.Function], c.Function) + "(" + argument + ")" + tail
}
