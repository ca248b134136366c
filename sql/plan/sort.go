package plan

import "errors"

// Sort emits rows in an order that begins with their event time, each when the watermark has passed it. Package
// streaming adds one for any ORDER BY of an output, and package optimize removes those that do not fit.
type Sort struct {
	Order []SortKey `plan:"Order"`
}

func (o Sort) String() string { return "Sort by " + list(o.Order) }
func (Sort) arity() int       { return 1 }

func (o Sort) derive(n *Node) error {
	if n.keepRows(); len(o.Order) == 0 {
		return errors.New("a sort needs an order")
	}
	for _, k := range o.Order {
		if _, err := keyField(n.Inputs[0], k.Column); err != nil {
			return err
		}
	}
	return nil
}

// Fits reports whether the rows of a node can be sorted as they come.
func (o Sort) Fits(in *Node) bool {
	return in.Mode == Append && in.TimeOf(o.Order[0].Column) == EventTimeKind && !o.Order[0].Descending
}
