package source

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/gen"
	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/progress"
	"github.com/weirstream/weir/sql/exec/endpoint"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// This file has the package's Builder, and lowers the nodes that produce rows: scans of connectors, constant rows, and
// the initial rows of a view. It opens the connector and configures a scan.Scan, which adds the operators that read and
// decode records:
//
//	connector -> decode -> apply truncations -> event time column -> reorder columns
//
// The stages after decoding are added only where needed. A record that cannot be decoded follows the job's error
// policy. In a job that replays dead letters, a scan reads those instead of its connector (replay.go).

// Row is a row of a plan.
type Row = record.Row

// Rows is a stream of rows.
type Rows = stream.Stream[Row]

// A Builder adds the sources of one plan. exec.Options describes its exported fields, unless they say more.
type Builder struct {
	*operator.Builder
	Endpoints    *endpoint.Opener
	Replay       []operator.DeadLetter
	Entries      Entries
	Live         map[string]bool
	MicroBatches bool
	// Logged has the scans whose rows reach a lookup with a log.
	Logged map[*plan.Node]bool
	// Wanted is set only if a scan is read without the engine. It says which records the caller uses.
	Wanted func(split string, offset int64) bool

	replayed map[string]stream.Stream[operator.DeadLetter] // by the step that they enter
	sampler  *sampler                                      // nil if the job writes no sample
	samples  []Rows                                        // what each step made of the sample
}

// A source is a plan.Scan whose connector is opened.
type source struct {
	plan.Scan
	node  *plan.Node
	input *spec.Input
	rule  *scan.EventTime // nil if the rows have no event time
}

// AddScan adds the operators that read a source, and records their output in Rows.
func (b *Builder) AddScan(n *plan.Node, op plan.Scan) error {
	in, err := b.Endpoints.OpenSource(n.Name, op.Source, op.Declared)
	if err != nil {
		return err
	}
	if op.Follow != 0 {
		if in, err = in.Follow(op.Columns, op.Follow == plan.FollowChanges); err != nil {
			return err
		}
	}
	// Time travel reads one version of a table and then ends.
	if op.Version != nil {
		in.Options[spec.VersionOption], in.Options["once"] = fmt.Sprint(*op.Version), "true"
	}
	s := source{Scan: op, node: n, input: in}
	if s.rule, err = s.timeRule(); err != nil {
		return err
	}
	if !b.Replays {
		b.Rows[n] = b.SampleStep(b.addReader(s, in.WithRetries(b.Retry.Times, b.Retry.Within), ""))
		return nil
	}
	replayed := b.replaySource(s)
	if replayed != nil {
		b.Rows[n] = operator.Union(replayed)
	}
	return nil
}

// addReader adds the operators that read an input for a source. suffix makes their names unique, because a replay may
// read several inputs for one source.
func (b *Builder) addReader(s source, in *spec.Input, suffix string) Rows {
	name := s.node.Name
	reader, own := b.sourceReader(s, in), b.Infallible()
	reader.Envelopes, reader.Prefilter = s.Envelopes, b.prefilter(s)
	reader.MicroBatches, reader.Incarnations = b.MicroBatches, b.Logged[s.node]
	reader.Provenance = reader.Provenance || reader.Incarnations
	reader.CatchUp = b.Endpoints.DelaysCheckpoints(s.node, s.input.Source.Versioned)
	if s.rule != nil {
		rule := *s.rule
		// Accept keeps a record that a later step will reject from advancing the watermark.
		rule.Accept, reader.Time = b.AcceptsRow(own), &rule
		reader.TimeColumn = b.timeColumn(s)
	}
	if b.Plan.IsBalanced(s.node) && !b.Replays && b.Wanted == nil {
		b.shareCommits(s, in, reader)
	}
	b.addEntry(reader, true)
	if b.Action != plan.Fail {
		step := name
		if in.Tabular != "" {
			step += operator.LinesSuffix
		}
		reader.Undecodable = func(all stream.Stream[stream.Rejected]) { b.CollectRejects(all, step, name, suffix) }
	}
	return s.reorderColumns(b.finishRows(s, b.Rejecting(reader.Read(b.Graph, name+suffix)), name+suffix), own)
}

// newReader returns a reader of records with a schema. It applies the error policy in the name of the current step.
func (b *Builder) newReader(in *spec.Input, schema *column.Schema, optional []bool) *scan.Scan {
	// The callbacks run later, when b.Step is already that of another step.
	step := b.Step
	return &scan.Scan{
		Source: step, Input: in, Schema: schema, Optional: optional,
		Provenance: b.Provenance || b.Action == plan.DeadLetter && !b.Test, // dead letters say where they come from
		Sample:     b.sampler.take, Test: b.Test && !b.Live[step], Uses: b.RejectTags(),
		Reject: func(out stream.Emitter[Row], text string, from *record.Origin, why error) error {
			if errors.Is(why, scan.ErrSkipped) {
				out.Count(spec.SkippedMetric, 1)
				return nil
			}
			return b.Reject(out, step, text, from, why)
		},
	}
}

// reorderColumns puts the columns of a source into the order of its node. No row can fail that, so own is a builder
// without an output for dead letters.
func (s source) reorderColumns(rows Rows, own *operator.Builder) Rows {
	if s.Order == nil {
		return rows
	}
	to := s.node.Schema
	return own.Compute(rows, "columns", func(run record.Run) (*column.Batch, error) {
		return run.Pick(nil).Project(to), nil
	})
}

// timeColumn returns the column of a table that is the event time of an SQL job's source, or nil. With it, the source
// can follow the watermark that the table's writer has recorded.
func (b *Builder) timeColumn(s source) *progress.Column {
	if !b.SQL || s.Time == nil || !s.input.Source.Versioned || s.node.Mode != plan.Append {
		return nil
	}
	name, shift := s.Time.Column()
	if name == "" {
		return nil
	}
	alone := !slices.ContainsFunc(b.Plan.Nodes, func(n *plan.Node) bool { return len(n.Inputs) == 0 && n != s.node })
	return &progress.Column{Name: name, Shift: shift.Microseconds(), Delay: s.Time.Lag.Microseconds(), Alone: alone}
}

// AddViewSeed adds the source of a plan.ViewSeed, which reads the existing rows of a view's table once. It returns them
// merged with rows, which are the view's new rows.
func (b *Builder) AddViewSeed(n *plan.Node, op plan.ViewSeed, rows Rows) (Rows, error) {
	if b.Replays {
		return rows, nil
	}
	scan := plan.Scan{Columns: new(column.Schema), Follow: plan.FollowAppends}
	for _, f := range n.Schema.Fields {
		scan.Columns.Fields = append(scan.Columns.Fields, column.Col(f.Name, f.Type))
		scan.Optional = append(scan.Optional, true)
	}
	table := plan.Connector{Name: delta.Kind, Options: map[string][]string{"table": {op.Table}, "until_end": {"true"}}}
	in, err := b.Endpoints.OpenSource(n.Name, table, scan.Columns.Fields)
	if err == nil {
		in, err = in.Follow(scan.Columns, false)
	}
	if err != nil {
		return rows, err
	}
	in.Options[spec.SeedOption] = "true"
	return stream.Union(rows, b.addReader(source{Scan: scan, node: n, input: in}, in, "")), nil
}

// AddValues adds the source of the constant rows of a plan.Values.
func (b *Builder) AddValues(n *plan.Node, op plan.Values) (Rows, error) {
	batch, err := op.Batch()
	if err != nil {
		return Rows{}, err
	}
	source := gen.Sequence(int64(batch.Len), func(i int64) Row { return Row{Batch: batch, At: int32(i)} }, gen.Splits(1))
	return stream.Read(b.Graph, n.Name, source), nil
}
