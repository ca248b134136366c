package agg

import (
	"slices"

	"github.com/weirstream/weir/stream/internal/kernel"
)

// A Collect keeps all values.
type Collect[T any] struct{ Rows []T }

// Add keeps v.
func (c *Collect[T]) Add(v T) { c.Rows = append(c.Rows, v) }

// Merge keeps all values of o.
func (c *Collect[T]) Merge(o Collect[T]) { c.Rows = append(c.Rows, o.Rows...) }

// Value returns the values, the least first: put the time first in T for the order of
// events.
func (c Collect[T]) Value() []T {
	rows := slices.Clone(c.Rows)
	slices.SortFunc(rows, compare)
	return rows
}

// A Distinct keeps each value once. Approx needs less room where there are many.
type Distinct[T comparable] struct{ Seen map[T]bool }

// Add takes v into account. T is restricted as the keys of stream.KeyBy are.
func (d *Distinct[T]) Add(v T) {
	if d.Seen == nil {
		d.Seen = map[T]bool{}
	}
	d.Seen[v] = true
}

// Merge takes the values of o into account.
func (d *Distinct[T]) Merge(o Distinct[T]) {
	for v := range o.Seen {
		d.Add(v)
	}
}

// Value returns how many different values there are. The decimals 7.5 and 7.50 are one value.
func (d Distinct[T]) Value() int64 {
	if kernel.NormalizerOf[T]() == nil {
		return int64(len(d.Seen))
	}
	return int64(len(d.All()))
}

// All returns the different values, the least first.
func (d Distinct[T]) All() []T {
	all := make([]T, 0, len(d.Seen))
	for v := range d.Seen {
		all = append(all, v)
	}
	slices.SortFunc(all, compare)
	normalize := kernel.NormalizerOf[T]()
	if normalize == nil {
		return all
	}
	// Seen has the values as they came, as it had in older versions.
	listed := make(map[T]bool, len(all))
	return slices.DeleteFunc(all, func(v T) bool {
		v = normalize(v)
		again := listed[v]
		listed[v] = true
		return again
	})
}
