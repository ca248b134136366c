package driver

import (
	"io"

	"github.com/klauspost/compress/gzip"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/parquetfile"
	"github.com/weirstream/weir/formats/avro"
)

const parquetFormat, avroFormat = "parquet", "avro"

// columnar reports whether the encoder of a format takes the columns of rows, and not lines.
func columnar(format string) bool { return format == parquetFormat || format == avroFormat }

// A fileFormat says how batches become files. Checkpoints store it with spooled rows, because an upgrade may change it.
type fileFormat struct {
	Format      string `json:"format"`
	Compression string `json:"compression"`
	Header      string `json:"header,omitempty"` // with its line break
	Suffix      string `json:"suffix"`
	Sequence    string `json:"sequence,omitempty"` // the option sequence_file
}

// plain reports whether a file's size is that of its lines.
func (f fileFormat) plain() bool { return !columnar(f.Format) && f.Compression == "none" }

// An encoder writes the content of one file.
type encoder interface {
	Write(*column.Batch) error
	Size() int64
	Close() error
}

func (f fileFormat) newEncoder(to io.Writer, schema *column.Schema, groupBytes int64) (encoder, error) {
	if f.Format == parquetFormat {
		return parquetfile.NewWriter(to, schema, f.Compression, groupBytes)
	}
	if f.Format == avroFormat {
		return avro.NewFileWriter(to, schema, f.Compression)
	}
	if f.Sequence != "" {
		return newSequenceEncoder(to, sequenceClasses[f.Sequence])
	}
	return f.newLineEncoder(to)
}

func (f fileFormat) newLineEncoder(to io.Writer) (_ *lineEncoder, err error) {
	e := &lineEncoder{file: countingWriter{to: to}}
	switch f.Compression {
	case "gzip":
		e.out = gzip.NewWriter(&e.file)
	case "zstd":
		e.out, err = zstd.NewWriter(&e.file, zstd.WithEncoderConcurrency(1), zstd.WithEncoderLevel(zstd.SpeedFastest), zstd.WithWindowSize(1<<20))
	default:
		e.out = &e.file
	}
	if err == nil {
		_, err = io.WriteString(e.out, f.Header)
	}
	return e, err
}

type lineEncoder struct {
	out  io.WriteCloser
	file countingWriter
}

func (e *lineEncoder) Write(b *column.Batch) error {
	v := b.Columns[0]
	_, err := e.out.Write(v.Data[v.Offsets[0]:v.Offsets[v.Len]])
	return err
}

func (e *lineEncoder) Size() int64  { return e.file.n }
func (e *lineEncoder) Close() error { return e.out.Close() }

type countingWriter struct {
	to io.Writer
	n  int64
}

func (c *countingWriter) Write(p []byte) (int, error) {
	c.n += int64(len(p))
	return c.to.Write(p)
}

func (*countingWriter) Close() error { return nil }
