package syntax

import (
	"fmt"
	"strconv"
	"strings"
)

// Print writes a tree as SQL on one line, with the quotes and parentheses that the dialect needs. Parsing the result
// gives the same tree. Functions, types and operators keep their names: to change those, Rewrite the tree first.
// Parameters are written :name for Spark and Flink, and $name for DuckDB.
func Print(n Node, d Dialect) string {
	p := printer{dialect: d}
	p.node(n)
	return p.out.String()
}

// QuoteName writes a name so that the dialect reads it as that name, whatever it holds.
func QuoteName(name string, d Dialect) string {
	quote := `"`
	if d != DuckDB {
		quote = "`"
	}
	return quote + strings.ReplaceAll(name, quote, quote+quote) + quote
}

var sparkEscaper = strings.NewReplacer(`\`, `\\`, `'`, `\'`)

// QuoteString writes a string literal that the dialect reads as exactly s.
func QuoteString(s string, d Dialect) string {
	if d == Spark {
		return "'" + sparkEscaper.Replace(s) + "'"
	}
	return "'" + strings.ReplaceAll(s, "'", "''") + "'"
}

type printer struct {
	out     strings.Builder
	dialect Dialect
}

// operand is an expression that needs parentheses if it binds less tightly than least.
type operand struct {
	x     Expr
	least int
}

// primary is an expression that needs parentheses unless it is a literal, a name or a parameter.
type primary struct{ x Expr }

// write writes strings as they are, and names, operands and nodes as SQL.
func (p *printer) write(parts ...any) {
	for _, part := range parts {
		switch v := part.(type) {
		case string:
			p.out.WriteString(v)
		case Ident:
			p.ident(v, false)
		case Name:
			join(p, ".", v)
		case operand:
			p.operand(v)
		case primary:
			p.primary(v.x)
		case Property:
			p.write(p.quoted(v.Key), " = ", p.quoted(v.Value))
		case Expr:
			p.operand(operand{v, 0})
		case Node:
			p.node(v)
		default:
			panic(fmt.Sprintf("syntax: cannot print a %T", part))
		}
	}
}

// when writes the parts if the condition holds.
func (p *printer) when(condition bool, parts ...any) {
	if condition {
		p.write(parts...)
	}
}

// clause writes a prefix and a node, unless the node is absent.
func (p *printer) clause(prefix string, n Node) { p.when(!absent(n), prefix, n) }

func join[T any](p *printer, separator string, items []T) {
	for i, item := range items {
		p.when(i > 0, separator)
		p.write(item)
	}
}

// list writes items with commas between a prefix and a suffix, unless there are none.
func list[T any](p *printer, prefix string, items []T, suffix string) {
	if len(items) > 0 {
		p.write(prefix)
		join(p, ", ", items)
		p.write(suffix)
	}
}

// ident writes an identifier. Functions such as left are named like keywords, and are written without quotes.
func (p *printer) ident(id Ident, function bool) {
	lower := strings.ToLower(id.Name)
	keyword := !function && (reserved[lower] || semiReserved[lower])
	if id.Quoted || keyword || id.Name == "" || p.dialect.wordLength(id.Name) < len(id.Name) {
		p.write(QuoteName(id.Name, p.dialect))
	} else {
		p.write(id.Name)
	}
}

func (p *printer) quoted(s string) string { return QuoteString(s, p.dialect) }

func (p *printer) node(n Node) {
	switch n := n.(type) {
	case *Raw:
		p.write(n.Text)
	case Expr:
		p.expr(n)
	case QueryBody:
		p.queryBody(n)
	case Table:
		p.table(n)
	case Statement:
		p.statement(n)
	case Alteration:
		p.alteration(n)
	case *Type:
		p.dataType(n)
	case *NewColumn:
		p.when(n.Parent != nil, n.Parent, ".")
		p.write(n.Def)
		p.when(n.First, " FIRST")
		p.when(n.After.Name != "", " AFTER ", n.After)
	case *ColumnDef:
		p.columnDef(n)
	default:
		p.part(n)
	}
}

// binding returns how tightly an expression holds together.
func (p *printer) binding(x Expr) int {
	switch x := x.(type) {
	case *Raw:
		return -1
	case *Lambda:
		return 0
	case *Binary:
		return p.dialect.precedence(x.Op)
	case *Unary:
		return p.dialect.prefixPrecedence(x.Op)
	case *Is:
		return p.dialect.precedence("IS")
	case *In, *Between, *Like:
		return p.dialect.precedence("IN")
	case *Collate:
		return precCollate
	case *Literal:
		if x.Kind == Number && strings.HasPrefix(x.Value, "-") {
			return precUnary
		}
	}
	return precPostfix
}

func (p *printer) operand(o operand) {
	parens := p.binding(o.x) < o.least
	p.when(parens, "(")
	p.node(o.x)
	p.when(parens, ")")
}

func (p *printer) primary(x Expr) {
	switch x.(type) {
	case *Literal, *TypedLiteral, *Column, *Param:
		p.operand(operand{x, precPostfix})
	default:
		p.write("(", x, ")")
	}
}

// base writes the expression before a subscript or a field.
func (p *printer) base(x Expr) {
	switch x.(type) {
	case *Column, *Variable, *Param, *Call, *Index, *Slice, *Field, *List, *Subquery:
		p.write(x)
	default:
		p.operand(operand{x, precPostfix + 1})
	}
}

// operation writes an expression with an operator, and reports whether x is one.
func (p *printer) operation(x Expr) bool {
	prec := p.binding(x)
	not := func(not bool) { p.when(not, " NOT") }
	tight := func(x Expr) operand { // comparisons and predicates do not chain in every dialect
		if prec >= precIs && prec <= precIn {
			return operand{x, precIn + 1}
		}
		return operand{x, prec + 1}
	}
	switch x := x.(type) {
	case *Unary:
		p.write(x.Op)
		p.when(len(x.Op) > 1, " ")
		p.write(tight(x.X))
	case *Binary:
		left := tight(x.Left)
		if prec < precIs || prec > precIn {
			left.least = prec
		}
		right := tight(x.Right)
		if x.Op == "->" && p.dialect == DuckDB {
			left.least, right.least = p.besideArrow(x)
		}
		p.write(left, " ", x.Op, " ", right)
	case *Is:
		p.write(tight(x.X), " IS")
		not(x.Not)
		p.write(" ", x.What)
	case *Like:
		p.write(tight(x.X))
		not(x.Not)
		p.write(" ", x.Op, " ", tight(x.Pattern))
		p.when(x.Escape != nil, " ESCAPE ", tight(x.Escape))
	case *Between:
		p.write(tight(x.X))
		not(x.Not)
		p.write(" BETWEEN ", tight(x.Low), " AND ", tight(x.High))
	case *In:
		p.write(tight(x.X))
		not(x.Not)
		list(p, " IN (", x.List, ")")
		p.when(x.Query != nil, " IN (", x.Query, ")")
		p.clause(" IN ", x.Value)
	case *Collate:
		p.write(operand{x.X, prec}, " COLLATE ", x.Name)
	default:
		return false
	}
	return true
}

// besideArrow returns how tightly the operands of DuckDB's -> must bind to need no parentheses. See parser.afterArrow.
func (p *printer) besideArrow(x *Binary) (left, right int) {
	left, right = precOther, precArrow+1
	step, isPath := x.Left.(*Binary)
	if isPath && step.Op == "->" && p.binding(step.Right) > precOther {
		left = precArrow
	}
	Walk(x.Right, func(n Node) bool {
		b, ok := n.(*Binary)
		if ok && b.Op == "->>" { // it might be read as the next step of a path
			right = precOther + 1
		}
		return true
	})
	return left, right
}

func (p *printer) expr(x Expr) {
	if p.operation(x) || p.value(x) {
		return
	}
	switch x := x.(type) {
	case *Star:
		p.when(x.Table != nil, x.Table, ".")
		p.write("*")
		list(p, [...]string{Spark: " EXCEPT (", Flink: " EXCEPT (", DuckDB: " EXCLUDE ("}[p.dialect], x.Exclude, ")")
		list(p, " REPLACE (", x.Replace, ")")
	case *Quantified:
		p.write(x.Quantifier, " ")
		switch x.X.(type) {
		case *Subquery, *Row:
			p.write(x.X)
		default:
			p.write(operand{x.X, precPostfix + 1})
		}
	case *Exists:
		p.write("EXISTS (", x.Query, ")")
	case *Subquery:
		p.when(x.Array, "ARRAY")
		p.write("(", x.Query, ")")
	case *Call:
		p.call(x)
	case *NamedArg:
		p.write(x.Name, " => ", x.Value)
	case *KeywordArg:
		p.keywordArg(x)
	case *TableArg:
		p.tableArg(x)
	case *Extract:
		p.write("EXTRACT(", x.Part, " FROM ", x.X, ")")
	case *Cast:
		if x.Shorthand && !x.Try {
			p.write(operand{x.X, precPostfix}, "::", x.Type)
			return
		}
		p.when(x.Try, "TRY_")
		p.write("CAST(", x.X, " AS ", x.Type, ")")
	case *Case:
		p.write("CASE")
		p.clause(" ", x.Operand)
		p.write(" ")
		join(p, " ", x.Whens)
		p.clause(" ELSE ", x.Else)
		p.write(" END")
	case *Field:
		if _, ok := x.X.(*Column); ok { // without parentheses it would be a longer name
			p.write("(", x.X, ")")
		} else {
			p.base(x.X)
		}
		p.write(".", x.Name)
	case *Index:
		p.base(x.X)
		p.write("[", x.Index, "]")
	case *Slice:
		p.base(x.X)
		p.write("[")
		p.clause("", x.Low)
		p.write(":")
		p.clause(" ", x.High)
		p.write("]")
	case *Lambda:
		if p.dialect == DuckDB {
			list(p, "LAMBDA ", x.Params, ": ")
		} else {
			list(p, "(", x.Params, ") -> ")
		}
		p.write(x.Body)
	case *Variable:
		p.write(x.Name)
	case *VariantPath:
		p.base(x.X)
		p.write(":", x.Steps)
	case *Aliased:
		p.write(x.X)
		list(p, " AS (", x.Names, ")")
	case *GroupingSets:
		list(p, "", x.Keys, " ")
		list(p, "GROUPING SETS (", x.Sets, ")")
	default:
		panic(fmt.Sprintf("syntax: cannot print a %T", x))
	}
}

// value writes a literal, a name or a constructor, and reports whether x is one.
func (p *printer) value(x Expr) bool {
	switch x := x.(type) {
	case *Literal:
		p.when(x.Kind == Null, "NULL")
		p.when(x.Kind == Bool || x.Kind == Number, x.Value)
		if x.Kind == String {
			p.write(p.quoted(x.Value))
		}
	case *TypedLiteral:
		p.write(x.Type)
		p.when(x.Type.Name != "x" && x.Type.Name != "b", " ")
		p.write(p.quoted(x.Value))
	case *Interval:
		p.interval(x)
	case *Column:
		p.write(x.Name)
	case *Param:
		p.when(x.Name == "", "?")
		p.when(x.Name != "", [...]string{Spark: ":", Flink: ":", DuckDB: "$"}[p.dialect], x.Name)
	case *Keyword:
		p.write(x.Word)
	case *Row:
		p.write("(")
		join(p, ", ", x.Items)
		p.write(")")
	case *List:
		p.when(x.Array, "ARRAY")
		p.write("[")
		join(p, ", ", x.Items)
		p.write("]")
	case *Struct:
		p.when(x.Map, "MAP ")
		p.write("{")
		join(p, ", ", x.Entries)
		p.write("}")
	default:
		return false
	}
	return true
}

func (p *printer) interval(x *Interval) {
	least := precPostfix + 1
	if l, ok := x.Value.(*Literal); p.dialect != DuckDB || ok && (l.Kind == String || l.Kind == Number && x.Unit != "" && strings.Trim(l.Value, "0123456789") == "") {
		least = precUnary
	}
	p.write("INTERVAL ", operand{x.Value, least})
	p.when(x.Unit != "", " ", x.Unit)
	p.when(x.ToUnit != "", " TO ", x.ToUnit)
}

func (p *printer) call(c *Call) {
	last := len(c.Name) - 1
	p.when(last > 0, c.Name[:last], ".")
	p.ident(c.Name[last], true)
	p.write("(")
	p.when(c.Distinct, "DISTINCT ")
	least := 0
	if strings.EqualFold(c.Name.String(), "position") {
		least = precIn + 1
	}
	for i, arg := range c.Args {
		_, keyword := arg.(*KeywordArg)
		p.when(i > 0 && !keyword, ",")
		p.when(i > 0, " ")
		if field, ok := arg.(*Aliased); ok && len(field.Names) == 1 {
			p.write(field.X, " AS ", field.Names[0])
			continue
		}
		p.write(operand{arg, least})
	}
	list(p, " ORDER BY ", c.OrderBy, "")
	p.when(c.IgnoreNulls && p.dialect == DuckDB, " IGNORE NULLS")
	p.write(")")
	list(p, " WITHIN GROUP (ORDER BY ", c.WithinGroup, ")")
	p.when(c.Filter != nil, " FILTER (WHERE ", c.Filter, ")")
	p.when(c.IgnoreNulls && p.dialect != DuckDB, " IGNORE NULLS")
	if w := c.Over; w != nil && w.Base.Name != "" && w.PartitionBy == nil && w.OrderBy == nil && w.Unit == "" {
		p.write(" OVER ", w.Base)
	} else {
		p.clause(" OVER ", w)
	}
}

func (p *printer) dataType(t *Type) {
	open, end := "<", ">"
	if p.dialect == DuckDB {
		open, end = "(", ")"
	}
	switch {
	case t.Key != nil:
		p.write("map", open, t.Key, ", ", t.Elem, end)
	case t.Elem != nil && p.dialect == DuckDB:
		p.write(t.Elem, "[", strings.Join(t.Args, ""), "]")
	case t.Name == "multiset" && t.Elem != nil:
		p.write("multiset<", t.Elem, ">")
	case t.Elem != nil:
		p.write("array<", t.Elem, ">")
	case t.Fields != nil:
		list(p, "struct"+open, t.Fields, end)
	default:
		p.write(t.Name)
		p.when(t.Args != nil, "(", strings.Join(t.Args, ","), ")")
	}
	p.when(t.NotNull && p.dialect != DuckDB, " NOT NULL")
}

func (p *printer) columnDef(c *ColumnDef) {
	p.write(c.Name)
	p.clause(" ", c.Type)
	p.clause(" AS ", c.Computed)
	p.clause(" ", c.Metadata)
	p.when(c.NotNull, " NOT NULL")
	p.when(c.Default != nil, " DEFAULT ", operand{c.Default, precAdd})
	p.when(c.Generated != nil, " GENERATED ALWAYS AS (", c.Generated, ")")
	p.clause(" ", c.Identity)
	p.clause(" COMMENT ", c.Comment)
}

func (p *printer) identity(id *Identity) {
	p.when(id.Always, "GENERATED ALWAYS")
	p.when(!id.Always, "GENERATED BY DEFAULT")
	p.write(" AS IDENTITY (START WITH ", strconv.FormatInt(id.Start, 10), " INCREMENT BY ", strconv.FormatInt(id.Step, 10), ")")
}
