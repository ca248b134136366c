package avro

import (
	"bufio"
	"bytes"
	"cmp"
	"compress/bzip2"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"

	"github.com/klauspost/compress/flate"
	"github.com/klauspost/compress/snappy"
	"github.com/klauspost/compress/zstd"
)

// An Avro object container file has a header with metadata and a sync marker. Each block has a count of records, their
// compressed bytes, and the marker again.
const (
	Magic     = "Obj\x01"
	syncBytes = 16
	maxBlock  = 64 << 20 // compressed or not
)

var errLargeBlock = fmt.Errorf("a block or the header is damaged, or has more than %d MiB", maxBlock>>20)

// A File reads the values of a container file. A file without bytes has none.
type File struct {
	in  *bufio.Reader
	err error // after the first one, reading yields zeros

	readerSchema string
	schema       *Schema // nil before the header was read
	codec        string
	sync         []byte

	block   []byte // what is left of the current one
	left    int64  // records in it
	records int64
	written Value
}

// NewFile returns the reader of a file. Unless readerSchema is empty, values are resolved to that schema.
func NewFile(from io.Reader, readerSchema string) *File {
	return &File{in: bufio.NewReader(from), readerSchema: readerSchema}
}

// Schema returns the schema of the values, or io.EOF for a file without bytes.
func (f *File) Schema() (*Schema, error) {
	switch {
	case f.schema != nil:
		return f.schema, nil
	case f.err == nil && f.ended():
		return nil, io.EOF
	}
	f.err = f.readHeader()
	return f.schema, f.explain(f.err)
}

// Next returns the next value, which stays valid, or io.EOF. Reading can continue only after an UnresolvedError.
func (f *File) Next() (v Value, err error) {
	if _, err := f.Schema(); err != nil {
		return v, err
	}
	for f.left == 0 && err == nil {
		if len(f.block) == 0 && f.ended() {
			return v, io.EOF
		}
		err = f.readBlock()
	}
	if err == nil {
		v, f.block, err = f.schema.cut(f.block)
	}
	if err != nil {
		return v, f.explain(err)
	}
	f.left--
	f.records++
	f.written = v
	return f.schema.resolve(v)
}

// Written returns the last value of Next by the file's own schema.
func (f *File) Written() Value { return f.written.branch() }

func (f *File) explain(err error) error {
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("the file is cut off, or still being written")
	}
	return fmt.Errorf("after %d Avro records: %w", f.records, err)
}

// Values yields the results of Next up to the end of the file, or up to and including the first error.
func (f *File) Values(yield func(Value, error) bool) {
	for {
		v, err := f.Next()
		if errors.Is(err, io.EOF) || !yield(v, err) || err != nil {
			return
		}
	}
}

func (f *File) ended() bool {
	_, err := f.in.Peek(1)
	return errors.Is(err, io.EOF)
}

func (f *File) long() (n int64) {
	if f.err == nil {
		n, f.err = binary.ReadVarint(f.in)
	}
	return n
}

func (f *File) take(n int64) (b []byte) {
	switch {
	case f.err != nil:
	case n < 0 || n > maxBlock:
		f.err = errLargeBlock
	default:
		b = make([]byte, n)
		_, f.err = io.ReadFull(f.in, b)
	}
	return b
}

func (f *File) readHeader() (err error) {
	if string(f.take(int64(len(Magic)))) != Magic && f.err == nil {
		return errors.New("it is not an Avro container file: choose another format")
	}
	schema := ""
	for n := f.long(); n != 0; n = f.long() {
		if n < 0 {
			n = -n
			f.long() // the bytes of the entries
		}
		for ; n > 0 && f.err == nil; n-- {
			switch key, value := f.take(f.long()), f.take(f.long()); string(key) {
			case "avro.schema":
				schema = string(value)
			case "avro.codec":
				f.codec = string(value)
			}
		}
	}
	f.sync = f.take(syncBytes)
	if f.err != nil {
		return f.err
	}
	f.schema, err = Parse(Definition{Text: schema}, Definition{Text: f.readerSchema}, Standard)
	return err
}

func (f *File) readBlock() (err error) {
	if len(f.block) > 0 {
		return fmt.Errorf("a block is damaged: %d bytes follow its records", len(f.block))
	}
	count, data := f.long(), f.take(f.long())
	if !bytes.Equal(f.take(syncBytes), f.sync) || count < 0 || count > maxBlock || f.err != nil {
		return cmp.Or(f.err, errors.New("a block is damaged: its count or its sync marker is wrong"))
	}
	f.left = count
	f.block, err = decompressBlock(f.codec, data)
	return err
}

func decompressBlock(codec string, data []byte) ([]byte, error) {
	in := io.Reader(bytes.NewReader(data))
	switch codec {
	case "", "null":
		return data, nil
	case "snappy":
		return decompressSnappy(data)
	case "deflate":
		in = flate.NewReader(in)
	case "bzip2":
		in = bzip2.NewReader(in)
	case "zstandard":
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*maxBlock))
		if err != nil {
			return nil, err
		}
		defer z.Close()
		in = z
	default:
		return nil, fmt.Errorf("its codec is %.40q: want null, deflate, snappy, zstandard or bzip2", codec)
	}
	out, err := io.ReadAll(io.LimitReader(in, maxBlock+1))
	if len(out) > maxBlock {
		return nil, errLargeBlock
	}
	return out, err
}

func decompressSnappy(data []byte) ([]byte, error) {
	end := max(len(data)-crc32.Size, 0)
	if n, err := snappy.DecodedLen(data[:end]); err != nil || n > maxBlock {
		return nil, errLargeBlock
	}
	out, err := snappy.Decode(nil, data[:end])
	if err == nil && crc32.ChecksumIEEE(out) != binary.BigEndian.Uint32(data[end:]) {
		err = errors.New("a block is damaged: its checksum is wrong")
	}
	return out, err
}
