package streaming

import (
	"slices"

	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
)

// The settings that give the queries of a file the meaning that they have in Spark's Structured Streaming.
const (
	OutputModeSetting = "sql.output-mode"
	ExpirySetting     = "sql.deduplication.expiry"
)

// CopiedToProperty of a view names a table that a PySpark script overwrites with each of its versions. Only lineage
// reads it.
const CopiedToProperty = "weir.copiedTo"

// A modeRewrite applies the output mode to the logical nodes of one output.
type modeRewrite struct {
	*compiler
	at         syntax.Node
	done       map[*plan.Node]*plan.Node
	streams    map[*plan.Node]bool // the original nodes that read a stream
	aggregates int                 // of streams
}

// inOutputMode returns the rows that the file's output mode makes of those of a node.
func (c *compiler) inOutputMode(at syntax.Node, n *plan.Node) *plan.Node {
	mode := c.settings.outputMode
	if mode == "" {
		return n
	}
	m := &modeRewrite{compiler: c, at: at, done: map[*plan.Node]*plan.Node{}, streams: map[*plan.Node]bool{}}
	n = m.rewrite(n)
	switch {
	case mode != "append" && m.aggregates > 1:
		c.cannotStream(at, "the output mode %s allows one aggregation: use append, with a watermark and windows", mode)
	case mode == "complete" && m.aggregates == 0:
		c.cannotStream(at, "the output mode complete needs an aggregation: use append")
	case mode == "complete" || c.onlyAppends(at, n):
	case mode == "append" && m.aggregates > 0:
		c.cannotStream(at, "in the output mode append, an aggregation needs a window over a column with a watermark: "+
			"add those, or use the mode update or complete")
	default:
		c.cannotStream(at, "the output mode %s cannot take rows back, and this query would: give an outer join of streams "+
			"watermarks and a time range, keep no unmatched rows of a static table, and rank or limit rows afterwards", mode)
	}
	return n
}

func (m *modeRewrite) rewrite(n *plan.Node) *plan.Node {
	if _, isView := m.job.ViewRows[n]; isView { // it has the mode already
		m.done[n], m.streams[n] = n, true
	}
	if m.done[n] != nil {
		return m.done[n]
	}
	inputs := mapped(n.Inputs, m.rewrite)
	m.streams[n] = slices.ContainsFunc(n.Inputs, func(in *plan.Node) bool { return m.streams[in] })
	out := n
	if !slices.Equal(inputs, n.Inputs) {
		out = m.with(n, n.Op, inputs...)
	}
	switch op := n.Op.(type) {
	case plan.Scan:
		m.streams[n] = !isStatic(n)
	case plan.Windows:
		out = m.windows(out, op)
	case plan.Aggregate:
		if m.streams[n] {
			out = m.aggregate(out, op)
		}
	case plan.Join:
		out = m.staticJoin(out, op)
	}
	m.done[n] = out
	return out
}

func (m *modeRewrite) with(n *plan.Node, op plan.Op, inputs ...*plan.Node) *plan.Node {
	changed, err := n.With(op, inputs...)
	m.check(m.at, err)
	return changed
}

// windows drops the rows without a time, and shows open windows in the mode update. In the mode complete, a cast keeps
// them from closing.
func (m *modeRewrite) windows(n *plan.Node, op plan.Windows) *plan.Node {
	in, w := n.Inputs[0], &op.Window
	w.Open = m.settings.outputMode == "update"
	if w.Open && w.Gap != 0 {
		m.cannotStream(m.at, "the output mode update cannot take back sessions that merge: use append or complete")
	}
	in = m.withTime(in, w.Time)
	if m.settings.outputMode != "complete" {
		return m.with(n, op, in)
	}
	value := plan.Formatted(expr.CastTo(plan.Col(w.Time), fieldType(in, w.Time)))
	w.Time = plan.NewName("time of window", n.Names())
	in = m.add(m.at, plan.Pick(in.Names(), plan.Column{Name: w.Time, Value: value}), in)
	return m.add(m.at, plan.Pick(n.Names()), m.with(n, op, in))
}

// aggregate makes an aggregation append its rows, where the mode has a way to.
//
//	DISTINCT k          =>  TopN(1 for each k, by proctime())
//	max(v) GROUP BY k   =>  Updates(Aggregate(max(v), count(*) by k))
//
// The count makes a group appear whenever it gets a row, even if its other values stay the same.
func (m *modeRewrite) aggregate(n *plan.Node, op plan.Aggregate) *plan.Node {
	in, out := n.Inputs[0], n
	if op.Calls == nil && m.settings.outputMode != "complete" {
		arrived := plan.Column{Name: plan.NewName("arrived", op.Keys), Value: m.formula(m.at, "proctime()", nil)}
		first := plan.TopN{Partition: op.Keys, Order: []plan.SortKey{{Column: arrived.Name}}, N: 1}
		return m.add(m.at, plan.Pick(n.Names()), m.add(m.at, first, m.add(m.at, plan.Pick(op.Keys, arrived), in)))
	}
	m.aggregates++
	if at := bareTimeKey(in, op.Keys); at != "" && m.settings.outputMode == "append" { // each time is a window
		op.Window = &plan.Window{Time: at, Assigned: true}
		return m.with(n, op, m.withTime(in, at))
	}
	if m.settings.outputMode == "update" {
		count := plan.Call{Name: plan.NewName("rows", slices.Concat(in.Names(), n.Names())), Function: "count"}
		op.Calls = append(slices.Clip(op.Calls), count)
		out = m.add(m.at, plan.Pick(n.Names()), m.add(m.at, plan.Updates{}, m.with(n, op, in)))
	}
	return out
}

// bareTimeKey returns the event time among some keys, if none of them is a window. Otherwise it returns "".
func bareTimeKey(in *plan.Node, keys []string) (found string) {
	for _, key := range keys {
		if in.TimeAttribute(key).EndsWindow() || in.TimeAttributeOf(plan.Col(key, "end")).EndsWindow() {
			return ""
		}
		if in.Mode == plan.Append && in.TimeOf(key) == plan.EventTimeKind {
			found = key
		}
	}
	return found
}

// withTime drops the rows in which a column is null.
func (m *modeRewrite) withTime(in *plan.Node, name string) *plan.Node {
	return m.add(m.at, plan.Filter{Condition: plan.Apply("not", plan.Apply("isnull", plan.Col(name)))}, in)
}

// staticJoin makes a lookup join of one between a stream and a table that is read without STREAM.
func (m *modeRewrite) staticJoin(n *plan.Node, op plan.Join) *plan.Node {
	stream, table := n.Inputs[0], n.Inputs[1]
	switch {
	case isStatic(stream) && op.Kind == plan.InnerJoin:
		stream, table = table, stream
	case op.Kind == plan.RightJoin:
		stream, table, op.Kind = table, stream, plan.LeftJoin
	}
	if op.Kind == plan.FullJoin || op.LeftKeys != nil || !isStatic(table) || !m.onlyAppends(m.at, stream) {
		return n
	}
	joined := m.with(n, plan.LookupJoin{Join: op}, stream, m.tableAsOf(m.at, table, true))
	return m.add(m.at, plan.Pick(n.Names()), joined)
}

// isStatic reports whether a node only filters and projects a Delta table that is read without STREAM.
func isStatic(n *plan.Node) bool {
	switch op := n.Op.(type) {
	case plan.Project, plan.Filter:
		return isStatic(n.Inputs[0])
	case plan.Scan:
		return op.Follow == plan.FollowChanges
	}
	return false
}
