package expr

import (
	"math"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A compiler turns a bound expression into nodes.
type compiler struct {
	mode      Mode
	slots     int
	externals bool  // a call of an external function has been compiled
	scratch   frame // in which constants are computed
	common    []subexpression
}

// node returns an operation whose values have type t, or differ by row if t is nil or variant.
func (c *compiler) node(t *column.Type, args ...*node) *node {
	n := &node{typ: t, slot: c.slots, args: args, run: operate}
	c.slots++
	n.external = c.externals
	n.kind, _ = kindOf(t)
	if n.kind == mixed {
		n.typ = nil
	}
	return n
}

func (c *compiler) constant(t *column.Type, x column.Scalar) *node {
	n := c.node(t)
	n.run, n.value, n.safe = broadcast, &x, true
	return n
}

func (c *compiler) literal(x column.Scalar) *node {
	if x.Kind == column.OtherScalar {
		return c.constant(nil, x)
	}
	return c.constant(literalType(x), x)
}

// fold replaces an operation on constants by its value. One that fails stays, because only a row that needs it may
// raise the error.
func (c *compiler) fold(n *node) *node {
	if n.value != nil || n.kind == column.OtherScalar || slices.ContainsFunc(n.args, func(a *node) bool { return a.value == nil }) {
		return n
	}
	c.scratch.n = 1
	v, err := c.scratch.eval(n, nil)
	if err != nil {
		return n
	}
	return c.constant(n.typ, v.primitive(0))
}

func (c *compiler) compile(e *Expr) *node {
	switch e.Op {
	case "lit":
		if e.typ != nil {
			return c.constant(e.typ, e.Val)
		}
		return c.literal(e.Val)
	case "col":
		return c.column(e)
	case "or":
		return c.disjunction(e)
	case "lambda", "var":
		return c.misplaced(e)
	}
	if e.fn != nil && e.fn.columns != nil {
		return c.columnCall(e)
	}
	args := make([]*node, len(e.Args))
	for i, a := range e.Args {
		args[i] = c.compile(a)
	}
	n := c.operation(e, args)
	if slices.ContainsFunc(args, func(a *node) bool { return !a.safe }) {
		n.safe = false
	}
	if e.fn != nil && (e.fn.Volatile || e.fn.external != nil) {
		return n
	}
	return c.share(e, c.fold(n))
}

// operation chooses how an operation is computed. The node is safe if the operation itself is.
func (c *compiler) operation(e *Expr, args []*node) *node {
	switch e.Op {
	case "and":
		return c.logic(false, args[0], args[1])
	case "not":
		n := c.node(boolean, c.condition(args[0], "NOT needs a condition"))
		n.kernel, n.safe = negation, n.args[0].safe
		return n
	case "isnull":
		n := c.node(boolean, args...)
		n.kernel, n.nulls, n.safe = isNull, true, true
		return n
	case "case":
		return c.branches(e.Type(), args)
	case "cast":
		return c.cast(args[0], e.typ)
	case "try_cast":
		return c.castIn(TableRules, args[0], e.typ)
	case "index":
		return c.subscript(e, args)
	case "=", "!=", "<", "<=", ">", ">=", "<=>":
		return c.comparison(e, args)
	case "+", "-", "*", "/", "%", "neg":
		if e.typ != nil && isNarrow(e.typ) {
			return c.narrowArithmetic(e, args)
		}
		return c.arithmetic(e, args)
	}
	fn := e.function()
	switch {
	case fn == nil:
		return c.rowwise(e, nil, args)
	case fn.external != nil:
		c.externals = true
		return c.external(fn.external, fn.Type, args)
	case fn == coalesce || fn == nvl:
		return c.coalesce(e.Type(), args)
	case fn == modulo && isNumber(args[0].kind) && isNumber(args[1].kind):
		return c.branch(c.arithmetic(Binary("%", e.Args[0], e.Args[1]), args), e.Type())
	}
	return c.call(e, fn, args)
}

// rowwise returns a node with the row form of e and no kernel yet.
func (c *compiler) rowwise(e *Expr, t *column.Type, args []*node) *node {
	n, mode := c.node(t, args...), c.mode
	fn := e.function()
	n.strict, n.divides = e.Op != "<=>" && (fn == nil || !fn.Nulls), e.Op == "/" || e.Op == "%" || fn == modulo
	n.row = func(a []column.Scalar) (column.Scalar, error) { return e.compute(a, mode) }
	return n
}

// call compiles the call of a function.
func (c *compiler) call(e *Expr, fn *Function, args []*node) *node {
	types := make([]*column.Type, len(args))
	for i, a := range args {
		types[i] = a.typ
	}
	static := !slices.Contains(types, nil)
	var k *Kernel
	t := e.Type()
	if fn.owner == fn && (static || fn.Type != nil) {
		k = fn.kernel(types, t)
	}
	if k == nil {
		if fn.Type == nil && e.typ == nil && (fn.TypeOf == nil || !static) {
			t = nil // Row may return any of its arguments' types
		}
		return c.rowwise(e, t, args)
	}
	return c.invoke(strings.TrimPrefix(e.Op, "fn:"), k, fn.Nulls, t, args)
}

// implicit returns the cast of an argument that a kernel needs, or nil if it needs none.
func (c *compiler) implicit(a *node, t *column.Type) *node {
	if t == nil || holdsAs(a.typ, t) {
		return nil
	}
	return c.fold(c.cast(a, t))
}

// sameTree tells whether two bound expressions compute the same.
func sameTree(a, b *Expr) bool {
	return a.Op == b.Op && a.Val == b.Val && math.Signbit(a.Val.Real) == math.Signbit(b.Val.Real) &&
		a.fn == b.fn && a.Maybe == b.Maybe && slices.Equal(a.Name, b.Name) &&
		(a.typ == b.typ || a.typ != nil && b.typ != nil && a.typ.Equal(b.typ)) && slices.EqualFunc(a.Args, b.Args, sameTree)
}
