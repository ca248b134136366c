package stream

import (
	"maps"
	"reflect"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/spi"
)

// A Sink declares where rows go. Connector packages make them: delta.Table,
// kafka.To, files.Sink. It carries no row type: Write knows it. The implementation
// of Weir's own is linked into the worker under Kind; any other comes with the job,
// as Driver.
type Sink struct {
	Kind    string            // of the connector
	Options map[string]string // in snake case
	Format  string            // of values: "json", "avro", ...; "" where the connector has none
	Hooks   []spi.Hook        // functions over rows; Build compares their type with that of the rows
	// Driver is the implementation of a connector that is not Weir's own.
	Driver spi.SinkDriver
	// Takes says whether rows may also go again, as those of a Change do.
	Takes Takes
	// Single gives the sink one subtask, whatever the parallelism of the job.
	Single bool
	// Err is what is wrong with the declaration; Build reports it.
	Err error
}

// Written is a sink of the graph, for its options.
type Written struct {
	g  *Graph
	op *opSpec
	by *opSpec // hands it the rows of changes, in order; nil: there are none

	single bool
}

// Write sends the rows of the stream to a sink.
func Write[T any](s Stream[T], name string, sink Sink) Written {
	return s.g.write(s, s.edge, reflect.TypeFor[T](), name, &sink)
}

// write is Write of the Stream s, which has the edge e and rows of type elem.
func (g *Graph) write(s any, e *edge, elem reflect.Type, name string, sink *Sink) Written {
	if c, ok := reflect.Zero(elem).Interface().(changing); ok && sink.Takes != TakesAny {
		return c.write(s, name, sink)
	}
	if sink.Takes != TakesRows && sink.Takes != TakesAny && sink.Err == nil {
		g.fault("sink %q takes rows that also go, and those of %v only come: write a stream of stream.Change, which Aggregate, Last, TopChanges, JoinAll and Inserted make, or leave out the sink's option for them", name, elem)
	}
	return g.writeRows(e, name, sink)
}

func (g *Graph) writeRows(e *edge, name string, sink *Sink) Written {
	if sink.Err != nil {
		g.fault("sink %q: %w", name, sink.Err)
	}
	bring(g, &g.own.sinks, name, sink.Kind, sink.Driver)
	op := g.add(&opSpec{
		name: name, typ: "write", kind: dataflow.KindSink, ins: []input{e.in()},
		connector: &dataflow.Connector{Kind: sink.Kind, Options: maps.Clone(sink.Options), Format: sink.Format, Own: sink.Driver != nil},
		hooks:     sink.Hooks,
	})
	if sink.Single {
		op.parallelism = 1
	}
	return Written{g: g, op: op, single: sink.Single}
}

// Rejects returns the rows that the sink can never write, such as those that are too
// large for it, and sets its policy for bad records to DeadLetterBad. Each is there
// exactly once, as the others are in the sink. Value is the row as it would have been
// written; what is too large for one topic may be too large for the next.
//
//	orders := stream.Write(rows, "orders", kafka.To("orders"))
//	stream.Write(orders.Rejects(), "refused", files.Sink("refused", "json"))
func (w Written) Rejects() Stream[Rejected] {
	return streamOf[Rejected](w.g, w.op.rejectsOf(w.g))
}

// Parallelism sets how many subtasks the sink has; by default as many as the job.
func (w Written) Parallelism(n int) Written {
	if w.single && n > 1 {
		w.g.fault("sink %q has one subtask, not %d: leave Parallelism out", w.op.name, n)
	}
	w.op.setParallelism(w.g, n)
	if w.by != nil {
		w.by.parallelism = w.op.parallelism
	}
	return w
}

// Describe sets a sentence about the sink for people.
func (w Written) Describe(text string) Written {
	w.op.describe = text
	return w
}

// NoChain keeps the sink out of chains.
func (w Written) NoChain() Written {
	w.op.noChain = true
	return w
}

// SlotGroup places the sink's subtasks in slots of that group.
func (w Written) SlotGroup(group string) Written {
	w.op.slotGroup = group
	return w
}
