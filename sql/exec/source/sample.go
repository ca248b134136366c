package source

import (
	"context"
	"fmt"
	"strings"
	"sync"
	"time"
	"unsafe"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/internal/secret"
	"github.com/weirstream/weir/sql/exec/operator"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// This file writes the sample of a job: a Delta table that shows what each step made of a few records, so that users
// can trace a record through a flow.
//
// Sources flag a few records a minute as sampled. The flag travels with the provenance of their rows, so all steps show
// the same records. After each step, an operator copies the flagged rows as text to a side output, and one sink writes
// them all. The main stream keeps all its rows.
//
// The values of the job's secrets must not reach the table. The sink's writer replaces them by their references.

// samplesPerMinute is how many records a process takes into the sample in a minute.
const samplesPerMinute = 20

// A sampler limits how many records are sampled. The subtasks of a process share it, so it is safe for concurrent use.
type sampler struct {
	clock clock.Clock

	mu    sync.Mutex
	until time.Duration // the end of the current minute
	left  int           // how many records may still be sampled in it
}

// take returns how many of the next n records are sampled. A nil sampler takes none.
func (s *sampler) take(n int) int {
	if s == nil {
		return 0
	}
	s.mu.Lock()
	defer s.mu.Unlock()
	now := s.clock.Monotonic()
	if s.until == 0 || now >= s.until {
		s.until, s.left = now+time.Minute, samplesPerMinute
	}
	n = min(n, s.left)
	s.left -= n
	return n
}

// sampleSchema has the columns of the sample table (docs/internals/format/flow.md).
var sampleSchema = &column.Schema{Fields: []column.Field{
	column.Col("source", column.Of(column.KindString)), column.Col("split", column.Of(column.KindString)), column.Col("offset", column.Of(column.KindLong)),
	column.Col("step", column.Of(column.KindString)), column.Col("row", column.Of(column.KindString)),
}}

// sampleTag is the side output for rows of the sample table.
var sampleTag = stream.NewTag[Row]("sample")

// StartSample makes the sources choose records for the sample, if the job writes one.
func (b *Builder) StartSample() {
	if b.Samples {
		b.sampler = &sampler{clock: clock.Wall()}
	}
}

// SampleStep adds the operator that copies the sampled output rows of the current step to the sample.
func (b *Builder) SampleStep(rows Rows) Rows {
	if b.sampler == nil {
		return rows
	}
	step := b.Step
	rows = stream.ProcessMany(rows, step+" sample", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if r.From != nil && r.From.Sampled {
				// A result of several records, such as an aggregate, is listed under each sampled one of them.
				for from := r.From; from != nil; from = from.Of {
					made := column.NewBatch(sampleSchema)
					made.Len = 1
					made.Columns[0].AppendString(from.Source)
					made.Columns[1].AppendString(from.Split)
					made.Columns[2].AppendLong(from.Offset)
					made.Columns[3].AppendString(step)
					made.Columns[4].AppendString(operator.WithoutProvenance(r).String())
					sampleTag.Emit(out, Row{Batch: made})
				}
				if r.From.Of != nil { // later steps list the row only under its own origin
					from := *r.From
					from.Of, r.From = nil, &from
				}
			}
			out.Emit(r)
		}
		return nil
	}, sampleTag)
	b.samples = append(b.samples, stream.Side(rows, sampleTag))
	return rows
}

// WriteSample adds the sink of the sample, if there is one.
func (b *Builder) WriteSample(table string, secrets []string) {
	if b.sampler != nil {
		stream.Write(operator.Union(b.samples), "sampled rows", sampleSink(b.Endpoints.Connectors, table, secrets))
	}
}

// A redactingDriver wraps the sink driver of the sample table and removes the values of secrets from its rows.
//
// Task managers resolve references to secrets in the options of a connector. The driver learns the values that way:
// each secret is an option whose name contains the reference, and whose value is the reference until it is resolved.
type redactingDriver struct {
	to     stream.Sink
	driver spi.SinkDriver
}

// secretPrefix begins the names of those options.
const secretPrefix = "hide."

func sampleSink(connectors *spec.Registry, table string, secrets []string) stream.Sink {
	text, err := sampleSchema.MarshalJSON()
	to := delta.Table(table, delta.Columns(string(text)))
	for _, ref := range secrets {
		to.Options[secretPrefix+ref] = ref
	}
	driver := redactingDriver{to, connectors.SinkDrivers()[to.Kind]}
	return stream.Sink{Kind: "sample", Options: to.Options, Driver: driver, Err: err}
}

// splitOptions returns the connector of the table without the options for secrets, and a map from the value of each
// resolved secret to its reference.
func (d redactingDriver) splitOptions(c dataflow.Connector) (dataflow.Connector, map[string]string) {
	known, own := map[string]string{}, map[string]string{}
	for name, value := range c.Options {
		if ref, ok := strings.CutPrefix(name, secretPrefix); !ok {
			own[name] = value
		} else if value != "" && value != ref {
			known[value] = ref
		}
	}
	return dataflow.Connector{Kind: d.to.Kind, Options: own, Format: d.to.Format}, known
}

// Check implements spi.SinkDriver, as do OpenWriter and OpenCommitter.
func (d redactingDriver) Check(c dataflow.Connector, settings map[string]string) error {
	c, _ = d.splitOptions(c)
	return d.driver.Check(c, settings)
}

func (d redactingDriver) OpenWriter(ctx context.Context, env spi.Env, restored map[int][]byte) (spi.Writer, error) {
	c, known := d.splitOptions(env.Connector)
	env.Connector = c
	w, err := d.driver.OpenWriter(ctx, env, restored)
	if err != nil {
		return nil, fmt.Errorf("the sample of origin: full: %w", err)
	}
	return &redactingWriter{w, secret.Replacer(known)}, nil
}

func (d redactingDriver) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	env.Connector, _ = d.splitOptions(env.Connector)
	return d.driver.OpenCommitter(ctx, env)
}

type redactingWriter struct {
	spi.Writer
	replacer *strings.Replacer
}

// NeedsCheckpoint implements spi.Idler.
func (w *redactingWriter) NeedsCheckpoint() bool {
	idler, ok := w.Writer.(spi.Idler)
	return !ok || idler.NeedsCheckpoint()
}

// Write implements spi.Writer. It redacts secrets in all string columns.
func (w *redactingWriter) Write(b spi.Batch, from int) (int, error) {
	all := column.NewBatch(sampleSchema)
	for _, r := range unsafe.Slice((*Row)(b.Base()), b.Len()) {
		all.Len++
		for i, v := range r.Batch.Columns {
			if v.Type.Kind == column.KindString {
				all.Columns[i].AppendString(w.replacer.Replace(string(v.Bytes(int(r.At)))))
			} else {
				all.Columns[i].AppendLong(v.Longs[r.At])
			}
		}
	}
	return w.Writer.Write(maskedBatch{b, record.All(all)}, from)
}

// A maskedBatch is a batch whose rows were replaced, one for one.
type maskedBatch struct {
	spi.Batch
	rows []Row
}

func (b maskedBatch) Base() unsafe.Pointer { return unsafe.Pointer(unsafe.SliceData(b.rows)) }
