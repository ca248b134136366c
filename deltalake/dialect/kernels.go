package dialect

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// A kernel makes what the evaluator calls under a name. Stored plans have that name, so it keeps its meaning, and a
// new meaning gets a new name. Where Flink's meaning differs from Spark's, the name starts with "flink_".
type kernel func(name string) *expr.Function

type kernels map[string]kernel

type scalarRow func(a []column.Scalar) (column.Scalar, error)

// kernelTypes has the letters by which a kernel names the types of its arguments. x is any type that is not nested,
// and j any type. Letters after ? may be left out, and the one before + repeats.
var kernelTypes = map[byte]*column.Type{'s': text, 'i': bigint, 'n': double, 'd': date, 't': timestamp}

// perRow reads its arguments in their columns, and needs no allocation. A null argument makes the result null.
func perRow(takes string, returns *column.Type, row func(*expr.Call) error) kernel {
	return func(name string) *expr.Function {
		letters, least, most := arity(takes)
		return kernelOf(letters, row).Function(name, least, most, returns)
	}
}

// ofScalars is slower than perRow, but can take arrays and objects within variants.
func ofScalars(takes string, returns *column.Type, row scalarRow) kernel {
	return func(name string) *expr.Function {
		letters, least, most := arity(takes)
		f := &expr.Function{Least: least, Most: most, Type: returns, Nested: strings.Contains(letters, "j")}
		f.Row = func(a []column.Scalar, _ expr.Mode) (x column.Scalar, err error) {
			in := make([]column.Scalar, len(a))
			for i := 0; i < len(a) && err == nil; i++ {
				in[i], err = argument(a[i], letters[min(i, len(letters)-1)])
			}
			if err == nil {
				x, err = row(in)
			}
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			return x, err
		}
		return f
	}
}

// withNulls is ofScalars for a function that gets its arguments as they are, also the nulls.
func withNulls(least, most int, returns *column.Type, row scalarRow) kernel {
	return func(string) *expr.Function {
		f := &expr.Function{Least: least, Most: most, Type: returns, Nulls: true, Nested: true}
		f.Row = func(a []column.Scalar, _ expr.Mode) (column.Scalar, error) { return row(a) }
		return f
	}
}

// A kernelChoice picks the code for the types of a call.
type kernelChoice = func(args []*column.Type, returns *column.Type) *expr.Kernel

// byTypes depends on the types of the arguments, or on the declared type of the result.
func byTypes(least, most int, choose kernelChoice) kernel {
	return func(name string) *expr.Function {
		row := func([]column.Scalar, expr.Mode) (column.Scalar, error) {
			return column.Scalar{}, fmt.Errorf("%s does not take a variant: cast it", name)
		}
		return expr.Function{Least: least, Most: most, Nested: true, Row: row}.WithKernels(choose)
	}
}

// ofColumns computes many rows at once, and may take lambdas.
func ofColumns(least, most int, compute func(*expr.ColumnCall) error) kernel {
	return func(string) *expr.Function { return expr.OfColumns(least, most, compute) }
}

// ofCells appends the result of a row to a vector of the call's declared type. The letters of takes are x for an
// argument whose null makes the result null, and o for one that the function gets anyway.
func ofCells(takes string, row func(out *column.Vector, a []cell) error) kernel {
	letters, least, most := arity(takes)
	if strings.HasSuffix(takes, "+") {
		most = maxParts
	}
	return ofColumns(least, most, func(c *expr.ColumnCall) error {
		args := make([]cell, len(c.Args))
		for i := range c.Len {
			missing := false
			for k, v := range c.Args {
				args[k], missing = cell{v, i}, missing || v.Null(i) && letters[min(k, len(letters)-1)] == 'x'
			}
			if missing {
				c.Out.AppendNull()
			} else if err := row(c.Out, args); err != nil {
				return err
			}
		}
		return nil
	}).changed(func(f *expr.Function) { f.Nulls = strings.Contains(letters, "o") })
}

// builtin gives a function of package expr further names.
func builtin(name string) kernel { return func(string) *expr.Function { return expr.Builtin()[name] } }

// specialized adds faster code for some types of arguments.
func (k kernel) specialized(choose kernelChoice) kernel {
	return func(name string) *expr.Function { return k(name).WithKernels(choose) }
}

func (k kernel) changed(change func(*expr.Function)) kernel {
	return func(name string) *expr.Function {
		f := k(name)
		change(f)
		return f
	}
}

func (k kernel) takingNulls() kernel  { return k.changed(func(f *expr.Function) { f.Nulls = true }) }
func (k kernel) takingNested() kernel { return k.changed(func(f *expr.Function) { f.Nested = true }) }
func (k kernel) volatile() kernel     { return k.changed(func(f *expr.Function) { f.Volatile = true }) }

func (k kernel) typedBy(of func(args []*expr.Expr) *column.Type) kernel {
	return k.changed(func(f *expr.Function) { f.Type, f.TypeOf = nil, of })
}

// arity returns the letters of takes, and how many arguments they stand for.
func arity(takes string) (letters string, least, most int) {
	must, may, _ := strings.Cut(takes, "?")
	letters, repeats := strings.CutSuffix(must+may, "+")
	if repeats {
		return letters, len(strings.TrimSuffix(must, "+")), 64
	}
	return letters, len(must), len(letters)
}

func kernelOf(letters string, row func(*expr.Call) error) *expr.Kernel {
	k := &expr.Kernel{Convert: convert, Row: row}
	for i := range len(letters) {
		k.Takes = append(k.Takes, kernelTypes[letters[i]])
	}
	return k
}

// argument brings a value into the type of a letter.
func argument(x column.Scalar, letter byte) (column.Scalar, error) {
	if letter == 'j' {
		return x, nil
	}
	return convert(x, kernelTypes[letter])
}

// convert casts an argument that is not nested to a type, unless that is nil. It makes no integer of a fraction.
func convert(x column.Scalar, t *column.Type) (column.Scalar, error) {
	if x.Kind == column.OtherScalar {
		return x, fmt.Errorf("%s is an array or object, and none can stand here", x.Text())
	}
	if t == nil {
		return x, nil
	}
	y, ok := x.Cast(t)
	if ok && y.Kind == column.IntScalar && (x.Kind == column.FloatScalar || x.Kind == column.DecimalScalar) {
		c, same := x.Compare(y)
		ok = same && c == 0
	}
	if !ok {
		return y, fmt.Errorf("%q is no %s", x.Text(), t)
	}
	return y, nil
}

func ofInt(n int64) column.Scalar     { return column.Scalar{Kind: column.IntScalar, Int: n} }
func ofFloat(x float64) column.Scalar { return column.Scalar{Kind: column.FloatScalar, Real: x} }
func ofDate(days int64) column.Scalar { return column.Scalar{Kind: column.DateScalar, Int: days} }
func ofTime(us int64) column.Scalar   { return column.Scalar{Kind: column.TimeScalar, Int: us} }

func asIs(row func(*expr.Call) error) *expr.Kernel {
	return &expr.Kernel{Takes: []*column.Type{nil}, Row: row}
}

// maxParts is the most arguments of a function that makes an array, a map or a struct of them.
const maxParts = 1 << 16

// always is the choice of one kernel for all types.
func always(k *expr.Kernel) func([]*column.Type, *column.Type) *expr.Kernel {
	return func([]*column.Type, *column.Type) *expr.Kernel { return k }
}

// constructing is for a kernel that puts its arguments, also nulls and variants, into a value of the call's declared
// type. Only a function that has a Type gets to choose a kernel for variants.
func (k kernel) constructing() kernel {
	return k.changed(func(f *expr.Function) { f.Nulls, f.Type = true, variant })
}
