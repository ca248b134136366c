package driver

import (
	"errors"
	"fmt"
	"log/slog"
	"math/big"
	"os"
	"testing"
	"time"

	"github.com/linkedin/goavro/v2"

	"github.com/weirstream/weir/connectors/scan"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream"
	"github.com/weirstream/weir/stream/spi"
)

// A countingHost stands for the subtask of the operator that makes rows.
type countingHost struct {
	spi.Host
	rows int
}

func (*countingHost) Subtask() (index, parallelism int) { return 0, 1 }
func (*countingHost) Room(int) int                      { return 1024 }
func (*countingHost) Now() int64                        { return 0 }
func (*countingHost) Watermark() int64                  { return 0 }
func (*countingHost) Count(string, int64)               {}

func (h *countingHost) Send(_ int, b spi.Batch) spi.Batch {
	h.rows += b.Len()
	b.Reset()
	return b
}

const benchRows = 200_000

// BenchmarkCSVRows measures the whole way from a CSV file to the rows of a flow or a SQL table.
func BenchmarkCSVRows(b *testing.B) {
	var text []byte
	for i := range benchRows {
		city := []string{"Rome", "Köln", "Oslo", `"Paris, TX"`}[i%4]
		text = fmt.Appendf(text, "%d,%s,%d.%02d,%d.5,2026-01-31 12:%02d:00,a note of some length\n",
			i, city, i%999, i%97, i%50, i%60)
	}
	path := b.TempDir() + "/a.csv"
	if err := os.WriteFile(path, text, 0o600); err != nil {
		b.Fatal(err)
	}
	schema := must(deltalake.ParseColumns(
		"id long", "city string", "price decimal(8,2)", "kg double", "at timestamp", "note string"))
	for _, name := range []string{"flow", "filesystem"} {
		s, values := &scan.Scan{Schema: schema}, spec.Values{"path": {path}, "format": {"csv"}}
		if name == "filesystem" {
			s.Format = &record.Format{Name: record.CSV, Fields: schema.Fields, Delimiter: ",", Quote: `"`}
			delete(values, "format")
		}
		measureRows(b, name, s, values)
	}
}

// BenchmarkJSONRows is BenchmarkCSVRows for three of the seven fields of JSON lines.
func BenchmarkJSONRows(b *testing.B) {
	var text []byte
	for i := range benchRows {
		text = fmt.Appendf(text, `{"id":%d,"user":%d,"cents":%d,"city":"Oslo","url":"%*d",`+
			`"at":"2026-01-31 12:00:00.%03d","note":"%*d"}`+"\n", i, i%9973, i*i%99991, 50+i*i%29, i, i%1000, 54+i*i%31, i)
	}
	path := b.TempDir() + "/a.json"
	if err := os.WriteFile(path, text, 0o600); err != nil {
		b.Fatal(err)
	}
	schema := must(deltalake.ParseColumns("id long", "cents long", "at timestamp"))
	s := &scan.Scan{Schema: schema, Format: &record.Format{Name: record.JSON, Fields: schema.Fields}}
	measureRows(b, "filesystem", s, spec.Values{"path": {path}})
}

// BenchmarkAvroRows is BenchmarkCSVRows for an Avro file.
func BenchmarkAvroRows(b *testing.B) {
	file := must(os.Create(b.TempDir() + "/a.avro"))
	w := must(goavro.NewOCFWriter(goavro.OCFConfig{W: file, Schema: `{"type": "record", "name": "r", "fields": [
		{"name": "id", "type": "long"}, {"name": "sku", "type": "string"}, {"name": "kg", "type": "double"},
		{"name": "price", "type": {"type": "bytes", "logicalType": "decimal", "precision": 10, "scale": 2}},
		{"name": "at", "type": {"type": "long", "logicalType": "timestamp-micros"}}]}`}))
	var block []any
	for i := range int64(1000) {
		block = append(block, map[string]any{"id": 1e9 + i, "sku": fmt.Sprint("sku-", i*7919), "kg": float64(i) / 8,
			"price": big.NewRat(i*13, 100), "at": time.UnixMicro(17e14 + i*1234)})
	}
	var err error
	for range benchRows / len(block) {
		err = errors.Join(err, w.Append(block))
	}
	if err := errors.Join(err, file.Close()); err != nil {
		b.Fatal(err)
	}
	values := spec.Values{"path": {file.Name()}, "format": {"avro"}}
	declared := must(deltalake.ParseColumns("id long", "sku string", "kg double", "price decimal(10,2)", "at timestamp"))
	measureRows(b, "declared", &scan.Scan{Schema: declared}, values)
	rest := column.NewSchema(column.Col(record.Rest, column.Of(column.KindString)))
	measureRows(b, "undeclared", &scan.Scan{Schema: rest}, values)
}

func measureRows(b *testing.B, name string, s *scan.Scan, values spec.Values) {
	connectors := spec.NewRegistry(Spec(nil))
	s.Input = must(connectors.Source("files").Open(values, s.Schema.Fields))
	job := must(stream.Build(nil, func(g *stream.Graph) error {
		stream.Write(s.Read(g, "in"), "out", stream.Sink{Kind: "none"})
		return nil
	}))
	b.Run(name, func(b *testing.B) {
		start := used(b)
		for b.Loop() {
			if got := countRows(b, job, connectors); got != benchRows {
				b.Fatalf("%d rows of %d", got, benchRows)
			}
		}
		b.ReportMetric(float64(used(b)-start)/float64(b.N)/benchRows, "cpu-ns/row")
	})
}

func countRows(b *testing.B, job spi.Job, connectors *spec.Registry) int {
	op, woken, host := job.Graph().Operators[0], make(chan struct{}, 1000), new(countingHost)
	env := spi.Env{
		Parallelism: 1, Connector: *op.Connector, Elem: job.Elem("in", 0), Hooks: job.Hooks("in"),
		Log: slog.New(slog.DiscardHandler), Wake: func() { woken <- struct{}{} },
	}
	env.Value = must(connectors.ValueCodec(op, env.Elem))
	r, fields := must(Source{}.Open(b.Context(), env, nil, nil)), must(job.NewRunner("in fields"))
	defer r.Close()
	records, err := must(job.NewSource("in")).NewBatch(0), fields.Open(host, nil)
	for n := 0; !r.Ended() && err == nil; records.Reset() {
		_, n, err = r.Poll(records, 1024, nil)
		for from := 0; from < n; {
			from += must(fields.Step(0, records, from))
		}
		if n == 0 && err == nil && !r.Ended() {
			<-woken
		}
	}
	if err != nil {
		b.Fatal(err)
	}
	return host.rows
}
