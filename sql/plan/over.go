package plan

import (
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
)

// Over adds a column for each call of a window function, which is computed over the sorted rows of a partition. Rows
// that tie are ordered by their bytes, so the result does not depend on which came first.
//
// If Time returns a kind of time, each row is emitted once, when its frames are complete. Otherwise the result changes
// as rows come and go.
type Over struct {
	Partition []string   `plan:"Partition"`
	Order     []SortKey  `plan:"Order"`
	Calls     []OverCall `plan:"Calls"`
}

// An OverCall is an aggregate function with its frame, or one that Numbers rows or Picks a value.
type OverCall struct {
	Call  `plan:"Call"`
	Frame Frame `plan:"Frame"`

	// The offset of lag and lead, the position of nth_value, or the buckets of ntile.
	N           int        `plan:"N"`
	Default     *expr.Expr `plan:"Default"`     // of lag and lead, with the type of the argument; nil: null
	IgnoreNulls bool       `plan:"IgnoreNulls"` // of a function that picks
	Integer     bool       `plan:"Integer"`     // a rank or a row number is an integer, as in Spark, and not a long
}

// Numbers reports whether the function has no argument, and depends only on the position of the row.
func (c OverCall) Numbers() bool {
	return slices.Contains([]string{"row_number", "rank", "dense_rank", "percent_rank", "cume_dist", "ntile"}, c.Function)
}

// Picks reports whether the function returns the argument of one row.
func (c OverCall) Picks() bool {
	return slices.Contains([]string{"lag", "lead", "first_value", "last_value", "nth_value"}, c.Function)
}

// Sees returns the rows on which the result depends. Unlike Frame it holds for all functions.
func (c OverCall) Sees() Frame {
	first, last := Bound{Unbounded: true}, Bound{Unbounded: true, Following: true}
	switch c.Function {
	case "row_number":
		return Frame{Rows: true, Start: first}
	case "rank", "dense_rank":
		return Frame{Start: first}
	case "percent_rank", "cume_dist", "ntile":
		return Frame{Start: first, End: last}
	case "lag", "lead":
		switch {
		case c.N == 0:
			return Frame{Rows: true}
		case (c.N > 0) == (c.Function == "lag"):
			return Frame{Rows: true, Start: first, End: Bound{Offset: Long(1)}}
		}
		return Frame{Rows: true, Start: Bound{Following: true, Offset: Long(1)}, End: last}
	}
	return c.Frame
}

// Nth returns which of the rows that it Sees a function picks, counted from 1 at their start or at their end.
func (c OverCall) Nth() (n int, fromEnd bool) {
	switch c.Function {
	case "lag", "lead":
		return max(c.N, -c.N, 1), c.Sees().Start.Unbounded
	case "nth_value":
		return c.N, false
	}
	return 1, c.Function == "last_value"
}

// shifts reports whether the function is lag or lead.
func (c OverCall) shifts() bool { return c.Function == "lag" || c.Function == "lead" }

// String describes the call without its name.
func (c OverCall) String() string { return c.Signature() }

func (o Over) String() string { return o.Signature() }

// timeOfOrder returns the kind of time by which an order rises first.
func timeOfOrder(in *Node, order []SortKey) TimeKind {
	if in.Mode != Append || len(order) == 0 || order[0].Descending {
		return NotTime
	}
	return in.TimeOf(order[0].Column)
}

// Time returns the kind of time whose progress completes the frames, or NotTime if nothing does.
func (o Over) Time(in *Node) TimeKind {
	incomplete := func(c OverCall) bool { return c.Sees().End.Unbounded && !c.shifts() || c.Frame.Irregular() }
	if slices.ContainsFunc(o.Calls, incomplete) {
		return NotTime
	}
	return timeOfOrder(in, o.Order)
}

// Waits reports whether a row's results may depend on rows of a later time.
func (o Over) Waits() bool {
	return slices.ContainsFunc(o.Calls, func(c OverCall) bool { return c.Sees().End.Following })
}

// times returns the attributes that remain. They do only where it is known how long a row waits.
func (o Over) times(in *Node) timeAttributes {
	switch kind := o.Time(in); {
	case kind == ProcessingTime && !o.Waits():
		return in.times
	case kind != EventTimeKind:
		return nil
	}
	var longest time.Duration
	for _, c := range o.Calls {
		f := c.Sees()
		if !f.End.Following {
			continue
		}
		if f.Rows {
			return nil
		}
		wait, ok := Duration(f.End.Offset)
		if !ok {
			return nil
		}
		longest = max(longest, wait)
	}
	return in.timesWith(o.Order[0].Column, longest)
}

// Forgets reports whether, with an order by time, nothing of a partition is needed once its last row is old enough.
func (o Over) Forgets() bool {
	return !slices.ContainsFunc(o.Calls, func(c OverCall) bool {
		f := c.Sees()
		return f.Start.Unbounded || f.Rows && f.Start.side() < 0
	})
}

func (o Over) state(n *Node) State {
	switch {
	case o.Time(n.Inputs[0]) == NotTime:
		return n.untilRetracted("the rows of each partition", "when a row is retracted", true)
	case o.Forgets() && !slices.ContainsFunc(o.Calls, func(c OverCall) bool { return c.shifts() || c.Frame.Rows }):
		return State{Keeps: "the rows that later frames can contain", Freed: "when time has passed those frames"}
	}
	grows := len(o.Partition) > 0 || slices.ContainsFunc(o.Calls, func(c OverCall) bool { return c.Distinct && c.Frame.Start.Unbounded })
	return n.untilRetracted("the accumulators and the last rows of each partition", never, grows)
}

// Aggregate returns the function of a call that is an aggregate.
func (o Over) Aggregate(c OverCall, in *Node) (*expr.Aggregate, error) {
	frames := *in
	if o.Time(in) == NotTime || !c.Frame.Start.Unbounded {
		frames.Mode = Retract // rows leave them
	}
	return c.Bind(&frames)
}

func (Over) arity() int { return 1 }

func (o Over) derive(n *Node) error {
	in := n.Inputs[0]
	if err := errors.Join(needMode(in, "a window function", Append, Retract), checkOrdered(in, o.Partition, o.Order)); err != nil {
		return err
	}
	var added []column.Field
	for i, c := range o.Calls {
		t, err := o.typeOf(c, in)
		if err == nil {
			err = c.Sees().check(in, o.Order)
		}
		if err != nil {
			return &CallError{i, c.Function, err}
		}
		added = append(added, column.Col(c.Name, t))
	}
	err := n.addColumns(added...)
	if o.Time(in) == NotTime {
		n.Mode = Retract
	}
	return err
}

// checkOrdered refuses columns of a partition or an order whose values cannot be compared.
func checkOrdered(in *Node, partition []string, order []SortKey) error {
	for _, k := range order {
		partition = append(slices.Clip(partition), k.Column)
	}
	for _, name := range partition {
		if _, err := keyField(in, name); err != nil {
			return err
		}
	}
	return nil
}

func (o Over) typeOf(c OverCall, in *Node) (*column.Type, error) {
	switch {
	case c.N < 1 && (c.Function == "ntile" || c.Function == "nth_value"):
		return nil, fmt.Errorf("its number is %d, and must be at least 1", c.N)
	case c.Function == "percent_rank" || c.Function == "cume_dist":
		return column.Of(column.KindDouble), nil
	case c.Numbers():
		return rankType(c.Integer), nil
	case c.Picks():
		return TypeOf(c.Argument, in.Schema)
	}
	f, err := o.Aggregate(c, in)
	if err != nil {
		return nil, err
	}
	return f.Type, nil
}
