package ducksql

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/resolve"
)

// over prints a call of a window function.
func (s *scope) over(x *syntax.Call) value {
	args := *s
	args.windows = false
	w := s.inherited(x.Over, 0)
	var partition []value
	for _, key := range w.PartitionBy {
		partition = append(partition, s.comparable(key, args.value(key)))
	}
	var order []sortKey
	for _, o := range w.OrderBy {
		order = append(order, sortKey{value: s.sortable(o, args.value(o.X)), order: o})
	}
	name := windowFunction(x)
	if name == "row_number" && s.versions.takes(partition, order) {
		one, _ := literal(column.Scalar{Kind: column.IntScalar, Int: 1}, long)
		return one
	}
	s.block.overs++
	if t := rankingTypes[name]; t != nil {
		for _, arg := range x.Args { // Spark checks those of the ranks, and ignores them.
			args.value(arg)
		}
		if len(x.Args) > 0 && !(s.isSparkBatch() && strings.HasSuffix(name, "rank")) || x.Filter != nil || x.IgnoreNulls {
			s.invalid(x, "%s takes no arguments", name)
		}
		v := value{text: name + "() OVER (" + windowText(partition, order) + ")", typ: t, traits: readsRows}
		if name == "row_number" {
			v = s.rank(partition, order)
		}
		if s.isSparkBatch() && t == long {
			v.text, v.typ = castText(v.text, integer), integer
		}
		return v
	}
	frame := s.frame(w, order)
	if w.Unit == "ROWS" || w.Unit == "" && positional[name] != [2]int{} {
		frame = s.breakTies(order) + frame
	}
	over := " OVER (" + windowText(partition, order) + frame + ")"
	if !s.bound().IsAggregate(x.Name) || positional[name] != [2]int{} {
		return args.positionalCall(x, over)
	}
	in, a := args.aggregation(x)
	var results []value
	for _, c := range resolve.PlanCalls(a.Calls) {
		results = append(results, args.aggregateCall(x, in, c, over))
	}
	return s.combine(x, a, results)
}

var (
	rankingTypes = map[string]*column.Type{"row_number": long, "rank": long, "dense_rank": long, "percent_rank": double, "cume_dist": double}
	// positional are the functions that read another row, with the least and the most arguments that they take.
	positional = map[string][2]int{"lag": {1, 3}, "lead": {1, 3}, "first_value": {1, 2}, "last_value": {1, 2}, "nth_value": {2, 2}, "ntile": {1, 1}}
)

func windowFunction(x *syntax.Call) string {
	name := nameOf(x)
	if name == "first" || name == "last" {
		name += "_value"
	}
	return name
}

func (s *scope) positionalCall(x *syntax.Call, over string) value {
	name := windowFunction(x)
	arity, ok := positional[name]
	if !ok || len(x.Args) < arity[0] || len(x.Args) > arity[1] || x.Distinct || x.Filter != nil || x.OrderBy != nil || x.WithinGroup != nil {
		s.stop(expr.UnknownFunction, x, "there is no window function %s with these arguments", []any{name})
	}
	edge := name == "first_value" || name == "last_value"
	ignoreNulls := x.IgnoreNulls || edge && s.Dialect == dialect.Flink && name == nameOf(x)
	var args []value
	for i, arg := range x.Args {
		switch v := s.value(arg); {
		case i == 1 && edge:
			if v.constant == nil || v.constant.Kind != column.BoolScalar {
				s.invalid(arg, "%s needs TRUE or FALSE here", name)
			}
			ignoreNulls = v.constant.Int == 1
		case (i == 1 || name == "ntile") && (v.constant == nil || v.constant.Kind != column.IntScalar):
			s.invalid(arg, "%s needs a constant whole number here", name)
		case i == 2:
			args = append(args, s.cast(arg, v, args[0].typ))
		default:
			args = append(args, v)
		}
	}
	nulls := ""
	if ignoreNulls {
		nulls = " IGNORE NULLS"
	}
	return value{text: castText(name+"("+joinValues(args, ", ")+nulls+")"+over, args[0].typ), typ: args[0].typ, traits: readsRows}
}

func windowText(partition []value, order []sortKey) string {
	text := clause(" ORDER BY ", sortTexts(order), ", ")
	if partition != nil {
		text = "PARTITION BY " + joinValues(partition, ", ") + text
	}
	return text
}

// inherited returns a window with what it takes from the WINDOW clause.
func (s *scope) inherited(w *syntax.Window, depth int) syntax.Window {
	out, all := *w, s.block.Windows
	if w.Base.Name == "" {
		return out
	}
	at := slices.IndexFunc(all, func(n *syntax.NamedWindow) bool { return strings.EqualFold(n.Name.Name, w.Base.Name) })
	if at < 0 || depth > len(all) {
		s.invalid(w, "the WINDOW clause does not define %s, or defines it by itself", w.Base.Name)
	}
	base := s.inherited(all[at].Window, depth+1)
	if w.PartitionBy != nil || len(w.OrderBy)*len(base.OrderBy) > 0 || len(w.Unit)*len(base.Unit) > 0 {
		s.invalid(w, "a window cannot replace a part of %s", w.Base.Name)
	}
	if w.Unit == "" {
		out = base
	}
	out.PartitionBy, out.OrderBy = base.PartitionBy, slices.Concat(base.OrderBy, w.OrderBy)
	return out
}

// frame prints the frame of a window. If it is a range of time, the sort key becomes microseconds.
func (s *scope) frame(w syntax.Window, order []sortKey) string {
	if w.Unit == "" {
		return ""
	}
	var key value
	if len(order) == 1 {
		key = order[0].value
	}
	var first *column.Type // of the offsets
	bound := func(b *syntax.Bound) string {
		if b.Offset == nil {
			return b.Kind
		}
		offset := s.constant(b.Offset)
		first = cmp.Or(first, offset.typ)
		if s.Dialect.CommonType(first, offset.typ) == nil {
			s.invalid(b, "both bounds of a frame must be numbers, months, or days to seconds")
		}
		switch {
		case w.Unit != "RANGE" && isInteger(offset.typ):
		case w.Unit != "RANGE" || key.typ == nil:
			s.invalid(b, "ROWS and GROUPS take whole numbers, and a RANGE with a distance needs exactly one sort key")
		case isMoment(key.typ) && isDuration(offset.typ):
			order[0].text = micros(key.text)
		case key.typ.Kind == column.KindDate && isInteger(offset.typ):
			order[0].text = "(" + key.text + " - DATE '1970-01-01')"
		case isMoment(key.typ) && offset.typ.CountsMonths():
			order[0].text, offset.text = "make_timestamp("+micros(key.text)+")", fmt.Sprintf("to_months(%d)", offset.constant.Int)
		case isNumber(key.typ) && isNumber(offset.typ):
			t := s.commonType(b, key.typ, offset.typ)
			order[0].value, offset = s.cast(b, order[0].value, t), s.cast(b, offset, t)
		default:
			s.unsupported(b, "a RANGE of %s around a %s is not supported: use numbers, or an interval around a time", offset.typ, key.typ)
		}
		return offset.text + " " + b.Kind
	}
	text := " " + w.Unit + " BETWEEN " + bound(w.Start) + " AND " + bound(cmp.Or(w.End, &syntax.Bound{Kind: "CURRENT ROW"}))
	if w.Exclude != "" {
		text += " EXCLUDE " + w.Exclude
	}
	return text
}
