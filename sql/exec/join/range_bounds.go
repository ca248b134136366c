package join

import (
	"cmp"
	"math"
	"math/bits"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/exec/rowkey"
	"github.com/weirstream/weir/sql/plan"
)

// This file derives the spans by which a range join (range.go) indexes its rows. The inequalities of the condition give
// each row a span, and two rows can match only if their spans overlap.
//
//	l.x BETWEEN r.a AND r.b    =>  [x, x] and [a, b]
//	l.a < r.d AND l.b > r.c    =>  [a, b] and [c, d]
//	l.x > r.a * 2              =>  [.., x] and [a * 2, ..]
//
// Spans only narrow the search, and the whole condition is still tested. They may thus be too wide, but must never
// exclude a match. Rows are stored under their spans, so the choice of the inequalities is part of the stored format
// (docs/internals/format/packed.md) and must not change.

// A span has the first 8 bytes of the sort keys of a row's two bounds. low may be greater than high.
type span struct {
	low, high uint64
	class     byte // high - low is less than 4 to this power
}

const (
	widestClass = 32
	nullClass   = 255 // a bound is null, so the row matches nothing
)

var fullSpan = span{0, math.MaxUint64, widestClass}

func spanBetween(low, high uint64) span {
	return span{low, high, byte(bits.Len64(high-min(low, high))+1) / 2}
}

// maxLength returns the greatest length of a class.
func maxLength(class byte) uint64 { return 1<<(2*uint(class)) - 1 }

// An inequality says that a value of one input is not above a value of the other.
type inequality struct{ low, high *expr.Expr }

// inequalities returns the usable inequalities among the conjuncts of a condition, by the input that has the low value.
func inequalities(inputs []*plan.Node, condition *expr.Expr) (all [2][]inequality) {
	for _, e := range plan.Operands("and", condition) {
		at, ok := map[string]int{"<": 0, "<=": 0, ">": 1, ">=": 1}[e.Op]
		// A retraction must get the same span as its insertion, so a bound must depend on the row alone.
		if !ok || e.Volatile() || len(e.Externals()) > 0 {
			continue
		}
		for side, in := range inputs {
			low, high, t := plan.Comparands(in, inputs[1-side], e.Args[at], e.Args[1-at])
			if t != nil && t.Primitive() {
				all[side] = append(all[side], inequality{low, high})
			}
		}
	}
	return all
}

// chooseInequalities returns the first two that enclose one value, or else the first of each input that has any.
func chooseInequalities(all [2][]inequality) (chosen [2]inequality) {
	for _, l := range all[0] {
		for _, r := range all[1] {
			if l.low.Format() == r.high.Format() || r.low.Format() == l.high.Format() {
				return [2]inequality{l, r}
			}
		}
	}
	for side := range all {
		if len(all[side]) > 0 {
			chosen[side] = all[side][0]
		}
	}
	return chosen
}

// joinBounds computes the spans of one input. A span with an open end is stored as the point at its other end.
type joinBounds struct {
	terms             []*operator.Term // the low and the high bound, or only one for a point
	need              []bool           // the columns that they read, and false for the key column
	openLow, openHigh bool
}

// boundsOf compiles the bounds of both inputs. Both are nil if the condition has no usable inequality.
func boundsOf(inputs []*plan.Node, condition *expr.Expr) (all [2]*joinBounds, _ error) {
	chosen := chooseInequalities(inequalities(inputs, condition))
	if chosen == [2]inequality{} {
		return all, nil
	}
	for side, in := range inputs {
		low, high := chosen[side].low, chosen[1-side].high
		b := &joinBounds{openLow: low == nil, openHigh: high == nil}
		values := []*expr.Expr{cmp.Or(low, high)}
		if high != nil && high.Format() != values[0].Format() {
			values = append(values, high)
		}
		for _, e := range values {
			t, err := operator.Compile(plan.Formatted(e), in.Schema)
			if err != nil {
				return all, err
			}
			b.terms = append(b.terms, t)
		}
		b.need = append(operator.ColumnsRead(in.Schema, b.terms...), false)
		all[side] = b
	}
	return all, nil
}

// appendSpans appends the span of each row of a run. If a bound fails to evaluate, the row gets fullSpan, and the
// join's condition decides whether that is an error.
func (b *joinBounds) appendSpans(to []span, run record.Run) []span {
	low, high, err := b.compute(run.Pick(b.need))
	if err != nil {
		// Bisect the run to find the rows that fail.
		half := len(run.At) / 2
		if half == 0 {
			return append(to, fullSpan)
		}
		to = b.appendSpans(to, record.Run{Batch: run.Batch, At: run.At[:half]})
		return b.appendSpans(to, record.Run{Batch: run.Batch, At: run.At[half:]})
	}
	for i := range run.At {
		s := span{class: nullClass}
		if !low.Null(i) && !high.Null(i) {
			s = spanBetween(rowkey.SortPrefix(low, i), rowkey.SortPrefix(high, i))
		}
		to = append(to, s)
	}
	return to
}

func (b *joinBounds) compute(rows *column.Batch) (low, high *column.Vector, err error) {
	for _, t := range b.terms {
		high, err = t.Eval(rows, column.Col("bound", t.Program.Type()))
		if err != nil {
			return nil, nil, err
		}
		low = cmp.Or(low, high)
	}
	return low, high, nil
}

// probeSpan returns the span in which to search for a row's partners: its stored span, with open ends extended.
func (b *joinBounds) probeSpan(s span) span {
	if b.openLow {
		s.low = 0
	}
	if b.openHigh {
		s.high = math.MaxUint64
	}
	return s
}
