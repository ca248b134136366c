package rel

import (
	"fmt"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Over adds a column for each call of a window function, which is computed over the sorted rows of a partition.
type Over struct {
	Partition []string
	Order     []SortKey
	Calls     []OverCall
}

// An OverCall is an aggregate function with its frame, or one of row_number, rank and dense_rank.
type OverCall struct {
	Call
	Frame Frame
}

// A Frame is the rows around the current one that a function sees.
type Frame struct {
	Rows       bool // the bounds count rows; otherwise they are distances in the first sort key, and include ties
	Start, End Bound
}

// A Bound is one end of a frame. The zero Bound is the current row.
type Bound struct {
	Unbounded bool
	Following bool
	Offset    *expr.Expr // a constant
}

// Ranks reports whether the function numbers rows.
func (c OverCall) Ranks() bool {
	return c.Function == "row_number" || c.Function == "rank" || c.Function == "dense_rank"
}

func (o Over) String() string {
	return fmt.Sprintf("Over %s, partition by (%s), order by (%s)", list(o.Calls), list(o.Partition), list(o.Order))
}

func (Over) arity() int { return 1 }

func (o Over) derive(n *Node) error {
	in := n.Inputs[0]
	var added []column.Field
	for _, c := range o.Calls {
		t := column.Of(column.KindLong)
		if !c.Ranks() {
			f, err := c.Bind(in)
			if err != nil {
				return err
			}
			t = f.Type
		}
		added = append(added, column.Col(c.Name, t))
	}
	err := n.addColumns(added...)
	n.Mode = Retract
	return err
}
