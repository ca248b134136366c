package dialect

import (
	"bytes"
	"errors"
	"fmt"
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// operatorKernels are those that the binder calls for operators, and for parts of many functions.
func operatorKernels() kernels {
	return kernels{
		"div":          byTypes(2, 2, divKernel),
		"flink_divide": perRow("nn", double, func(c *expr.Call) error { return c.SetFloat(c.Float(0) / c.Float(1)) }),
		"bitwise_and":  perRow("ii", bigint, func(c *expr.Call) error { return c.SetInt(c.Int(0) & c.Int(1)) }),
		"bitwise_or":   perRow("ii", bigint, func(c *expr.Call) error { return c.SetInt(c.Int(0) | c.Int(1)) }),
		"bitwise_xor":  perRow("ii", bigint, func(c *expr.Call) error { return c.SetInt(c.Int(0) ^ c.Int(1)) }),
		"bitwise_not":  perRow("i", bigint, func(c *expr.Call) error { return c.SetInt(^c.Int(0)) }),
		"sort_key": byTypes(1, 1, always(asIs(func(c *expr.Call) error {
			v, row := c.Nested(0)
			c.Out = v.AppendSortKey(c.Out, row, column.Order{})
			return c.SetText(nil)
		}))),
		// json_start is the first character of a JSON text, and empty for any other text.
		"json_start": perRow("s", text, func(c *expr.Call) error {
			if !isValidJSON(c.Text(0)) {
				return c.SetText(nil)
			}
			return c.SetText(bytes.TrimSpace(c.Text(0))[:1])
		}),
		"like_pattern": ofScalars("ss", text, likePatternRow),
		"similar_pattern": ofScalars("ss", text, func(a []column.Scalar) (column.Scalar, error) {
			return similarPattern(a[0].Str, a[1].Str)
		}),
		// with(values.., lambda) computes the lambda for the values. try_with is null in the rows in which that fails.
		"with": ofColumns(2, maxParts, func(c *expr.ColumnCall) (err error) {
			c.Out, err = c.Apply(0, column.AllRows(c.Len), c.Args...)
			return err
		}),
		"try_with": ofColumns(2, maxParts, func(c *expr.ColumnCall) error {
			attempt(c, column.AllRows(c.Len))
			return nil
		}),
	}
}

var errZeroDivisor = errors.New("division by zero")

// divKernel divides two integers, or two decimals of one scale, and drops the fraction.
func divKernel(args []*column.Type, _ *column.Type) *expr.Kernel {
	if args[0].Kind == column.KindDecimal {
		return asIs(func(c *expr.Call) error {
			if c.Decimal(1) == (column.Decimal{}) {
				return errZeroDivisor
			}
			q, _ := c.Decimal(0).QuoRem(c.Decimal(1))
			n, ok := q.Int64()
			if !ok {
				return fmt.Errorf("the quotient %s overflows the type long", q.Text(0))
			}
			return c.SetInt(n)
		})
	}
	return kernelOf("i", func(c *expr.Call) error {
		a, b := c.Int(0), c.Int(1)
		switch {
		case b == 0:
			return errZeroDivisor
		case a == math.MinInt64 && b == -1:
			return fmt.Errorf("%d / -1 overflows", a)
		}
		return c.SetInt(a / b)
	})
}

func likePatternRow(a []column.Scalar) (column.Scalar, error) {
	return translatePattern(a[0].Str, a[1].Str, "%_", func(r rune, escaped bool) string {
		if escaped || r == '\\' {
			return `\` + string(r)
		}
		return string(r)
	})
}
