package expr

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// A Tree is an expression as plain data, for storage. It has what decides the result, and no text or position.
type Tree struct {
	Op string `plan:"Op"`
	// Args are the operands. A binary operator with more than two is a chain that is computed from the left.
	Args   []Tree        `plan:"Args"`
	Name   []string      `plan:"Name"`
	Value  column.Scalar `plan:"Value"`
	Type   *column.Type  `plan:"Type"`
	Maybe  bool          `plan:"Maybe"`
	Strict bool          `plan:"Strict"`
}

// binaryOperators and unaryOperators are the values of Expr.Op beside "col", "lit", "case", "lambda", "var" and calls.
var (
	binaryOperators = []string{"and", "or", "=", "!=", "<", "<=", ">", ">=", "<=>", "+", "-", "*", "/", "%", "||", "like", "index"}
	unaryOperators  = []string{"not", "isnull", "neg", "cast", "try_cast"}
)

// Tree returns the expression as plain data.
func (e *Expr) Tree() Tree {
	t := Tree{Op: e.Op, Name: e.Name, Value: e.Val, Type: e.typ, Maybe: e.Maybe, Strict: e.mode == ANSI}
	if !slices.Contains(binaryOperators, e.Op) {
		for _, a := range e.Args {
			t.Args = append(t.Args, a.Tree())
		}
		return t
	}
	left := e
	for left.Op == e.Op && left.typ == e.typ && left.Maybe == e.Maybe && left.mode == e.mode {
		t.Args = append(t.Args, left.Args[1].Tree())
		left = left.Args[0]
	}
	t.Args = append(t.Args, left.Tree())
	slices.Reverse(t.Args)
	return t
}

// FromTree is the inverse of Expr.Tree. It refuses an operator that it does not know, and a function that is not one
// of f. The result has no Text.
func (f Functions) FromTree(t Tree) (*Expr, error) {
	e := &Expr{Op: t.Op, Name: t.Name, Val: t.Value, typ: t.Type, Maybe: t.Maybe}
	if t.Strict {
		e.mode = ANSI
	}
	for _, arg := range t.Args {
		a, err := f.FromTree(arg)
		if err != nil {
			return nil, err
		}
		e.Args = append(e.Args, a)
	}
	name, isCall := strings.CutPrefix(t.Op, "fn:")
	var fits bool
	switch n := len(e.Args); {
	case isCall:
		if e.fn = f[name]; e.fn == nil {
			return nil, errorAt(UnknownFunction, 0, name, "the function %q is unknown", name)
		}
		fits = n >= e.fn.Least && n <= e.fn.Most
	case t.Op == "col":
		fits = n == 0 && len(t.Name) > 0
	case t.Op == "lit":
		fits = n == 0
	case t.Op == "lambda":
		fits = n == 1
	case t.Op == "var":
		fits = n == 0 && len(t.Name) == 1 && t.Type != nil
	case t.Op == "case":
		fits = n >= 3 && n%2 == 1
	case slices.Contains(unaryOperators, t.Op):
		fits = n == 1 && (!strings.HasSuffix(t.Op, "cast") || t.Type != nil)
	case !slices.Contains(binaryOperators, t.Op):
		return nil, errorAt(Unsupported, 0, t.Op, "the operator %q is unknown", t.Op)
	case n >= 2:
		return chainOf(*e), nil
	}
	if !fits {
		return nil, errorAt(WrongArguments, 0, name, "%q does not have the operands that it needs", name)
	}
	return e, nil
}

// chainOf applies a binary operator to all its operands, from the left.
func chainOf(all Expr) *Expr {
	left := all.Args[0]
	for _, right := range all.Args[1:] {
		link := all
		link.Args = []*Expr{left, right}
		left = &link
	}
	return left
}
