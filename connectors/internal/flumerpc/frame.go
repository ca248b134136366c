package flumerpc

import (
	"bytes"
	"compress/zlib"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"net"
)

// maxBuffers allows for Java's encoder, which starts two buffers for each large body.
const maxBuffers = 4 * MaxEvents

// ErrTooLarge says that a frame exceeds the limit. Its connection cannot be used any more.
var ErrTooLarge = errors.New("the message is too large")

// A Frame is a request or a response. On the wire it has its serial number, a count of buffers, and each buffer behind
// its length. The numbers have 32 bits and are big-endian.
type Frame struct {
	Serial uint32
	Data   []byte
}

// ReadFrame reads a frame of at most limit bytes. It calls grow, unless that is nil, before the data grows to a size.
// The error is io.EOF if the input ends before the frame's data begins.
func ReadFrame(r io.Reader, limit int64, grow func(size int64)) (f Frame, err error) {
	var head [8]byte
	if _, err := io.ReadFull(r, head[:]); errors.Is(err, io.ErrUnexpectedEOF) { // as a zlib stream ends without its trailer
		return f, io.EOF
	} else if err != nil {
		return f, err
	}
	f.Serial = binary.BigEndian.Uint32(head[:])
	buffers := binary.BigEndian.Uint32(head[4:])
	if buffers > maxBuffers {
		return f, errors.New("the peer does not speak Flume's Avro RPC: check the port, and that both sides agree on TLS and compression")
	}
	var data bytes.Buffer
	for range buffers {
		if _, err := io.ReadFull(r, head[:4]); err != nil {
			return f, unexpected(err)
		}
		n := int64(binary.BigEndian.Uint32(head[:]))
		size := int64(data.Len()) + n
		if size > limit {
			return f, fmt.Errorf("%w: it has more than %d bytes", ErrTooLarge, limit)
		}
		if grow != nil {
			grow(size)
		}
		if _, err := io.CopyN(&data, r, n); err != nil {
			return f, unexpected(err)
		}
	}
	f.Data = data.Bytes()
	return f, nil
}

func unexpected(err error) error {
	if errors.Is(err, io.EOF) {
		return io.ErrUnexpectedEOF
	}
	return err
}

// WriteFrame writes a frame with one call of Write.
func WriteFrame(w io.Writer, f Frame) error {
	out := make([]byte, 0, 12+len(f.Data))
	for _, n := range []uint32{f.Serial, 1, uint32(len(f.Data))} {
		out = binary.BigEndian.AppendUint32(out, n)
	}
	_, err := w.Write(append(out, f.Data...))
	return err
}

// Deflate returns a connection that is one zlib stream in each direction, flushed after each write.
func Deflate(c net.Conn) net.Conn { return &deflated{Conn: c, w: zlib.NewWriter(c)} }

type deflated struct {
	net.Conn
	r io.Reader // nil before the first Read, because creating it waits for the peer's header
	w *zlib.Writer
}

func (d *deflated) Read(p []byte) (int, error) {
	if d.r == nil {
		r, err := zlib.NewReader(d.Conn)
		if errors.Is(err, zlib.ErrHeader) {
			return 0, errors.New("the peer does not compress: use deflate on both sides or on neither")
		} else if err != nil {
			return 0, err
		}
		d.r = r
	}
	return d.r.Read(p)
}

func (d *deflated) Write(p []byte) (int, error) {
	n, err := d.w.Write(p)
	if err != nil {
		return n, err
	}
	return n, d.w.Flush()
}
