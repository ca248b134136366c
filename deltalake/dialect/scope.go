package dialect

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/deltalake/functions"
	"github.com/weirstream/weir/internal/syntax"
)

// A Scope is a dialect with the functions that users have declared.
type Scope struct {
	Dialect
	Settings
	// Functions has each external function under its name and under its ID, by which the expressions call it.
	Functions expr.Functions
	// Batch is for a query that runs once. In Spark's dialect it gets all implicit casts and the aggregate functions of
	// BatchAggregateType. A job is checked more strictly, and what it binds an expression to must not change, because
	// that identifies its state.
	Batch bool
}

// Expr binds an expression over the columns of a schema. It has no aggregate, window function or subquery.
func (s Scope) Expr(x syntax.Expr, in *column.Schema) (e *expr.Expr, err error) {
	defer catch(&err)
	return formatted(s.binder(in).bind(x).e), nil
}

func (s Scope) binder(in *column.Schema) *binder {
	return &binder{dialect: s.Dialect, in: in, functions: scalarFunctions, declared: s.Functions, batch: s.Batch && s.Dialect == Spark}
}

// declaredFunction returns the function that a user has declared under a name, or nil.
func (b *binder) declaredFunction(name string) *function {
	f := b.declared[name]
	if f == nil {
		return nil
	}
	return &function{takes: strings.Repeat("x", f.Least), bind: func(c *call) value {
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

// otherBuiltins are the names of calls that are in no table of functions.
var otherBuiltins = strings.Fields(`if nvl2 isnull isnotnull cast try_cast extract row grouping grouping_id rollup cube
	row_number rank dense_rank percent_rank cume_dist ntile lag lead nth_value first_value last_value prev next
	tumble hop cumulate session window session_window descriptor explode posexplode unnest proctime current_watermark`)

// IsBuiltin reports whether SQL jobs or flows have a function of a name that users cannot take for their own.
func IsBuiltin(name string) bool {
	name = strings.ToLower(name)
	return scalarFunctions[name] != nil && scalarFunctions[name].reserved || aggregateFunctions[name].reserved || functions.All[name] != nil || slices.Contains(otherBuiltins, name)
}
