package driver

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"os"
	"strconv"
	"unsafe"

	"github.com/weirstream/weir/connectors/flume"
	"github.com/weirstream/weir/connectors/internal/flumerpc"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/outbox"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/internal/reload"
	"github.com/weirstream/weir/stream/spi"
)

const (
	sinkName     = "flume sink"
	maxSentBytes = 16 << 20 // of an event, and of the events in one request
)

// Sink is the spi.SinkDriver of the kind "flume". The zero value is ready to use.
type Sink struct {
	Stores objstore.Openers // can hold the outbox, besides local folders
}

func readSink(options map[string]string) (option.Set, error) {
	o, err := option.Read(sinkName, sinkOptions, options, nil)
	if err != nil {
		return o, err
	}
	host, port, err := net.SplitHostPort(o.Text("address"))
	if err == nil {
		_, err = strconv.ParseUint(port, 10, 16)
	}
	switch {
	case err != nil || host == "":
		return o, fmt.Errorf("%s: the address is %q: want HOST:PORT, such as collector:4141", sinkName, o.Text("address"))
	case o.Has("certificate") != o.Has("key"):
		return o, errors.New(sinkName + ": a client certificate needs two files, certificate and key")
	case !o.Switch("tls") && (o.Has("ca_file") || o.Has("certificate")):
		return o, errors.New(sinkName + ": ca_file and certificate need TLS: set tls to true")
	case o.Whole("batch") > flumerpc.MaxEvents:
		return o, fmt.Errorf("%s: batch can be at most %d", sinkName, flumerpc.MaxEvents)
	}
	return o, nil
}

// Check refuses invalid options.
func (Sink) Check(c dataflow.Connector, _ map[string]string) error {
	_, err := readSink(c.Options)
	return err
}

// OpenWriter opens the outbox.
func (s Sink) OpenWriter(ctx context.Context, env spi.Env, _ map[int][]byte) (spi.Writer, error) {
	o, err := readSink(env.Connector.Options)
	if err != nil {
		return nil, err
	}
	encoder := &eventEncoder{Codec: env.Value}
	if env.Elem == eventType {
		encoder.event = func(dst []byte, p spi.Pointer) []byte {
			e := (*flume.Event)(p)
			return flumerpc.AppendEvent(dst, e.Headers, e.Body)
		}
	}
	for _, h := range env.Hooks {
		if h.Name == valueHook {
			encoder.event = h.Bytes
		}
	}
	env.Value = encoder
	return outbox.Open(ctx, s.Stores, sinkName, o.Text("address"), env, o)
}

// An eventEncoder is the codec with which one writer stages its rows.
type eventEncoder struct {
	spi.Codec
	event func(dst []byte, p spi.Pointer) []byte // if it is nil, the Codec encodes the body
	buf   []byte
}

func (c *eventEncoder) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	if c.event != nil {
		c.buf = c.event(c.buf[:0], p)
	} else {
		body, err := c.Codec.Append(nil, p)
		if err != nil {
			return dst, err
		}
		c.buf = flumerpc.AppendEvent(c.buf[:0], nil, body)
	}
	if len(c.buf) > maxSentBytes {
		return dst, fmt.Errorf("the event has %d bytes, and the limit is %d MiB", len(c.buf), maxSentBytes>>20)
	}
	if _, err := flumerpc.ReadEvent(c.buf, nil); err != nil { // too many headers
		return dst, err
	}
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), c.buf), '"'), nil
}

// OpenCommitter opens what sends the staged batches.
func (s Sink) OpenCommitter(ctx context.Context, env spi.Env) (spi.Committer, error) {
	o, err := readSink(env.Connector.Options)
	if err != nil {
		return nil, err
	}
	to := &sender{Set: o}
	return outbox.Send(ctx, s.Stores, sinkName, env, to.send, func() error {
		to.disconnect()
		return nil
	})
}

// A sender sends batches over one connection, which it opens on demand.
type sender struct {
	option.Set
	client *flumerpc.Client // or nil
}

func (s *sender) disconnect() {
	if s.client != nil {
		s.client.Close()
		s.client = nil
	}
}

// send sends a staged batch. It takes several requests if it is large, or if the option batch was lowered since.
func (s *sender) send(ctx context.Context, _ string, body []byte) error {
	rows, err := outbox.Rows(body)
	if err != nil {
		return err
	}
	events := make([][]byte, len(rows))
	for i, row := range rows {
		if err := json.Unmarshal(row, &events[i]); err != nil {
			return fmt.Errorf("the batch is damaged: %w: %w", err, spi.ErrStop)
		}
	}
	if err := s.connect(ctx); err != nil {
		return fmt.Errorf("%w: %w", spi.ErrNotSent, err)
	}
	for sent := 0; sent < len(events); {
		request := nextRequest(events[sent:], int(s.Whole("batch")))
		ctx, cancel := context.WithTimeout(ctx, s.Span("timeout"))
		err := s.client.AppendBatch(ctx, request)
		cancel()
		if sent == 0 && errors.Is(err, flumerpc.ErrFailed) {
			err = fmt.Errorf("%w: %w", spi.ErrNotSent, err)
		}
		if err != nil {
			s.disconnect()
			return fmt.Errorf("%s: %w", s.Text("address"), err)
		}
		sent += len(request)
	}
	return nil
}

// nextRequest returns the first events, as many as one request takes.
func nextRequest(events [][]byte, limit int) [][]byte {
	size := 0
	for i, e := range events {
		size += len(e)
		if i == limit || i > 0 && size > maxSentBytes {
			return events[:i]
		}
	}
	return events
}

func (s *sender) connect(ctx context.Context) error {
	if s.client != nil && s.client.Alive() {
		return nil
	}
	s.disconnect()
	ctx, cancel := context.WithTimeout(ctx, s.Span("timeout"))
	defer cancel()
	socket, err := new(net.Dialer).DialContext(ctx, "tcp", s.Text("address"))
	if err != nil {
		return err
	}
	stream := socket
	if deflates(s.Set) { // below TLS, as in Flume 1.11
		stream = flumerpc.Deflate(stream)
	}
	if s.Switch("tls") {
		stream, err = s.secure(ctx, stream)
		if err != nil {
			socket.Close()
			return fmt.Errorf("TLS with %s: %w", s.Text("address"), err)
		}
	}
	s.client = flumerpc.NewClient(stream, socket)
	return nil
}

// secure reads its files for each connection, because certificates are renewed.
func (s *sender) secure(ctx context.Context, c net.Conn) (net.Conn, error) {
	host, _, err := net.SplitHostPort(s.Text("address"))
	if err != nil {
		return nil, err
	}
	config := &tls.Config{ServerName: host, MinVersion: tls.VersionTLS12}
	if s.Has("ca_file") {
		text, err := os.ReadFile(s.Text("ca_file"))
		if err != nil {
			return nil, err
		}
		authorities, err := reload.Certificates(text)
		if err != nil {
			return nil, fmt.Errorf("ca_file: %w", err)
		}
		config.RootCAs = reload.Pool(authorities)
	}
	if s.Has("certificate") {
		pair, err := tls.LoadX509KeyPair(s.Text("certificate"), s.Text("key"))
		if err != nil {
			return nil, err
		}
		config.Certificates = []tls.Certificate{pair}
	}
	secure := tls.Client(c, config)
	return secure, secure.HandshakeContext(ctx)
}
