package expr

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
)

// As returns a number literal, an arithmetic operation on numbers, a CASE or a call with a declared result type, in
// place of the inferred one. It is for binders with type rules of their own.
//
// Arithmetic on integers fails if the type cannot hold its result. Arithmetic on decimals rounds to the type's scale,
// and the type must hold every result of up to 38 digits. A function must return values of the type.
func (e *Expr) As(t *column.Type) *Expr {
	c := *e
	c.typ, c.known = t, nil
	return &c
}

// TryCastTo returns TRY_CAST(e AS t), which is null where the cast has no result.
func TryCastTo(e *Expr, t *column.Type) *Expr {
	return &Expr{Op: "try_cast", Args: []*Expr{e}, typ: t, Pos: e.Pos}
}

// Call returns the call of one of the functions.
func (f Functions) Call(name string, args ...*Expr) (*Expr, error) {
	fn := f[name]
	switch {
	case fn == nil:
		return nil, errorAt(UnknownFunction, 0, name, "function %q is not supported in expressions", name)
	case len(args) < fn.Least || len(args) > fn.Most:
		return nil, errorAt(WrongArguments, 0, name, "function %q does not take %d arguments", name, len(args))
	}
	return &Expr{Op: "fn:" + name, Args: args, fn: fn}, nil
}

// isNarrow reports whether numbers of the type are computed in a wider one.
func isNarrow(t *column.Type) bool {
	return t.Kind >= column.KindByte && t.Kind <= column.KindInteger || t.Kind == column.KindFloat
}

// narrowArithmetic computes in 64 bits and then narrows the result to its declared type.
func (c *compiler) narrowArithmetic(e *Expr, args []*node) *node {
	return c.conversion(c.arithmetic(e.As(wide(e.typ)), args), e.typ, func(x column.Scalar) (column.Scalar, error) {
		return x, fmt.Errorf("deltalake: the result %s overflows the type %s: cast an operand to BIGINT", x.Text(), e.typ)
	})
}
