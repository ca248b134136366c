package lookup

import (
	"slices"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/weirstream/weir/internal/syntax"
)

// A Query is a SELECT of plain columns from one table, whose WHERE compares columns with constants for equality.
type Query struct {
	Table      syntax.Name
	KeyColumns []string // those of the conditions, in order
	Dialect    syntax.Dialect

	text       string
	qualifier  []string // of the table's columns
	items      []item
	conditions []condition
	order      []sortColumn
	limit      *operand
}

// An item of the select list has no column if it is *.
type item struct{ column, alias string }

type sortColumn struct {
	name       string
	descending bool
}

// A condition says that some columns equal one of some tuples.
type condition struct {
	width    int
	operands []operand // tuple by tuple
	array    bool      // the only operand is a parameter with a list
}

// An operand is a literal or a parameter.
type operand struct {
	literal Arg
	param   int    // from 1; 0: it is a literal
	cast    string // the type that it, or each of its elements, is cast to; "": none
}

// Parse returns nil unless a statement is a lookup.
func Parse(text string, d syntax.Dialect) *Query {
	// Spark's dialect refuses a substitution, also within a string.
	if d == syntax.Flink || d == syntax.Spark && strings.Contains(text, "${") || !utf8.ValidString(text) {
		return nil
	}
	statement, err := syntax.Parse(text, d)
	n, ok := statement.(*syntax.Query)
	if err != nil || !ok || n.With != nil || n.DistributeBy != nil || n.Offset != nil {
		return nil
	}
	s, ok := n.Body.(*syntax.Select)
	if !ok || s.Hints != nil || s.Distinct || s.DistinctOn != nil || len(s.From) != 1 ||
		s.GroupBy != nil || s.Having != nil || s.Windows != nil || s.Qualify != nil {
		return nil
	}
	q := &Query{Dialect: d, text: text}
	if !q.setTable(s.From[0]) || !q.addConditions(s.Where) || !all(s.Items, q.addItem) || !all(n.OrderBy, q.addOrder) {
		return nil
	}
	if n.Limit != nil {
		limit, ok := q.operand(n.Limit, "VARCHAR")
		if !ok {
			return nil
		}
		q.limit = &limit
	}
	return q
}

func all[T any](list []T, holds func(T) bool) bool {
	return !slices.ContainsFunc(list, func(x T) bool { return !holds(x) })
}

func (q *Query) setTable(from syntax.Table) bool {
	t, ok := from.(*syntax.TableName)
	if !ok || t.Stream || t.Hints != nil || t.AsOf != nil || t.Alias.Columns != nil || len(t.Name) > 2 {
		return false
	}
	q.Table, q.qualifier = t.Name, t.Name.Parts()
	if alias := t.Alias.Name.Name; alias != "" {
		q.qualifier = []string{alias}
	}
	return true
}

func (q *Query) qualifies(prefix syntax.Name) bool {
	skipped := len(q.qualifier) - len(prefix)
	return skipped >= 0 && slices.EqualFunc(q.qualifier[skipped:], prefix.Parts(), strings.EqualFold)
}

// keywords parse as columns, and may mean something else even if the table has such a column.
var keywords = []string{
	"all", "user", "current_user", "session_user", "current_role", "current_schema", "current_catalog", "current_date",
	"current_time", "current_timestamp", "localtime", "localtimestamp",
}

// column returns the name of the table's column that an expression is, or "".
func (q *Query) column(x syntax.Expr) string {
	c, ok := x.(*syntax.Column)
	if !ok || q.position(x) > 0 {
		return ""
	}
	last := len(c.Name) - 1
	name := c.Name[last]
	if !q.qualifies(c.Name[:last]) || last == 0 && !name.Quoted && slices.Contains(keywords, strings.ToLower(name.Name)) {
		return ""
	}
	return name.Name
}

// position returns the number of a parameter such as $1, which in Spark's dialect parses as a column, or 0.
func (q *Query) position(x syntax.Expr) int {
	digits, ok := strings.CutPrefix(x.Pos().Of(q.text), "$")
	if !ok {
		return 0
	}
	n, _ := strconv.ParseUint(digits, 10, 31)
	return int(n)
}

func (q *Query) addItem(n *syntax.SelectItem) bool {
	name := q.column(n.X)
	q.items = append(q.items, item{name, n.Alias.Name})
	if star, ok := n.X.(*syntax.Star); ok {
		return star.Exclude == nil && star.Replace == nil && n.Alias.Name == "" && q.qualifies(star.Table)
	}
	return name != ""
}

func (q *Query) addOrder(n *syntax.Order) bool {
	if k, err := strconv.ParseUint(n.X.Pos().Of(q.text), 10, 16); err == nil && q.Dialect == syntax.DuckDB {
		if k < 1 || int(k) > len(q.items) || slices.Contains(q.items[:k], item{}) {
			return false
		}
		q.order = append(q.order, sortColumn{q.items[k-1].column, n.Direction == "DESC"})
		return true
	}
	name := q.column(n.X)
	q.order = append(q.order, sortColumn{name, n.Direction == "DESC"})
	hides := func(i item) bool { return strings.EqualFold(i.alias, name) && !strings.EqualFold(i.column, name) }
	return name != "" && !slices.ContainsFunc(q.items, hides)
}

func (q *Query) addConditions(where syntax.Expr) bool {
	switch x := where.(type) {
	case *syntax.In:
		if x.Not {
			return false
		}
		if columns, ok := x.X.(*syntax.Row); ok {
			return q.addTuples(columns.Items, x.List)
		}
		return q.addCondition([]syntax.Expr{x.X}, x.List, untyped)
	case *syntax.Binary:
		list, quantified := x.Right.(*syntax.Quantified)
		switch {
		case x.Op == "AND":
			return q.addConditions(x.Left) && q.addConditions(x.Right)
		case x.Op != "=":
			return false
		case quantified:
			return list.Quantifier == "ANY" && q.Dialect == syntax.DuckDB && q.addAny(x.Left, list.X)
		case q.column(x.Left) == "":
			return q.addCondition([]syntax.Expr{x.Right}, []syntax.Expr{x.Left}, untyped)
		}
		return q.addCondition([]syntax.Expr{x.Left}, []syntax.Expr{x.Right}, untyped)
	}
	return false
}

// addTuples is for (a, b) IN ((1, 2), (3, 4)). Spark would also compare the names and types of the fields.
func (q *Query) addTuples(columns, tuples []syntax.Expr) bool {
	var values []syntax.Expr
	for _, x := range tuples {
		tuple, ok := x.(*syntax.Row)
		if !ok || len(tuple.Items) != len(columns) {
			return false
		}
		values = append(values, tuple.Items...)
	}
	return q.Dialect == syntax.DuckDB && len(columns) > 1 && q.addCondition(columns, values, "VARCHAR")
}

// addAny is for ANY (ARRAY[1, 2]), ANY ($1) and ANY ($1::int[]).
func (q *Query) addAny(column, list syntax.Expr) bool {
	var o operand
	switch x := list.(type) {
	case *syntax.List:
		return q.addCondition([]syntax.Expr{column}, x.Items, "VARCHAR")
	case *syntax.Cast:
		if x.Type.Name == "array" && x.Type.Args == nil && q.castType(x.Type.Elem) != "" {
			o = operand{param: q.position(x.X), cast: q.castType(x.Type.Elem)}
		} else if strings.HasSuffix(strings.ToLower(x.Of(q.text)), "::numeric[]") {
			o = operand{param: q.position(x.X), cast: "DECIMAL"}
		}
	default:
		o.param = q.position(x)
	}
	q.conditions = append(q.conditions, condition{width: 1, operands: []operand{o}, array: true})
	return o.param > 0 && q.addKeyColumn(column)
}

func (q *Query) addCondition(columns, values []syntax.Expr, stringType string) bool {
	c := condition{width: len(columns)}
	for _, x := range values {
		o, ok := q.operand(x, stringType)
		if !ok {
			return false
		}
		c.operands = append(c.operands, o)
	}
	q.conditions = append(q.conditions, c)
	return len(values) > 0 && all(columns, q.addKeyColumn)
}

func (q *Query) addKeyColumn(x syntax.Expr) bool {
	name := q.column(x)
	repeated := slices.ContainsFunc(q.KeyColumns, func(other string) bool { return strings.EqualFold(other, name) })
	q.KeyColumns = append(q.KeyColumns, name)
	return name != "" && !repeated
}

// operand reads a constant. stringType is what a string literal has in its place.
func (q *Query) operand(x syntax.Expr, stringType string) (operand, bool) {
	switch x := x.(type) {
	case *syntax.Literal:
		switch x.Kind {
		case syntax.Number:
			return number(x.Value), true
		case syntax.Bool:
			return operand{literal: Arg{"BOOLEAN", x.Value}}, true
		case syntax.String: // without escapes, prefixes and continuations
			written := "'" + strings.ReplaceAll(x.Value, "'", "''") + "'"
			return operand{literal: Arg{stringType, x.Value}}, x.Of(q.text) == written
		}
	case *syntax.Unary:
		if n, ok := x.X.(*syntax.Literal); ok && x.Op == "-" && n.Kind == syntax.Number {
			return number("-" + n.Value), true
		}
	case *syntax.TypedLiteral:
		of := q.castType(x.Type)
		return operand{literal: Arg{of, x.Value}}, of == "DATE" || of == "TIMESTAMPTZ"
	case *syntax.Cast:
		o, ok := q.operand(x.X, untyped)
		ok = ok && o.cast == ""
		o.cast = q.castType(x.Type)
		written := strings.ToLower(x.Of(q.text))
		if o.cast == "" && q.Dialect == syntax.DuckDB && strings.HasSuffix(written, "'::"+x.Type.Name) {
			o.cast = literalTypes[x.Type.Name]
		}
		return o, ok && o.cast != ""
	}
	n := q.position(x)
	return operand{param: n}, n > 0
}

func number(text string) operand {
	if strings.Contains(text, ".") {
		return operand{literal: Arg{"DECIMAL", text}}
	}
	return operand{literal: Arg{"BIGINT", text}}
}

// castTypes are those that drivers write after a constant.
var castTypes = map[string]string{
	"smallint": "SMALLINT", "int2": "SMALLINT", "int": "INTEGER", "integer": "INTEGER", "int4": "INTEGER",
	"bigint": "BIGINT", "int8": "BIGINT", "text": "VARCHAR", "varchar": "VARCHAR", "date": "DATE",
	"timestamptz": "TIMESTAMPTZ",
}

// literalTypes are exact only in the form '…'::type. Other casts read bytes differently, or apply the time zone.
var literalTypes = map[string]string{"bytea": "BLOB", "timestamp": "TIMESTAMP"}

func (q *Query) castType(t *syntax.Type) string {
	if t == nil || t.Args != nil || q.Dialect != syntax.DuckDB && t.Name != "date" {
		return ""
	}
	return castTypes[t.Name]
}
