package flowjob

import (
	"maps"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
)

// mirrors reports whether a sink reproduces the tables of a database. Their rows are no records then: no step changes
// them, and their columns and keys are those that the database has.
func (c *compiler) mirrors() bool {
	from := c.sources[0]
	return len(c.sources) == 1 && from.input.Captured != nil && !from.settings.Has("fields") && c.flow.steps == nil && len(c.allSteps()) == 0 &&
		slices.ContainsFunc(c.sinks, func(s *sink) bool { return s.spec.Mirror != nil })
}

// planMirror adds the node that does so, and reports what it has no use for.
func (c *compiler) planMirror() {
	from, to := c.sources[0], c.sinks[slices.IndexFunc(c.sinks, func(s *sink) bool { return s.spec.Mirror != nil })]
	for _, name := range slices.Sorted(maps.Keys(to.settings.values)) {
		if !slices.ContainsFunc(to.spec.Mirror.Options, func(o spec.Option) bool { return o.Name == name }) {
			to.settings.Fault(name, "change data capture without steps mirrors the database's tables, and has no option %s: "+
				"leave it out, or add steps", name)
			delete(to.settings.values, name)
		}
	}
	c.openSink(to, to.spec.Mirror, shapeOf(new(column.Schema)))
	if no := from.input.NoMirror; no != nil {
		from.settings.Fault(no.Option, "%s", no.Text)
	}
	if to.failoverAt != nil {
		c.at(to.failoverAt, "tables that are kept have no second place: leave failover out")
	}
	if c.flow.tests != nil {
		c.at(c.flow.tests, "the tables are kept as they are in the database, and there is nothing to test: leave tests out")
	}
	if c.flow.errors != nil {
		c.at(c.flow.errors, "the tables are kept as they are in the database, and no row is refused: leave errors out")
	}
	if !c.flow.oneSink && len(c.flow.sinks.Content) > 2 {
		c.at(c.flow.sinks, "the tables are kept as they are in the database: give %s a flow of its own, or add steps", to.name)
	}
	c.mirror = true
	c.add(to.key, from.name, from.name, plan.Mirror{Source: from.connector(), Sink: to.connector(), SinkName: to.name})
}
