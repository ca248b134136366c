package flumerpc

import (
	"cmp"
	"context"
	"crypto/md5"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
)

const maxResponse = 1 << 20

// ErrFailed is the status FAILED. The caller sends the events again later.
var ErrFailed = errors.New("the receiver answered FAILED: its channel is full, or its transactionCapacity is smaller than the batch")

// A Client sends events over one connection, one request at a time.
type Client struct {
	w         io.Writer
	socket    io.Closer
	serial    uint32 // of the last request
	responses chan Frame
	ended     chan struct{}
	cause     error // valid once ended is closed
}

// NewClient returns a client that talks over stream. Closing socket must end all reads and writes of the stream.
func NewClient(stream io.ReadWriter, socket io.Closer) *Client {
	c := &Client{w: stream, socket: socket, responses: make(chan Frame, 1), ended: make(chan struct{})}
	go func() {
		c.cause = c.receive(stream)
		close(c.responses)
		close(c.ended)
	}()
	return c
}

// receive also reads between requests, so that a closed connection is noticed before events are sent into it.
func (c *Client) receive(r io.Reader) error {
	for {
		f, err := ReadFrame(r, maxResponse, nil)
		if err != nil {
			return err
		}
		select {
		case c.responses <- f:
		default:
			return errors.New("a response came without a request")
		}
	}
}

// Alive reports whether the connection is still open.
func (c *Client) Alive() bool {
	select {
	case <-c.ended:
		return false
	default:
		return true
	}
}

// Close closes the connection.
func (c *Client) Close() {
	c.socket.Close()
	<-c.ended
}

// AppendBatch sends encoded events, and returns nil once the receiver has them. After an error the caller closes c.
func (c *Client) AppendBatch(ctx context.Context, events [][]byte) error {
	defer context.AfterFunc(ctx, func() { c.socket.Close() })()
	var request []byte
	first := c.serial == 0
	if first { // with the text of the protocol, the handshake needs no second round
		request = appendBytes(append(append(request, ownHash[:]...), notNull), protocol)
		request = append(append(request, flumeHash...), null)
	}
	request = appendBytes(append(request, emptyMap), "appendBatch")
	if len(events) > 0 {
		request = binary.AppendVarint(request, int64(len(events)))
	}
	for _, e := range events {
		request = append(request, e...)
	}
	c.serial = max(1, c.serial+1)
	if err := WriteFrame(c.w, Frame{c.serial, append(request, 0)}); err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	f, ok := <-c.responses
	switch {
	case !ok:
		return fmt.Errorf("no answer (both sides must agree on TLS and compression): %w", cmp.Or(context.Cause(ctx), c.cause))
	case f.Serial != c.serial:
		return fmt.Errorf("the answer to request %d has the number %d", c.serial, f.Serial)
	}
	d := &decoder{rest: f.Data}
	if first {
		readHandshake(d)
	}
	return readStatus(d)
}

func readHandshake(d *decoder) {
	if d.long() == matchNone {
		d.fail(errors.New("the receiver rejected the handshake"))
	}
	if d.flag() {
		if err := checkProtocol(d.bytes()); err != nil {
			d.fail(err)
		}
	}
	if d.flag() {
		d.fixed(md5.Size)
	}
	if d.flag() {
		d.pairs(nil)
	}
}

func readStatus(d *decoder) error {
	d.pairs(nil)
	if d.flag() {
		d.long()
		return fmt.Errorf("the receiver reported an error: %.500q", d.bytes())
	}
	status := d.long()
	switch err := d.finish(); {
	case err != nil:
		return fmt.Errorf("invalid answer: %w", err)
	case status == statusFailed:
		return ErrFailed
	case status != statusOK:
		return errors.New("the receiver answered UNKNOWN")
	}
	return nil
}
