package dialect

import (
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// A cell is one value of any type, where it lies in its vector. The zero cell is null.
type cell struct {
	v *column.Vector
	i int
}

func (c cell) null() bool            { return c.v == nil || c.v.Null(c.i) }
func (c cell) scalar() column.Scalar { return column.ScalarAt(c.v, c.i) }
func (c cell) int() int64            { return c.scalar().Int }
func (c cell) text() string          { return c.v.StringAt(c.i) }
func (c cell) isTrue() bool          { return !c.null() && c.v.Bools[c.i] }
func (c cell) field(k int) cell      { return cell{c.v.Children[k], c.i} }

// key returns a text that orders and identifies the values of one type. Null is the smallest.
func (c cell) key() string { return string(c.v.AppendSortKey(nil, c.i, column.Order{})) }

// normalized returns 0.0 for -0.0.
func (c cell) normalized() cell {
	if kind := c.v.Type.Kind; kind != column.KindFloat && kind != column.KindDouble || c.null() || c.scalar().Real != 0 {
		return c
	}
	zero := column.NewVector(c.v.Type)
	zero.AppendScalar(ofFloat(0))
	return cell{v: zero}
}

// elements returns the elements of an array or the keys of a map, and values returns the values of a map.
func (c cell) elements() []cell { return c.slots(0) }
func (c cell) values() []cell   { return c.slots(1) }

func (c cell) slots(child int) []cell {
	if c.null() {
		return nil
	}
	return cellsOf(c.v.Children[child], int(c.v.Offsets[c.i]), int(c.v.Offsets[c.i+1]))
}

func cellsOf(v *column.Vector, from, to int) []cell {
	all := make([]cell, to-from)
	for k := range all {
		all[k] = cell{v, from + k}
	}
	return all
}

// cellAt returns null beyond the end.
func cellAt(all []cell, k int) cell {
	if k < len(all) {
		return all[k]
	}
	return cell{}
}

func appendCells(out *column.Vector, all ...cell) {
	for _, c := range all {
		if c.null() {
			out.AppendNull()
		} else {
			out.AppendFrom(c.v, c.i)
		}
	}
}

// The put functions append one result. They return an error so that a function can end with one of them.

func putNull(out *column.Vector) error {
	out.AppendNull()
	return nil
}

func putCell(out *column.Vector, c cell) error {
	appendCells(out, c)
	return nil
}

func putText(out *column.Vector, s string) error {
	out.AppendString(s)
	return nil
}

func putScalar(out *column.Vector, x column.Scalar) error {
	if !out.AppendScalar(x) {
		return fmt.Errorf("%q is no %s", x.Text(), out.Type)
	}
	return nil
}

// putBuilt ends the array, map or struct whose parts were appended to the children.
func putBuilt(out *column.Vector) error {
	out.AppendElements()
	return nil
}

func putArray(out *column.Vector, all []cell) error {
	appendCells(out.Children[0], all...)
	return putBuilt(out)
}

func putMap(out *column.Vector, keys, values []cell) error {
	if len(keys) != len(values) {
		return fmt.Errorf("a map cannot have %d keys and %d values", len(keys), len(values))
	}
	seen := make(map[string]bool, len(keys))
	for _, k := range keys {
		if k.null() || seen[k.key()] {
			return fmt.Errorf("the key %s of a map is null or is given twice", appendDisplay(nil, k))
		}
		seen[k.key()] = true
	}
	appendCells(out.Children[1], values...)
	return putArray(out, keys)
}

// discard removes the parts of a result that was begun and not ended.
func discard(out *column.Vector) {
	slots := out.Len
	if out.Type.Kind == column.KindList || out.Type.Kind == column.KindMap {
		slots = int(out.Offsets[out.Len])
	}
	for _, child := range out.Children {
		child.Truncate(slots)
		discard(child)
	}
}

func hasNull(all []cell) bool { return slices.ContainsFunc(all, cell.null) }

// A member is a field of a struct, or a value of a map with its key as text.
type member struct {
	name string
	cell
}

func (c cell) members() (all []member) {
	for k, f := range c.v.Type.Fields {
		all = append(all, member{f.Name, c.field(k)})
	}
	if c.v.Type.Kind != column.KindMap {
		return all
	}
	for _, v := range c.values() {
		key := cell{c.v.Children[0], v.i}
		if isMoment(key.v.Type) {
			all = append(all, member{fmt.Sprint(key.int()), v}) // as Spark stores it
		} else {
			all = append(all, member{string(appendDisplay(nil, key)), v})
		}
	}
	return all
}
