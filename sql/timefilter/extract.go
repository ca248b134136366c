package timefilter

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/sql/plan"
)

// IsClock reports whether an expression is a call such as now() or current_date.
func IsClock(e *expr.Expr) bool { return e.Op == "fn:current_timestamp" || e.Op == "fn:current_date" }

// CallsClock reports whether an expression has such a call.
func CallsClock(e *expr.Expr) bool { return IsClock(e) || slices.ContainsFunc(e.Args, CallsClock) }

// IsComparison reports whether an expression compares two values.
func IsComparison(e *expr.Expr) bool {
	return slices.Contains([]string{"<", "<=", ">", ">=", "=", "!=", "<=>"}, e.Op)
}

// ReplaceClock returns an expression that reads the current time from a timestamp column.
func ReplaceClock(e *expr.Expr, name string) *expr.Expr {
	if !IsClock(e) {
		return mapArgs(e, func(a *expr.Expr) *expr.Expr { return ReplaceClock(a, name) })
	}
	if t := typeOf(e, new(column.Schema)); t.Kind != column.KindTimestamp {
		return plan.Formatted(expr.CastTo(plan.Col(name), t))
	}
	return plan.Col(name)
}

// FixClock returns an expression in which the current time is a constant, in microseconds.
func FixClock(e *expr.Expr, micros int64) *expr.Expr {
	switch {
	case IsClock(e):
		now := plan.Literal(column.Scalar{Kind: column.TimeScalar, Int: micros})
		return plan.Formatted(expr.CastTo(now, typeOf(e, new(column.Schema))))
	case CallsClock(e):
		return mapArgs(e, func(a *expr.Expr) *expr.Expr { return FixClock(a, micros) })
	}
	return e
}

func mapArgs(e *expr.Expr, f func(*expr.Expr) *expr.Expr) *expr.Expr {
	c := *e
	c.Args = slices.Clone(e.Args)
	for i, a := range e.Args {
		c.Args[i] = f(a)
	}
	return plan.Formatted(&c)
}

// typeOf returns the type of an expression, or the zero type if it has none.
func typeOf(e *expr.Expr, s *column.Schema) *column.Type {
	if t, err := plan.TypeOf(e, s); err == nil {
		return t
	}
	return new(column.Type)
}

// Extract replaces each comparison with the current time in an expression by boolean columns. It gives the test of
// each column to add, which returns the column's name. Calls of the clock outside of comparisons stay.
//
//	vip OR day = current_date  =>  vip OR a AND b, with the tests day <= CAST(*now AS date) and day >= CAST(*now AS date)
//
// guards are the conditions under which the expression is computed. A test gets them and those around its comparison,
// such as NOT vip. It must be computed only where they are true, because it may fail elsewhere: see Guarded.
func Extract(e *expr.Expr, in *column.Schema, guards []*expr.Expr, add AddTest) (*expr.Expr, error) {
	x := &extractor{schema: plan.WithClock(in), add: add}
	e = x.visit(e, guards)
	return e, x.err
}

// AddTest is the callback of Extract.
type AddTest func(test *expr.Expr, guards []*expr.Expr) (name string)

// Guarded returns a test that is false unless all guards are true.
func Guarded(test *expr.Expr, guards []*expr.Expr) *expr.Expr {
	if len(guards) == 0 {
		return test
	}
	return plan.Apply("case", plan.Chain("and", guards...), test, plan.Bool(false))
}

type extractor struct {
	schema *column.Schema
	add    AddTest
	err    error
}

func (x *extractor) visit(e *expr.Expr, guards []*expr.Expr) *expr.Expr {
	if !CallsClock(e) || e.Op == "lambda" {
		return e
	}
	c := *e
	c.Args = slices.Clone(e.Args)
	for i, a := range e.Args {
		c.Args[i] = x.visit(a, slices.Concat(guards, guardsOf(e, i)))
	}
	if !CallsClock(&c) || !IsComparison(&c) && c.Op != "isnull" {
		return plan.Formatted(&c)
	}
	test := func(op string, operands ...*expr.Expr) *expr.Expr { return x.test(plan.Apply(op, operands...), guards) }
	switch c.Op {
	case "=":
		return plan.Chain("and", test("<=", c.Args...), test(">=", c.Args...))
	case "!=":
		return plan.Chain("or", test("<", c.Args...), test(">", c.Args...))
	case "<=>":
		nulls := plan.Chain("and", plan.Apply("isnull", c.Args[0]), plan.Apply("isnull", c.Args[1]))
		return x.visit(plan.Apply("case", plan.Apply("=", c.Args...), plan.Bool(true), nulls), guards)
	}
	return test(c.Op, c.Args...)
}

// guardsOf returns the conditions under which an operand counts.
func guardsOf(e *expr.Expr, operand int) (guards []*expr.Expr) {
	isNot := func(e *expr.Expr, value bool) *expr.Expr {
		return plan.Apply("not", plan.Apply("<=>", e, plan.Bool(value)))
	}
	switch {
	case (e.Op == "and" || e.Op == "or") && operand == 1:
		for _, before := range plan.Operands(e.Op, e.Args[0]) {
			guards = append(guards, isNot(before, e.Op == "or"))
		}
	case e.Op == "case":
		for i := 0; i < operand-1; i += 2 {
			guards = append(guards, isNot(e.Args[i], true))
		}
		if operand%2 == 1 {
			guards = append(guards, e.Args[operand-1])
		}
	}
	return guards
}

func (x *extractor) test(e *expr.Expr, guards []*expr.Expr) *expr.Expr {
	test := ReplaceClock(e, plan.ClockColumn)
	switch {
	case x.err != nil:
	case test.Volatile():
		x.err = errors.New("it also has a value that is not deterministic: compute that in a streaming table")
	case !(&plan.Node{Schema: x.schema}).Covers(test): // it reads the result of another test
		x.err = errTwice
	default:
		x.err = checkComparison(test, x.schema)
	}
	if x.err != nil {
		return e
	}
	return plan.Col(x.add(widened(test), slices.DeleteFunc(slices.Clone(guards), (*expr.Expr).Volatile)))
}

// widened computes the integers that depend on the clock in 64 bits. A search looks centuries ahead, where a number of
// seconds would overflow.
func widened(e *expr.Expr) *expr.Expr {
	if !readsClock(e) {
		return e
	}
	e = mapArgs(e, widened)
	if t := e.Tree().Type; t != nil && t.Kind >= column.KindByte && t.Kind <= column.KindInteger {
		return plan.Formatted(e.As(column.Of(column.KindLong)))
	}
	return e
}
