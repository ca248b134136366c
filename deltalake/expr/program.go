package expr

import (
	"fmt"
	"slices"
	"sync"

	"github.com/weirstream/weir/deltalake/column"
)

// Mode says what an operation comes to that has no result: a division by zero, or a cast
// of a text that is no number.
type Mode uint8

const (
	TableRules Mode = iota // null, as in Delta's constraints and generated columns
	ANSI                   // an error that names the value
)

// A Program computes an expression over batches of one schema, column by column. It is
// immutable and safe for concurrent use.
//
// What is not needed raises no error: the right side of AND and OR, the branches of CASE and the later arguments of
// coalesce count only in the rows that are still open.
type Program struct {
	root *node
	expr *Expr
	pool sync.Pool // of *frame

	copiesVariant bool // it only reads a whole column of variants, in which JSON's null stays a value
}

// Compile makes a program for batches of a schema.
func (e *Expr) Compile(schema *column.Schema, mode Mode) (*Program, error) {
	b, err := e.bind(schema, mode)
	if err != nil {
		return nil, err
	}
	return b.program(mode), nil
}

// Type is the type of the values, as that of a bound Expr.
func (p *Program) Type() *column.Type { return p.expr.Type() }

// Program is the program of a bound expression.
func (e *Expr) Program() *Program { return e.prog }

// Truths returns for every row whether a bound condition is True, False or Unknown.
func (e *Expr) Truths(b *column.Batch) ([]int8, error) { return e.prog.Truths(b) }

// Matches returns the rows for which a bound condition is true; nil means all.
func (e *Expr) Matches(b *column.Batch) ([]int32, error) {
	if e == nil {
		return column.AllRows(b.Len), nil
	}
	return e.prog.Rows(b)
}

// program compiles a bound expression.
func (e *Expr) program(mode Mode) *Program {
	p := &Program{root: (&compiler{mode: mode}).compile(e), expr: e}
	p.copiesVariant = mode == ANSI && e.Op == "col" && len(e.Name) == 1 && !e.Maybe && e.Field != nil &&
		e.Field.IsVariant()
	p.pool.New = func() any { return &frame{} }
	return p
}

// each runs the program over a batch, chunk by chunk.
func (p *Program) each(b *column.Batch, use func(v *vec, lo, n int) error) error {
	f, _ := p.pool.Get().(*frame)
	defer func() { f.batch = nil; p.pool.Put(f) }()
	f.batch = b
	for f.lo = 0; f.lo < b.Len; f.lo += chunk {
		f.n = min(chunk, b.Len-f.lo)
		f.chunks++
		v, err := f.eval(p.root, nil)
		if err == nil {
			err = use(v, f.lo, f.n)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// eachTruth is each for a condition. It yields the value and the validity of each row.
func (p *Program) eachTruth(b *column.Batch, use func(lo int, values, valid []bool)) error {
	return p.each(b, func(v *vec, lo, n int) error {
		values := v.bools
		if v.kind != column.BoolScalar {
			values = make([]bool, n)
			for i := range values {
				if v.null(i) {
					continue
				}
				if v.kind != mixed || v.scalars[i].Kind != column.BoolScalar {
					return fmt.Errorf("deltalake: %q is not a condition", p.expr.Text)
				}
				values[i] = v.scalars[i].Int == 1
			}
		}
		use(lo, values, v.mask(n))
		return nil
	})
}

// Truths returns for every row whether the condition is True, False or Unknown.
func (p *Program) Truths(b *column.Batch) ([]int8, error) {
	out := make([]int8, b.Len)
	return out, p.eachTruth(b, func(lo int, values, valid []bool) {
		for i, x := range values {
			out[lo+i] = int8(bit(x)&bit(valid[i])) | Unknown*int8(bit(!valid[i]))
		}
	})
}

// Rows returns the rows for which the condition is true.
func (p *Program) Rows(b *column.Batch) ([]int32, error) {
	rows := make([]int32, 0, min(b.Len, 4*chunk))
	err := p.eachTruth(b, func(lo int, values, valid []bool) {
		k := len(rows)
		if cap(rows)-k < len(values) {
			rows = slices.Grow(rows, cap(rows))
		}
		to := rows[:cap(rows)]
		valid = valid[:len(values)]
		for i, x := range values {
			to[k] = int32(lo + i)
			k += bit(x) & bit(valid[i])
		}
		rows = rows[:k]
	})
	return rows, err
}

// Value returns what an expression without columns comes to.
func (p *Program) Value() (column.Scalar, error) {
	var x column.Scalar
	err := p.each(&column.Batch{Len: 1}, func(v *vec, _, _ int) (err error) {
		x, err = v.at(0)
		return err
	})
	return x, err
}
