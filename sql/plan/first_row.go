package plan

import (
	"errors"
	"time"
)

// FirstRow keeps one row of each partition, by an order that begins with a time attribute. By event time it emits the
// first row when the watermark has passed it. By processing time the order is that of arrival: the first row is emitted
// at once, and in descending order each row replaces the one before.
type FirstRow struct {
	Partition []string  `plan:"Partition"`
	Order     []SortKey `plan:"Order"`
	Ties      Ties      `plan:"Ties"`

	// Time, for the first row to arrive, is an event time. Rows at or behind its watermark are late. With Expires, a
	// partition is forgotten when the watermark has reached the Time of its first row plus Within.
	Time    string        `plan:"Time"`
	Expires bool          `plan:"Expires"`
	Within  time.Duration `plan:"Within"`
}

func (o FirstRow) String() string { return o.Signature() }

func (FirstRow) arity() int { return 1 }

func (o FirstRow) derive(n *Node) error {
	in := n.Inputs[0]
	if err := (TopN{Partition: o.Partition, Order: o.Order, N: 1, Ties: o.Ties}).derive(n); err != nil {
		return err
	}
	if !o.Fits(in) || o.Time != "" && in.TimeOf(o.Time) != EventTimeKind {
		return errors.New("the first row must be that by a time attribute of rows that are only added")
	}
	if !o.Order[0].Descending {
		n.Mode = Append
	}
	return nil
}

// Fits reports whether the operator can read a node.
func (o FirstRow) Fits(in *Node) bool {
	switch first := o.Order[0]; in.TimeOf(first.Column) {
	case EventTimeKind:
		return in.Mode == Append && !first.Descending
	case ProcessingTime:
		return in.Mode == Append && len(o.Order) == 1
	default:
		return false
	}
}

func (o FirstRow) times(in *Node) timeAttributes {
	switch first := o.Order[0]; {
	case first.Descending:
		return nil
	case in.TimeOf(first.Column) == ProcessingTime:
		return in.times
	default:
		return in.timesWith(first.Column, 0)
	}
}
