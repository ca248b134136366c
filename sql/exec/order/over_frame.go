package order

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// This file finds the frame of a window function: the positions [from, to) of the rows that it reads for one row of a
// sorted partition.
//
//	ROWS 2 PRECEDING     from = i - 2
//	RANGE CURRENT ROW    from = the first row with the same sort key
//	RANGE 10 PRECEDING   from = the first row whose sort key is at least that of row i, minus 10
//
// For RANGE with an offset, an axis maps the first sort key, whatever its type and direction, to a 128-bit number
// called its place. Places never decrease along the partition, so one binary search serves all types. Nulls lie beyond
// all other places and are not shifted, so an offset from a null reaches exactly the other nulls.

// An axis maps the values of a sort key to places. Exact numbers are unscaled, times are microseconds, and
// floating-point numbers are their ordinals. For DESC, places are negated.
type axis struct {
	of *column.Type
	column.Order
}

var (
	firstNullPlace = column.Decimal{Hi: math.MinInt64}
	lastNullPlace  = column.Decimal{Hi: math.MaxInt64}
)

func isNullPlace(p column.Decimal) bool { return p == firstNullPlace || p == lastNullPlace }

func (a *axis) placeOf(v *column.Vector, i int) column.Decimal {
	var place column.Decimal
	switch x := column.ScalarAt(v, i); {
	case x.Kind == column.NullScalar && a.NullsLast:
		return lastNullPlace
	case x.Kind == column.NullScalar:
		return firstNullPlace
	case x.Kind == column.FloatScalar:
		place = ordinalOf(x.Real)
	case x.Kind == column.DecimalScalar:
		place = x.Decimal
	case x.Kind == column.DateScalar:
		place, _ = column.DecimalFromInt64(x.Int).Mul(column.DecimalFromInt64(plan.MicrosPerDay), 0)
	default:
		place = column.DecimalFromInt64(x.Int)
	}
	if a.Descending {
		return place.Neg()
	}
	return place
}

// ordinalOf maps doubles to integers in the same order. The ordinal of -x is that of x, negated. NaN has the largest.
func ordinalOf(x float64) column.Decimal {
	n := int64(math.Float64bits(math.Abs(x)))
	if math.IsNaN(x) {
		n = math.MaxInt64
	} else if x < 0 {
		n = -n
	}
	return column.DecimalFromInt64(n)
}

// shift adds the offset of a bound to a place.
func (a *axis) shift(place column.Decimal, e *frameBound) column.Decimal {
	if isNullPlace(place) {
		return place
	}
	if e.Months {
		return a.shiftMonths(place, e.span())
	}
	if a.of.Kind != column.KindDouble && a.of.Kind != column.KindFloat {
		if sum, ok := place.Add(e.Exact); ok {
			return sum
		}
		// On overflow, saturate beyond all values but short of the nulls.
		return column.Decimal{Hi: (math.MaxInt64 - 1) * (place.Hi>>63 | 1)}
	}
	// Ordinals cannot be added, so convert the place back to its floating-point value.
	x := math.Copysign(math.Float64frombits(place.Abs().Lo), float64(place.Hi))
	switch {
	case math.IsNaN(x):
		return place
	case a.of.Kind == column.KindFloat:
		return ordinalOf(float64(float32(x) + float32(e.Real)))
	}
	return ordinalOf(x + e.Real)
}

// shiftMonths is shift for a number of calendar months.
func (a *axis) shiftMonths(place column.Decimal, months int64) column.Decimal {
	sign := int64(1)
	if a.Descending {
		sign = -1
	}
	micros := sign * int64(place.Lo)
	day := micros / plan.MicrosPerDay
	// Round down for times before 1970.
	if micros%plan.MicrosPerDay < 0 {
		day--
	}
	days := column.DecimalFromInt64(sign * (column.AddMonths(day, sign*months) - day))
	distance, _ := days.Mul(column.DecimalFromInt64(plan.MicrosPerDay), 0) // 128 bits hold any product of two longs
	place, _ = place.Add(distance)
	return place
}

// A frameBound is a compiled plan.Bound. Its offsets are negative for PRECEDING.
type frameBound struct {
	kind boundKind
	rows int
	plan.Distance
}

type boundKind uint8

const (
	unbounded  boundKind = iota // the start or the end of the partition
	byRows                      // a number of rows away
	atPeers                     // the first or the last row with the same sort keys
	byDistance                  // an offset in the first sort key
)

// A frame is a compiled plan.Frame. Unless it is irregular, neither bound moves back from one row to the next.
type frame struct {
	start, end frameBound
	axis       *axis // for bounds byDistance
	irregular  bool
}

func (o *ordering) compileFrame(f plan.Frame) (compiled frame, err error) {
	if compiled.start, err = o.compileBound(f, f.Start); err != nil {
		return compiled, err
	}
	compiled.end, err = o.compileBound(f, f.End)
	compiled.axis, compiled.irregular = o.axis, f.Irregular()
	return compiled, err
}

func (o *ordering) compileBound(f plan.Frame, b plan.Bound) (frameBound, error) {
	switch {
	case b.Unbounded:
		return frameBound{kind: unbounded}, nil
	case f.Rows:
		n, err := b.Rows()
		return frameBound{kind: byRows, rows: n}, err
	case b.Offset == nil:
		return frameBound{kind: atPeers}, nil
	}
	distance, err := b.Distance(o.enableAxis().of)
	return frameBound{kind: byDistance, Distance: distance}, err
}

// from returns the position of the first row in the frame of row i.
func (f *frame) from(l *orderedRows, i int) int {
	if f.start.kind == unbounded {
		return 0
	}
	return f.locate(l, &f.start, i, nil, 0)
}

// to returns the position after the last row in the frame of row i. It may be less than from.
func (f *frame) to(l *orderedRows, i int) int {
	if f.end.kind == unbounded {
		return l.end()
	}
	return f.locate(l, &f.end, i, nil, 1)
}

// locate returns the position of the first row at bound e of row i, or with past = 1 the first row beyond it. If r is
// not nil, it stands in for row i, which then need not exist.
func (f *frame) locate(l *orderedRows, e *frameBound, i int, r *orderedRow, past int) int {
	if e.kind == byRows {
		return min(max(i+e.rows+past, 0), l.end())
	}
	if r == nil {
		r = l.at(i)
	}
	if e.kind == atPeers {
		return l.search(func(other *orderedRow) bool { return other.Sort > r.Sort || past == 0 && other.Sort == r.Sort })
	}
	place := f.axis.shift(r.Place, e)
	return l.search(func(other *orderedRow) bool { return other.Place.Cmp(place) >= past })
}

// span returns the offset of a bound byDistance: microseconds for a time, or months if Months is set.
func (e *frameBound) span() int64 { return int64(e.Exact.Lo) }
