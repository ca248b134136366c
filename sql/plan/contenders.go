package plan

import (
	"errors"
	"fmt"
	"time"
)

// Contenders drops rows that cannot have the greatest, or the least, value of their group, because it has seen a
// better one. It keeps no state, so others may pass too: it stands before an operator that has no use for them.
type Contenders struct {
	Keys   []string `plan:"Keys"`
	Column string   `plan:"Column"`
	Least  bool     `plan:"Least"`

	// Window, unless it is nil, has tumbling windows that divide the groups further. Rows that are within Margin of the
	// start or the end of one all pass.
	Window *Window       `plan:"Window"`
	Margin time.Duration `plan:"Margin"`
}

func (o Contenders) String() string {
	text := "Contenders for the greatest " + o.Column
	if o.Least {
		text = "Contenders for the least " + o.Column
	}
	if len(o.Keys) > 0 {
		text += " by " + list(o.Keys)
	}
	if o.Window != nil {
		text += fmt.Sprint(" ", o.Window)
	}
	return text
}

func (Contenders) arity() int { return 1 }

func (o Contenders) derive(n *Node) error {
	in := n.Inputs[0]
	n.keepRows()
	errs := []error{needMode(in, "a search for contenders", Append)}
	for _, name := range append([]string{o.Column}, o.Keys...) {
		_, err := keyField(in, name)
		errs = append(errs, err)
	}
	if o.Window != nil {
		_, err := o.Window.bounds(in)
		errs = append(errs, err)
	}
	return errors.Join(errs...)
}
