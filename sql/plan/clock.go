package plan

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// ClockColumn is the timestamp column by which the tests of Periods read the time.
const ClockColumn = "*now"

// WithClock returns a schema that has ClockColumn as its last column.
func WithClock(s *column.Schema) *column.Schema {
	return &column.Schema{Fields: append(slices.Clip(s.Fields), column.Col(ClockColumn, column.Of(column.KindTimestamp)))}
}

// Periods cuts all time into the periods in which some comparisons with the clock do not change for a row. It emits
// the row once for each, with a boolean column for each test and the bounds of the period. It reads no clock itself.
type Periods struct {
	Tests []Column `plan:"Tests"` // as package timefilter makes them
	From  string   `plan:"From"`  // a long: the first microsecond
	Until string   `plan:"Until"` // a long: the first microsecond after the period
}

func (o Periods) String() string { return "Periods of " + list(o.Tests) }
func (Periods) arity() int       { return 1 }

func (o Periods) derive(n *Node) error {
	in, long := n.Inputs[0], column.Of(column.KindLong)
	var added []column.Field
	for _, test := range o.Tests {
		if err := checkCondition(test.Value, WithClock(in.Schema)); err != nil {
			return err
		}
		added = append(added, column.Col(test.Name, column.Of(column.KindBoolean)))
	}
	err := n.addColumns(append(added, column.Col(o.From, long), column.Col(o.Until, long))...)
	if n.Key != nil {
		n.Key = append(slices.Clip(n.Key), o.From)
	}
	return err
}

// During adds each row of a Periods when the job's clock reaches its period, and retracts it at the end. It removes
// the columns with the bounds.
type During struct {
	From  string `plan:"From"`
	Until string `plan:"Until"`
}

func (o During) String() string { return fmt.Sprintf("During %s <= now() < %s", o.From, o.Until) }
func (During) arity() int       { return 1 }

func (o During) derive(n *Node) error {
	in, bounds := n.Inputs[0], []string{o.From, o.Until}
	n.Schema, n.Mode = in.Schema.Without(bounds), Retract
	// The periods of a row do not overlap, so it has its own key again.
	n.Key = slices.DeleteFunc(slices.Clone(in.Key), func(name string) bool { return name == o.From })
	_, err := in.Indexes(bounds)
	return errors.Join(err, needMode(in, "a time filter", Append, Retract))
}

// Stamp adds a timestamp column with the time at which a row arrived. A retraction gets the time of its row.
type Stamp struct {
	Name string `plan:"Name"`
}

func (o Stamp) String() string { return "Stamp the time of arrival AS " + o.Name }
func (Stamp) arity() int       { return 1 }

func (o Stamp) derive(n *Node) error {
	return n.addColumns(column.Col(o.Name, column.Of(column.KindTimestamp)))
}
