package functions

import (
	"math"

	"github.com/weirstream/weir/deltalake/column"
)

// sqlStatistics adds the functions that finish an aggregate. Each gets the sorted values of a group, without nulls.
func (s set) sqlStatistics() {
	add := func(name, takes string, row func(out *column.Vector, sorted, a []cell) error) {
		s.cells(name, takes, func(out *column.Vector, a []cell) error {
			sorted := a[0].elements()
			if len(sorted) == 0 {
				return putNull(out)
			}
			return row(out, sorted, a)
		})
	}
	// A percentile takes a fraction from 0 to 1, or an array of them.
	percentile := func(name string, at func(sorted []cell, fraction float64) column.Scalar) {
		add(name, "xx", func(out *column.Vector, sorted, a []cell) error {
			if out.Type.Primitive() {
				return putScalar(out, at(sorted, a[1].scalar().Real))
			}
			for _, fraction := range a[1].elements() {
				out.Children[0].AppendScalar(at(sorted, fraction.scalar().Real))
			}
			return putBuilt(out)
		})
	}
	percentile("percentile_cont", func(sorted []cell, fraction float64) column.Scalar {
		at := fraction * float64(len(sorted)-1)
		low, high := sorted[int(at)].scalar().Float(), sorted[int(math.Ceil(at))].scalar().Float()
		if low == high {
			return ofFloat(low)
		}
		return ofFloat(float64((math.Ceil(at)-at)*low) + float64((at-math.Floor(at))*high))
	})
	percentile("percentile_disc", func(sorted []cell, fraction float64) column.Scalar {
		return sorted[max(int(math.Ceil(fraction*float64(len(sorted))))-1, 0)].scalar()
	})
	add("mode", "x", func(out *column.Vector, sorted, _ []cell) error {
		best, longest, start := 0, 0, 0
		for i, c := range sorted {
			if c.key() != sorted[start].key() {
				start = i
			}
			if i-start > longest {
				best, longest = start, i-start
			}
		}
		return putCell(out, sorted[best])
	})
	add("standard_moment", "xx", func(out *column.Vector, sorted, a []cell) error {
		if sorted[0].scalar().Real == sorted[len(sorted)-1].scalar().Real {
			return putNull(out)
		}
		moment := func(around, order float64) (sum float64) {
			for _, c := range sorted {
				sum += math.Pow(c.scalar().Real-around, order)
			}
			return sum / float64(len(sorted))
		}
		mean, order := moment(0, 1), float64(a[1].int())
		return putScalar(out, ofFloat(moment(mean, order)/math.Pow(moment(mean, 2), order/2)))
	})
}
