package functions

import (
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
)

// maxElements bounds the elements that sequence, array_repeat and array_insert make for one chunk of rows.
const maxElements = 1 << 26

var errElements = fmt.Errorf("the arrays of up to 1,024 rows would have more than %d elements", maxElements)

func fits(out *column.Vector, more int64) bool { return more <= int64(maxElements-out.Children[0].Len) }

// sqlArrays adds the functions of typed arrays. The binder gives the elements of all arguments one type.
func (s set) sqlArrays() {
	selects := func(name, takes string, from func(all, a []cell) []cell) {
		s.cells(name, takes, func(out *column.Vector, a []cell) error { return putArray(out, from(a[0].elements(), a)) })
	}
	selects("array_distinct", "x", func(all, _ []cell) []cell { return distinct(all) })
	selects("array_compact", "x", func(all, _ []cell) []cell { return slices.DeleteFunc(all, cell.null) })
	selects("array_append", "xo", func(all, a []cell) []cell { return append(all, a[1]) })
	selects("array_prepend", "xo", func(all, a []cell) []cell { return slices.Insert(all, 0, a[1]) })
	selects("array_remove", "xx", func(all, a []cell) []cell { return among(all, a[1:], false) })
	selects("array_union", "xx", func(_, a []cell) []cell { return distinct(flattened(a)) })
	selects("array_intersect", "xx", func(all, a []cell) []cell { return distinct(among(all, a[1].elements(), true)) })
	selects("array_except", "xx", func(all, a []cell) []cell { return distinct(among(all, a[1].elements(), false)) })
	selects("array_concat", "x+", func(_, a []cell) []cell { return flattened(a) })
	selects("array_reverse", "x", func(all, _ []cell) []cell { slices.Reverse(all); return all })
	selects("array_sort", "x", func(all, _ []cell) []cell { return inOrder(all, column.Order{NullsLast: true}) })
	selects("sort_array", "x?x", func(all, a []cell) []cell {
		descending := len(a) == 2 && !a[1].isTrue()
		return inOrder(all, column.Order{Descending: descending, NullsLast: descending})
	})
	selects("map_keys", "x", func(all, _ []cell) []cell { return all })
	selects("map_values", "x", func(_, a []cell) []cell { return a[0].values() })
	for name, descending := range map[string]bool{"array_min": false, "array_max": true} {
		s.cells(name, "x", func(out *column.Vector, a []cell) error {
			return putCell(out, cellAt(inOrder(a[0].elements(), column.Order{Descending: descending, NullsLast: true}), 0))
		})
	}
	s.cells("flatten", "x", func(out *column.Vector, a []cell) error {
		if hasNull(a[0].elements()) {
			return putNull(out)
		}
		return putArray(out, flattened(a[0].elements()))
	})
	s.cells("slice", "xxx", func(out *column.Vector, a []cell) error {
		all, n := a[0].elements(), a[2].int()
		from, err := position(a[1].int(), len(all), true)
		switch {
		case err != nil:
			return err
		case n < 0:
			return fmt.Errorf("the length %d is negative", n)
		case from < 0:
			return putBuilt(out)
		}
		return putArray(out, all[from:][:min(n, int64(len(all)-from))])
	})
	s.cells("array_repeat", "ox", func(out *column.Vector, a []cell) error {
		if !fits(out, a[1].int()) {
			return errElements
		}
		return putArray(out, slices.Repeat(a[:1], int(max(a[1].int(), 0))))
	})
	s.cells("array_insert", "xxo", arrayInsert)
	s.cells("arrays_overlap", "xx", func(out *column.Vector, a []cell) error {
		left, right := a[0].elements(), a[1].elements()
		unknown := len(left) > 0 && len(right) > 0 && (hasNull(left) || hasNull(right))
		found := len(among(slices.DeleteFunc(left, cell.null), right, true)) > 0
		if unknown && !found {
			return putNull(out)
		}
		return putScalar(out, column.BoolOf(found))
	})
	s.cells("arrays_zip", "x+", func(out *column.Vector, a []cell) error {
		arrays := make([][]cell, len(a))
		for k := range a {
			arrays[k] = a[k].elements()
		}
		return putZipped(out, arrays...)
	})
	s.cells("sequence", "xx?x", makeSequence)
}

func (s set) sqlMaps() {
	s.cells("map_entries", "x", func(out *column.Vector, a []cell) error { return putZipped(out, a[0].elements(), a[0].values()) })
	s.cells("map_from_arrays", "xx", func(out *column.Vector, a []cell) error { return putMap(out, a[0].elements(), a[1].elements()) })
	s.cells("map_from_entries", "x", func(out *column.Vector, a []cell) error {
		var keys, values []cell
		for _, entry := range a[0].elements() {
			if entry.null() {
				return putNull(out)
			}
			keys, values = append(keys, entry.field(0)), append(values, entry.field(1))
		}
		return putMap(out, keys, values)
	})
	s.cells("map_concat", "x+", func(out *column.Vector, a []cell) error {
		var values []cell
		for _, m := range a {
			values = append(values, m.values()...)
		}
		return putMap(out, flattened(a), values)
	})
}

func flattened(arrays []cell) (all []cell) {
	for _, a := range arrays {
		all = append(all, a.elements()...)
	}
	return all
}

func distinct(all []cell) (kept []cell) {
	seen := make(map[string]bool, len(all))
	for _, c := range all {
		if key := c.key(); !seen[key] {
			seen[key], kept = true, append(kept, c.normalized())
		}
	}
	return kept
}

// among keeps the values that are among others, or those that are not.
func among(all, others []cell, wanted bool) []cell {
	keys := make(map[string]bool, len(others))
	for _, c := range others {
		keys[c.key()] = true
	}
	return slices.DeleteFunc(all, func(c cell) bool { return keys[c.key()] != wanted })
}

// inOrder sorts the elements of one array.
func inOrder(all []cell, o column.Order) []cell {
	keys, first := make([]string, len(all)), cellAt(all, 0).i
	for k, c := range all {
		keys[k] = string(c.v.AppendSortKey(nil, c.i, o))
	}
	slices.SortStableFunc(all, func(a, b cell) int { return strings.Compare(keys[a.i-first], keys[b.i-first]) })
	return all
}

func putZipped(out *column.Vector, arrays ...[]cell) error {
	structs := out.Children[0]
	for i := range slices.MaxFunc(arrays, func(a, b []cell) int { return len(a) - len(b) }) {
		for k, all := range arrays {
			appendCells(structs.Children[k], cellAt(all, i))
		}
		structs.AppendElements()
	}
	return putBuilt(out)
}

// arrayInsert pads the array with nulls if the position is beyond one of its ends.
func arrayInsert(out *column.Vector, a []cell) error {
	all, at := a[0].elements(), int(a[1].int())
	switch {
	case at == 0:
		return errors.New("elements count from 1, or from -1 at the end")
	case !fits(out, int64(max(at, -at))):
		return errElements
	}
	padding := make([]cell, max(max(at, -at)-1-len(all), 0))
	if at > 0 {
		return putArray(out, slices.Insert(append(all, padding...), at-1, a[2]))
	}
	all = append(padding, all...)
	return putArray(out, slices.Insert(all, len(all)+at+1, a[2]))
}

// makeSequence counts integers by an integer, and timestamps by an interval. The binder has cast dates to timestamps.
func makeSequence(out *column.Vector, a []cell) error {
	x, stop, step := a[0].scalar(), a[1].int(), int64(1)
	start, byMonths := x.Int, len(a) == 3 && a[2].v.Type.CountsMonths()
	if x.Kind == column.TimeScalar {
		step = day
	}
	if len(a) == 3 {
		step = a[2].int()
	} else if stop < start {
		step = -step
	}
	if byMonths && step == 0 || start < stop && step <= 0 || start > stop && step >= 0 {
		return fmt.Errorf("the step %s does not lead from %s to %s", a[2].scalar().Text(), x.Text(), a[1].scalar().Text())
	}
	low, high := min(start, stop), max(start, stop)
	steps := uint64(high-low) / max(uint64(max(step, -step)), 1)
	if byMonths {
		steps /= uint64(28 * day)
	}
	if steps > maxElements || !fits(out, int64(steps)) {
		return errElements
	}
	for n := range int64(steps) + 1 {
		x.Int = start + n*step
		if days := column.FloorDiv(start, day); byMonths {
			x.Int = start + (column.AddMonths(days, n*step)-days)*day
		}
		if x.Int < low || x.Int > high {
			break
		}
		out.Children[0].AppendScalar(x)
	}
	return putBuilt(out)
}
