package avro

import (
	"bytes"
	"crypto/rand"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"sync"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"

	"github.com/weirstream/weir/deltalake/column"
)

const blockBytes = 64 << 10 // of records, at which a block is written

var (
	codecs     = map[string]string{"none": "null", "gzip": "deflate", "snappy": "snappy", "zstd": "zstandard"}
	sharedZstd = sync.OnceValues(func() (*zstd.Encoder, error) { return zstd.NewWriter(nil, zstd.WithEncoderLevel(zstd.SpeedFastest)) })
)

// A FileWriter writes batches as a container file with the schema that SchemaOf gives. It is not safe for
// concurrent use.
type FileWriter struct {
	to      io.Writer
	codec   string
	sync    [syncBytes]byte
	block   []byte
	count   int64 // of the records in block
	written int64
}

// NewFileWriter writes the header. The compression is none, snappy, zstd, or gzip for Avro's codec deflate.
func NewFileWriter(to io.Writer, schema *column.Schema, compression string) (*FileWriter, error) {
	w := &FileWriter{to: to, codec: codecs[compression]}
	if w.codec == "" {
		return nil, fmt.Errorf("the compression of an Avro file cannot be %q", compression)
	}
	text, err := SchemaOf("Row", schema.Fields)
	if err != nil {
		return nil, err
	}
	rand.Read(w.sync[:])
	header := binary.AppendVarint([]byte(Magic), 2)
	for _, part := range []string{"avro.schema", text, "avro.codec", w.codec} {
		header = appendBytes(header, []byte(part))
	}
	return w, w.writeWithMarker(append(header, 0))
}

// Write adds the rows of a batch.
func (w *FileWriter) Write(b *column.Batch) (err error) {
	for i := 0; i < b.Len && err == nil; i++ {
		for k := 0; k < len(b.Columns) && err == nil; k++ {
			w.block, err = AppendField(w.block, b.Columns[k], i)
		}
		w.count++
		if err == nil && len(w.block) >= blockBytes {
			err = w.flush()
		}
	}
	return err
}

// Size returns the bytes so far, counting the last block uncompressed.
func (w *FileWriter) Size() int64 { return w.written + int64(len(w.block)) }

// Close writes the last block.
func (w *FileWriter) Close() error { return w.flush() }

func (w *FileWriter) flush() error {
	if w.count == 0 {
		return nil
	}
	data, err := compressBlock(w.codec, w.block)
	if err != nil {
		return err
	}
	data = appendBytes(binary.AppendVarint(nil, w.count), data)
	w.block, w.count = w.block[:0], 0
	return w.writeWithMarker(data)
}

func (w *FileWriter) writeWithMarker(data []byte) error {
	n, err := w.to.Write(append(data, w.sync[:]...))
	w.written += int64(n)
	return err
}

func compressBlock(codec string, data []byte) ([]byte, error) {
	switch codec {
	case "snappy":
		return binary.BigEndian.AppendUint32(snappy.Encode(nil, data), crc32.ChecksumIEEE(data)), nil
	case "zstandard":
		z, err := sharedZstd()
		if err != nil {
			return nil, err
		}
		return z.EncodeAll(data, nil), nil
	case "deflate":
		var out bytes.Buffer
		z := flate.NewStatelessWriter(&out)
		_, err := z.Write(data)
		err = errors.Join(err, z.Close())
		return out.Bytes(), err
	}
	return data, nil
}
