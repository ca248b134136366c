package plan

import (
	"errors"
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Col returns the expression that reads a column, or with more names a field within it.
func Col(names ...string) *expr.Expr {
	return &expr.Expr{Op: "col", Name: names, Text: strings.Join(names, ".")}
}

// Compile returns the program of an expression in a plan. What has no result, such as a division by zero, is an error.
func Compile(e *expr.Expr, in *column.Schema) (*expr.Program, error) { return e.Compile(in, expr.ANSI) }

// ErrUntyped is returned for an expression whose values must form a column, but have no common type.
var ErrUntyped = errors.New("its type depends on the record")

// TypeOf returns the type of an expression over rows of a schema.
func TypeOf(e *expr.Expr, in *column.Schema) (*column.Type, error) {
	program, err := Compile(e, in)
	if err != nil {
		return nil, err
	}
	t := program.Type()
	if t == nil || t.IsVoid() {
		return nil, fmt.Errorf("%q: %w", e.String(), ErrUntyped)
	}
	return t, nil
}

// checkCondition refuses an expression that cannot be true or false. A variant may be either, so it is accepted.
func checkCondition(e *expr.Expr, in *column.Schema) error {
	t, err := TypeOf(e, in)
	switch {
	case errors.Is(err, ErrUntyped):
		return nil
	case err == nil && t.Kind != column.KindBoolean && !t.IsVariant():
		return fmt.Errorf("a condition is needed here, and %s is a %s", e, t)
	}
	return err
}

// columnOf returns the position of the column that an expression reads unchanged, or -1.
func columnOf(e *expr.Expr, in *column.Schema) int {
	if e.Op != "col" || len(e.Name) != 1 {
		return -1
	}
	return in.Index(e.Name[0])
}

// nameOf returns the name of the column that an expression is, or "".
func nameOf(e *expr.Expr) string {
	if e.Op != "col" || len(e.Name) != 1 {
		return ""
	}
	return e.Name[0]
}
