package plan

import (
	"fmt"
	"hash/fnv"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Formatted returns the expression with the Text of its tree, as it needs after a change.
func Formatted(e *expr.Expr) *expr.Expr {
	c := *e
	c.Text = e.Format()
	return &c
}

// Literal returns the expression of a constant.
func Literal(x column.Scalar) *expr.Expr { return Formatted(&expr.Expr{Op: "lit", Val: x}) }

// Bool returns TRUE or FALSE.
func Bool(x bool) *expr.Expr { return Literal(column.BoolOf(x)) }

// Long returns an integer.
func Long(x int64) *expr.Expr { return Literal(column.Scalar{Kind: column.IntScalar, Int: x}) }

// Null returns the null of a type.
func Null(t *column.Type) *expr.Expr { return Formatted(expr.CastTo(Literal(column.Scalar{}), t)) }

// Apply returns an operator of package expr with its operands.
func Apply(op string, operands ...*expr.Expr) *expr.Expr {
	return Formatted(&expr.Expr{Op: op, Args: operands, Pos: operands[0].Pos})
}

// Operands returns the operands of a chain of "and" or "or", in their order. A nil expression has none.
func Operands(op string, e *expr.Expr) (all []*expr.Expr) {
	var visit func(e *expr.Expr)
	visit = func(e *expr.Expr) {
		if e.Op != op {
			all = append(all, e)
			return
		}
		visit(e.Args[0])
		visit(e.Args[1])
	}
	if e != nil {
		visit(e)
	}
	return all
}

// Chain is the inverse of Operands.
func Chain(op string, operands ...*expr.Expr) *expr.Expr {
	if len(operands) == 0 {
		return nil
	}
	e := operands[0]
	for _, next := range operands[1:] {
		e = expr.Binary(op, e, next)
	}
	return Formatted(e)
}

// Reads returns the names of the columns that expressions read, in lower case. An expression may be nil.
func Reads(all ...*expr.Expr) map[string]bool {
	names := map[string]bool{}
	for _, e := range all {
		e.Columns(names)
	}
	return names
}

// Covers reports whether the node has all columns that an expression reads.
func (n *Node) Covers(e *expr.Expr) bool {
	for name := range Reads(e) {
		if n.Schema.Index(name) < 0 {
			return false
		}
	}
	return true
}

// Names returns the names of the node's columns.
func (n *Node) Names() []string {
	names := make([]string, len(n.Schema.Fields))
	for i, f := range n.Schema.Fields {
		names[i] = f.Name
	}
	return names
}

// Pick returns the projection that keeps the named columns, and adds further ones.
func Pick(names []string, added ...Column) Project {
	var p Project
	for _, name := range names {
		p.Columns = append(p.Columns, Column{name, Col(name)})
	}
	p.Columns = append(p.Columns, added...)
	return p
}

// Value returns the expression of one of the projection's columns, or nil.
func (o Project) Value(name string) *expr.Expr {
	i := slices.IndexFunc(o.Columns, func(c Column) bool { return strings.EqualFold(c.Name, name) })
	if i < 0 {
		return nil
	}
	return o.Columns[i].Value
}

// Substitute returns an expression with each column replaced by its value. It returns nil if value does for one of
// them, or if the expression reads a field of a value that is not a column.
func Substitute(e *expr.Expr, value func(name string) *expr.Expr) *expr.Expr {
	var visit func(e *expr.Expr) *expr.Expr
	visit = func(e *expr.Expr) *expr.Expr {
		c := *e
		if e.Op == "col" {
			switch v := value(e.Name[0]); {
			case v == nil || len(e.Name) == 1:
				return v
			case v.Op != "col":
				return nil
			default:
				c.Name = slices.Concat(v.Name, e.Name[1:])
				return &c
			}
		}
		c.Args = make([]*expr.Expr, len(e.Args))
		for i, a := range e.Args {
			if c.Args[i] = visit(a); c.Args[i] == nil {
				return nil
			}
		}
		return &c
	}
	if e = visit(e); e == nil {
		return nil
	}
	return Formatted(e)
}

// NewName returns a column name that is not taken, from a text that says what the column holds.
func NewName(text string, taken []string) string {
	const longest = 48
	if text = strings.ReplaceAll(text, "`", ""); len(text) > longest {
		h := fnv.New32a()
		h.Write([]byte(text)) //nolint:errcheck // a hash does not fail
		text = fmt.Sprintf("%s~%08x", strings.ToValidUTF8(text[:longest-9], ""), h.Sum32())
	}
	name := text
	for i := 2; name == "" || name == Rest || column.ContainsFold(taken, name); i++ {
		name = fmt.Sprint(text, "#", i)
	}
	return name
}

// ComparedAs returns the type in which values of two types are equal exactly if = says so, or nil if it knows none.
func ComparedAs(a, b *column.Type) *column.Type {
	isMoment := func(t *column.Type) bool { return t.Kind >= column.KindDate && t.Kind <= column.KindTimestampNTZ }
	if a.Equal(b) && a.Ordered() || numberClass(a) != 0 && numberClass(b) != 0 || isMoment(a) && isMoment(b) {
		return expr.CommonType(a, b)
	}
	return nil
}

// SameKeys reports whether equal values of two types have equal keys, so that a join needs no cast.
func SameKeys(a, b *column.Type) bool {
	return a.Equal(b) || numberClass(a) != 0 && numberClass(a) == numberClass(b)
}

// Comparands returns a value of each of two nodes with the casts after which their keys compare as they do, and their
// common type. It returns nil for all unless each value reads its own node, and only that.
func Comparands(left, right *Node, l, r *expr.Expr) (_, _ *expr.Expr, _ *column.Type) {
	if !left.Covers(l) || !right.Covers(r) || len(Reads(l)) == 0 || len(Reads(r)) == 0 {
		return nil, nil, nil
	}
	leftType, leftErr := TypeOf(l, left.Schema)
	rightType, rightErr := TypeOf(r, right.Schema)
	if leftErr != nil || rightErr != nil {
		return nil, nil, nil
	}
	t := ComparedAs(leftType, rightType)
	if t == nil {
		return nil, nil, nil
	}
	if !SameKeys(leftType, t) {
		l = expr.CastTo(l, t)
	}
	if !SameKeys(rightType, t) {
		r = expr.CastTo(r, t)
	}
	return l, r, t
}
