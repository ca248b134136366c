package transcode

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
	avroMagic    = "Obj\x01"
	syncBytes    = 16
	maxAvroBlock = 64 << 20 // compressed or not
)

var errLargeBlock = fmt.Errorf("a block or the header is damaged, or has more than %d MiB", maxAvroBlock>>20)

// AvroFileToJSON writes each record of a container file as a line of JSON. A file without bytes has no records.
func AvroFileToJSON(to io.Writer, from io.Reader) error {
	f := &avroFile{in: bufio.NewReader(from)}
	if f.ended() {
		return nil
	}
	err := f.readHeader()
	for err == nil && !f.ended() {
		err = f.copyBlock(to)
	}
	switch {
	case err == nil:
		return nil
	case errors.Is(err, io.EOF), errors.Is(err, io.ErrUnexpectedEOF):
		err = errors.New("the file is cut off, or still being written")
	}
	return fmt.Errorf("after %d Avro records: %w", f.records, err)
}

// An avroFile is a container file while it is read. After the first error, it yields zeros.
type avroFile struct {
	in  *bufio.Reader
	err error

	decoder *avroDecoder
	codec   string
	sync    []byte
	records int64
}

func (f *avroFile) ended() bool {
	_, err := f.in.Peek(1)
	return errors.Is(err, io.EOF)
}

func (f *avroFile) long() (n int64) {
	if f.err == nil {
		n, f.err = binary.ReadVarint(f.in)
	}
	return n
}

func (f *avroFile) take(n int64) (b []byte) {
	switch {
	case f.err != nil:
	case n < 0 || n > maxAvroBlock:
		f.err = errLargeBlock
	default:
		b = make([]byte, n)
		_, f.err = io.ReadFull(f.in, b)
	}
	return b
}

func (f *avroFile) readHeader() error {
	if string(f.take(int64(len(avroMagic)))) != avroMagic && f.err == nil {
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
	d, err := Avro(schema, nil, false)
	f.decoder, _ = d.(*avroDecoder)
	return err
}

func (f *avroFile) copyBlock(to io.Writer) error {
	count, data := f.long(), f.take(f.long())
	if !bytes.Equal(f.take(syncBytes), f.sync) || count < 0 || count > maxAvroBlock || f.err != nil {
		return cmp.Or(f.err, errors.New("a block is damaged: its count or its sync marker is wrong"))
	}
	data, err := decompressBlock(f.codec, data)
	if err != nil {
		return err
	}
	in := &avroInput{src: data}
	for range count {
		in.out = in.out[:0]
		f.decoder.next(in)
		if in.err != nil {
			return in.err
		}
		in.out = append(in.out, '\n')
		if _, err := to.Write(in.out); err != nil {
			return err
		}
		f.records++
	}
	if len(in.src) > 0 {
		return fmt.Errorf("a block is damaged: %d bytes follow its records", len(in.src))
	}
	return nil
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
		z, err := zstd.NewReader(in, zstd.WithDecoderConcurrency(1), zstd.WithDecoderMaxMemory(2*maxAvroBlock))
		if err != nil {
			return nil, err
		}
		defer z.Close()
		in = z
	default:
		return nil, fmt.Errorf("its codec is %.40q: want null, deflate, snappy, zstandard or bzip2", codec)
	}
	out, err := io.ReadAll(io.LimitReader(in, maxAvroBlock+1))
	if len(out) > maxAvroBlock {
		return nil, errLargeBlock
	}
	return out, err
}

func decompressSnappy(data []byte) ([]byte, error) {
	end := max(len(data)-crc32.Size, 0)
	if n, err := snappy.DecodedLen(data[:end]); err != nil || n > maxAvroBlock {
		return nil, errLargeBlock
	}
	out, err := snappy.Decode(nil, data[:end])
	if err == nil && crc32.ChecksumIEEE(out) != binary.BigEndian.Uint32(data[end:]) {
		err = errors.New("a block is damaged: its checksum is wrong")
	}
	return out, err
}
