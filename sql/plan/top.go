package plan

import (
	"errors"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// TopN emits the rows of each partition whose row_number or rank is at most N. Its columns are those of its input,
// the start and the end of the window if Window names them, and the number if it has a name.
//
// With a window, the rows are emitted once, when the watermark has passed it. Without one, the result changes as rows
// come and go. Ties says how row_number orders tied rows.
type TopN struct {
	Partition []string  `plan:"Partition"`
	Order     []SortKey `plan:"Order"`
	N         int       `plan:"N"`
	Rank      bool      `plan:"Rank"`   // tied rows share a number, as by rank(), so that there may be more than N
	Number    string    `plan:"Number"` // the name of the column with the number; "": there is none
	Window    *Window   `plan:"Window"`
	Integer   bool      `plan:"Integer"` // the number is an integer, as in Spark, and not a long
	Ties      Ties      `plan:"Ties"`
}

// Ties says which of the rows that an order does not tell apart comes first. Arrival can decide only where one row of
// each partition is kept, and rows are only added.
type Ties uint8

// These numbers are stored, so they never change.
const (
	ByValues     Ties = 0 // the one with the lowest bytes, whenever it arrived
	FirstArrival Ties = 1
	LastArrival  Ties = 2
)

// DeduplicatesBy returns the order by which a node keeps one row of each partition, if rows can tie in it, or else nil.
func (n *Node) DeduplicatesBy() []SortKey {
	switch op := n.Op.(type) {
	case TopN:
		if op.N == 1 && !op.Rank {
			return op.Order
		}
	case FirstRow:
		if n.Inputs[0].TimeOf(op.Order[0].Column) != ProcessingTime {
			return op.Order
		}
	}
	return nil
}

// NumberType returns the type of the column Number.
func (o TopN) NumberType() *column.Type { return rankType(o.Integer) }

func rankType(integer bool) *column.Type {
	if integer {
		return column.Of(column.KindInteger)
	}
	return column.Of(column.KindLong)
}

// A SortKey is a column with its order.
type SortKey struct {
	Column       string `plan:"Column"`
	column.Order `plan:"Order"`
}

func (k SortKey) String() string { return k.Signature() }

func (o TopN) String() string { return o.Signature() }

func (TopN) arity() int { return 1 }

func (o TopN) derive(n *Node) error {
	in := n.Inputs[0]
	if o.N < 1 || len(o.Order) == 0 {
		return errors.New("a top-n needs an order, and an n of at least 1")
	}
	if o.Ties > LastArrival || o.Ties != ByValues && (o.N > 1 || o.Rank || in.Mode != Append) {
		return errors.New("arrival breaks ties only for the first row of rows that are only added")
	}
	compared := slices.Clone(o.Partition)
	for _, k := range o.Order {
		compared = append(compared, k.Column)
	}
	for _, name := range compared {
		if _, err := keyField(in, name); err != nil {
			return err
		}
	}
	added := []column.Field{column.Col(o.Number, o.NumberType())}
	n.Schema, n.Key, n.Mode = &column.Schema{Fields: slices.Clone(in.Schema.Fields)}, o.key(in), Retract
	if w := o.Window; w != nil {
		if (w.Start == "") != (w.End == "") {
			return errors.New("a top-n has both the start and the end of its window as columns, or neither")
		}
		added = slices.Insert(added, 0, column.Col(w.Start, column.Of(column.KindTimestamp)), column.Col(w.End, column.Of(column.KindTimestamp)))
		var err error
		if n.Mode, err = w.mode(in); err != nil {
			return err
		}
	}
	for _, f := range slices.DeleteFunc(added, func(f column.Field) bool { return f.Name == "" }) {
		if err := addField(n.Schema, f); err != nil {
			return err
		}
	}
	return needMode(in, "this top-n", Append, Retract)
}

func (o TopN) key(in *Node) []string {
	key := append([]string{}, o.Partition...)
	if o.Window != nil && o.Window.Start != "" {
		key = append(key, o.Window.Start)
	}
	numbered := !o.Rank && (o.Window == nil || o.Window.Assigned || o.Window.Start != "")
	switch {
	case numbered && o.N == 1:
		return key
	case numbered && o.Number != "":
		return append(key, o.Number)
	case o.Window == nil || o.Window.Tumbles():
		return in.Key
	}
	return nil
}
