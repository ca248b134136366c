package streaming

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
)

// matchValues binds the expressions of MEASURES, or of one variable in DEFINE. It collects the values that they read
// from a match, and each becomes a column of its schema.
type matchValues struct {
	*recognizer
	defining string // the variable; "" in MEASURES
	values   []plan.MatchValue
	schema   *column.Schema
	composed map[string]*expr.Expr // by their columns, the aggregate functions that are made of several values
}

func (r *recognizer) newValues(defining string) *matchValues {
	return &matchValues{recognizer: r, defining: defining, schema: new(column.Schema), composed: map[string]*expr.Expr{}}
}

// bind returns an expression over the values.
func (m *matchValues) bind(x syntax.Expr) *expr.Expr {
	if hasSubquery(x) {
		m.refuse(x, "MATCH_RECOGNIZE cannot have a subquery in MEASURES or DEFINE: join its result to the input")
	}
	resolved := syntax.Replace(x, func(n syntax.Node) syntax.Node { return m.replace(n, false) })
	return plan.Substitute(m.scalar(resolved, m.schema), func(name string) *expr.Expr {
		if e := m.composed[name]; e != nil {
			return e
		}
		return plan.Col(name)
	})
}

// replace returns what stands for a part of an expression, or nil if its own parts are to be resolved.
func (m *matchValues) replace(n syntax.Node, final bool) syntax.Node {
	switch x := n.(type) {
	case *syntax.Column:
		return fieldRef(x, m.include(x, m.navigation(x)))
	case *syntax.Unary:
		if x.Op != "RUNNING" && x.Op != "FINAL" {
			return nil
		}
		if x.Op == "FINAL" && m.defining != "" {
			m.fail(x, Invalid, "FINAL is not allowed in DEFINE, where the match is not complete")
		}
		call, ok := x.X.(*syntax.Call)
		if !ok || !navigates(call) && !m.isAggregate(call) {
			m.fail(x, Invalid, "%s must be followed by FIRST, LAST or an aggregate function", x.Op)
		}
		return m.replace(call, x.Op == "FINAL" && m.op.AllRows)
	case *syntax.Call:
		return m.call(x, final)
	}
	return nil
}

func navigates(x *syntax.Call) bool {
	return column.ContainsFold([]string{"first", "last", "prev"}, x.Name.String())
}

func (m *matchValues) call(x *syntax.Call, final bool) syntax.Node {
	var v plan.MatchValue
	switch name := strings.ToLower(x.Name.String()); {
	case x.Over != nil:
		m.fail(x, Invalid, "a window function is not allowed in MATCH_RECOGNIZE: compute it in the input")
	case name == "next":
		m.refuse(x, "NEXT is not supported: add a variable for the next row, or compute LEAD in the input")
	case name == "match_number":
		m.refuse(x, "MATCH_NUMBER is not supported: identify a match by the time of its first row")
	case navigates(x):
		v = m.navigation(x)
	case name == "classifier" && len(x.Args) == 0:
		v.Function = plan.MatchClassifier
	case name == "match_rowtime":
		if len(x.Args) > 1 || len(x.Args) == 1 && m.expr(x.Args[0]).Format() != plan.Col(m.op.Order[0].Column).Format() {
			m.fail(x, expr.WrongArguments, "MATCH_ROWTIME takes the first column of ORDER BY, or no argument")
		}
		v.Function = plan.MatchTime
	case name == "match_proctime":
		return &syntax.Call{Span: x.Span, Name: syntax.NewName("proctime"), Args: x.Args}
	case m.isAggregate(x):
		return fieldRef(x, m.aggregate(x, final))
	default:
		return nil
	}
	v.Final = final
	return fieldRef(x, m.include(x, v))
}

// navigation binds the value of one row: an expression of columns, within FIRST or LAST, within PREV. Each of the
// functions may be left out.
func (m *matchValues) navigation(x syntax.Expr) plan.MatchValue {
	v := plan.MatchValue{Call: plan.Call{Function: plan.MatchLast}}
	unwrap := func(name string, offset *int, otherwise int) bool {
		call, ok := x.(*syntax.Call)
		if !ok || !strings.EqualFold(call.Name.String(), name) {
			return false
		}
		if len(call.Args) < 1 || len(call.Args) > 2 || call.Distinct || call.IgnoreNulls || call.Filter != nil || call.OrderBy != nil {
			m.fail(call, expr.WrongArguments, "%s takes a value and an optional offset in MATCH_RECOGNIZE, and nothing else", call.Name)
		}
		if x, *offset = call.Args[0], otherwise; len(call.Args) == 2 {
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
	v.Argument = m.expr(x)
	if m.defining != "" && v.Function == plan.MatchLast && v.Offset == 0 && (v.Variables == nil || slices.Contains(v.Variables, m.defining)) {
		v.Variables = []string{m.defining} // the last row is the current one
	}
	return v
}

// ofOneRow returns an expression without the pattern variable before its columns, and the variables that this stands
// for. They are nil if the columns have none.
func (m *matchValues) ofOneRow(x syntax.Expr) (plain syntax.Expr, variables []string) {
	var first syntax.Node
	note := func(at syntax.Node, set []string) {
		if first != nil && !slices.Equal(set, variables) {
			m.fail(at, Invalid, "%s and %s may be of different rows: the columns in one FIRST, LAST, PREV or aggregate function must have the same variable",
				syntax.Print(first, syntax.Spark), syntax.Print(at, syntax.Spark))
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
				m.refuse(part, "%s cannot be used here: in MATCH_RECOGNIZE only PREV(FIRST(..)) and PREV(LAST(..)) can be nested", part.Name)
			}
		}
		return nil
	})
	return plain, variables
}

// aggregate binds an aggregate function, and returns its column.
func (m *matchValues) aggregate(x *syntax.Call, final bool) string {
	plain, variables := m.ofOneRow(x)
	a := m.aggregation(plain.(*syntax.Call))
	var parts []*expr.Expr
	for _, c := range resolve.PlanCalls(a.Calls) {
		parts = append(parts, plan.Col(m.include(x, plan.MatchValue{Call: c, Variables: variables, Final: final})))
	}
	if a.Result == nil {
		return parts[0].Name[0]
	}
	e := a.Result(parts)
	name := m.addColumn(e.Format(), m.typeOf(x, e, m.schema))
	m.composed[name] = e
	return name
}

// last returns the column with the value of an expression over the input in the last row.
func (m *matchValues) last(at syntax.Node, e *expr.Expr) string {
	return m.include(at, plan.MatchValue{Call: plan.Call{Function: plan.MatchLast, Argument: e}})
}

// include adds a value unless it is there, and returns its column.
func (m *matchValues) include(at syntax.Node, v plan.MatchValue) string {
	text := v.Signature()
	if i := slices.IndexFunc(m.values, func(other plan.MatchValue) bool { return other.Signature() == text }); i >= 0 {
		return m.values[i].Name
	}
	t, err := m.op.Type(v, m.node)
	m.check(at, err)
	v.Name = m.addColumn(text, t)
	m.values = append(m.values, v)
	return v.Name
}

func (m *matchValues) addColumn(text string, t *column.Type) string {
	taken := m.node.Names()
	for _, f := range m.schema.Fields {
		taken = append(taken, f.Name)
	}
	name := plan.NewName(text, taken)
	m.schema = column.NewSchema(append(m.schema.Fields, column.Col(name, t))...)
	return name
}

// ofCurrentRow returns the expression over the input that a column of DEFINE stands for, or nil if it is not a value of
// the current row.
func (m *matchValues) ofCurrentRow(name string) *expr.Expr {
	for _, v := range m.values {
		if v.Name == name && v.Function == plan.MatchLast && v.Offset+v.Back == 0 && slices.Equal(v.Variables, []string{m.defining}) {
			return v.Argument
		}
	}
	return nil
}
