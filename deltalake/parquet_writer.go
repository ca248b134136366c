package deltalake

import (
	"fmt"
	"io"
	"iter"

	"github.com/weirstream/weir/deltalake/internal/parquet"
)

// A ParquetAnnotation is a logical type of Parquet that Delta lacks.
type ParquetAnnotation = parquet.Annotation

// The annotations, with the kind of the vectors that hold their values.
const (
	ParquetNull       = parquet.AlwaysNull // KindInteger
	ParquetTimeMicros = parquet.TimeMicros // KindLong
	ParquetTimeNanos  = parquet.TimeNanos  // KindLong
)

// ParquetOptions configures a ParquetWriter.
type ParquetOptions struct {
	Compression Compression
	// Annotations applies to the columns and fields that have one of its keys, the same pointer, as their type.
	Annotations map[*Type]ParquetAnnotation
}

// A ParquetWriter writes one Parquet file that belongs to no table. It is not safe for concurrent use.
type ParquetWriter struct{ file *parquet.Writer }

// NewParquetWriter starts a file with the columns of a schema.
func NewParquetWriter(w io.Writer, of *Schema, o ParquetOptions) (*ParquetWriter, error) {
	comp, err := parquet.NewCompressor(o.Compression)
	if err != nil {
		return nil, err
	}
	schema := parquet.NewSchema(of.Fields, func(f *Field) (string, int32) { return f.Name, 0 })
	schema.Annotate(o.Annotations)
	return &ParquetWriter{parquet.NewWriter(w, schema, comp, 0)}, nil
}

// Write adds the rows of a batch, whose columns are those of the schema.
func (w *ParquetWriter) Write(b *Batch) error { return w.file.Write(b.Columns, b.Len) }

// Close completes the file. It does not close the io.Writer.
func (w *ParquetWriter) Close() error {
	if _, err := w.file.Close(); err != nil {
		return fmt.Errorf("deltalake: export: %w", err)
	}
	return nil
}

// WriteParquet writes batches of a schema as one Parquet file, as Snapshot.Export does, and returns the rows written.
func WriteParquet(w io.Writer, of *Schema, source iter.Seq2[*Batch, error]) (int64, error) {
	out, err := NewParquetWriter(w, of, ParquetOptions{Compression: Snappy})
	if err != nil {
		return 0, err
	}
	for b, err := range source {
		if err == nil {
			err = out.Write(b)
		}
		if err != nil {
			return out.file.Rows, err
		}
	}
	return out.file.Rows, out.Close()
}
