package flowjob

import (
	"fmt"
	"slices"
	"strings"

	"go.yaml.in/yaml/v3"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/internal/yamlfile"
	"github.com/weirstream/weir/sql/exec"
	"github.com/weirstream/weir/sql/plan"
)

// failoverKey stands beside a sink, before the one that takes the rows while that does not.
const failoverKey = "failover"

// A sink is one that the file names.
type sink struct {
	branch
	name     string
	spec     *spec.Sink
	key      *yaml.Node // the name of the connector
	settings *Settings
	faulty   bool         // the settings have faults, which hide those that the Spec would find
	out      *spec.Output // nil until it is opened
	changes  bool         // it applies deletes
	planned  []*plan.Node

	ignoresDeletes bool // it has a key and could apply them, but the flow handles changes itself

	failover   *sink // or nil
	failoverAt *yaml.Node
}

// chain returns a sink and those that stand in for it.
func (s *sink) chain() (all []*sink) {
	for ; s != nil; s = s.failover {
		all = append(all, s)
	}
	return all
}

func (s *sink) connector() plan.Connector {
	return plan.Connector{Name: s.spec.Name, Options: s.settings.values}
}

func (s *sink) needsTypes() bool { return s.spec.NeedsTypes(s.settings.values) }

// canFailOver is false for a sink that could not be opened.
func (s *sink) canFailOver() bool { return s.out != nil && exec.CanFailOver(s.out) }

func (c *compiler) readSinks() {
	add := func(name string, n *yaml.Node) {
		n, steps := cutKey(n, stepsKey)
		if s := c.readSink(name, n); s != nil {
			s.faulty = !c.clean(func() { s.branch = c.readBranch(name, steps) }) || s.faulty
			c.sinks = append(c.sinks, s)
		}
	}
	if c.flow.oneSink {
		add("sink", c.flow.sinks)
		return
	}
	for key, value := range yamlfile.Pairs(c.flow.sinks) {
		add(c.name(key), value)
	}
}

// readSink returns nil if n names no connector.
func (c *compiler) readSink(name string, n *yaml.Node) *sink {
	var known []string
	for _, s := range c.flow.connectors.Sinks() {
		known = append(known, s.Name)
	}
	n, second := cutKey(n, failoverKey)
	for key := range yamlfile.Pairs(n) {
		if len(n.Content) > 2 && !slices.Contains(known, key.Value) {
			c.unknown(key, "sink", append(known, failoverKey))
			return nil
		}
	}
	key, value := c.single(n, "sink", known)
	if key == nil {
		return nil
	}
	s := &sink{name: name, spec: c.flow.connectors.Sink(key.Value), key: key, failoverAt: second}
	s.faulty = !c.clean(func() { s.settings = c.settings(value, key.Value, s.spec.Offered()) })
	if second != nil {
		s.failover = c.readSink(name, second)
	}
	return s
}

// cutKey takes what stands beside the connector from {kafka: ..., failover: {files: ...}}. That is nil if there is none.
func cutKey(n *yaml.Node, name string) (first, second *yaml.Node) {
	second, ok := find(n, name)
	if !ok {
		return n, nil
	}
	one := *n
	one.Content = nil
	for key, value := range yamlfile.Pairs(n) {
		if key.Value != name {
			one.Content = append(one.Content, key, value)
		}
	}
	return &one, second
}

func (s *sink) demand(d *demand) {
	if s.needsTypes() && !d.reshaped {
		return
	}
	d.all()
	for _, ref := range s.spec.Columns(s.settings.values) {
		d.field(ref.Column, false)
	}
}

// planSinks adds the sinks, unless nothing is known of their rows.
func (c *compiler) planSinks(rows *shape) {
	if rows == nil {
		return
	}
	for _, s := range c.sinks {
		before := len(c.plan.Nodes)
		c.planSink(s, rows)
		s.planned = slices.DeleteFunc(slices.Clone(c.plan.Nodes[before:]), func(n *plan.Node) bool {
			return is[plan.Branch](n) || s.plans(n) // those belong to steps
		})
	}
}

// A router is an operator that chooses sinks.
type router interface{ Outputs() []string }

func (c *compiler) planSink(first *sink, in *shape) {
	if _, routed := in.node.Op.(router); routed {
		in = in.with(c.add(first.key, "", in.node.Name+" to "+first.name, plan.Branch{Output: first.name}, in.node))
		if in == nil {
			return
		}
	}
	in = c.planSteps(first.steps, in)
	if in == nil {
		return
	}
	chain := first.chain()
	if i := slices.IndexFunc(chain, (*sink).needsTypes); i >= 0 {
		if in = c.typedRows(chain[i], in, first.reshaped); in == nil {
			return
		}
	}
	if in.node.Mode == plan.Retract {
		if in = c.applyResult(first, in); in == nil {
			return
		}
	}
	op := plan.Write{Sink: first.connector(), Changes: first.changes}
	for i, s := range chain {
		s.changes = first.changes
		c.openSink(s, s.spec, in)
		c.checkEventTime(s)
		if in.open && s.spec.Infers(s.settings.values) {
			c.warnOfHiddenFields(s)
		}
		if i == 0 {
			continue
		}
		op.Failover = append(op.Failover, s.connector())
		for _, end := range chain[i-1 : i+1] {
			if by := end.out.HeldBy; by != "" {
				end.settings.Fault(by, "a failover decides where the rows of each checkpoint go, and %s holds them back over several: leave one of the two out", by)
			} else if !end.canFailOver() {
				c.at(chain[i-1].failoverAt, "failover is between sinks that keep rows, and %s does not, or moves whole files", end.spec.Name)
			}
		}
	}
	c.add(first.key, first.name, first.name, op, in.node)
}

func (c *compiler) warn(at *yaml.Node, format string, args ...any) {
	c.warnings = append(c.warnings, Fault{File: c.File, Line: at.Line, Column: at.Column, Text: fmt.Sprintf(format, args...)})
}

// checkEventTime reports the sources that lack the event time which a sink uses.
func (c *compiler) checkEventTime(s *sink) {
	for _, from := range c.sources {
		switch {
		case from.time != nil:
		case s.out.TimedBy != "":
			s.settings.Fault(s.out.TimedBy, "%s uses event time, and %s has none: set time: FIELD there, or time_column or time: clock here", s.out.TimedBy, from.name)
		case s.out.WatermarkBy != "":
			c.warn(s.key, "%s waits for the end of the input, because %s has no event time: set time: FIELD there", s.out.WatermarkBy, from.name)
		}
	}
}

// warnOfHiddenFields names the ways in which a field would not reach a sink that is meant to keep all of them.
func (c *compiler) warnOfHiddenFields(s *sink) {
	for _, from := range c.sources {
		for _, f := range from.input.Fields {
			if infer.Count(f.Type) > 0 {
				c.warn(s.key, "the declared field %s keeps only its declared members: leave it out of fields, so that the table gets new ones", f.Name)
			}
		}
		for _, m := range from.input.Metadata {
			if !strings.HasPrefix(m.Column, "_") {
				c.warn(s.key, "the metadata column %s hides a field of that name: call it _%[1]s", m.Column)
			}
		}
	}
}

// typedRows returns rows for a sink that needs a type for every column, or nil after a fault. If a step has said that
// the other fields stay, the declared ones are the columns, and a record that has further fields is a bad one.
func (c *compiler) typedRows(s *sink, in *shape, reshaped bool) *shape {
	if in.isValue() || in.open && (!reshaped || len(in.node.Schema.Fields) == 1) {
		hint := ""
		if s.spec.TakesUntyped != nil {
			hint = ", or give the sink new_fields: columns"
		}
		c.at(s.key, "a table has columns, each with a type: add a last step that names them, such as select: {sku: sku, price: \"cast(price as decimal(10,2))\"}%s", hint)
		return nil
	}
	if !c.clean(func() {
		for _, f := range in.node.Schema.Fields {
			if in.isUntyped(f.Name) {
				c.at(s.key, "the type of column %s is not known: declare the fields that it comes from at the source, "+
					"as in fields: {NAME: string}, or cast its value, as in \"cast(%[1]s as decimal(18,6))\"", f.Name)
			}
		}
	}) {
		return nil
	}
	if !in.open {
		return in
	}
	return in.with(c.add(s.key, s.name, s.name+" columns", plan.OnlyDeclared{Ignore: c.changeFields()}, in.node))
}

// openSink checks the settings of a sink by a Spec.
func (c *compiler) openSink(s *sink, by *spec.Sink, in *shape) {
	clean := c.clean(func() {
		for _, ref := range by.Columns(s.settings.values) {
			s.settings.hasColumn(ref.Option, ref.Column, in)
		}
	})
	rows := spec.Rows{Schema: in.node.Schema, Changes: s.changes, Ordered: is[plan.Upserts](in.node), Envelopes: c.envelopes}
	for _, from := range c.sources {
		rows.Sources = append(rows.Sources, spec.NamedInput{Name: from.name, Input: from.input})
	}
	var err error
	s.out, err = by.Open(s.settings.values, rows)
	if clean && !s.faulty {
		s.settings.report(s.key, err)
	}
}

// shapeOf returns the shape of rows that are not part of the plan.
func shapeOf(schema *column.Schema) *shape { return &shape{node: &plan.Node{Schema: schema}} }
