package streaming

import (
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/expr"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/stream/spi"
)

// A watermark on a subquery or a view is moved to the sources if it can be. Only they know their partitions and files,
// so only there does a backlog make no row late.
//
//	(SELECT parse(raw) AS ts FROM t WHERE ok) WATERMARK ts ..
//	  => Watermark(ts, AtSource, Project(Filter(Scan(t, event time parse(raw) where ok))))
//
// The nodes are copied, because the other readers of t must keep their plans.

// watermarked lowers the clause on anything but a table, whose scan has taken it.
func (b *builder) watermarked(r *resolve.Watermarked, d *domain) *block {
	if b.addWatermark == nil {
		b.cannotStream(r.Syntax, "this query takes its watermark from its input: declare the event time there")
	}
	value := r.Time.Def.(*resolve.Expr)
	if value.Column == nil && r.Time.Name == "" {
		b.fail(r.Syntax.X, resolve.Invalid, "the expression of a watermark needs a name: add AS event_time")
	}
	s := b.lower(r.Input, d)
	field := s.field(r.Time)
	s.node = b.addWatermark(r.Syntax, s.node, field)
	return s
}

// isOwnView reports whether the rows of a name come from a query of the file, and not from a scan.
func (c *compiler) isOwnView(name syntax.Name) bool {
	o := c.objectNamed(name)
	return o != nil && o.table == nil && !o.scheduled()
}

// watermarkOn is builder.addWatermark.
func (c *compiler) watermarkOn(w *syntax.Watermarked, rows *plan.Node, field string) *plan.Node {
	op := plan.Watermark{Column: field, Delay: c.lag(w.Delay), Idle: c.settings.idle}
	op.Batched, op.ExpiresKeys = c.settings.outputMode != "", c.settings.expiresKeys
	if rows.TimeOf(field) == plan.ProcessingTime {
		c.fail(w.X, resolve.Invalid, "this is the processing time, which needs no watermark: remove it")
	}
	n := c.add(w.X, op, rows)
	if op.Assigns(rows) && !op.Batched { // which waits for a backlog wherever it is
		p := timePush{compiler: c, at: w, delay: op.Delay, value: plan.Col(field), where: plan.Bool(true)}
		if timed := p.into(rows); timed != nil {
			return c.add(w.X, plan.Watermark{Column: field, AtSource: true}, timed)
		}
	}
	return n
}

// warnOfAssignedWatermarks takes an optimized plan, because only that has the time attributes of windows and joins.
func (c *compiler) warnOfAssignedWatermarks(p *plan.Plan) {
	for _, n := range p.Nodes {
		if op, ok := n.Op.(plan.Watermark); ok && op.Assigns(n.Inputs[0]) && !op.Batched {
			c.job.Warnings = append(c.job.Warnings, errorAt(n.Pos, Ignored, "the source cannot compute this event time, "+
				"so the watermark does not wait for a partition or a file that is behind: choose a delay that covers that"))
		}
	}
}

// A timePush is an event time on its way to the sources. Its expressions read the node that it has come to.
type timePush struct {
	*compiler
	at           syntax.Node
	delay        time.Duration
	value, where *expr.Expr
	stored       bool // a materialized view has the rows too, so a copy must compute the same
}

// longestEventTime bounds the text of the expressions, which could grow exponentially.
const longestEventTime = 20_000

// into returns a node with the rows of n whose sources compute the event time, or nil.
func (p timePush) into(n *plan.Node) *plan.Node {
	view, isView := p.job.ViewRows[n]
	p.stored = p.stored || isView
	copied := n.Op
	if op, ok := n.Op.(plan.Expect); ok && n.Name != "" { // the view itself counts violations, and fails the job
		copied = plan.Pick(n.Names())
		if op.OnViolation == plan.DropRow {
			copied = plan.Filter{Condition: op.Condition}
		}
	}
	switch op := copied.(type) {
	case plan.Scan:
		return p.intoScan(n, op)
	case plan.Project:
		if p.stored && drawsValues(n, op) {
			return nil
		}
		p.value, p.where = plan.Formatted(inlined(p.value, n, op)), plan.Formatted(inlined(p.where, n, op))
	case plan.Filter:
		p.where = plan.Chain("and", op.Condition, p.where)
	case plan.Union, plan.Expect, plan.Explode:
	default:
		return nil
	}
	inputs := make([]*plan.Node, len(n.Inputs))
	for i, in := range n.Inputs {
		if in.Covers(p.value) && in.Covers(p.where) && len(p.value.Text)+len(p.where.Text) <= longestEventTime {
			inputs[i] = p.into(in)
		}
		if inputs[i] == nil {
			return nil
		}
	}
	timed := p.add(p.at, copied, inputs...)
	timed.Pos = n.Pos
	if isView {
		p.job.ViewRows[timed] = view
	}
	return timed
}

// drawsValues reports whether a projection has a column such as uuid(). The time of arrival does not count.
func drawsValues(n *plan.Node, op plan.Project) bool {
	return slices.ContainsFunc(op.Columns, func(c plan.Column) bool {
		t := fieldType(n, c.Name)
		return c.Value.Volatile() && !isTimestamp(t) && t.Kind != column.KindDate
	})
}

// inlined turns an expression over a projection, which has the columns of n, into one over its input.
func inlined(e *expr.Expr, n *plan.Node, op plan.Project) *expr.Expr {
	if e.Op != "col" {
		copied := *e
		copied.Args = mapped(e.Args, func(arg *expr.Expr) *expr.Expr { return inlined(arg, n, op) })
		return &copied
	}
	value, t := op.Value(e.Name[0]), fieldType(n, e.Name[0])
	if value.Op == "col" {
		return plan.Substitute(e, op.Value)
	}
	if value.Op == "lit" || t.Kind == column.KindDecimal { // the type of a result depends on whether this is a column
		value = expr.CastTo(value, t)
	}
	for _, field := range e.Name[1:] {
		value = expr.Binary("index", value, plan.Literal(column.TextOf(field)))
		value.Maybe = true
	}
	return value
}

// intoScan returns a further scan of a table. Clauses with the same event time share it.
func (p timePush) intoScan(n *plan.Node, op plan.Scan) *plan.Node {
	s, both := p.scanOf[n], expr.Binary("and", p.value, p.where)
	if s == nil || !s.rereadable() || both.Volatile() || len(both.Externals()) > 0 {
		return nil
	}
	if op.Changes || op.Retracts || op.Time != nil && op.Time.Value != nil {
		return nil
	}
	if op.Follow != 0 { // as for a watermark on the table itself
		op.Follow = plan.FollowAppends
	}
	op.Time = &plan.EventTime{
		Field: computedTime, Value: p.value, Where: p.where,
		Lag: p.delay, Idle: s.clock.idle, FollowClock: s.clock.follow, MaxAhead: s.clock.maxAhead,
	}
	for _, timed := range s.timed {
		if plan.Fingerprint(timed.Op) == plan.Fingerprint(op) {
			return timed
		}
	}
	timed := p.add(p.at, op)
	timed.Name = p.nodeName(TableOfScan(n.Name), "again")
	timed.Step, s.timed = timed.Name, append(s.timed, timed)
	return timed
}

// rereadable reports whether a second scan of the table gets the same rows.
func (s *scanned) rereadable() bool {
	driver, ok := s.input.Source.Driver.(spi.Rereadable)
	return ok && driver.Rereadable(dataflow.Connector{Kind: s.input.Source.Kind, Options: s.input.Options})
}
