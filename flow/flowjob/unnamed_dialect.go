package flowjob

import (
	"cmp"
	resyntax "regexp/syntax"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A flow that names no dialect has Spark's. A few of Spark's results lose digits or are not what the text suggests, and
// would go unnoticed in the output. A flow gets those only if it or its project asks for Spark by name.

// checkUnnamedDialect reports the parts of an expression that have such a result. Its names are resolved.
func (c *compiler) checkUnnamedDialect(e *expression, tree syntax.Expr, in *column.Schema) {
	if !c.flow.unnamedDialect {
		return
	}
	typeOf := func(x syntax.Expr) *column.Type {
		_, result, err := c.scope().Bind(x, in)
		if err != nil || result.Type == nil { // it is an aggregate, or reads the variable of a lambda
			return column.VoidType()
		}
		return result.Type
	}
	syntax.Walk(tree, func(n syntax.Node) bool {
		why := cmp.Or(surpriseOf(n, typeOf), c.surpriseOfPattern(patternOf(n), in))
		if why != "" {
			c.within(e.at, n.Pos().From, "%s, or add %s: spark to the flow to accept that", why, dialectKey)
		}
		return why == ""
	})
}

// surpriseOf returns what Spark makes of one operation and what to write instead, or "" if there is no surprise.
func surpriseOf(n syntax.Node, typeOf func(syntax.Expr) *column.Type) string {
	var asText []syntax.Expr
	switch n := n.(type) {
	case *syntax.Cast:
		from, to := typeOf(n.X), typeOf(n)
		if to.Kind == column.KindString {
			asText = []syntax.Expr{n.X}
		} else if movesFields(from, to) {
			return "Spark casts the fields of a struct by position, and not by name: build it with named_struct"
		}
	case *syntax.Call:
		if slices.Contains([]string{"concat", "concat_ws"}, callName(n)) {
			asText = slices.DeleteFunc(slices.Clone(n.Args), func(x syntax.Expr) bool { return !typeOf(x).Primitive() })
		}
	case *syntax.Binary:
		if n.Op == "||" && typeOf(n).Kind == column.KindString {
			asText = []syntax.Expr{n.Left, n.Right}
		} else if n.Op == "+" || n.Op == "-" || n.Op == "*" {
			return lostDigits(n.Op, typeOf(n.Left), typeOf(n.Right), typeOf(n))
		}
	}
	for _, x := range asText {
		switch t := typeOf(x); {
		case t.Kind == column.KindDouble, t.Kind == column.KindFloat:
			return "Spark writes the " + dialect.TypeName(t) + " 25000000 as the string 2.5E7: " +
				"write to_json(" + syntax.Print(x, syntax.Spark) + "), cast it to a decimal first"
		case !t.Primitive() && !t.IsVariant():
			return "Spark does not write a value of type " + dialect.TypeName(t) + " as JSON: " +
				"write to_json(" + syntax.Print(x, syntax.Spark) + ")"
		}
	}
	return ""
}

// movesFields reports whether a cast gives a field the value of one with another name.
func movesFields(from, to *column.Type) bool {
	switch {
	case from.Kind != to.Kind, from.IsVariant(), to.IsVariant():
		return false
	case from.Elem != nil:
		return movesFields(from.Elem, to.Elem)
	}
	return !slices.EqualFunc(from.Fields, to.Fields, func(a, b column.Field) bool {
		return strings.EqualFold(a.Name, b.Name) && !movesFields(a.Type, b.Type)
	})
}

// lostDigits is surpriseOf for a sum or a product, whose scale Spark lowers if it might need more than 38 digits.
func lostDigits(op string, left, right, result *column.Type) string {
	exact := max(left.Scale, right.Scale)
	if op == "*" {
		exact = left.Scale + right.Scale
	}
	if result.Kind != column.KindDecimal || result.Scale >= exact {
		return ""
	}
	return "Spark rounds this result to a " + dialect.TypeName(result) + ": cast its operands to decimals with fewer digits"
}

// patternOf returns the regular expression of an operation, or nil.
func patternOf(n syntax.Node) syntax.Expr {
	switch n := n.(type) {
	case *syntax.Like:
		if n.Op == "RLIKE" {
			return n.Pattern
		}
	case *syntax.Call:
		name := callName(n)
		if len(n.Args) > 1 && (name == "split" || strings.HasPrefix(name, "regexp_") && dialect.InDynamicTrees(name)) {
			return n.Args[1]
		}
	}
	return nil
}

// surpriseOfPattern is surpriseOf for a regular expression, which may be nil.
func (c *compiler) surpriseOfPattern(x syntax.Expr, in *column.Schema) string {
	const surprise = "in Spark, $ in a regular expression also matches before a final line break"
	if x == nil {
		return ""
	}
	e, _, err := c.scope().Bind(x, in)
	if err != nil { // as in typeOf
		return ""
	}
	var pattern column.Scalar
	program, err := e.Compile(new(column.Schema), expr.ANSI)
	if err == nil {
		pattern, err = program.Value()
	}
	if err != nil {
		return surprise + ", and this pattern may have one: write a constant"
	}
	if tree, err := resyntax.Parse(pattern.Str, resyntax.Perl); err == nil && hasDollar(tree) {
		// In an ordinary string, one backslash too few for YAML and SQL would silently leave the letter z.
		return surprise + `: write \z for the end of the text, in a raw string such as r'^abc\z'`
	}
	return ""
}

func hasDollar(r *resyntax.Regexp) bool {
	return r.Op == resyntax.OpEndText && r.Flags&resyntax.WasDollar != 0 || slices.ContainsFunc(r.Sub, hasDollar)
}
