// Package functions has what expressions of flows can call. Names and meaning are those of
// Spark 4 in ANSI mode, with whose answers testdata/spark.tsv holds them together.
//
// SQL adds those that the dialects of SQL jobs are translated to.
//
// A function keeps nothing and is safe for concurrent use.
package functions

import (
	"fmt"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// All are the functions by their names.
var All = func() expr.Functions {
	s := set(expr.Builtin())
	s.text()
	s.patterns()
	s.numbers()
	s.hashes()
	s.times()
	s.zones()
	s.arrays()
	s.objects()
	s.native()
	s.flows()
	s.withNulls("assert_true", 2, 2, boolean, assertTrue)
	s["char_length"], s["ucase"], s["lcase"] = s["length"], s["upper"], s["lower"]
	return expr.Functions(s)
}()

type set expr.Functions

type row func(a []column.Scalar) (column.Scalar, error)

var (
	text, long, double = column.Of(column.KindString), column.Of(column.KindLong), column.Of(column.KindDouble)
	binary, boolean    = column.Of(column.KindBinary), column.Of(column.KindBoolean)
	variant            = column.VariantType()
	date, moment       = column.Of(column.KindDate), column.Of(column.KindTimestamp)
)

// kinds are the letters by which add names the types of arguments; x is any that is not
// nested, and j any.
var kinds = map[byte]*column.Type{'s': text, 'i': long, 'n': double, 'd': date, 't': moment}

// add makes a function, which may have several names. A letter of takes stands for the type
// of each argument; those behind ? may be left out, and the one before + may come again.
// Where an argument is null, so is the result.
func (s set) add(names, takes string, returns *column.Type, r row) {
	letters, least, most := arity(takes)
	for _, name := range strings.Fields(names) {
		s[name] = &expr.Function{Least: least, Most: most, Type: returns, Nested: strings.Contains(letters, "j"), Row: func(a []column.Scalar, _ expr.Mode) (column.Scalar, error) {
			in := make([]column.Scalar, len(a))
			for i, x := range a {
				var err error
				if in[i], err = argument(x, letters[min(i, len(letters)-1)]); err != nil {
					return x, fmt.Errorf("%s: %w", name, err)
				}
			}
			x, err := r(in)
			if err != nil {
				err = fmt.Errorf("%s: %w", name, err)
			}
			return x, err
		}}
	}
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

// kernel is add for a function that is computed in columns.
func (s set) kernel(names, takes string, returns *column.Type, row func(*expr.Call) error) {
	letters, least, most := arity(takes)
	for _, name := range strings.Fields(names) {
		s[name] = kernelOf(letters, row).Function(name, least, most, returns)
	}
}

func kernelOf(letters string, row func(*expr.Call) error) *expr.Kernel {
	k := &expr.Kernel{Convert: convert, Row: row}
	for i := range len(letters) {
		k.Takes = append(k.Takes, kinds[letters[i]])
	}
	return k
}

// alsoKernels gives functions that have a row form kernels for some types of arguments.
func (s set) alsoKernels(names string, choose func(args []*column.Type, returns *column.Type) *expr.Kernel) {
	for _, name := range strings.Fields(names) {
		s[name] = s[name].WithKernels(choose)
	}
}

// argument brings a value into the type of a letter.
func argument(x column.Scalar, letter byte) (column.Scalar, error) {
	if letter == 'j' {
		return x, nil
	}
	return convert(x, kinds[letter])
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

// withNulls makes a function that is called with null arguments, too.
func (s set) withNulls(name string, least, most int, returns *column.Type, r row) {
	s[name] = &expr.Function{Least: least, Most: most, Type: returns, Nulls: true, Nested: true, Row: func(a []column.Scalar, _ expr.Mode) (column.Scalar, error) { return r(a) }}
}

// flows adds what only flows have. Columns stand for origin and tick.
func (s set) flows() {
	s.withNulls("optional", 1, 1, nil, func(a []column.Scalar) (column.Scalar, error) { return a[0], nil })
	s.withNulls("origin", 0, 0, text, func([]column.Scalar) (column.Scalar, error) { return column.Scalar{}, nil })
	s.withNulls("tick", 0, 0, moment, func([]column.Scalar) (column.Scalar, error) { return column.Scalar{}, nil })
}

func ofInt(n int64) column.Scalar     { return column.Scalar{Kind: column.IntScalar, Int: n} }
func ofFloat(x float64) column.Scalar { return column.Scalar{Kind: column.FloatScalar, Real: x} }
func ofDate(days int64) column.Scalar { return column.Scalar{Kind: column.DateScalar, Int: days} }
func ofTime(us int64) column.Scalar   { return column.Scalar{Kind: column.TimeScalar, Int: us} }
