package stream

import (
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"reflect"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/stream/internal/kernel"
	"github.com/weirstream/weir/stream/spi"
)

// A Source declares where rows of type T come from. Connector packages make
// them: kafka.Topic, files.Source, gen.Sequence. The implementation of Weir's own is
// linked into the worker under Kind; any other comes with the job, as Driver.
type Source[T any] struct {
	Kind    string            // of the connector
	Options map[string]string // in snake case
	Codec   Codec[T]          // of values; zero where the connector has none
	Hooks   []spi.Hook        // functions over rows of T
	// Fill generates rows, for generators only: dst[i] becomes row first+i×step. The
	// rows are zero before.
	Fill func(dst []T, first, step int64)
	// Format overrides Codec where the value is not the whole row.
	Format string
	// Driver is the implementation of a connector that is not Weir's own.
	Driver spi.SourceDriver
	// Timeless says that the connector gives its rows no time.
	Timeless bool
	// Err is what is wrong with the declaration; Build reports it.
	Err error

	rate float64 // rows per second; 0: no limit
}

// Rate limits how many rows a second are read of the source, whatever its connector; each
// subtask reads an equal part. A pause is not made up for. Rows that wait hold event time
// back, and checkpoints do not wait for them.
func (s Source[T]) Rate(rowsPerSecond float64) Source[T] {
	if !(rowsPerSecond > 0) || math.IsInf(rowsPerSecond, 1) {
		s.Err = errors.Join(s.Err, fmt.Errorf("a rate of %v rows per second: give a number above 0, or leave Rate out to read without a limit", rowsPerSecond))
	}
	s.rate = rowsPerSecond
	return s
}

// Read returns the rows of a source. Give at most one rule for event time.
func Read[T any](g *Graph, name string, src Source[T], rules ...TimeRule[T]) Stream[T] {
	o := kernel.SourceOptions[T]{}
	var outs []output
	var uses []Use
	if len(rules) > 1 {
		g.fault("source %q has %d rules for event time: give one", name, len(rules))
	}
	if len(rules) > 0 {
		o = sourceOptions(rules[0], g, fmt.Sprintf("source %q", name))
		outs, uses = asideOutputs(rules[0].to)
	}
	o.Fill, o.Rate = src.Fill, src.rate
	if src.Err != nil {
		g.fault("source %q: %w", name, src.Err)
	}
	format := src.Format
	format = cmp.Or(format, src.Codec.format)
	bring(g, &g.own.sources, name, src.Kind, src.Driver)
	return addOp[T](g, opSpec{
		name: name, typ: "read", kind: dataflow.KindSource,
		connector: &dataflow.Connector{Kind: src.Kind, Options: maps.Clone(src.Options), Format: format, Own: src.Driver != nil},
		hooks:     src.Hooks,
		outs:      outs,
		timed:     len(rules) > 0,
		timeless:  src.Timeless,
		source:    func() (spi.SourceRunner, error) { return kernel.NewSource(o), nil },
	}, uses...)
}

// rejects identifies the dead-letter output of sources and sinks.
var rejects = new(Tag[Rejected])

// Rejects returns the records that the source which made s could not decode, and
// sets its policy for bad records to DeadLetterBad.
func Rejects[T any](s Stream[T]) Stream[Rejected] {
	return s.g.rejectsOf(s.edge)
}

func (g *Graph) rejectsOf(e *edge) Stream[Rejected] {
	var from []outRef
	for _, r := range e.refs() {
		o := r.op
		if o.kind != dataflow.KindSource {
			g.fault("Rejects is read from operator %q, which is not a source", o.name)
			o.outs = append(o.outs, output{tag: rejects, name: "rejects", elem: reflect.TypeFor[Rejected](), read: true})
			from = append(from, outRef{o, len(o.outs) - 1})
			break
		}
		from = append(from, o.rejectsOf(g))
	}
	return streamOf[Rejected](g, from...)
}

// rejectsOf returns the dead-letter output of a source or sink, and makes its policy to
// use it.
func (o *opSpec) rejectsOf(g *Graph) outRef {
	switch policy := o.connector.Options[spi.BadRecordsOption]; policy {
	case "", string(DeadLetterBad):
		if o.connector.Options == nil {
			o.connector.Options = map[string]string{}
		}
		o.connector.Options[spi.BadRecordsOption] = string(DeadLetterBad)
	default:
		g.fault("Rejects is read from %s %q, whose policy for bad records is %q: leave the policy out", o.kind, o.name, policy)
	}
	if len(o.outs) == 0 { // a sink: port 0 stands for what it writes
		o.outs = append(o.outs, output{elem: o.ins[0].elem, read: true})
	}
	if len(o.outs) == 1 {
		o.outs = append(o.outs, output{tag: rejects, name: "rejects", elem: reflect.TypeFor[Rejected]()})
	}
	o.outs[1].spare = false
	return outRef{o, 1}
}

// checkRejects refuses dead letters that nobody reads.
func (g *Graph) checkRejects(o *opSpec) {
	if o.connector.Options[spi.BadRecordsOption] != string(DeadLetterBad) || len(o.outs) > 1 && !o.outs[1].spare {
		return
	}
	if o.kind == dataflow.KindSource {
		g.fault("source %q sends bad records to dead letters, but nothing reads them: Write(Rejects(...)) or choose another policy", o.name)
	} else {
		g.fault("sink %q sends bad rows to dead letters, but nothing reads them: Write what Rejects of the sink returns, or choose another policy", o.name)
	}
}
