package dialect

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

func putFiltered(out *column.Vector, of cell, results []cell) error {
	for k, child := range out.Children {
		for i, c := range of.slots(k) {
			if results[i].isTrue() {
				appendCells(child, c)
			}
		}
	}
	return putBuilt(out)
}

func vectorOf(t *column.Type, all ...cell) *column.Vector {
	v := column.NewVector(t)
	appendCells(v, all...)
	return v
}

// overElements returns a function whose lambda gets each element of an array with its index, or each key of a map with
// its value. The lambda runs once for the elements of all rows.
func overElements(finish func(out *column.Vector, of cell, results []cell) error) kernel {
	return ofColumns(2, 2, func(c *expr.ColumnCall) error {
		of, indexes := c.Args[0], column.NewVector(column.Of(column.KindInteger))
		var rows []int32
		for i := range c.Len { // The argument is a copy, whose elements have no gaps.
			for k := range of.Offsets[i+1] - of.Offsets[i] {
				rows = append(rows, int32(i))
				indexes.AppendInt(k)
			}
		}
		results, err := c.Apply(0, rows, append(slices.Clip(of.Children), indexes)...)
		for i := 0; i < c.Len && err == nil; i++ {
			if of.Null(i) {
				c.Out.AppendNull()
			} else {
				err = finish(c.Out, cell{of, i}, cellsOf(results, int(of.Offsets[i]), int(of.Offsets[i+1])))
			}
		}
		return err
	})
}

// foldElements merges the k-th elements of all rows in one step. A null array is like an empty one.
func foldElements(c *expr.ColumnCall) error {
	of, states, rows := c.Args[0], cellsOf(c.Args[1], 0, c.Len), slices.Clone(column.AllRows(c.Len))
	for k := int32(0); ; k++ {
		rows = slices.DeleteFunc(rows, func(i int32) bool { return of.Offsets[i]+k >= of.Offsets[i+1] })
		if len(rows) == 0 {
			appendCells(c.Out, states...)
			return nil
		}
		before, next := column.NewVector(c.Out.Type), column.NewVector(of.Type.Elem)
		for _, i := range rows {
			appendCells(before, states[i])
			appendCells(next, cell{of.Children[0], int(of.Offsets[i] + k)})
		}
		after, err := c.Apply(0, rows, before, next)
		if err != nil {
			return err
		}
		for at, i := range rows {
			states[i] = cell{after, at}
		}
	}
}

func sortByComparator(c *expr.ColumnCall) (err error) {
	for i := 0; i < c.Len && err == nil; i++ {
		of := cell{c.Args[0], i}
		if of.null() {
			c.Out.AppendNull()
			continue
		}
		all := of.elements()
		slices.SortStableFunc(all, func(a, b cell) int {
			order, failure := c.Apply(0, []int32{int32(i)}, vectorOf(a.v.Type, a), vectorOf(b.v.Type, b))
			switch {
			case failure != nil:
				err = failure
			case order.Null(0):
				err = errors.New("the comparator has returned null: it must return a negative number, zero or a positive number")
			default:
				return int(order.Ints[0])
			}
			return 0
		})
		appendCells(c.Out.Children[0], all...)
		c.Out.AppendElements()
	}
	return err
}

// attempt appends the results of the lambda for some rows. It finds those that fail by bisection.
func attempt(c *expr.ColumnCall, rows []int32) {
	parameters := make([]*column.Vector, len(c.Args))
	for k, v := range c.Args {
		parameters[k] = column.NewVector(v.Type)
		parameters[k].Gather(v, rows)
	}
	results, err := c.Apply(0, rows, parameters...)
	switch {
	case err == nil:
		c.Out.Gather(results, column.AllRows(len(rows)))
	case len(rows) == 1:
		c.Out.AppendNull()
	default:
		attempt(c, rows[:len(rows)/2])
		attempt(c, rows[len(rows)/2:])
	}
}

// findElement tests whether the lambda returns the second argument for some element. It stops at the first one.
func findElement(c *expr.ColumnCall) error {
	of, rows := c.Args[0], slices.Clone(column.AllRows(c.Len))
	found, unknown := make([]bool, c.Len), make([]bool, c.Len)
	for k := int32(0); ; k++ {
		rows = slices.DeleteFunc(rows, func(i int32) bool { return found[i] || of.Offsets[i]+k >= of.Offsets[i+1] })
		if len(rows) == 0 {
			break
		}
		next := column.NewVector(of.Type.Elem)
		for _, i := range rows {
			appendCells(next, cell{of.Children[0], int(of.Offsets[i] + k)})
		}
		results, err := c.Apply(0, rows, next)
		if err != nil {
			return err
		}
		for at, i := range rows {
			unknown[i] = unknown[i] || results.Null(at)
			found[i] = !results.Null(at) && results.Bools[at] == c.Args[1].Bools[i]
		}
	}
	for i := range c.Len {
		if of.Null(i) || unknown[i] && !found[i] {
			c.Out.AppendNull()
		} else {
			c.Out.AppendBool(found[i])
		}
	}
	return nil
}
