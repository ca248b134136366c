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

// A SortColumn is a column with its order.
type SortColumn struct {
	column.Field
	column.Order
}

// sortedForms has, for each basic function that sees the order of arrival, the one that takes sort keys instead.
var sortedForms = map[string]string{
	"earliest": "min_by", "latest": "max_by", "values": "sorted_list", "listagg": "sorted_listagg",
}

// InOrder returns a call whose result is that of c if the rows arrive sorted. t is the type of c's argument.
func (c BasicCall) InOrder(t *column.Type, order []SortColumn) BasicCall {
	if len(order) == 0 || sortedForms[c.Function] == "" || c.Distinct && c.Function == "listagg" {
		return c
	}
	b, argument := Scope{}.binder(new(column.Schema)), value{e: c.Argument, t: t, varies: true}
	var fields []value
	for _, k := range order {
		key := value{e: &expr.Expr{Op: "col", Name: []string{k.Name}}, t: k.Type, varies: true}
		fields = append(fields, b.orderKey(key, k.Order))
	}
	if c.Function == "listagg" {
		for _, f := range t.Fields {
			fields = append(fields, b.member(nil, argument, textLiteral(f.Name), true))
		}
	} else {
		fields = append(fields, argument)
	}
	c.Function, c.Argument = sortedForms[c.Function], formatted(nullWhere(isNull(argument), b.tuple(nil, fields...)).e)
	return c
}
