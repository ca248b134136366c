package prune

import (
	"crypto/sha256"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// DuckDB opens every file that it is given. Here those are left out before that the table's log
// shows to hold no row that a query's WHERE lets through. A condition that is not understood
// leaves out none; so does one on a table whose absent rows would show, as behind a LEFT JOIN.

// A Filter is a WHERE, as DuckDB's parser tells it, for one of the tables in FROM.
type Filter struct {
	Where any
	Alias string // what the query calls the table
}

// Spread notes for each table in FROM the WHERE that its rows must pass.
func Spread(from, where any) {
	node, _ := from.(map[string]any)
	switch node["type"] {
	case "BASE_TABLE":
		if node["sample"] == nil && len(AnyList(node["column_name_alias"])) == 0 {
			node["weir_where"] = where
		}
	case "JOIN":
		left, right := false, false
		if kind := node["ref_type"]; kind == "REGULAR" || kind == "CROSS" || kind == "NATURAL" {
			switch node["join_type"] {
			case "INNER":
				left, right = true, true
			case "LEFT", "SEMI", "ANTI":
				left = true
			case "RIGHT":
				right = true
			}
		}
		if left {
			Spread(node["left"], where)
		}
		if right {
			Spread(node["right"], where)
		}
	}
}

// AnyList returns a node of DuckDB's tree as a list, or nil if it is none.
func AnyList(x any) []any { l, _ := x.([]any); return l }

// comparisons are those of DuckDB's that deltalake knows, and what they are with their sides
// changed.
var comparisons = map[any][2]string{
	"COMPARE_EQUAL": {"=", "="}, "COMPARE_LESSTHAN": {"<", ">"}, "COMPARE_GREATERTHAN": {">", "<"},
	"COMPARE_LESSTHANOREQUALTO": {"<=", ">="}, "COMPARE_GREATERTHANOREQUALTO": {">=", "<="},
}

// A condition turns a filter into a predicate for deltalake, with its values as parameters.
type condition struct {
	args   map[string]any
	of     *Filter
	schema *deltalake.Schema
	values map[string]column.Scalar
}

// understood returns a predicate that is true for each row for which an expression of DuckDB's is, or nil.
func (c *condition) understood(x any) syntax.Expr {
	node, _ := x.(map[string]any)
	children := AnyList(node["children"])
	switch node["class"] {
	case "CONJUNCTION":
		parts := make([]syntax.Expr, len(children))
		for i, child := range children {
			parts[i] = c.understood(child)
		}
		if node["type"] == "CONJUNCTION_OR" {
			return anyOf(parts...)
		}
		return allOf(parts...)
	case "COMPARISON":
		op, ok := comparisons[node["type"]]
		if !ok {
			return nil
		}
		return allOf(c.compare(node["left"], op[0], node["right"]), c.compare(node["right"], op[1], node["left"]))
	case "BETWEEN":
		return allOf(c.compare(node["input"], ">=", node["lower"]), c.compare(node["input"], "<=", node["upper"]))
	case "OPERATOR":
		if len(children) == 0 {
			return nil
		}
		f := c.field(children[0])
		if f == nil {
			return nil
		}
		switch node["type"] {
		case "OPERATOR_IS_NULL", "OPERATOR_IS_NOT_NULL":
			return &syntax.Is{X: &syntax.Column{Name: syntax.NewName(f.Name)}, Not: node["type"] == "OPERATOR_IS_NOT_NULL", What: "NULL"}
		case "COMPARE_IN":
			parts := make([]syntax.Expr, len(children)-1)
			for i, child := range children[1:] {
				parts[i] = c.compare(children[0], "=", child)
			}
			return anyOf(parts...)
		}
	}
	return nil
}

// allOf joins predicates with AND. A nil one, which lets all rows through, is left out.
func allOf(parts ...syntax.Expr) syntax.Expr {
	return joined("AND", slices.DeleteFunc(parts, func(x syntax.Expr) bool { return x == nil }))
}

// anyOf joins predicates with OR. It is nil if one of them is.
func anyOf(parts ...syntax.Expr) syntax.Expr {
	if slices.Contains(parts, nil) {
		return nil
	}
	return joined("OR", parts)
}

func joined(op string, parts []syntax.Expr) syntax.Expr {
	if len(parts) == 0 {
		return nil
	}
	x := parts[0]
	for _, part := range parts[1:] {
		x = &syntax.Binary{Op: op, Left: x, Right: part}
	}
	return x
}

// field returns the column that an expression is; nil for all else.
func (c *condition) field(x any) *deltalake.Field {
	node, _ := x.(map[string]any)
	names := AnyList(node["column_names"])
	if node["class"] != "COLUMN_REF" || len(names) == 0 || len(names) > 2 {
		return nil
	}
	if name, _ := names[0].(string); len(names) == 2 && !strings.EqualFold(name, c.of.Alias) {
		return nil
	}
	name, _ := names[len(names)-1].(string)
	if i := c.schema.Index(name); i >= 0 {
		return &c.schema.Fields[i]
	}
	return nil
}

func (c *condition) compare(left any, op string, right any) syntax.Expr {
	f := c.field(left)
	if f == nil {
		return nil
	}
	if f.Type.Kind == deltalake.KindDouble || f.Type.Kind == deltalake.KindFloat {
		return c.near(f, op, right)
	}
	v, ok := c.value(right, f.Type.Kind)
	if !ok {
		return nil
	}
	return c.side(f, op, v)
}

func (c *condition) side(f *deltalake.Field, op string, v column.Scalar) syntax.Expr {
	name := fmt.Sprintf("v%d", len(c.values))
	c.values[name] = v
	return &syntax.Binary{Op: op, Left: &syntax.Column{Name: syntax.NewName(f.Name)}, Right: &syntax.Param{Name: name}}
}

// near compares a column of floats with a little more than the constant: DuckDB rounds that to the column's
// type, and statistics are rounded by who wrote them.
func (c *condition) near(f *deltalake.Field, op string, right any) syntax.Expr {
	said, as := c.constant(right)
	x, err := strconv.ParseFloat(said, 64)
	if err != nil || as == "" || as == "VARCHAR" || math.IsNaN(x) || math.IsInf(x, 0) {
		return nil
	}
	room := math.Abs(x)*1e-6 + 1e-30
	low, high := column.Scalar{Kind: column.FloatScalar, Real: x - room}, column.Scalar{Kind: column.FloatScalar, Real: x + room}
	switch op {
	case "<", "<=":
		return c.side(f, "<=", high)
	case ">", ">=":
		return c.side(f, ">=", low)
	}
	return allOf(c.side(f, ">=", low), c.side(f, "<=", high))
}

// value returns a constant or parameter where DuckDB and deltalake compare it alike with a column.
func (c *condition) value(x any, with deltalake.Kind) (v column.Scalar, ok bool) {
	said, as := c.constant(x)
	whole := as == "INT" || as == "INTEGER" || as == "BIGINT"
	switch with {
	case deltalake.KindByte, deltalake.KindShort, deltalake.KindInteger, deltalake.KindLong:
		if whole && sqltext.IntegerPattern.MatchString(said) {
			return column.NumberOf(said)
		}
	case deltalake.KindDecimal:
		if whole && sqltext.IntegerPattern.MatchString(said) || as == "DECIMAL" && sqltext.DecimalPattern.MatchString(said) {
			return column.NumberOf(said)
		}
	case deltalake.KindString:
		return column.TextOf(said), as == "VARCHAR"
	case deltalake.KindDate:
		_, err := sqltext.ParseTime(said)
		return column.TextOf(said), (as == "VARCHAR" || as == "DATE") && sqltext.DatePattern.MatchString(said) && err == nil
	case deltalake.KindTimestamp, deltalake.KindTimestampNTZ:
		when, err := sqltext.ParseTime(said)
		layout := "2006-01-02 15:04:05.000000"
		if with == deltalake.KindTimestamp {
			layout += "Z"
		}
		return column.TextOf(when.Format(layout)), (as == "VARCHAR" || as == "DATE" || strings.HasPrefix(as, "TIMESTAMP")) &&
			sqltext.TimePattern.MatchString(said) && err == nil
	}
	return v, false
}

// constant returns a constant, a parameter or a cast of them as text, with the type that it has.
func (c *condition) constant(x any) (said, as string) {
	node, _ := x.(map[string]any)
	switch node["class"] {
	case "CONSTANT":
		literal, _ := node["literal"].(map[string]any)
		said, _ = literal["text"].(string)
		as, _ = literal["kind"].(string)
		return said, map[string]string{"INTEGER": "INTEGER", "NUMERIC": "DECIMAL", "STRING": "VARCHAR"}[as]
	case "PARAMETER":
		name, _ := node["identifier"].(string)
		said, ok := c.args[strings.TrimPrefix(name, "p_")].(string)
		if !ok {
			return "", ""
		}
		return said, "VARCHAR"
	case "CAST":
		to, _ := node["type_expr"].(map[string]any)
		as, _ = to["type_name"].(string)
		if said, was := c.constant(node["child"]); was == "VARCHAR" && len(AnyList(to["children"])) == 0 &&
			keepsValue(said, strings.ToUpper(as)) {
			return said, strings.ToUpper(as)
		}
	}
	return "", ""
}

// keepsValue reports whether casting a text to a type is known not to round or cut it. Only
// then may files be left out by the text.
func keepsValue(text, as string) bool {
	switch as {
	case "VARCHAR", "DOUBLE":
		return true
	case "INT", "INTEGER", "BIGINT":
		return sqltext.IntegerPattern.MatchString(text)
	case "DATE":
		return sqltext.DatePattern.MatchString(text)
	case "TIMESTAMP", "TIMESTAMPTZ", "TIMESTAMP WITH TIME ZONE":
		return sqltext.TimePattern.MatchString(text)
	}
	return false
}

// A Scan says which files of a table a statement reads.
type Scan struct {
	Table        string
	Files, Of    int
	Bytes, Whole int64
	Partitions   bool // files and of count partitions, and whole is not known
}

// Predicate returns what is understood of a table's filter over some columns, or nil if that is nothing.
// args are the values of parameters, and key identifies the predicate with those values.
func (of *Filter) Predicate(schema *deltalake.Schema, args map[string]any) (e *deltalake.Expr, key string, err error) {
	c := &condition{args: args, of: of, schema: schema, values: map[string]column.Scalar{}}
	predicate := c.understood(of.Where)
	if predicate == nil {
		return nil, "", nil
	}
	if e, err = (expr.Functions{}).Bind(predicate); err != nil {
		return nil, "", err
	}
	return e.With(c.values), fmt.Sprintf("%x", sha256.Sum256(fmt.Append(nil, e.Text, c.values))), nil
}
