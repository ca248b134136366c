package dialect

import (
	"bytes"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// selecting is a kernel that makes an array of the elements of its first argument, and of all arguments.
func selecting(takes string, from func(all, a []cell) []cell) kernel {
	return ofCells(takes, func(out *column.Vector, a []cell) error { return putArray(out, from(a[0].elements(), a)) })
}

func firstInOrder(descending bool) kernel {
	return ofCells("x", func(out *column.Vector, a []cell) error {
		return putCell(out, cellAt(inOrder(a[0].elements(), column.Order{Descending: descending, NullsLast: true}), 0))
	})
}

// position returns the index of element n of an array, counted from 1 or from -1 at its end. With try it is -1 where
// there is none.
func position(n int64, size int, try bool) (int, error) {
	i := n - 1
	if n < 0 {
		i = n + int64(size)
	}
	switch {
	case n == 0:
		return 0, errors.New("elements count from 1, or from -1 at the end")
	case i >= 0 && i < int64(size):
		return int(i), nil
	case try:
		return -1, nil
	}
	return 0, fmt.Errorf("there is no element %d of %d; try_element_at is null there", n, size)
}

// maxElements bounds the elements that sequence, array_repeat and array_insert make for one chunk of rows.
const maxElements = 1 << 26

var errElements = fmt.Errorf("the arrays of up to 1,024 rows would have more than %d elements", maxElements)

func fits(out *column.Vector, more int64) bool { return more <= int64(maxElements-out.Children[0].Len) }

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

// flinkArrayRemove removes the elements that equal a value of their type, or the nulls.
func flinkArrayRemove(c *expr.Call) error {
	if c.Null(0) {
		return c.SetNull()
	}
	v, row := c.Nested(0)
	elements, unwanted := v.Children[0], column.NewVector(v.Type.Elem)
	c.AppendArgument(1, unwanted)
	key := unwanted.AppendSortKey(nil, 0, column.Order{})
	var buf []byte
	for i := int(v.Offsets[row]); i < int(v.Offsets[row+1]); i++ {
		buf = elements.AppendSortKey(buf[:0], i, column.Order{})
		if !bytes.Equal(buf, key) {
			c.Building().Children[0].AppendFrom(elements, i)
		}
	}
	return c.SetBuilt()
}

func sliceRow(out *column.Vector, a []cell) error {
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
}

func arraysOverlapRow(out *column.Vector, a []cell) error {
	left, right := a[0].elements(), a[1].elements()
	unknown := len(left) > 0 && len(right) > 0 && (hasNull(left) || hasNull(right))
	found := len(among(slices.DeleteFunc(left, cell.null), right, true)) > 0
	if unknown && !found {
		return putNull(out)
	}
	return putScalar(out, column.BoolOf(found))
}

func arraysZipRow(out *column.Vector, a []cell) error {
	arrays := make([][]cell, len(a))
	for k := range a {
		arrays[k] = a[k].elements()
	}
	return putZipped(out, arrays...)
}
