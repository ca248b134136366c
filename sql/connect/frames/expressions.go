package frames

import (
	"cmp"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/connect/wire"
)

// expr translates an expression to syntax with references. It drops aliases.
func (s *scope) expr(m *wire.Expression) syntax.Expr {
	require(m != nil, "an expression")
	switch {
	case m.Literal != nil:
		return literal(m.Literal)
	case m.UnresolvedAttribute != nil:
		return s.attribute(m.UnresolvedAttribute)
	case m.UnresolvedFunction != nil:
		return s.function(m.UnresolvedFunction)
	case m.CallFunction != nil:
		f := m.CallFunction
		return s.function(&wire.Function{FunctionName: f.FunctionName, Arguments: f.Arguments, IsUserDefinedFunction: true})
	case m.CommonInlineUserDefinedFunction != nil:
		return s.udf(m.CommonInlineUserDefinedFunction)
	case m.Alias != nil:
		return s.expr(m.Alias.Expr)
	case m.Cast != nil:
		return s.cast(m.Cast)
	case m.Window != nil:
		return s.window(m.Window)
	case m.UnresolvedExtractValue != nil:
		return s.extract(m.UnresolvedExtractValue)
	case m.UpdateFields != nil:
		return s.draft(m).build()
	case m.LambdaFunction != nil:
		return &syntax.Lambda{Params: parameters(m), Body: s.expr(m.LambdaFunction.Function)}
	case m.UnresolvedNamedLambdaVariable != nil:
		require(m.UnresolvedNamedLambdaVariable.NameParts != nil, "the name of a variable")
		return &syntax.Variable{Name: syntax.NewName(m.UnresolvedNamedLambdaVariable.NameParts...)}
	case m.NamedArgumentExpression != nil:
		return &syntax.NamedArg{Name: ident(m.NamedArgumentExpression.Key), Value: s.expr(m.NamedArgumentExpression.Value)}
	case m.SubqueryExpression != nil:
		return s.subquery(m.SubqueryExpression)
	case m.ExpressionString != nil, m.UnresolvedStar != nil, m.UnresolvedRegex != nil:
		items := s.items(m)
		if len(items) != 1 {
			mistake("INVALID_USAGE_OF_STAR_OR_REGEX", "one value is needed here, and these are %d: use struct", len(items))
		}
		return items[0].x
	case m.SortOrder != nil:
		mistake("", "asc and desc belong in orderBy or in a window")
	}
	panic(stopped{wire.Unsupported(wire.Kind(m)+" as a value", wire.UseSpark)})
}

// exprs translates a list, in which a star stands for its columns.
func (s *scope) exprs(list []*wire.Expression) (all []syntax.Expr) {
	for _, it := range s.items(list...) {
		all = append(all, it.x)
	}
	return all
}

func (s *scope) attribute(m *wire.Attribute) syntax.Expr {
	if m.IsMetadataColumn {
		require(m.UnparsedIdentifier == "_metadata", "the metadata column _metadata")
		return s.fileColumn("_metadata").ref()
	}
	if m.PlanID != nil {
		found := s.lookup(m.UnparsedIdentifier, m.PlanID)
		return found.ref(found.fields...)
	}
	return s.name(&syntax.Column{Name: unquoted(nameParts(m.UnparsedIdentifier))})
}

func unquoted(parts []string) (name syntax.Name) {
	for _, part := range parts {
		name = append(name, syntax.Ident{Name: part})
	}
	return name
}

var operators = map[string]string{
	"+": "+", "-": "-", "*": "*", "/": "/", "%": "%", "&": "&", "|": "|", "^": "^", "and": "AND", "or": "OR",
	"==": "=", "=": "=", "!=": "<>", "<": "<", "<=": "<=", ">": ">", ">=": ">=", "<=>": "IS NOT DISTINCT FROM",
}

func (s *scope) function(m *wire.Function) syntax.Expr {
	name := strings.ToLower(m.FunctionName)
	c := call(name)
	c.Distinct = m.IsDistinct
	if m.IsUserDefinedFunction {
		c.Name = unquoted(nameParts(m.FunctionName))
	}
	c = bindNames(s.Translator, c)
	if name == "count" && !c.Distinct && len(m.Arguments) == 1 && isWholeRow(m.Arguments[0]) {
		return call(name, &syntax.Star{})
	}
	if name == "struct" || name == "arrays_zip" {
		for _, it := range s.items(m.Arguments...) {
			c.Args = append(c.Args, s.structField(it))
		}
		return c
	}
	if name == "distributed_sequence_id" { // of zipWithIndex
		return call("monotonically_increasing_id")
	}
	for _, arg := range m.Arguments {
		c.Args = append(c.Args, s.inside(c, arg).exprs([]*wire.Expression{arg})...)
	}
	if name == "in" && len(c.Args) == 1 && s.resolver().Scope.NonANSI {
		return when(notNull(c.Args[0]), boolean(false))
	}
	if x := operation(name, c.Args); x != nil {
		return x
	}
	if name := s.fileName(c); name != nil {
		return name
	}
	return s.clientCall(c)
}

func isWholeRow(m *wire.Expression) bool {
	if m.ExpressionString != nil {
		return strings.TrimSpace(m.ExpressionString.Expression) == "*"
	}
	return m.UnresolvedStar != nil && m.UnresolvedStar.UnparsedTarget == ""
}

// structField gives an argument of struct the name of its field, where SQL would not infer it.
func (s *scope) structField(it item) syntax.Expr {
	if name := s.lastName(it.x); it.names == nil && strings.Contains(name, "#") {
		it.names = []string{name}
	}
	if index, ok := it.x.(*syntax.Index); ok && it.names == nil {
		if key, ok := index.Index.(*syntax.Literal); ok && key.Kind == syntax.String {
			it.names = []string{key.Value}
		}
	}
	if it.names == nil {
		return it.x
	}
	return &syntax.Aliased{X: it.x, Names: syntax.NewName(it.names...)}
}

// operation returns what the client sends as a function and SQL writes as an operator, or nil.
func operation(name string, args []syntax.Expr) syntax.Expr {
	switch n := len(args); {
	case operators[name] != "" && n == 2:
		return infix(args[0], operators[name], args[1])
	case (name == "not" || name == "!") && n == 1:
		return &syntax.Unary{Op: "NOT", X: args[0]}
	case (name == "~" || name == "-") && n == 1:
		return &syntax.Unary{Op: name, X: args[0]}
	case (name == "isnull" || name == "isnotnull") && n == 1:
		return &syntax.Is{X: args[0], Not: name == "isnotnull", What: "NULL"}
	case name == "in" && n == 1:
		return boolean(false)
	case name == "in" && n > 1:
		return &syntax.In{X: args[0], List: args[1:]}
	case name == "when" && n > 1:
		x := &syntax.Case{}
		for ; len(args) > 1; args = args[2:] {
			x.Whens = append(x.Whens, &syntax.When{If: args[0], Then: args[1]})
		}
		x.Else = cmp.Or(args...)
		return x
	}
	return nil
}

func (s *scope) cast(m *wire.Cast) syntax.Expr {
	if m.EvalMode == wire.EvalLegacy || m.EvalMode == wire.EvalANSI {
		check(wire.Unsupported("a cast with its own ANSI mode", "set spark.sql.ansi.enabled, or use try_cast"))
	}
	x := &syntax.Cast{X: s.expr(m.Expr), Try: m.EvalMode == wire.EvalTry}
	if m.Type != nil {
		x.Type = typeNode(must(Type(m.Type)))
	} else {
		x.Type = must(syntax.ParseType(m.TypeStr, syntax.Spark))
	}
	return x
}

func (s *scope) sortOrder(m *wire.SortOrder) *syntax.Order {
	return ordered(s.drawFirst(s.expr(m.Child)), m)
}

func ordered(x syntax.Expr, m *wire.SortOrder) *syntax.Order {
	o := &syntax.Order{X: x}
	if m.Direction == wire.SortDescending {
		o.Direction = "DESC"
		if m.NullOrdering == wire.NullsFirst {
			o.Nulls = "FIRST"
		}
	} else if m.NullOrdering == wire.NullsLast {
		o.Nulls = "LAST"
	}
	return o
}

func (s *scope) window(m *wire.Window) syntax.Expr {
	function, ok := s.expr(m.WindowFunction).(*syntax.Call)
	if !ok || function.Over != nil {
		mistake("UNSUPPORTED_EXPR_FOR_WINDOW", "over must directly follow an aggregate or a window function")
	}
	if len(m.OrderSpec) == 0 && needsOrder(function) {
		mistake("WINDOW_FUNCTION_FRAME_NOT_ORDERED", "%s needs an ordered window: add orderBy to it", function.Name)
	}
	w := &syntax.Window{PartitionBy: s.exprs(m.PartitionSpec)}
	for _, o := range m.OrderSpec {
		w.OrderBy = append(w.OrderBy, s.sortOrder(o))
	}
	if f := m.FrameSpec; f != nil {
		w.Unit, w.Start, w.End = "ROWS", s.bound(f.Lower, "PRECEDING"), s.bound(f.Upper, "FOLLOWING")
		if f.FrameType == wire.FrameRange {
			w.Unit = "RANGE"
		}
	}
	function.Over = w
	return function
}

func (s *scope) bound(m *wire.FrameBoundary, side string) *syntax.Bound {
	require(m != nil, "a bound of a window")
	switch {
	case m.CurrentRow:
		return &syntax.Bound{Kind: "CURRENT ROW"}
	case m.Unbounded:
		return &syntax.Bound{Kind: "UNBOUNDED " + side}
	}
	offset := s.expr(m.Value)
	if l := m.Value.Literal; l != nil && l.Long != nil { // a date takes only an int
		offset = integer(*l.Long)
	}
	if negative, ok := offset.(*syntax.Unary); ok && negative.Op == "-" {
		return &syntax.Bound{Kind: "PRECEDING", Offset: negative.X}
	}
	return &syntax.Bound{Kind: "FOLLOWING", Offset: offset}
}

func (s *scope) subquery(m *wire.Subquery) syntax.Expr {
	d := s.within(s, s.references[m.PlanID])
	if d.streaming {
		check(wire.Unsupported("a stream as a subquery", "join it"))
	}
	d.order = nil
	switch m.SubqueryType {
	case wire.SubqueryScalar:
		return &syntax.Subquery{Query: d.query()}
	case wire.SubqueryExists:
		return &syntax.Exists{Query: d.queryOf(nil)}
	case wire.SubqueryIn:
		values := s.exprs(m.InSubqueryValues)
		if len(values) == 1 {
			return &syntax.In{X: values[0], Query: d.query()}
		}
		return &syntax.In{X: &syntax.Row{Items: values}, Query: d.query()}
	default:
		panic(stopped{wire.Unsupported("asTable", wire.UseSpark)})
	}
}
