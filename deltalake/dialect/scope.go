package dialect

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
)

// A Scope is all that decides the meaning of a text.
type Scope struct {
	Dialect
	Settings
	// Functions has each external function under its name and under its ID, by which the expressions call it.
	// With Records it may also have functions that are written in Go.
	Functions expr.Functions
	Records   *Records // nil outside of flows
	// Warn is for batch SQL, whose releases computed some calls that Spark refuses. If it is set, those keep their
	// results, and it gets a message, which starts with SparkRefuses unless only jobs refuse the call. Otherwise they
	// are errors.
	Warn func(message string)
}

// SparkRefuses starts most messages of Scope.Warn.
const SparkRefuses = "Spark refuses this: "

// WarnOfSpark passes Warn a reason for which Spark refuses a form of query that Weir accepts everywhere.
func (s Scope) WarnOfSpark(reason string) {
	if s.Warn != nil && !s.Rules().lenientChecks {
		s.Warn(SparkRefuses + reason)
	}
}

// sparkRefuses reports a call that releases computed and Spark does not. If it returns, the call binds as it did.
func (b *binder) sparkRefuses(at syntax.Node, format string, args ...any) {
	switch {
	case b.lenientChecks:
	case b.warn == nil:
		b.fail(at, TypeMismatch, format, args...)
	default:
		b.warn(SparkRefuses + fmt.Sprintf(format, args...))
	}
}

// Expr binds an expression over the columns of a schema. It has no aggregate, window function or subquery.
func (s Scope) Expr(x syntax.Expr, in *column.Schema) (*expr.Expr, error) {
	e, _, err := s.Bind(x, in)
	return e, err
}

// Bind is Expr that also describes the result, as a field without a name. The field and the parts of its type are
// nullable where they are in Spark, given those of the schema. The types within the expression do not depend on that.
func (s Scope) Bind(x syntax.Expr, in *column.Schema) (e *expr.Expr, result column.Field, err error) {
	if s.Rules().dynamic != noKernels {
		return s.bindDynamic(x, in)
	}
	return s.bindStatic(x, in)
}

func (s Scope) bindStatic(x syntax.Expr, in *column.Schema) (e *expr.Expr, result column.Field, err error) {
	defer catch(&err)
	b := s.binder(in)
	b.check(x, DialectsDiffer, s.Check())
	v := b.bind(x)
	return formatted(v.e), v.nulls.field(v.t), nil
}

func (s Scope) binder(in *column.Schema) *binder {
	b := &binder{
		dialect: s.Dialect, Rules: s.Rules(), Settings: s.Settings, in: in, declared: s.Functions, operands: new([]value),
		warn: s.Warn,
	}
	if s.Records != nil || b.dynamic != noKernels {
		b.records, b.mixed = s.Records, &mixed{s.dynamicFunctions(), map[boundKey]boundNode{}}
	}
	return b
}

// The codes of errors, beside those of packages syntax and expr.
const (
	TypeMismatch    syntax.Code = "type_mismatch"
	DialectsDiffer  syntax.Code = "dialects_differ"
	InvalidConstant syntax.Code = "invalid_constant"
)

// Expr is Scope.Expr without declared functions.
func (d Dialect) Expr(x syntax.Expr, in *column.Schema) (*expr.Expr, error) {
	return Scope{Dialect: d}.Expr(x, in)
}

// Convert returns CAST(e AS t) for an expression of the type from. Fields of structs match by position.
func (d Dialect) Convert(at syntax.Node, e *expr.Expr, from, t *column.Type) (*expr.Expr, error) {
	return Scope{Dialect: d}.Convert(at, e, from, t)
}

// Convert is Dialect.Convert with the casts of the scope.
func (s Scope) Convert(at syntax.Node, e *expr.Expr, from, t *column.Type) (converted *expr.Expr, err error) {
	defer catch(&err)
	if s.Rules().refuseDifferences {
		s.Dialect = Spark
	}
	return formatted(s.binder(new(column.Schema)).cast(value{e: e, t: from, at: at, varies: true}, t, false).e), nil
}

// catch ends the panic by which the binder stops at a mistake.
func catch(err *error) {
	switch p := recover().(type) {
	case nil:
	case *syntax.Error:
		*err = p
	default:
		panic(p)
	}
}

// declaredFunction returns the function that a user has declared under a name, or nil.
func (b *binder) declaredFunction(name string) *function {
	f := b.declared[name]
	if f == nil {
		return nil
	}
	if isGeneric(f) {
		return genericFunction(f)
	}
	takes := signature{params: slices.Repeat([]param{{letter: 'x'}}, f.Least), least: f.Least}
	return &function{signature: takes, bind: func(c *call) value {
		stubs := make([]*expr.Expr, len(c.args))
		for i, a := range c.args {
			stubs[i] = stub(a)
		}
		probe, err := b.declared.Call(name, stubs...)
		if err == nil {
			_, err = compile(probe, b.in)
		}
		b.check(c.x, TypeMismatch, err)
		e, err := b.declared.Call(f.External().ID, exprsOf(c.args)...)
		b.check(c.x, TypeMismatch, err)
		v := made(e, f.Type, c.args)
		v.varies = true
		return v
	}}
}
