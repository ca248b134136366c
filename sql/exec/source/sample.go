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

// samplesPerMinute is how many records a process takes into the sample in a minute.
const samplesPerMinute = 20

// A sampler chooses records when they are read. The mark travels with their rows, so that all steps show the same
// ones. It is safe for concurrent use: the subtasks of a process share it.
type sampler struct {
	clock clock.Clock

	mu    sync.Mutex
	until time.Duration // when the minute is over
	left  int
}

// take returns how many of the next n records are chosen.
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

// sampleSchema are the columns of the table (docs/internals/format/flow.md).
var sampleSchema = &column.Schema{Fields: []column.Field{
	column.Col("source", column.Of(column.KindString)), column.Col("split", column.Of(column.KindString)), column.Col("offset", column.Of(column.KindLong)),
	column.Col("step", column.Of(column.KindString)), column.Col("row", column.Of(column.KindString)),
}}

var sampleTag = stream.NewTag[Row]("sample")

// StartSample makes the sources choose records for the sample, if the job writes one.
func (b *Builder) StartSample() {
	if b.Samples {
		b.sampler = &sampler{clock: clock.Wall()}
	}
}

// SampleStep shows the rows of the sample that leave a step.
func (b *Builder) SampleStep(rows Rows) Rows {
	if b.sampler == nil {
		return rows
	}
	step := b.Step
	rows = stream.ProcessMany(rows, step+" sample", func(out stream.Emitter[Row], rows []Row) error {
		for i, r := range rows {
			out.For(i)
			if r.From != nil && r.From.Sampled {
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
				if r.From.Of != nil { // from here on the result stands for them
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

// A redactingDriver is the driver of a table that gets rows without the values of secrets. Workers put these in the place of
// references in options: so each is an option, whose name has the reference.
type redactingDriver struct {
	to     stream.Sink
	driver spi.SinkDriver
}

const secretPrefix = "hide."

func sampleSink(connectors *spec.Registry, table string, secrets []string) stream.Sink {
	text, err := sampleSchema.MarshalJSON()
	to := delta.Table(table, delta.Columns(string(text)))
	for _, ref := range secrets {
		to.Options[secretPrefix+ref] = ref
	}
	return stream.Sink{Kind: "sample", Options: to.Options, Driver: redactingDriver{to, connectors.SinkDrivers()[to.Kind]}, Err: err}
}

// splitOptions takes the secrets out of a declaration.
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

// Check implements spi.SinkDriver, as do the others.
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

// Write hides secrets in all texts.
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
