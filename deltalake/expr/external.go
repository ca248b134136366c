package expr

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// An External is a function that something else computes for many rows at once, such as another process. It is called
// only for the rows that need its value, and never while an expression is compiled.
type External struct {
	Name string // for messages
	ID   string // tells it from all other functions, and from its other versions
	// Parameters is nil for a generic function. That has one argument, a struct of any type, into which package dialect
	// packs the written ones.
	Parameters *column.Schema
	Aggregates bool // the generic function computes one value from the rows of a group
	// Compute returns a value of the function's Type for each row. Arguments may be null. It is safe for concurrent use.
	Compute func(arguments *column.Batch) (*column.Vector, error)
}

// Function returns the function that an expression can call.
func (x *External) Function(returns *column.Type, volatile bool) *Function {
	n := 1
	if x.Parameters != nil {
		n = len(x.Parameters.Fields)
	}
	return &Function{Least: n, Most: n, Type: returns, Nulls: true, Nested: true, Volatile: volatile, external: x}
}

// External returns what computes the function, or nil if Weir does.
func (f *Function) External() *External { return f.external }

// Externals returns the IDs of the external functions that the expression calls, with repetitions.
func (e *Expr) Externals() (ids []string) {
	if e.fn != nil && e.fn.external != nil {
		ids = append(ids, e.fn.external.ID)
	}
	for _, a := range e.Args {
		ids = append(ids, a.Externals()...)
	}
	return ids
}

// check refuses arguments that would change their meaning on the way to their parameters.
func (x *External) check(args []*Expr) error {
	if x.Parameters == nil {
		if t := args[0].Type(); t == nil || t.Kind != column.KindStruct || t.IsVariant() {
			return fmt.Errorf("%s can be called only in the dialect spark", x.Name)
		}
		return nil
	}
	for i, p := range x.Parameters.Fields {
		if t := args[i].Type(); !passes(t, p.Type) {
			return fmt.Errorf("the parameter %s of %s is a %s, and this argument is a %s: cast it", p.Name, x.Name, p.Type, t)
		}
	}
	return nil
}

// passes reports whether values of one type are passed as another without a cast. An overflow is an error of the row.
func passes(from, to *column.Type) bool {
	a, fromScale := kindOf(from)
	b, toScale := kindOf(to)
	switch {
	case a == mixed || a == column.NullScalar:
		return true
	case b == column.FloatScalar:
		return isNumber(a)
	case isExact(b):
		return isExact(a) && fromScale <= toScale
	case b == column.TimeScalar:
		return a == b || a == column.DateScalar
	case from.Kind != to.Kind || a != b || len(from.Fields) != len(to.Fields):
		return false
	}
	for i, f := range from.Fields {
		if !strings.EqualFold(f.Name, to.Fields[i].Name) || !passes(f.Type, to.Fields[i].Type) {
			return false
		}
	}
	return (to.Key == nil || passes(from.Key, to.Key)) && (to.Elem == nil || passes(from.Elem, to.Elem))
}

// externalArguments converts the arguments of an external function in place, and returns their schema.
func (c *compiler) externalArguments(x *External, args []*node) *column.Schema {
	if x.Parameters == nil {
		return column.NewSchema(column.Col("arguments", args[0].typ))
	}
	for i, p := range x.Parameters.Fields {
		args[i] = c.conversion(args[i], p.Type, func(value column.Scalar) (column.Scalar, error) {
			if kind, _ := kindOf(p.Type); kind == column.IntScalar && hasFraction(value) {
				return value, fmt.Errorf("the parameter %s of %s is a %s, and cannot hold %s", p.Name, x.Name, p.Type, value.Text())
			}
			return convert(value, p.Type, ANSI)
		})
	}
	return x.Parameters
}

// external compiles the call of an external function.
func (c *compiler) external(x *External, returns *column.Type, args []*node) *node {
	parameters := c.externalArguments(x, args)
	n := c.node(returns, args...)
	n.nulls = true
	n.kernel = func(s *step) error {
		batch := column.NewBatch(parameters)
		batch.Len = s.n
		for i, to := range batch.Columns {
			if to.Type.Primitive() {
				to.Reserve(s.n)
			}
			if err := s.in[i].appendTo(to, s.n, s.n); err != nil {
				return err
			}
		}
		results, err := x.Compute(batch)
		if err == nil {
			s.out.load(results, 0, s.n, nil)
		}
		return err
	}
	return n
}
