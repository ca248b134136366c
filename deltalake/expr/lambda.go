package expr

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// Lambda returns an argument that a function of OfColumns computes for values of its choice. The body reads those with
// Variable. It may also read columns, and the variables of enclosing lambdas.
func Lambda(parameters []string, body *Expr) *Expr {
	return &Expr{Op: "lambda", Name: parameters, Args: []*Expr{body}, Pos: body.Pos}
}

// Variable returns a parameter of the innermost enclosing Lambda that has one of the name.
func Variable(name string, t *column.Type) *Expr {
	return &Expr{Op: "var", Name: []string{name}, typ: t}
}

// OfColumns returns a function that computes many rows at once and may take lambdas. It is given null arguments too.
// Each call must declare its type with As.
func OfColumns(least, most int, compute func(*ColumnCall) error) *Function {
	return &Function{Least: least, Most: most, Nulls: true, Nested: true, columns: compute}
}

// A ColumnCall has the arguments of a function of OfColumns for Len rows.
type ColumnCall struct {
	Len  int
	Args []*column.Vector // without the lambdas
	Out  *column.Vector   // is empty; the function appends a result for each row, or replaces it

	lambdas  []closure
	captured []*column.Vector
}

// Apply computes the k-th lambda once for each entry of rows, which is the row of the call whose columns it reads. Each
// parameter has a value for each entry. Those that the lambda does not declare are ignored.
func (c *ColumnCall) Apply(k int, rows []int32, parameters ...*column.Vector) (*column.Vector, error) {
	if k >= len(c.lambdas) || len(parameters) < c.lambdas[k].parameters {
		return nil, errors.New("a lambda is missing, or has too many parameters")
	}
	l := c.lambdas[k]
	batch := &column.Batch{Len: len(rows), Columns: slices.Clone(parameters[:l.parameters])}
	for _, from := range c.captured[l.from:l.to] {
		v := column.NewVector(from.Type)
		v.Gather(from, rows)
		batch.Columns = append(batch.Columns, v)
	}
	return l.body.Column(batch, l.body.Type(), "lambda")
}

// A closure is a compiled lambda. Its body reads a batch of the parameters, followed by the captured values [from, to).
type closure struct {
	body       *Program
	parameters int
	from, to   int
}

// closure compiles a bound lambda, and appends the columns and outer variables that it reads to captured.
func (c *compiler) closure(lambda *Expr, captured *[]*Expr) closure {
	l := closure{parameters: len(lambda.Name), from: len(*captured)}
	var visit func(e *Expr, inner []string) *Expr
	visit = func(e *Expr, inner []string) *Expr {
		if e.Op == "col" || e.Op == "var" && !slices.Contains(inner, e.Name[0]) {
			at := slices.Index(lambda.Name, e.Name[0])
			if e.Op == "col" || at < 0 {
				at, *captured = l.parameters+len(*captured)-l.from, append(*captured, e)
			}
			return &Expr{Op: "col", Name: []string{fmt.Sprint(e.Name[0], "#", at)}, Path: []int{at}, Field: e.Type()}
		}
		if e.Op == "lambda" {
			inner = slices.Concat(inner, e.Name)
		}
		out := *e
		out.Args = make([]*Expr, len(e.Args))
		for i, a := range e.Args {
			out.Args[i] = visit(a, inner)
		}
		return &out
	}
	l.body = visit(lambda.Args[0], nil).program(c.mode)
	l.to = len(*captured)
	return l
}

// misplaced compiles a lambda outside of a call, or a variable outside of its lambda.
func (c *compiler) misplaced(e *Expr) *node {
	n := c.node(e.Type())
	n.kernel = func(*step) error { return fmt.Errorf("deltalake: %s has no value here", e.Format()) }
	return n
}

// columnCall compiles the call of a function of OfColumns.
func (c *compiler) columnCall(e *Expr) *node {
	var values, captured []*Expr
	var lambdas []closure
	for _, a := range e.Args {
		if a.Op == "lambda" {
			lambdas = append(lambdas, c.closure(a, &captured))
		} else {
			values = append(values, a)
		}
	}
	operands, n := slices.Concat(values, captured), c.node(e.Type())
	for _, a := range operands {
		operand := c.compile(a)
		if e.fn.ExactVariants && a.Op == "col" && operand.kind == mixed {
			operand.run = readVariant(a, ANSI, column.Variant.ExactScalar)
		}
		n.args = append(n.args, operand)
	}
	n.nulls, n.strict, n.external = true, !e.fn.Nulls, c.externals
	n.kernel = func(s *step) (err error) {
		all := make([]*column.Vector, len(operands))
		for k, a := range operands {
			all[k], err = s.in[k].vector(a.Type(), s.n)
			if err != nil {
				return err
			}
		}
		call := &ColumnCall{Len: s.n, Args: all[:len(values)], Out: column.NewVector(e.Type()), lambdas: lambdas, captured: all[len(values):]}
		if err := e.fn.columns(call); err != nil {
			return fmt.Errorf("%s: %w", strings.TrimPrefix(e.Op, "fn:"), err)
		}
		return s.setAll(call.Out, e.fn.ExactVariants)
	}
	if lambdas != nil || e.fn.Volatile {
		return n
	}
	return c.fold(n)
}

// vector returns n rows as a column of their type.
func (v *vec) vector(t *column.Type, n int) (*column.Vector, error) {
	out := column.NewVector(t)
	if v.kind != mixed {
		if t.Primitive() {
			out.Reserve(n)
		}
		return out, v.appendTo(out, n, n)
	}
	for i := range n {
		if x := v.primitive(i); !out.AppendScalar(x) {
			return nil, fmt.Errorf("deltalake: %q is no %s", x.Text(), t)
		}
	}
	return out, nil
}

// setAll takes a column of the node's type as the result.
func (s *step) setAll(results *column.Vector, exactVariants bool) error {
	if s.kind != mixed {
		s.out.load(results, 0, s.n, nil)
		return nil
	}
	for i := range s.n {
		x, err := results.NestedAt(i)
		if exactVariants && !results.Null(i) && x.Kind != column.OtherScalar {
			x, err = column.Variant{Value: results.Children[0].Bytes(i), Metadata: results.Children[1].Bytes(i)}.ExactScalar()
		}
		if err == nil {
			err = s.set(i, x)
		}
		if err != nil {
			return err
		}
	}
	return nil
}
