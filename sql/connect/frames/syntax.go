package frames

import (
	"regexp"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
)

func ident(name string) syntax.Ident { return syntax.Ident{Name: name, Quoted: true} }

func call(name string, args ...syntax.Expr) *syntax.Call {
	return &syntax.Call{Name: syntax.Name{{Name: name}}, Args: args}
}

// infix returns left op right, or right alone if left is nil.
func infix(left syntax.Expr, op string, right syntax.Expr) syntax.Expr {
	if left == nil {
		return right
	}
	return &syntax.Binary{Op: op, Left: left, Right: right}
}

func cast(x syntax.Expr, to *column.Type) syntax.Expr { return &syntax.Cast{X: x, Type: typeNode(to)} }

func typeNode(t *column.Type) *syntax.Type { return must(syntax.ParseType(typeText(t), syntax.Spark)) }

func notNull(x syntax.Expr) syntax.Expr { return &syntax.Is{X: x, Not: true, What: "NULL"} }

// when returns a value where a condition holds, and otherwise null.
func when(condition, value syntax.Expr) *syntax.Case {
	return &syntax.Case{Whens: []*syntax.When{{If: condition, Then: value}}}
}

func over(function *syntax.Call, partition []syntax.Expr, order []*syntax.Order) syntax.Expr {
	function.Over = &syntax.Window{PartitionBy: partition, OrderBy: order}
	return function
}

func selecting(x syntax.Expr) syntax.Select {
	return syntax.Select{Items: []*syntax.SelectItem{{X: x}}}
}

func isStruct(t *column.Type) bool { return t.Kind == column.KindStruct && !t.IsVariant() }

// nameParts splits the name of a column at its dots. Unlike in SQL, only dots and backticks need quotes.
func nameParts(name string) (parts []string) {
	for rest := name + "."; rest != ""; {
		found := namePart.FindStringSubmatch(rest)
		if found == nil {
			mistake("INVALID_ATTRIBUTE_NAME_SYNTAX", "%q is no name of a column: put a part with dots in backticks", name)
		}
		parts, rest = append(parts, strings.ReplaceAll(found[1], "``", "`")+found[2]), rest[len(found[0]):]
	}
	return parts
}

var namePart = regexp.MustCompile("^(?:`((?:[^`]|``)*)`|([^.`]*))\\.")

var doubleType, stringType = column.Of(column.KindDouble), column.Of(column.KindString)

func isText(t *column.Type) bool { return t.Equal(stringType) }

func isNumber(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindDecimal && !t.IsInterval() && !t.IsVoid()
}
