package flow

import (
	"errors"
	"maps"
	"slices"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream"
)

// Rows of a database that no step has changed, and that go to Delta tables, are no records: the tables are kept as
// those of the database are, whose columns and keys are known there.

// mirrors tells whether a sink keeps the tables of the flow's source.
func (c *compiler) mirrors(p *plan, w *writing) bool {
	return w.sink.Mirror != nil && len(p.sources) == 1 && p.sources[0].input.Captured != nil && c.flow.steps == nil && !p.sources[0].set.Has("fields")
}

// mirror makes the sink that keeps tables, and refuses what it has no use for.
func (c *compiler) mirror(p *plan, w *writing) {
	values := spec.Values{}
	for _, name := range slices.Sorted(maps.Keys(w.set.values)) {
		if slices.ContainsFunc(w.sink.Mirror.Options, func(o spec.Option) bool { return o.Name == name }) {
			values[name] = w.set.values[name]
		} else {
			w.set.Fault(name, "change data capture without steps takes columns and keys from the database: leave %s out, or add steps", name)
		}
	}
	c.open(w, w.sink.Mirror, values)
	if no := p.sources[0].input.NoMirror; no != nil {
		p.sources[0].set.Fault(no.Option, "%s", no.Text)
	}
	if c.flow.tests != nil {
		c.at(c.flow.tests, "the tables are kept as they are in the database, and there is nothing to test: leave tests out")
	}
	if c.flow.errors != nil {
		c.at(c.flow.errors, "the tables are kept as they are in the database, and no row is refused: leave errors out")
	}
	if !c.flow.oneSink && len(c.flow.sinks.Content) > 2 {
		c.at(c.flow.sinks, "the tables are kept as they are in the database: give %s a flow of its own, or add steps", w.name)
	}
	p.mirror = true
}

// keep adds a source and a sink that keep tables.
func (f *Flow) keep(g *stream.Graph, p *plan) error {
	if f.buffer > 0 { // it could not hold them back
		return errors.New("an agent does not keep tables of a database: run the flow on a cluster, or give it steps")
	}
	in := p.sources[0].input
	rows := stream.Read(g, p.sources[0].name, stream.Source[Row]{Kind: in.Source.Kind, Options: in.Options})
	stream.Write(rows.Parallelism(1), p.sinks[0].name, p.sinks[0].to).Parallelism(1)
	return nil
}
