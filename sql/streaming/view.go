package streaming

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	stored "github.com/weirstream/weir/deltalake/view"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/optimize"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/sql/resolve"
	"github.com/weirstream/weir/sql/udf"
)

// named returns the objects of the file that a statement and its SQL functions name, as they are defined now.
func (c *compiler) named(q syntax.Node) (all []*object) {
	visit := func(n syntax.Node) bool {
		if t, ok := n.(*syntax.TableName); ok {
			if o := c.objectNamed(t.Name); o != nil && o.statement != nil && !slices.Contains(all, o) {
				all = append(all, o)
			}
		}
		return true
	}
	syntax.Walk(q, visit)
	called := udf.Routines{}
	called.Collect(q, c.routines.Find)
	for _, r := range called {
		syntax.Walk(r.Syntax, visit)
	}
	return all
}

// temporaryView binds CREATE VIEW, which lasts as long as the file whether or not it says TEMPORARY.
func (c *compiler) temporaryView(s *syntax.CreateView) {
	reads := c.named(s.Query)
	var rows *relation
	mistakes := c.capture(func() {
		result := c.bind(s.Query)
		if s.Columns != nil && len(s.Columns) != len(result.columns) {
			c.fail(s, resolve.Invalid, "the view names %d columns, and its query has %d", len(s.Columns), len(result.columns))
		}
		for i, name := range s.Columns {
			result.columns[i].name = name.Name
		}
		rows = result
	})
	if o := c.define(s, s.View, s.Replace, s.IfNotExists); o != nil {
		o.reads, o.rows, o.mistakes = reads, rows, mistakes
		c.job.TemporaryViews = append(c.job.TemporaryViews, s)
	}
}

var violations = map[string]plan.Violation{"": plan.KeepRow, "DROP ROW": plan.DropRow, "FAIL UPDATE": plan.FailJob}

func (c *compiler) materialize(s *syntax.CreateMaterialized) {
	v, reads := &View{Name: s.View.String(), Syntax: s}, c.named(s)
	var rows *relation
	if s.Schedule == nil {
		c.attempt(func() { rows = c.bindView(v) })
	}
	o := c.define(s, s.View, false, s.IfNotExists)
	if o == nil {
		return
	}
	op := c.viewOptions(v)
	if o.reads = reads; s.Schedule == nil && rows == nil {
		c.stop()
	}
	var n *plan.Node
	if s.Schedule == nil {
		v.Query = c.inOutputMode(s, c.viewColumns(v.Syntax, rows))
		n = c.withTimeFilters(v)
		o.filtersByTime = v.TimeFilters != ""
	}
	v.Definition, v.Functions = c.definition(o, true)
	if op.Definition = v.Definition; s.Schedule != nil {
		v.Script, _ = c.definition(o, false)
		c.job.Views = append(c.job.Views, v)
		return
	}
	c.checkLayout(v.Syntax, rows, n.Schema)
	late := c.withLateness(s, n, v.Lateness)
	if late == n && v.Lateness != c.settings.lateness && v.Lateness > 0 {
		c.warn(s, "'%s' has no effect, because the query of %s has no window of event time", latenessOption, v.Name)
	}
	n = late
	if v.Update {
		open, err := optimize.OpenWindows(n)
		c.check(s, err)
		n = open
	}
	n = c.expectations(v.Name, v.Syntax.Expectations, n)
	v.Node, o.rows = c.add(s, op, n), relationOf(n)
	c.job.ViewRows[n] = v.Name
	c.job.Views, c.outputs.views = append(c.job.Views, v), append(c.outputs.views, v)
}

// expectations adds a node for each constraint of a view.
func (c *compiler) expectations(view string, all []*syntax.Expectation, n *plan.Node) *plan.Node {
	seen := map[string]bool{}
	for _, e := range all {
		if seen[strings.ToLower(e.Name.Name)] {
			c.fail(e, syntax.Duplicate, "two constraints are named %s", e.Name.Name)
		}
		seen[strings.ToLower(e.Name.Name)] = true
		n = c.add(e, plan.Expect{Name: e.Name.Name, Condition: c.rowValue(e.Condition, n.Schema), OnViolation: violations[e.OnViolation]}, n)
		n.Name = c.nodeName(view+" expects "+e.Name.Name, "again") // its metric has this name
		n.Step = n.Name
	}
	return n
}

// viewOptions reads the clauses of a view other than its columns and its query.
func (c *compiler) viewOptions(v *View) plan.Materialize {
	s := v.Syntax
	op := plan.Materialize{Table: v.Name, PartitionBy: syntax.Names(s.PartitionBy)}
	if s.Comment != nil {
		op.Comment = s.Comment.Value
	}
	if s.PrimaryKey != nil {
		c.warn(&s.PrimaryKey[0], "the PRIMARY KEY of a view is ignored: its key follows from its query")
	}
	if s.Schedule != nil && s.Schedule.Cron == nil && s.Schedule.Every < 1 {
		c.fail(s.Schedule, resolve.Invalid, "a schedule is EVERY 1 %s or more", s.Schedule.Unit)
	}
	if s.Schedule != nil && (s.Query == nil || s.Flows != nil) {
		c.refuse(s.Schedule, "a table that flows write is updated continuously: remove its SCHEDULE")
	}
	v.Freshness, op.Properties = c.freshness(s), timeTravelProperties(c.TimeTravel)
	var given []*syntax.Option
	for _, o := range s.Options {
		given = append(given, c.resolved(o))
	}
	for _, p := range s.Properties {
		if p = c.resolved(p); p.Key == "output.mode" || p.Key == latenessOption {
			given = append(given, p)
			continue
		}
		if p.Key == stored.ConsistencyProperty && p.Value != "strong" && p.Value != "eventual" {
			c.fail(p, BadOption, "'%s' is 'strong' or 'eventual', not '%s'", p.Key, p.Value)
		}
		if layoutProperty.MatchString(p.Key) {
			c.warn(p, "the property '%s' is ignored: Weir chooses the files and the table features of a view", p.Key)
			continue
		}
		if op.Properties == nil {
			op.Properties = map[string]string{}
		}
		op.Properties[p.Key] = p.Value
	}
	o := newOptionSet(s, "a view", given)
	v.Update = o.choice("output.mode", "append", "update") == "update"
	v.Lateness = c.viewLateness(o)
	o.refuseRest()
	c.report(o.mistakes...)
	return op
}

// timeTravelProperties returns the properties with which a Delta table keeps its old versions for some time, or nil for
// 0. A version needs both its files and its part of the log.
func timeTravelProperties(d time.Duration) map[string]string {
	if d == 0 {
		return nil
	}
	interval := fmt.Sprintf("interval %d hours", (d+time.Hour-1)/time.Hour)
	properties := map[string]string{"delta.deletedFileRetentionDuration": interval}
	if d > 30*24*time.Hour { // Delta's default for the log
		properties["delta.logRetentionDuration"] = interval
	}
	return properties
}

// viewColumns returns a node with the rows of a query under the names and types that its view declares.
func (c *compiler) viewColumns(s *syntax.CreateMaterialized, rows *relation) *plan.Node {
	if s.Columns == nil {
		return c.result(s.Query, rows)
	}
	if len(s.Columns) != len(rows.columns) {
		c.fail(s.Columns[0], resolve.Invalid, "the view names %d columns, and its query has %d", len(s.Columns), len(rows.columns))
	}
	var p plan.Project
	var fields []column.Field
	for i, def := range s.Columns {
		f := column.Field{Name: def.Name.Name, Type: fieldType(rows.node, rows.columns[i].field), Nullable: !def.NotNull}
		if def.Type != nil {
			f.Type = c.columnType(def)
		}
		if def.Comment != nil {
			c.warn(def.Comment, "the comment of a column is kept only in the view's definition")
		}
		fields, p.Columns = append(fields, f), append(p.Columns, plan.Column{Name: f.Name, Value: c.assigned(def, rows, rows.columns[i], f)})
	}
	return c.notNull(s, c.add(s, p, rows.node), s.View.String(), fields)
}
