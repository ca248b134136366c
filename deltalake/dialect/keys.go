package dialect

import (
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// keyKernels let a plan group and join by values of any type, also by maps and variants.
func keyKernels() kernels {
	return kernels{
		"value_key": ofCells("x", func(out *column.Vector, a []cell) error {
			out.AppendString(a[0].key())
			return nil
		}),
		"from_value_key": ofCells("x", func(out *column.Vector, a []cell) error {
			_, err := out.AppendFromKey(string(a[0].v.Bytes(a[0].i)))
			return err
		}),
	}
}

// KeyOf returns a binary value that identifies the value of an expression.
func KeyOf(e *expr.Expr) *expr.Expr { return formatted(apply("value_key", binary, value{e: e}).e) }

// FromKey is the inverse of KeyOf, for values of a type.
func FromKey(key *expr.Expr, t *column.Type) *expr.Expr {
	return formatted(apply("from_value_key", t, value{e: key}).e)
}
