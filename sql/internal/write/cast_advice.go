package write

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// DuckDB computes in the types of the operands, and not in that of the column which gets the value. Its errors name
// neither the expression nor a cure, so this file finds the operand that needs a cast:
//
//	SET total = pieces * cents         =>  CAST(pieces AS BIGINT)
//	SET place = coalesce(bay, 'yard')  =>  CAST(bay AS VARCHAR)

// withCastAdvice adds to an error of DuckDB's the cast that would let the statement run, if it finds one.
func (d *dml) withCastAdvice(st syntax.Statement, err error) error {
	e, ok := errors.AsType[*duckdb.Error](err)
	if !ok {
		return err
	}
	var find func(syntax.Node) syntax.Expr
	var to, purpose string
	switch e.Type {
	case duckdb.ErrorTypeOutOfRange:
		find, to, purpose = d.narrowOperand, "BIGINT", "to compute in 64 bits"
	case duckdb.ErrorTypeConversion, duckdb.ErrorTypeBinder:
		find, to, purpose = d.operandAmongText, "VARCHAR", "to use it as a string"
	default:
		return err
	}
	var operand syntax.Expr
	syntax.Walk(st, func(n syntax.Node) bool {
		if operand == nil {
			operand = find(n)
		}
		return operand == nil
	})
	if operand == nil {
		return err
	}
	return fmt.Errorf("%w (write CAST(%s AS %s) %s)", err, sqltext.Print(operand), to, purpose)
}

// narrowOperand returns an operand of arithmetic that is an integer column with fewer than 64 bits, or nil.
func (d *dml) narrowOperand(n syntax.Node) syntax.Expr {
	op, ok := n.(*syntax.Binary)
	if !ok || !slices.Contains([]string{"+", "-", "*"}, op.Op) {
		return nil
	}
	return d.firstColumn([]syntax.Expr{op.Left, op.Right}, func(k column.Kind) bool {
		return k == column.KindByte || k == column.KindShort || k == column.KindInteger
	})
}

// takeText are common functions whose first argument must be a string.
var takeText = strings.Fields("length upper lower trim ltrim rtrim lpad rpad replace md5 substr substring left right")

// operandAmongText returns a column of another type that stands where a string is needed, or nil.
func (d *dml) operandAmongText(n syntax.Node) syntax.Expr {
	isOther := func(k column.Kind) bool { return k != column.KindString }
	var choices []syntax.Expr
	switch n := n.(type) {
	case *syntax.Call:
		switch name := strings.ToLower(n.Name.String()); {
		case len(n.Args) == 0:
		case slices.Contains(takeText, name):
			return d.firstColumn(n.Args[:1], isOther)
		case name == "if":
			choices = n.Args[1:]
		case name == "coalesce", name == "ifnull", name == "nvl":
			choices = n.Args
		}
	case *syntax.Case:
		for _, when := range n.Whens {
			choices = append(choices, when.Then)
		}
		choices = append(choices, n.Else)
	}
	if !slices.ContainsFunc(choices, d.isText) {
		return nil
	}
	return d.firstColumn(choices, isOther)
}

func (d *dml) isText(x syntax.Expr) bool {
	literal, ok := x.(*syntax.Literal)
	_, of := d.targetColumn(x)
	return ok && literal.Kind == syntax.String || of != nil && of.Kind == column.KindString
}

// firstColumn returns the first expression that is a column of the target with some kind of type, or nil.
func (d *dml) firstColumn(all []syntax.Expr, fits func(column.Kind) bool) syntax.Expr {
	for _, x := range all {
		if _, of := d.targetColumn(x); of != nil && fits(of.Kind) {
			return x
		}
	}
	return nil
}
