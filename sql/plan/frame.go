package plan

import (
	"fmt"
	"math"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// A Frame is the rows around the current one that a window function sees.
type Frame struct {
	// The bounds count rows; otherwise they are distances in the first sort key, and include ties.
	Rows  bool  `plan:"Rows"`
	Start Bound `plan:"Start"`
	End   Bound `plan:"End"`
	// Exclude leaves out the CURRENT ROW, the GROUP of rows that tie with it, or those TIES without itself.
	Exclude string `plan:"Exclude"`
}

// Irregular reports whether a row may leave the frames of later rows and return to them. That happens with Exclude,
// and with a distance in months: a month before March 30, 23:00 is later than a month before March 31, 01:00.
func (f Frame) Irregular() bool {
	return f.Exclude != "" || slices.ContainsFunc([]Bound{f.Start, f.End}, func(b Bound) bool {
		if b.Offset == nil {
			return false
		}
		x, err := Constant(b.Offset)
		return err == nil && countsMonths(x)
	})
}

func countsMonths(x column.Scalar) bool {
	return x.Kind == column.IntervalScalar && x.IntervalType().CountsMonths()
}

// A Bound is one end of a frame. The zero Bound is the current row.
type Bound struct {
	Unbounded bool       `plan:"Unbounded"`
	Following bool       `plan:"Following"`
	Offset    *expr.Expr `plan:"Offset"` // a constant
}

func (f Frame) String() string { return f.Signature() }

func (b Bound) String() string { return b.Signature() }

// side returns -1 for a bound before the current row, 1 for one after it, and otherwise 0.
func (b Bound) side() int {
	switch {
	case b.Following:
		return 1
	case b.Unbounded || b.Offset != nil:
		return -1
	}
	return 0
}

func (f Frame) check(in *Node, order []SortKey) (err error) {
	if f.Start.Unbounded && f.Start.Following || f.End.Unbounded && !f.End.Following || f.Start.side() > f.End.side() {
		return fmt.Errorf("a frame cannot start at %s and end at %s", f.Start, f.End)
	}
	for _, b := range []Bound{f.Start, f.End} {
		switch {
		case err != nil || b.Offset == nil:
		case f.Rows:
			_, err = b.Rows()
		case len(order) != 1:
			err = fmt.Errorf("RANGE with an offset needs exactly one column in ORDER BY, and there are %d", len(order))
		default:
			_, err = b.Distance(in.Schema.Fields[in.Schema.Index(order[0].Column)].Type)
		}
	}
	return err
}

// Constant returns the value of an expression that reads no column.
func Constant(e *expr.Expr) (column.Scalar, error) {
	program, err := Compile(e, new(column.Schema))
	if err != nil {
		return column.Scalar{}, err
	}
	return program.Value()
}

// Rows returns the offset of a bound of ROWS. It is negative before the current row.
func (b Bound) Rows() (int, error) {
	if b.Offset == nil {
		return 0, nil
	}
	x, err := Constant(b.Offset)
	if err == nil && (x.Kind != column.IntScalar || x.Int < 0 || x.Int > math.MaxInt32) {
		err = fmt.Errorf("the offset of ROWS is %s, and must be an integer from 0 to %d", b.Offset, math.MaxInt32)
	}
	return b.side() * int(x.Int), err
}

// A Distance is the offset of a bound of RANGE. It is negative before the current row.
type Distance struct {
	Exact  column.Decimal // unscaled as the sort key is; microseconds if that is a date or a time
	Real   float64        // if the sort key is a floating-point number
	Months bool           // Exact counts calendar months from a date or a time
}

// Distance returns the offset of a bound of RANGE over a sort key of a type.
func (b Bound) Distance(key *column.Type) (d Distance, err error) {
	x, err := Constant(b.Offset)
	if err != nil {
		return d, err
	}
	exact := x.Kind == column.IntScalar || x.Kind == column.DecimalScalar
	switch timed := key.IsInterval() || key.Kind >= column.KindDate && key.Kind <= column.KindTimestampNTZ; {
	case key.IsInterval() && key.CountsMonths() != countsMonths(x):
		return d, fmt.Errorf("the offset of RANGE is %s, and must be an interval with the units of a %s", b.Offset, key)
	case timed && x.Kind == column.IntervalScalar:
		d.Exact, d.Months = column.DecimalFromInt64(x.Int), countsMonths(x) && !key.IsInterval()
	case key.Kind == column.KindDate && x.Kind == column.IntScalar:
		d.Exact, _ = column.DecimalFromInt64(x.Int).Mul(column.DecimalFromInt64(MicrosPerDay), 0)
	case timed:
		return d, fmt.Errorf("the offset of RANGE is %s, and that of a %s must be an interval, such as INTERVAL '5' MINUTE", b.Offset, key)
	case key.Kind < column.KindByte || key.Kind > column.KindDecimal:
		return d, fmt.Errorf("RANGE with an offset needs an order by a number or a time, and this one is by a %s: use ROWS", key)
	case (key.Kind == column.KindFloat || key.Kind == column.KindDouble) && (exact || x.Kind == column.FloatScalar):
		d.Real = x.Float()
	default:
		unscaled, scale := x.Exact()
		var fits bool
		if d.Exact, fits = unscaled.Rescale(scale, key.Scale); !exact || !fits {
			return d, fmt.Errorf("the offset of RANGE is %s, which a %s cannot hold: cast the offset, or the column in ORDER BY", b.Offset, key)
		}
	}
	if d.Exact.Hi < 0 || !(d.Real >= 0 && d.Real <= math.MaxFloat64) {
		return d, fmt.Errorf("the offset of RANGE is %s, and must be finite and not negative", b.Offset)
	}
	if !b.Following {
		d.Exact, d.Real = d.Exact.Neg(), -d.Real
	}
	return d, nil
}

// MicrosPerDay is the length of a date as a distance in time.
const MicrosPerDay = 86_400_000_000
