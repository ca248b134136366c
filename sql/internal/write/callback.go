package write

import (
	"errors"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// An evaluated is an expression that Weir's evaluator computes from arguments that DuckDB computes.
type evaluated struct {
	tree      syntax.Expr // reads the columns of schema
	schema    column.Schema
	arguments []syntax.Expr // one for each column
}

// argument adds an argument, whose type the caller must set, and returns the column that stands for it.
func (e *evaluated) argument(x syntax.Expr) syntax.Expr {
	name := "c" + strconv.Itoa(len(e.arguments)+1)
	e.arguments, e.schema.Fields = append(e.arguments, x), append(e.schema.Fields, column.Col(name, nil))
	return &syntax.Column{Name: syntax.NewName(name)}
}

// callback returns the call by which DuckDB gets the value of an expression.
func (d *dml) callback(e *evaluated) (syntax.Expr, error) {
	scope := dialect.Scope{Dialect: dialect.Flow, Records: new(dialect.Records)}
	bound, err := scope.Expr(e.tree, &e.schema)
	if err != nil {
		return nil, err
	}
	program, err := bound.Compile(&e.schema, expr.ANSI)
	if err != nil {
		return nil, err
	}
	result := program.Type()
	if result == nil || result.IsVoid() || result.IsVariant() || result.IsInterval() || bound.Volatile() {
		return nil, errors.ErrUnsupported
	}
	c := &ducksql.Callback{Arguments: &e.schema, Result: result}
	c.Compute = func(rows *column.Batch) (*column.Vector, error) { return program.Column(rows, result, "value") }
	x, err := syntax.ParseExpr(d.w.printer.Texts.Call(c, nil), syntax.DuckDB)
	if err != nil {
		return nil, err
	}
	call := x.(*syntax.Call)
	call.Span = syntax.Span{} // it is not in the statement's text
	for i, a := range e.arguments {
		call.Args = append(call.Args, sqltext.CastNode(a, sqltext.PlainType(ducksql.TypeName(e.schema.Fields[i].Type))))
	}
	d.callbacks[c.Function()] = true
	return call, d.w.printer.Register(nil)
}
