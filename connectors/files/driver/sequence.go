package driver

import (
	"bufio"
	"crypto/rand"
	"encoding/binary"
	"io"
	"math/bits"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// This file writes Hadoop's uncompressed SequenceFile, version 6, with the keys and values that Flume writes.

const (
	syncInterval = 100 << 10 // bytes between the markers at which readers split a file
	keyBytes     = 8
)

var sequenceClasses = map[string]string{"bytes": "org.apache.hadoop.io.BytesWritable", "text": "org.apache.hadoop.io.Text"}

// frameSequence turns the value at the end of data into a record: its length, that of its key, the key and the value.
func (r *router) frameSequence(data []byte, from int) ([]byte, error) {
	micros := r.env.Now()
	if r.cfg.sequenceKey != "" && r.whole.Value(r.keyColumn).Kind != column.NullScalar {
		var err error
		micros, _, err = timeIn(r.whole, r.keyColumn)
		if err != nil {
			return nil, err
		}
	}
	n := uint32(len(data) - from)
	length := binary.BigEndian.AppendUint32(make([]byte, 0, 4), n)
	switch {
	case r.cfg.Sequence != "text":
	case n < 128: // Hadoop's variable-length integer
		length = length[3:]
	default:
		size := (bits.Len32(n) + 7) / 8
		length = append([]byte{byte(-112 - size)}, length[4-size:]...)
	}
	head := binary.BigEndian.AppendUint32(make([]byte, 0, 24), keyBytes+uint32(len(length))+n)
	head = binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint32(head, keyBytes), uint64(micros/1000))
	return slices.Insert(data, from, append(head, length...)...), nil
}

// A sequenceEncoder writes framed records behind a header, with sync markers between them.
type sequenceEncoder struct {
	buffer *bufio.Writer
	file   countingWriter
	marker [4 + 16]byte // the length -1, and the file's random bytes
	synced int64
}

func newSequenceEncoder(to io.Writer, valueClass string) (encoder, error) {
	e := &sequenceEncoder{buffer: bufio.NewWriter(to), marker: [20]byte{0xff, 0xff, 0xff, 0xff}}
	e.file.to = e.buffer
	rand.Read(e.marker[4:])
	header := []byte("SEQ\x06")
	for _, class := range []string{"org.apache.hadoop.io.LongWritable", valueClass} {
		header = append(append(header, byte(len(class))), class...)
	}
	header = append(header, 0, 0, 0, 0, 0, 0) // two flags for compression, and the count of metadata
	_, err := e.file.Write(append(header, e.marker[4:]...))
	return e, err
}

func (e *sequenceEncoder) Write(b *column.Batch) error {
	for i := range b.Len {
		if e.file.n-e.synced >= syncInterval {
			if _, err := e.file.Write(e.marker[:]); err != nil {
				return err
			}
			e.synced = e.file.n
		}
		if _, err := e.file.Write(b.Columns[0].Bytes(i)); err != nil {
			return err
		}
	}
	return nil
}

func (e *sequenceEncoder) Size() int64  { return e.file.n }
func (e *sequenceEncoder) Close() error { return e.buffer.Flush() }
