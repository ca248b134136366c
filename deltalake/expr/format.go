package expr

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// CastTo returns CAST(e AS t).
func CastTo(e *Expr, t *column.Type) *Expr {
	return &Expr{Op: "cast", Args: []*Expr{e}, typ: t, Pos: e.Pos}
}

// CommonType returns the type that holds the values of two types, or nil if there is none.
func CommonType(a, b *column.Type) *column.Type {
	if a.Equal(b) {
		return a
	}
	return commonType(a, b)
}

// Volatile reports whether the expression may give another result when it is computed again for the same row.
func (e *Expr) Volatile() bool {
	return e.fn != nil && e.fn.Volatile || slices.ContainsFunc(e.Args, (*Expr).Volatile)
}

// Format returns the canonical text of the tree, whatever its Text is. Expressions that differ in meaning have
// different results.
//
// The text is a stored format (docs/internals/format/sql-job.md): the names and guards of state depend on it. To show an
// expression differently, change String.
func (e *Expr) Format() string {
	var b strings.Builder
	e.format(&b)
	return b.String()
}

// infix has the precedence of the binary operators.
var infix = map[string]int{
	"or": 1, "and": 2, "=": 4, "!=": 4, "<": 4, "<=": 4, ">": 4, ">=": 4, "<=>": 4, "like": 4,
	"||": 5, "+": 5, "-": 5, "*": 6, "/": 6, "%": 6,
}

func (e *Expr) precedence() int {
	switch level := infix[e.Op]; {
	case level > 0:
		return level
	case e.Op == "not", e.Op == "isnull":
		return 3
	}
	return 7
}

// operand writes e, in parentheses if it binds less tightly than level.
func (e *Expr) operand(b *strings.Builder, before string, level int, after string) {
	b.WriteString(before)
	if e.precedence() < level {
		b.WriteByte('(')
		after = ")" + after
	}
	e.format(b)
	b.WriteString(after)
}

func (e *Expr) format(b *strings.Builder) {
	switch level := infix[e.Op]; {
	case level > 0:
		e.Args[0].operand(b, "", level, " "+strings.ToUpper(e.Op)+" ")
		e.Args[1].operand(b, "", level+1, "")
	case e.Op == "lit":
		b.WriteString(formatLiteral(e.Val))
	case e.Op == "col":
		for i, name := range e.Name {
			if i > 0 {
				b.WriteByte('.')
			}
			b.WriteString(formatName(name))
		}
	case e.Op == "lambda":
		e.Args[0].operand(b, "($"+strings.Join(e.Name, ", $")+") -> ", 0, "")
	case e.Op == "var":
		b.WriteString("$" + e.Name[0])
	case e.Op == "param":
		b.WriteString(":" + e.Name[0])
	case e.Op == "not":
		e.Args[0].operand(b, "NOT ", 7, "")
	case e.Op == "isnull":
		e.Args[0].operand(b, "", 7, " IS NULL")
	case e.Op == "cast":
		e.Args[0].operand(b, "CAST(", 0, " AS "+e.typ.String()+")")
	case e.Op == "case":
		b.WriteString("CASE")
		last := len(e.Args) - 1
		for i, a := range e.Args[:last] {
			a.operand(b, [...]string{" WHEN ", " THEN "}[i%2], 0, "")
		}
		e.Args[last].operand(b, " ELSE ", 0, " END")
	default:
		b.WriteString(strings.TrimPrefix(e.Op, "fn:") + "(")
		separator := ""
		for _, a := range e.Args {
			a.operand(b, separator, 0, "")
			separator = ", "
		}
		if e.typ != nil && (strings.Contains(e.Op, "cast") || e.Op == "fn:truncate_decimal") { // other types follow from the arguments
			b.WriteString(" AS " + e.typ.String())
		}
		b.WriteByte(')')
	}
}

// formatName quotes a name unless it is a word that begins with a letter and is no literal.
func formatName(name string) string {
	const letters = "abcdefghijklmnopqrstuvwxyz_"
	lower := strings.ToLower(name)
	if lower != "" && strings.Trim(lower, letters+"0123456789#") == "" && strings.Contains(letters, lower[:1]) && !slices.Contains([]string{"null", "true", "false"}, lower) {
		return name
	}
	return "`" + strings.ReplaceAll(name, "`", "``") + "`"
}

func formatLiteral(x column.Scalar) string {
	quoted := syntax.QuoteString(x.Text(), syntax.Spark)
	switch x.Kind {
	case column.NullScalar:
		return "NULL"
	case column.BoolScalar, column.IntScalar:
		return strings.ToUpper(x.Text())
	case column.DecimalScalar:
		if x.Scale == 0 {
			return x.Text() + "BD"
		}
		return x.Text()
	case column.FloatScalar:
		return x.Text() + "D"
	case column.DateScalar:
		return "DATE " + quoted
	case column.TimeScalar:
		return "TIMESTAMP " + quoted
	case column.IntervalScalar:
		return x.Text()
	default:
		return quoted
	}
}
