// Package parquetfile writes Parquet files that belong to no table, with the encoder that tables use.
//
// Concurrency: a Writer belongs to one goroutine. Durability: that of the io.Writer.
package parquetfile

import (
	"io"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// A Writer writes one file. It keeps one row group in memory.
type Writer struct{ file *parquet.Writer }

// NewWriter starts a file whose row groups have about groupBytes. compression is "snappy", "zstd" or "none".
func NewWriter(to io.Writer, schema *column.Schema, compression string, groupBytes int64) (*Writer, error) {
	return Annotations(nil).NewWriter(to, schema, compression, groupBytes)
}

// An Annotation is a logical type of Parquet that Delta lacks.
type Annotation = parquet.Annotation

// The annotations, with the kind of the vectors that hold their values.
const (
	Null       = parquet.AlwaysNull // KindInteger
	TimeMicros = parquet.TimeMicros // KindLong
	TimeNanos  = parquet.TimeNanos  // KindLong
)

// Annotations apply to the columns and fields that have one of the keys, the same pointer, as their type.
type Annotations map[*column.Type]Annotation

// NewWriter is the function NewWriter, for a file with annotations.
func (a Annotations) NewWriter(to io.Writer, schema *column.Schema, compression string, groupBytes int64) (*Writer, error) {
	compressor, err := parquet.NewCompressor(parquet.Compression(compression))
	if err != nil {
		return nil, err
	}
	columns := parquet.NewSchema(schema.Fields, func(f *column.Field) (string, int32) { return f.Name, 0 })
	columns.Annotate(a)
	return &Writer{parquet.NewWriter(to, columns, compressor, groupBytes)}, nil
}

// Write adds rows that have the file's schema. The batch may be reused afterwards.
func (w *Writer) Write(b *column.Batch) error { return w.file.Write(b.Columns, b.Len) }

// Size estimates the bytes that the file would have if it were closed now.
func (w *Writer) Size() int64 { return w.file.Pos + w.file.Buffered() }

// Close writes the last row group and the footer. It does not close the io.Writer.
func (w *Writer) Close() error {
	_, err := w.file.Close()
	return err
}
