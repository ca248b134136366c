package plan

import (
	"maps"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/deltalake/expr"
)

// A TimeKind says whether a column is a time attribute: one that advances as the job runs.
type TimeKind uint8

// These numbers are stored, so they never change.
const (
	NotTime        TimeKind = 0 // any other column
	EventTimeKind  TimeKind = 1 // the watermark bounds the column
	ProcessingTime TimeKind = 2 // the column holds the time at which the row arrived

	// versionTime is the event time of a source whose rows change. A retraction has the old time of its row, so the
	// watermark bounds the column only in the versions of that source.
	versionTime TimeKind = 3
)

// A TimeAttribute says how a column advances.
type TimeAttribute struct {
	Kind TimeKind
	// Lag is how far event time trails the watermark: unless a row is late, its value plus Lag is after the watermark
	// that came before it. It grows where rows wait, as in an interval join.
	Lag time.Duration
	// Open says that the column follows the end of a window whose results are visible before it closes.
	Open bool
	// Lateness is the part of Lag for which that window takes late rows.
	Lateness time.Duration

	windows []*Node       // if the column follows the end of a window, the nodes that made that window
	before  time.Duration // the end of that window minus the column
	field   string        // if not empty, the column is a struct, and all of this is about that field
}

// EndsWindow reports whether the column is the end of a window that the watermark closes.
func (t TimeAttribute) EndsWindow() bool { return t.windows != nil && t.before == 0 }

// delayed returns the attribute of a column whose rows may wait d longer.
func (t TimeAttribute) delayed(d time.Duration) TimeAttribute {
	return TimeAttribute{Kind: t.Kind, Lag: t.Lag + d}
}

// timeAttributes are those of a node, by the names of their columns in lower case.
type timeAttributes map[string]TimeAttribute

func (all timeAttributes) set(name string, t TimeAttribute) {
	if t.Kind != NotTime && name != "" {
		all[strings.ToLower(name)] = t
	}
}

// TimeOf returns the kind of time that a column of the node holds.
func (n *Node) TimeOf(name string) TimeKind { return n.TimeAttribute(name).Kind }

// TimeAttribute returns what is known about the time in a column of the node.
func (n *Node) TimeAttribute(name string) TimeAttribute { return n.TimeAttributeOf(Col(name)) }

// TimeAttributeOf is TimeAttribute for an expression over the node's columns.
func (n *Node) TimeAttributeOf(e *expr.Expr) TimeAttribute {
	if e.Op == "fn:proctime" {
		return TimeAttribute{Kind: ProcessingTime}
	}
	col, by, most := Shifted(e)
	if col == nil {
		return TimeAttribute{}
	}
	t := n.times[strings.ToLower(col.Name[0])]
	if !strings.EqualFold(strings.Join(col.Name[1:], "."), t.field) || t.Kind == versionTime || t.Kind == ProcessingTime && by|most != 0 {
		return TimeAttribute{}
	}
	t.Lag, t.before, t.field = t.Lag-by, t.before-by, ""
	if most != by {
		t.windows = nil
	}
	return t
}

// EventTime returns the first column that the watermark bounds, or "".
func (n *Node) EventTime() string {
	for _, name := range n.Names() {
		if n.TimeOf(name) == EventTimeKind {
			return name
		}
	}
	return ""
}

// Shifted returns the column that an expression moves in time, and the least and the most by which it does. The two
// differ only for arithmetic in local time, where a day can have 23 or 25 hours. For any other expression it returns nil.
func Shifted(e *expr.Expr) (col *expr.Expr, least, most time.Duration) {
	var moved *expr.Expr
	var ok bool
	switch e.Op {
	case "col":
		return e, 0, 0
	case "+", "-":
		length := e.Args[1]
		moved = e.Args[0]
		if e.Op == "+" && len(Reads(moved)) == 0 {
			moved, length = length, moved
		}
		least, ok = Duration(length)
		if e.Op == "-" {
			least = -least
		}
		most = least
	case "fn:local_time":
		moved = e.Args[0]
		least, most, ok = zoneOffsets(e)
	case "fn:local_instant":
		least, most, ok = zoneOffsets(e)
		moved, least, most = e.Args[0], -most, -least
	case "fn:local_add":
		by, constant := Duration(e.Args[1])
		low, high, known := zoneOffsets(e)
		moved, least, most, ok = e.Args[0], by+low-high, by+high-low, constant && known
	}
	if !ok {
		return nil, 0, 0
	}
	col, low, high := Shifted(moved)
	if col == nil || (least+low).Abs() > MaxDuration {
		return nil, 0, 0
	}
	return col, least + low, most + high
}

// zoneOffsets returns the range of the offsets of the time zone that is the last argument of a call.
func zoneOffsets(call *expr.Expr) (least, most time.Duration, ok bool) {
	zone, err := spark.LocalTimeOf(call.Args[len(call.Args)-1].Val.Str)
	if err != nil {
		return 0, 0, false
	}
	all := zone.Offsets()
	return time.Duration(slices.Min(all)) * time.Microsecond, time.Duration(slices.Max(all)) * time.Microsecond, true
}

// MaxDuration is the longest window or bound in time: about a hundred years.
const MaxDuration = 36500 * 24 * time.Hour

// Duration returns the value of a constant interval of days or smaller units, if that is at most MaxDuration.
func Duration(e *expr.Expr) (d time.Duration, ok bool) {
	if len(Reads(e)) > 0 || e.Volatile() {
		return 0, false
	}
	program, err := Compile(e, new(column.Schema))
	if err != nil {
		return 0, false
	}
	value, err := program.Value()
	if err != nil || value.Kind != column.IntervalScalar || value.IntervalType().CountsMonths() || max(value.Int, -value.Int) > MaxDuration.Microseconds() {
		return 0, false
	}
	return time.Duration(value.Int) * time.Microsecond, true
}

// deriveTimes returns the time attributes of a node whose other properties are derived.
func (n *Node) deriveTimes() timeAttributes {
	all, event := timeAttributes{}, TimeAttribute{Kind: EventTimeKind}
	if n.Mode != Append {
		event.Kind = versionTime
	}
	switch op := n.Op.(type) {
	case Input:
		all.set(op.Time, event)
	case Scan:
		if op.Time != nil {
			all.set(op.Time.Field, event)
		}
	case Project:
		for _, c := range op.Columns {
			all.set(c.Name, n.Inputs[0].timeOfValue(c.Value))
		}
	case Filter, Stamp, Contenders, CurrentWatermark, Expect, Explode, Repeat, Lookup, LookupJoin, Inherit:
		return n.Inputs[0].times
	case Versions:
		for name, t := range n.Inputs[0].times {
			if t.Kind == versionTime {
				t.Kind = EventTimeKind
			}
			all[name] = t
		}
	case Watermark:
		return op.times(n.Inputs[0])
	case Union:
		return unionTimes(n.Inputs)
	case Windows:
		return op.times(n)
	case Aggregate:
		return op.Window.times(n, op.Keys)
	case TopN:
		return op.Window.times(n, n.Inputs[0].Names())
	case Over:
		return op.times(n.Inputs[0])
	case Match:
		return op.times(n.Inputs[0])
	case FirstRow:
		return op.times(n.Inputs[0])
	case WindowJoin:
		return op.times(n)
	case IntervalJoin:
		return op.times(n)
	case TemporalJoin:
		return n.Inputs[0].timesWith(op.LeftTime, op.Lag(n.Inputs[0], n.Inputs[1])-n.Inputs[0].TimeAttribute(op.LeftTime).Lag)
	}
	return all
}

// timeOfValue is TimeAttributeOf that also follows the end of a window into a struct, such as that of Spark's window().
func (n *Node) timeOfValue(e *expr.Expr) TimeAttribute {
	if name := nameOf(e); name != "" {
		return n.times[strings.ToLower(name)]
	}
	for i := 1; e.Op == "fn:named_struct" && i < len(e.Args); i += 2 {
		if t := n.TimeAttributeOf(e.Args[i]); t.EndsWindow() {
			t.field = e.Args[i-1].Val.Str
			return t
		}
	}
	return n.TimeAttributeOf(e)
}

// timesWith returns the attributes that remain if rows wait for the time in one column, and then for a further delay:
// those of that column and of others that follow the end of the same window.
func (n *Node) timesWith(name string, delay time.Duration) timeAttributes {
	all, awaited := timeAttributes{}, n.TimeAttribute(name)
	for other, t := range n.times {
		if t.Kind == EventTimeKind && (strings.EqualFold(other, name) || t.windows != nil && slices.Equal(t.windows, awaited.windows)) {
			t.Lag += delay
			all[other] = t
		}
	}
	return all
}

func unionTimes(inputs []*Node) timeAttributes {
	all := maps.Clone(inputs[0].times)
	for _, in := range inputs[1:] {
		for name, t := range all {
			other := in.times[name]
			t.Lateness = max(t.Lateness, other.Lateness)
			if t.Lag, t.Open = max(t.Lag, other.Lag), t.Open || other.Open; t.windows == nil || other.windows == nil || t.before != other.before {
				t.windows = nil
			} else if !slices.Equal(t.windows, other.windows) {
				t.windows = slices.Concat(t.windows, other.windows)
			}
			if all[name] = t; t.Kind != other.Kind || t.field != other.field {
				delete(all, name)
			}
		}
	}
	return all
}

// windowEnd returns the attribute of the end of the windows that a node makes of a column of its input.
func (n *Node) windowEnd(w *Window) TimeAttribute {
	lag := w.Lag(n.Inputs[0])
	return TimeAttribute{Kind: EventTimeKind, Lag: lag, Open: w.Open, Lateness: w.Lateness, windows: []*Node{n}}
}

func (o Windows) times(n *Node) timeAttributes {
	in, all := n.Inputs[0], timeAttributes{}
	if o.Window.Gap == 0 {
		maps.Copy(all, in.times)
	}
	if in.TimeOf(o.Window.Time) == ProcessingTime { // the watermark is that of the clock now
		maps.DeleteFunc(all, func(_ string, t TimeAttribute) bool { return t.Kind == EventTimeKind })
	}
	if o.Closes(in) {
		all.set(o.Window.End, n.windowEnd(&o.Window))
	}
	return all
}

// times returns the attributes of an operator in these windows, which may be nil, that passes some columns on.
func (w *Window) times(n *Node, passed []string) timeAttributes {
	all := timeAttributes{}
	switch {
	case w == nil || w.Time == "":
	case w.Assigned:
		all = n.Inputs[0].timesWith(w.Time, 0)
		maps.DeleteFunc(all, func(name string, _ TimeAttribute) bool { return !column.ContainsFold(passed, name) })
	default:
		all.set(w.End, n.windowEnd(w))
	}
	return all
}
