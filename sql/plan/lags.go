package plan

import (
	"cmp"
	"math"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

// Lags returns TimeAttribute.Lag for the columns and their fields that the watermark bounds, by their paths in lower
// case. It includes the starts of fixed windows, which are no time attributes. It has none if the rows can change.
func (n *Node) Lags() map[string]time.Duration {
	if n.Mode != Append {
		return nil
	}
	all := map[string]time.Duration{}
	add := func(path ...string) {
		if t := n.boundOf(Col(path...)); t.Kind == EventTimeKind {
			all[strings.ToLower(strings.Join(path, "."))] = t.Lag
		}
	}
	for _, f := range n.Schema.Fields {
		add(f.Name)
		for _, field := range f.Type.Fields {
			add(f.Name, field.Name)
		}
	}
	return all
}

// Column returns the source's column that the event time is, named as in Node.Lags, and the least that is added to it.
// The name is empty if the time is computed in another way.
func (t *EventTime) Column() (name string, shift time.Duration) {
	col, shift, _ := Shifted(cmp.Or(t.Value, Col(t.Field)))
	if col == nil {
		return "", 0
	}
	return strings.ToLower(strings.Join(col.Name, ".")), shift
}

// boundOf is TimeAttributeOf that also knows the starts of fixed windows.
func (n *Node) boundOf(e *expr.Expr) TimeAttribute {
	if t := n.TimeAttributeOf(e); t.Kind == EventTimeKind {
		return t
	}
	t := n.windowStart(e)
	return TimeAttribute{Kind: t.Kind, Lag: t.Lag, Open: t.Open}
}

// windowStart returns the attribute that an expression, which may be nil, would have as the start of a fixed window.
func (n *Node) windowStart(e *expr.Expr) (none TimeAttribute) {
	if e == nil || e.Op != "col" {
		return none
	}
	var w *Window
	switch op := n.Op.(type) {
	case Project:
		return n.Inputs[0].windowStart(fieldValue(op.Value(e.Name[0]), e.Name[1:]))
	case Filter, Stamp, Expect, Contenders, Explode, LookupJoin:
		if n.Inputs[0].Covers(e) {
			return n.Inputs[0].windowStart(e)
		}
	case Union:
		return unionBound(n.Inputs, e)
	case WindowJoin:
		return op.windowStart(n, e)
	case Windows:
		w = &op.Window
	case Aggregate:
		if !slices.ContainsFunc(op.Calls, func(c Call) bool { return strings.EqualFold(c.Name, e.Name[0]) }) {
			w = op.Window
		}
	case TopN:
		w = op.Window
	}
	switch {
	case w == nil || w.Gap != 0:
	case w.Assigned: // the rows wait for the end of a window, which must be the same one
		if t := n.Inputs[0].windowStart(e); slices.Equal(t.windows, n.TimeAttribute(w.Time).windows) {
			t.Lag = n.TimeAttribute(w.Time).Lag + t.before
			return t
		}
	case strings.EqualFold(e.Name[0], w.Start):
		t := n.TimeAttribute(w.End)
		t.before = w.longest()
		t.Lag += t.before
		return t
	}
	return none
}

// unionBound returns the bound of a column that all inputs have one for.
func unionBound(inputs []*Node, e *expr.Expr) TimeAttribute {
	all := TimeAttribute{Kind: EventTimeKind, Lag: math.MinInt64}
	for _, in := range inputs {
		t := in.boundOf(e)
		if t.Kind != EventTimeKind {
			return TimeAttribute{}
		}
		all.Lag, all.Open = max(all.Lag, t.Lag), all.Open || t.Open
	}
	return all
}

// windowStart is Node.windowStart for the start of the joined window, on a side that is never null.
func (o WindowJoin) windowStart(n *Node, e *expr.Expr) (none TimeAttribute) {
	left, right := o.Join.Kind.hasAll()
	in, end, present := n.Inputs[0], o.Join.LeftKeys[o.End], left
	if !in.Covers(e) {
		in, end, present = n.Inputs[1], o.Join.RightKeys[o.End], right
	}
	if !present || !in.Covers(e) {
		return none
	}
	t := in.windowStart(e)
	if !slices.Equal(t.windows, in.TimeAttribute(end).windows) {
		return none
	}
	t.Lag, t.Open, t.windows = o.Lag(n.Inputs[0], n.Inputs[1])+t.before, o.Open, []*Node{n}
	return t
}

// longest returns the most time that a fixed window spans, which in local time can be more than its size.
func (w *Window) longest() time.Duration {
	if w.Zone == "" {
		return w.Size
	}
	zone, _ := spark.LocalTimeOf(w.Zone) // the node has checked it
	return w.Size + time.Duration(slices.Max(zone.Offsets())-slices.Min(zone.Offsets()))*time.Microsecond
}

// fieldValue returns the expression for a field of a column or of a named_struct, or nil. e may be nil.
func fieldValue(e *expr.Expr, path []string) *expr.Expr {
	if e == nil || len(path) == 0 {
		return e
	}
	if e.Op == "col" {
		return Col(slices.Concat(e.Name, path)...)
	}
	for i := 1; e.Op == "fn:named_struct" && i < len(e.Args); i += 2 {
		if strings.EqualFold(e.Args[i-1].Val.Str, path[0]) {
			return fieldValue(e.Args[i], path[1:])
		}
	}
	return nil
}

// WatermarkDelay returns the shortest delay that was declared for a watermark which reaches the node, or 0.
func (n *Node) WatermarkDelay() time.Duration {
	if n.delay == nil {
		return 0
	}
	return *n.delay
}

// deriveDelay returns nil if no declared watermark reaches the node.
func (n *Node) deriveDelay() (least *time.Duration) {
	if op, ok := n.Op.(Scan); ok && op.Time != nil {
		return &op.Time.Lag
	}
	if op, ok := n.Op.(Watermark); ok && (op.Assigns(n.Inputs[0]) || op.Delay > n.Inputs[0].WatermarkDelay()) {
		return &op.Delay
	}
	for _, in := range n.Inputs {
		if least == nil || in.delay != nil && *in.delay < *least {
			least = in.delay
		}
	}
	return least
}
