package dialect

import (
	"cmp"
	"fmt"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

// FieldName returns the name that an argument of struct or arrays_zip gives its field, or nothing.
func FieldName(x syntax.Node) string {
	switch x := x.(type) {
	case *syntax.Column:
		name, _, _ := strings.Cut(x.Name[len(x.Name)-1].Name, "#") // without what tells equal names of a plan apart
		return name
	case *syntax.Variable:
		return x.Name[len(x.Name)-1].Name
	case *syntax.Field:
		return x.Name.Name
	case *syntax.VariantPath:
		return x.Last
	case *syntax.Aliased:
		return x.Names[0].Name
	}
	return ""
}

// ColumnName returns Spark's name for a column that has no alias, such as (a + 1) or count(1). It takes the expression
// as it was written, with its aggregates and windows. resolve returns a column's name without its table, and its type.
// It may be nil, and may return nil for a name that it does not know.
func (s Scope) ColumnName(x syntax.Expr, resolve func(*syntax.Column) (syntax.Name, *column.Type)) string {
	n := namer{s, resolve}
	switch x := x.(type) {
	case *syntax.Column, *syntax.VariantPath:
		if text := n.text(x); !strings.HasSuffix(text, "()") {
			return FieldName(x)
		}
	case *syntax.Cast:
		switch inner := x.X.(type) {
		case *syntax.Column, *syntax.VariantPath:
			return s.ColumnName(inner, resolve)
		}
	case *syntax.Call:
		if functionName(x) == "FROM_JSON" && n.typeOf(x).Kind == column.KindMap {
			return "entries"
		}
	}
	return n.text(x)
}

// A namer writes expressions as Spark does in names: without quotes, tables and implicit casts.
type namer struct {
	Scope
	resolve func(*syntax.Column) (syntax.Name, *column.Type)
}

// typeOf returns the type of an expression, or void if that takes more than the types of its columns.
func (n namer) typeOf(x syntax.Expr) *column.Type {
	in := new(column.Schema)
	x = syntax.Rewrite(x, func(node syntax.Node) syntax.Node {
		if c, ok := node.(*syntax.Column); ok && n.resolve != nil {
			if name, t := n.resolve(c); t != nil {
				c.Name = append(syntax.NewName(strconv.Itoa(len(in.Fields))), name[1:]...)
				in.Fields = append(in.Fields, column.Col(c.Name[0].Name, t))
			}
		}
		return node
	})
	_, result, _ := n.Bind(x, in) //nolint:errcheck // it has no type then
	return cmp.Or(result.Type, column.VoidType())
}

func (n namer) texts(xs []syntax.Expr) (texts []string) {
	for _, x := range xs {
		if text := n.text(x); text != "" || !isKeyword(x) {
			texts = append(texts, text)
		}
	}
	return texts
}

func isKeyword(x syntax.Expr) bool {
	k, ok := x.(*syntax.KeywordArg)
	return ok && k.Value == nil
}

func called(name string, args ...string) string { return name + "(" + strings.Join(args, ", ") + ")" }

func infix(parts ...string) string { return "(" + strings.Join(parts, " ") + ")" }

func notIf(not bool, text string) string {
	if not {
		return infix("NOT", text)
	}
	return text
}

const lambdaVariable = "namedlambdavariable()"

func (n namer) text(x syntax.Expr) string {
	switch x := x.(type) {
	case nil:
		return ""
	case *syntax.Literal, *syntax.TypedLiteral, *syntax.Interval:
		return n.literal(x)
	case *syntax.Column:
		return n.column(x)
	case *syntax.Variable:
		return strings.Join(append([]string{lambdaVariable}, x.Name[1:].Parts()...), ".")
	case *syntax.Lambda:
		return called("lambdafunction", n.text(x.Body)+strings.Repeat(", "+lambdaVariable, len(x.Params)))
	case *syntax.Star:
		return "1"
	case *syntax.KeywordArg:
		return n.text(x.Value)
	case *syntax.NamedArg:
		return x.Name.Name + " => " + n.text(x.Value)
	case *syntax.Aliased:
		return n.text(x.X) + " AS " + x.Names[0].Name
	case *syntax.Field:
		return n.text(x.X) + "." + x.Name.Name
	case *syntax.Index:
		if n.typeOf(x.X).Kind == column.KindStruct {
			return n.text(x.X) + "." + n.text(x.Index)
		}
		return n.text(x.X) + "[" + n.text(x.Index) + "]"
	case *syntax.VariantPath:
		steps := strings.NewReplacer("['", ".", "']", "").Replace(x.Steps)
		return called("variant_get", n.text(x.X), "$"+steps) + " AS " + x.Last
	case *syntax.Extract:
		return called("extract", x.Part+" FROM "+n.text(x.X))
	case *syntax.Row:
		var args []string
		for i, item := range x.Items {
			args = append(args, cmp.Or(FieldName(item), fmt.Sprint("col", i+1)), n.text(item))
		}
		return called("named_struct", args...)
	case *syntax.Cast:
		return n.cast(x)
	case *syntax.Case:
		return n.caseWhen(x)
	case *syntax.Unary:
		number, ok := x.X.(*syntax.Literal)
		switch {
		case x.Op == "~":
			return x.Op + n.text(x.X)
		case x.Op == "-" && ok && number.Kind == syntax.Number && number.To-number.From < len(number.Value)+2:
			return n.literal(x)
		}
		return infix(x.Op, n.text(x.X))
	case *syntax.Binary:
		return n.binary(x)
	case *syntax.Call:
		return n.call(x)
	case *syntax.Subquery:
		return "scalarsubquery()"
	}
	return n.predicate(x)
}

func (n namer) column(x *syntax.Column) string {
	if n.resolve != nil {
		if name, _ := n.resolve(x); name != nil {
			return name.String()
		}
	}
	if name := strings.ToLower(x.Name.String()); strings.HasPrefix(name, "current_") && catalog().functions[name] != nil {
		return called(name)
	}
	return x.Name.String()
}

func (n namer) literal(x syntax.Expr) string {
	var err error
	defer catch(&err) // The binder reports it.
	b := n.binder(new(column.Schema)).using(Spark)
	v := b.bind(x)
	shown, ok := b.to(v, text).constant()
	switch {
	case !ok:
		return "NULL"
	case isMoment(v.t):
		return typeName(v.t) + " '" + shown.Str + "'"
	case isDecimal(v.t):
		return string(appendBigDecimal(nil, shown.Str))
	case v.t.Kind == column.KindBinary:
		return fmt.Sprintf("X'%X'", shown.Str)
	}
	return shown.Str
}

func (n namer) cast(x *syntax.Cast) string {
	to := strings.ToUpper(x.Type.Name)
	if t, err := n.Type(x.Type); err == nil {
		to = typeName(t)
	}
	switch {
	case x.Type.Elem != nil || x.Type.Fields != nil:
		return n.text(x.X)
	case x.Try:
		return called("TRY_CAST", n.text(x.X)+" AS "+to)
	}
	return called("CAST", n.text(x.X)+" AS "+to)
}

func (n namer) caseWhen(x *syntax.Case) string {
	text, operand := "CASE", n.text(x.Operand)
	for _, w := range x.Whens {
		test := n.text(w.If)
		if x.Operand != nil {
			test = infix(operand, "=", test)
		}
		text += " WHEN " + test + " THEN " + n.text(w.Then)
	}
	if x.Else != nil {
		text += " ELSE " + n.text(x.Else)
	}
	return text + " END"
}

func (n namer) binary(x *syntax.Binary) string {
	left, right := n.text(x.Left), n.text(x.Right)
	switch x.Op {
	case "||":
		return called("concat", left, right)
	case "DIV":
		return infix(left, "div", right)
	case "<>":
		return notIf(true, infix(left, "=", right))
	case "IS DISTINCT FROM", "IS NOT DISTINCT FROM":
		return notIf(x.Op == "IS DISTINCT FROM", infix(left, "<=>", right))
	case "+", "-":
		return n.sum(x, left, right)
	}
	return infix(left, x.Op, right)
}

// sum names an addition or a subtraction, which Spark replaces by other operations for dates and timestamps.
func (n namer) sum(x *syntax.Binary, left, right string) string {
	if _, ok := x.Right.(*syntax.Interval); ok && x.Right.Pos().From <= x.Left.Pos().To+1 && x.To > 0 {
		if t := n.typeOf(x.Left); t.IsInterval() { // INTERVAL 1 DAY 2 HOURS is one literal.
			return n.literal(x)
		}
	}
	const longSum = 1000 // bounds the time for the types of all its parts
	if len(left) > longSum {
		return infix(left, x.Op, right)
	}
	moved, by := n.typeOf(x.Left), n.typeOf(x.Right)
	if x.Op == "+" && isMoment(by) {
		left, right, moved, by = right, left, by, moved
	}
	switch {
	case isDate(moved) && isInteger(by):
		return called(map[string]string{"+": "date_add", "-": "date_sub"}[x.Op], left, right)
	case isDate(moved) && by.Equal(column.IntervalOf(column.Days, column.Days)):
		days := called("extractansiintervaldays", right)
		if x.Op == "-" {
			days = infix("-", days)
		}
		return called("date_add", left, days)
	case by.IsInterval() && !moved.IsInterval(), strings.HasPrefix(right, "make_interval("):
		return left + " " + x.Op + " " + right
	}
	return infix(left, x.Op, right)
}

func (n namer) predicate(x syntax.Expr) string {
	switch x := x.(type) {
	case *syntax.Is:
		switch {
		case x.What == "TRUE" || x.What == "FALSE":
			return notIf(x.Not, infix(n.text(x.X), "<=>", strings.ToLower(x.What)))
		case x.Not:
			return infix(n.text(x.X), "IS NOT", x.What)
		}
		return infix(n.text(x.X), "IS", x.What)
	case *syntax.Between:
		return notIf(x.Not, called("between", n.text(x.X), n.text(x.Low), n.text(x.High)))
	case *syntax.In:
		if x.Query != nil {
			return notIf(x.Not, infix(n.text(x.X), "IN (listquery())"))
		}
		return notIf(x.Not, infix(n.text(x.X), called("IN ", n.texts(x.List)...)))
	case *syntax.Exists:
		return "exists()"
	case *syntax.Like:
		return n.like(x)
	}
	return syntax.Print(x, syntax.Spark)
}

func (n namer) like(x *syntax.Like) string {
	v := n.text(x.X)
	if q, ok := x.Pattern.(*syntax.Quantified); ok {
		if x.Op == "ILIKE" {
			v = called("lower", v)
		}
		return called(map[bool]string{false: "like", true: "notlike"}[x.Not]+strings.ToLower(q.Quantifier), v)
	}
	pattern, escape := n.text(x.Pattern), n.text(x.Escape)
	switch {
	case x.Op == "ILIKE":
		return notIf(x.Not, called("ilike", v, pattern))
	case x.Op == "RLIKE":
		return notIf(x.Not, called(x.Op, v, pattern))
	case escape != "" && escape != `\`:
		pattern += " ESCAPE '" + escape + "'"
	}
	return notIf(x.Not, v+" "+x.Op+" "+pattern)
}
