package exec

import (
	"errors"
	"fmt"
	"log/slog"
	"sync"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// A source is a plan.Scan whose connector is opened.
type source struct {
	plan.Scan
	node  *plan.Node
	input *spec.Input
	rule  *scan.EventTime // nil if the rows have no event time
}

func (b *sourceBuilder) scan(n *plan.Node, op plan.Scan) error {
	in, err := b.endpoints.openSource(n.Name, op.Source, op.Declared)
	if err != nil {
		return err
	}
	if op.Follow != 0 {
		if in, err = in.Follow(op.Columns, op.Follow == plan.FollowChanges); err != nil {
			return err
		}
	}
	if op.Version != nil {
		in.Options[spec.VersionOption], in.Options["once"] = fmt.Sprint(*op.Version), "true"
	}
	s := source{Scan: op, node: n, input: in}
	if s.rule, err = s.timeRule(); err != nil {
		return err
	}
	if !b.replays {
		b.rows[n] = b.sampled(b.read(s, in.WithRetries(b.retry.Times, b.retry.Within), ""))
	} else if all := b.replaySource(s); all != nil {
		b.rows[n] = union(all)
	}
	return nil
}

// read adds the operators that read an input for a source. Their names contain suffix, for a replay may read several.
func (b *sourceBuilder) read(s source, in *spec.Input, suffix string) Rows {
	name := s.node.Name
	reader, own := b.sourceReader(s, in), b.infallible()
	reader.Envelopes, reader.Prefilter = s.Envelopes, b.prefilter(s)
	reader.MicroBatches = b.MicroBatches
	reader.CatchUp = b.endpoints.delaysCheckpoints(s.node, s.input.Source.Versioned)
	if s.rule != nil {
		rule := *s.rule
		rule.Accept, reader.Time = b.acceptsRow(own), &rule
		reader.TimeColumn = b.timeColumn(s)
	}
	b.addEntry(reader, true)
	if b.action != plan.Fail {
		step := name
		if in.Tabular != "" {
			step += LinesSuffix
		}
		reader.Undecodable = func(all stream.Stream[stream.Rejected]) { b.collectRejects(all, step, name, suffix) }
	}
	return s.ordered(b.finishRows(s, b.rejecting(reader.Read(b.g, name+suffix)), name+suffix), own)
}

// reader says what the current step wants of records.
func (b *sourceBuilder) reader(in *spec.Input, schema *column.Schema, optional []bool) *scan.Scan {
	step, warned := b.step, new(sync.Map)
	return &scan.Scan{
		Source: step, Input: in, Schema: schema, Optional: optional,
		Provenance: b.provenance || b.action == plan.DeadLetter && !b.Test, // dead letters say where they come from
		Sample:     b.sampler.take, Test: b.Test && !b.Live[step], Uses: b.uses(),
		Warn: func(message string) {
			_, repeated := warned.LoadOrStore(message, true)
			if !repeated {
				slog.Warn(message, "pipeline", b.Pipeline, "step", step)
			}
		},
		Reject: func(out stream.Emitter[Row], text string, from *record.Origin, why error) error {
			if errors.Is(why, scan.ErrSkipped) {
				out.Count(spec.SkippedMetric, 1)
				return nil
			}
			return b.reject(out, step, text, from, why)
		},
	}
}

// ordered puts the columns of a source into the order of its node, which no row can fail.
func (s source) ordered(rows Rows, own *opBuilder) Rows {
	if s.Order == nil {
		return rows
	}
	to := s.node.Schema
	return own.compute(rows, "columns", func(run record.Run) (*column.Batch, error) { return run.Pick(nil).Project(to), nil })
}

// mirror adds a source and a sink that exchange the changes of tables in a form of their own.
func (b *sinkBuilder) mirror(n *plan.Node, op plan.Mirror) error {
	if b.Buffer > 0 { // it could not hold them back
		return errors.New("an agent does not keep tables of a database: run the flow on a cluster, or give it steps")
	}
	in, out, err := b.endpoints.openMirror(n, op)
	if err != nil {
		return err
	}
	rows := stream.Read(b.g, n.Name, stream.Source[Row]{Kind: in.Source.Kind, Options: in.Options})
	stream.Write(rows.Parallelism(1), op.SinkName, out.Stream()).Parallelism(1)
	return nil
}
