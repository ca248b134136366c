package resolve

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// pinValues returns an expression of MEASURES or DEFINE over columns that are a *MatchValue.
func (m *recognizer) pinValues(x syntax.Expr) syntax.Expr {
	if contains(x, is[*syntax.Query]) {
		unsupported(x, "MATCH_RECOGNIZE cannot have a subquery in MEASURES or DEFINE: join its result to the input")
	}
	return m.pinNames(syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Column:
			return m.navigation(n, false).pin(n)
		case *syntax.Unary:
			if n.Op == "RUNNING" || n.Op == "FINAL" {
				return m.runningOrFinal(n)
			}
		case *syntax.Call:
			return m.function(n, false)
		}
		return nil
	}))
}

func (m *recognizer) runningOrFinal(x *syntax.Unary) syntax.Node {
	if x.Op == "FINAL" && m.defining != "" {
		invalid(x, "FINAL is not allowed in DEFINE, where the match is not complete")
	}
	call, ok := x.X.(*syntax.Call)
	if !ok || !navigates(call) && !m.isAggregate(call) {
		invalid(x, "%s must be followed by FIRST, LAST or an aggregate function", x.Op)
	}
	return m.function(call, x.Op == "FINAL" && m.AllRows)
}

func navigates(x *syntax.Call) bool {
	return slices.Contains([]string{"first", "last", "prev"}, nameOf(x))
}

func (m *recognizer) newValue(v *MatchValue, t *column.Type, from Reads) *Column {
	return m.newColumn(Column{Name: textOf(v.At), Type: t, Nullable: true, Def: v, From: from})
}

// function returns what stands for a call, or nil if it is an ordinary scalar function.
func (m *recognizer) function(x *syntax.Call, final bool) syntax.Node {
	switch name := nameOf(x); {
	case x.Over != nil:
		invalid(x, "a window function is not allowed in MATCH_RECOGNIZE: compute it in the input")
	case name == "next":
		unsupported(x, "NEXT is not supported: add a variable for the next row, or compute LEAD in the input")
	case name == "match_number":
		unsupported(x, "MATCH_NUMBER is not supported: identify a match by the time of its first row")
	case navigates(x):
		return m.navigation(x, final).pin(x)
	case name == "classifier" && len(x.Args) == 0:
		return m.newValue(&MatchValue{At: x, Function: plan.MatchClassifier}, text, nil).pin(x)
	case name == "match_rowtime":
		time := m.OrderBy[0].Value
		if len(x.Args) > 1 || len(x.Args) == 1 && m.value(x.Args[0]).Bound.Format() != time.Bound.Format() {
			fail(x, expr.WrongArguments, "MATCH_ROWTIME takes the first column of ORDER BY, or no argument")
		}
		return m.newValue(&MatchValue{At: x, Function: plan.MatchTime}, time.Type, time.Reads).pin(x)
	case name == "match_proctime":
		return callOf(x, "proctime", x.Args...)
	case m.isAggregate(x):
		plain, variables := m.ofOneRow(x)
		c := m.aggregation(plain.(*syntax.Call))
		c.Def = &MatchValue{At: x, Aggregate: c.Def.(*Aggregate), Variables: variables, Final: final}
		return c.pin(x)
	}
	return nil
}

// navigation resolves the value of one row: an expression of columns, within FIRST or LAST, within PREV. Each of the
// functions may be left out.
func (m *recognizer) navigation(x syntax.Expr, final bool) *Column {
	v := &MatchValue{At: x, Function: plan.MatchLast, Final: final}
	unwrap := func(name string, offset *int, otherwise int) bool {
		call, ok := x.(*syntax.Call)
		if !ok || nameOf(call) != name {
			return false
		}
		n := len(call.Args)
		if n < 1 || n > 2 || call.Distinct || call.IgnoreNulls || call.Filter != nil || call.OrderBy != nil {
			fail(call, expr.WrongArguments,
				"%s takes a value and an optional offset in MATCH_RECOGNIZE, and nothing else", call.Name)
		}
		x, *offset = call.Args[0], otherwise
		if n == 2 {
			*offset = m.wholeNumber(call.Args[1], 0)
		}
		return true
	}
	unwrap("prev", &v.Back, 1)
	if unwrap("first", &v.Offset, 0) {
		v.Function = plan.MatchFirst
	} else {
		unwrap("last", &v.Offset, 0)
	}
	x, v.Variables = m.ofOneRow(x)
	v.Argument = m.value(x)
	ofDefined := m.defining != "" && (v.Variables == nil || slices.Contains(v.Variables, m.defining))
	if ofDefined && v.Function == plan.MatchLast && v.Offset == 0 {
		v.Variables = []string{m.defining} // the last row is the current one
	}
	return m.newValue(v, v.Argument.Type, v.Argument.Reads)
}

// ofOneRow returns an expression without the pattern variable before its columns, and the variables that this stands
// for. They are nil if the columns have none.
func (m *recognizer) ofOneRow(x syntax.Expr) (plain syntax.Expr, variables []string) {
	var first syntax.Node
	note := func(at syntax.Node, set []string) {
		if first != nil && !slices.Equal(set, variables) {
			invalid(at, "%s and %s may be of different rows: "+
				"the columns in one FIRST, LAST, PREV or aggregate function must have the same variable",
				textOf(first), textOf(at))
		}
		first, variables = at, set
	}
	plain = syntax.Replace(x, func(n syntax.Node) syntax.Node {
		switch part := n.(type) {
		case *syntax.Column:
			if set := m.sets[strings.ToLower(part.Name[0].Name)]; set != nil && len(part.Name) > 1 {
				note(part, set)
				return &syntax.Column{Span: part.Span, Name: part.Name[1:]}
			}
			note(part, nil)
		case *syntax.Star:
			if len(part.Table) == 1 {
				note(part, m.variables(part.Table[0]))
				return &syntax.Star{Span: part.Span}
			}
		case *syntax.Call:
			if navigates(part) {
				unsupported(part, "%s cannot be used here: "+
					"in MATCH_RECOGNIZE only PREV(FIRST(..)) and PREV(LAST(..)) can be nested", part.Name)
			}
		}
		return nil
	})
	return plain, variables
}
