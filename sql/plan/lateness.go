package plan

import "time"

// Changes reports whether the result of a window can change after it was emitted.
func (w *Window) Changes() bool { return w.Open || w.Lateness > 0 }

// window returns the windows of the input whose end is in a column.
func (o WindowJoin) window(end string) *Window {
	return &Window{Time: end, Assigned: true, Open: o.Open, Lateness: o.Lateness}
}

// closedWindows returns the windows that a node closes, or nil.
func (n *Node) closedWindows() *Window {
	switch op := n.Op.(type) {
	case Aggregate:
		return op.Window
	case TopN:
		return op.Window
	case WindowJoin:
		return op.window(op.Join.LeftKeys[op.End])
	case Windows:
		if op.Window.Gap != 0 && op.Closes(n.Inputs[0]) {
			return &op.Window
		}
	}
	return nil
}

// Firing says when the rows of windows with an allowed lateness first appear: when the watermark is delay after the end
// of their window. That end is in those of the columns ends that are not null. For any other node, ends is nil.
func (n *Node) Firing() (ends []string, delay time.Duration) {
	w := n.closedWindows()
	if w == nil || w.Open || w.Lateness == 0 {
		return nil, 0
	}
	ends = []string{w.End}
	if w.Assigned {
		ends = []string{w.Time}
	}
	op, joins := n.Op.(WindowJoin)
	if !joins {
		return ends, n.TimeAttribute(ends[0]).Lag - w.Lateness
	}
	if _, padsRight := op.Join.Kind.Pads(); padsRight {
		ends = append(ends, op.Join.RightKeys[op.End])
	}
	return ends, op.Lag(n.Inputs[0], n.Inputs[1]) - w.Lateness
}
