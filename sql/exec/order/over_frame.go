package order

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// An axis turns the values of a sort key into places: numbers that rise in the order of the rows. Exact numbers are
// unscaled, times are microseconds, and floating-point numbers are their ordinals. Nulls lie beyond all of them.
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

// ordinalOf numbers the doubles in their order. The ordinal of -x is that of x, negated. NaN has the largest.
func ordinalOf(x float64) column.Decimal {
	n := int64(math.Float64bits(math.Abs(x)))
	if math.IsNaN(x) {
		n = math.MaxInt64
	} else if x < 0 {
		n = -n
	}
	return column.DecimalFromInt64(n)
}

// shift returns the place at the distance of an edge from another.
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
		return column.Decimal{Hi: (math.MaxInt64 - 1) * (place.Hi>>63 | 1)}
	}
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
	if micros%plan.MicrosPerDay < 0 {
		day--
	}
	days := column.DecimalFromInt64(sign * (column.AddMonths(day, sign*months) - day))
	distance, _ := days.Mul(column.DecimalFromInt64(plan.MicrosPerDay), 0) // 128 bits hold any product of two longs
	place, _ = place.Add(distance)
	return place
}

// An frameBound is a plan.Bound that is compiled. Its distances are negative before the current row.
type frameBound struct {
	kind boundKind
	rows int
	plan.Distance
}

type boundKind uint8

const (
	unbounded  boundKind = iota // of the partition
	byRows                      // a number of rows away
	atPeers                     // the first or the last row with the same sort keys
	byDistance                  // in the first sort key
)

// A frame is a plan.Frame that is compiled. Unless it is irregular, no edge moves back from one row to the next.
type frame struct {
	start, end frameBound
	axis       *axis // of edges byDistance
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

// locate returns the position of the first row at an edge of row i, or with past = 1 of the first beyond it. r stands
// in for that row unless it is nil.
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

// span returns the microseconds of an edge byDistance in time.
func (e *frameBound) span() int64 { return int64(e.Exact.Lo) }
