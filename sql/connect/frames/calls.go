package frames

import (
	"encoding/json"
	"regexp"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

var timePart = regexp.MustCompile(`^[A-Za-z_]+$`)

// clientCall returns the SQL for a function that the client names. Its arguments are translated.
func (s *scope) clientCall(c *syntax.Call) syntax.Expr {
	name, args := strings.ToLower(c.Name.String()), c.Args
	rules := s.resolver().Scope
	switch n := len(args); {
	case rules.Functions[name] != nil:
	case (name == "like" || name == "ilike") && n == 3:
		return &syntax.Like{Op: strings.ToUpper(name), X: args[0], Pattern: args[1], Escape: args[2]}
	case name == "extract" && n == 2:
		if part := literalText(args[0], syntax.String); timePart.MatchString(part) {
			return &syntax.Extract{Part: part, X: args[1]}
		}
		return call("datepart", args...)
	case name == "nth_value" && n == 3 && literalText(args[2], syntax.Bool) != "":
		c.Args, c.IgnoreNulls = args[:2], literalText(args[2], syntax.Bool) == "TRUE"
	case (name == "listagg" || name == "string_agg") && n > 0 && s.fieldOf(args[0]).Type.Kind == column.KindBinary:
		c.Name = call("binary_" + name).Name
	case (name == "from_json" || name == "from_xml") && n > 1:
		if schema := literalText(args[1], syntax.String); json.Valid([]byte(schema)) {
			args[1] = text(NullableText(must(ParseType(schema))))
		}
	case name == "to_avro" && n == 1: // Only here is it known which parts of the value can be null.
		c.Args = append(args, text(must(avro.SparkSchemaOf(s.fieldOf(args[0])))))
	case rules.HasSeed(c) && s.of != nil && s.of.streaming: // Spark draws a new seed for each batch.
		c.Args = args[:n-1]
	case rules.HasSeed(c) && isDrawn(args[n-1]):
		c.Args = args[:n-1]
		s.noteSeed(c, &seed{value: args[n-1]})
	default:
		s.drawSeed(c)
	}
	return c
}

// literalText returns the value of a literal of a kind, and nothing for any other expression.
func literalText(x syntax.Expr, kind syntax.LiteralKind) string {
	if l, ok := x.(*syntax.Literal); ok && l.Kind == kind {
		return l.Value
	}
	return ""
}

func (s *scope) udf(m *wire.UDF) syntax.Expr {
	return &syntax.Call{Name: must(s.env.Function(m)), Args: s.exprs(m.Arguments), Distinct: m.IsDistinct}
}

// isPythonAggregate reports whether a call is one of a UDF that gets the rows of a group.
func (t *Translator) isPythonAggregate(c *syntax.Call) bool {
	rules := t.resolver().Scope
	return rules.Functions[strings.ToLower(c.Name.String())] != nil && rules.IsAggregate(c.Name)
}

// applyPython is applyInPandas. Without keys it is mapInPandas, because there is one partition.
//
//	SELECT inline(rows) FROM (SELECT f(struct(a, b), k) AS rows FROM t GROUP BY k)
func (d *dataset) applyPython(m *wire.UDF, keys []*wire.Expression) {
	require(m != nil, "a function")
	if d.streaming {
		check(wire.Unsupported("mapInPandas and applyInPandas on a stream", "call it in foreachBatch, or use a pandas_udf"))
	}
	var by []syntax.Expr
	for _, key := range d.scope().items(keys...) {
		by = append(by, d.compute(key).ref())
	}
	row := call("named_struct") // The arguments of the message only name all columns.
	for _, c := range d.columns {
		row.Args = append(row.Args, text(c.name), c.ref())
	}
	rows := &syntax.Call{Name: must(d.env.Function(m)), Args: append([]syntax.Expr{row}, by...)}
	if by == nil {
		by = oneGroup()
	}
	d.group(by, []output{d.scope().output(as(rows, "rows"), by)})
	d.project([]output{d.scope().output(item{x: call("inline", d.columns[0].ref())}, nil)})
	d.showOnly(d.columns)
}
