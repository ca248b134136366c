package stream

import (
	"errors"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// DeadLetters lets the operator that made the stream continue when its code fails on a row. The state changes,
// timers and output of that call are discarded, and the row goes to the sink of WriteDeadLetters. A call fails when
// it panics or returns an error. For Call and Lookup, that is the error of the last try. An error that wraps
// spi.ErrStop still stops the job.
//
//	totals := stream.Actors(byUser, "totals", newTotal).DeadLetters()
//	stream.WriteDeadLetters(g, "dead letters", delta.Table("quarantine.totals"))
//
// It applies to Map, Filter, FlatMap, Process, ProcessMany, Call, Lookup, Actors and Connect. For the last two it
// also covers the key functions and the timers. A timer whose call fails is undone in the same way, becomes a dead
// letter, and does not fire again. Build refuses the option on any other operator.
//
// Such an operator is slower: it handles one row at a time, holds the whole output of a call in memory, and
// encodes the state that a call uses before the call can change it.
func (s Stream[T]) DeadLetters() Stream[T] {
	s.g.optIn(s.edge)
	return s
}

// WriteDeadLetters writes the dead letters of all operators with the option DeadLetters to a sink, as rows of
// DeadLetter. Call it once, after those operators. weir errors reads the letters from a Delta table, or from a
// Kafka topic or a folder in the format json. Give each job a queue of its own.
func WriteDeadLetters(g *Graph, name string, sink Sink) Written {
	var from []outRef
	for _, o := range g.ops {
		if o.typ == dataflow.DeadLetters {
			g.fault("sinks %q and %q both write the dead letters: a job has one dead-letter queue", o.name, name)
		}
		if port := o.letterPort(); port > 0 {
			from = append(from, outRef{o, port})
		}
	}
	if len(from) == 0 {
		g.fault("sink %q writes dead letters, but no operator before it has any: set the option DeadLetters on an operator first", name)
		return Written{g: g, op: &opSpec{name: name}}
	}
	w := Write(streamOf[DeadLetter](g, from...), name, sink)
	w.op.typ = dataflow.DeadLetters
	return w
}

// deadLetters identifies the dead-letter output of an operator.
var deadLetters = NewTag[DeadLetter](dataflow.DeadLetters)

// letterPort returns the operator's dead-letter output, or -1.
func (o *opSpec) letterPort() int {
	return slices.IndexFunc(o.outs, func(out output) bool { return out.tag == any(deadLetters) })
}

// optIn sets the option DeadLetters on the operator that a stream comes from.
func (g *Graph) optIn(e *edge) {
	from := e.refs()
	if len(from) != 1 {
		if g != nil {
			g.fault("DeadLetters is set on a union, which is not an operator: set it on the operators before or after it")
		}
		return
	}
	o := from[0].op
	if err := o.canUndo(); err != nil {
		g.fault("operator %q cannot have the option DeadLetters: %w", o.name, err)
		return
	}
	if o.letterPort() > 0 {
		return
	}
	deadLetters.use(g, o)
	plain := o.runner
	o.runner = func(sides *kernel.Sides) (spi.Runner, error) {
		report := func(f kernel.Failure) {
			sides.At, sides.Change = max(0, f.Time), dataflow.Insert
			kernel.EmitSide(sides, deadLetters, deadLetters.name, letterOf(o.name, f))
		}
		return kernel.Guard(plain, o.sides, &kernel.Letters{Sides: sides, Report: report})
	}
	for i, in := range o.ins {
		o.ins[i].router = func() spi.Router { return kernel.GuardRouter(in.router()) }
	}
}

// canUndo returns why a failed call of the operator cannot be discarded by itself, or nil.
func (o *opSpec) canUndo() error {
	switch o.typ {
	case "map", "filter", "flatmap", "process", "call", "lookup":
		if !o.buffered {
			return nil
		}
	case "read":
		return errors.New("it is a source: Rejects returns the records that it cannot decode")
	case "write":
		return errors.New("it is a sink: its Rejects returns the rows that it cannot write")
	case "broadcast":
		return errors.New("a rule that fails would fail in every subtask: check rows and rules in a Map with the option before it")
	case "actors", "connect":
		if len(o.states) == 0 || !isBuiltIn(o.states[0].Value) {
			return nil
		}
	}
	return errors.New("it combines several rows in one result, so that no single row is at fault: check the rows in a Map with the option before it")
}

// isBuiltIn reports whether an actor type implements one of Weir's own operators, such as a join.
func isBuiltIn(actor reflect.Type) bool {
	rest, ok := strings.CutPrefix(actor.PkgPath(), reflect.TypeFor[Graph]().PkgPath())
	return ok && (rest == "" || rest == "/pattern")
}
