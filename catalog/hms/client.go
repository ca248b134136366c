package hms

import (
	"context"
	"errors"
	"fmt"
	"net"
	"strings"
	"time"

	"github.com/apache/thrift/lib/go/thrift"

	"github.com/weirstream/weir/catalog/hive"
)

// An asker is a client of another metastore. One goroutine may use it.
type asker struct {
	conn net.Conn
	p    thrift.TProtocol
	seq  int32
}

// dial connects to thrift://HOST:PORT.
func dial(ctx context.Context, address string) (*asker, error) {
	host, ok := strings.CutPrefix(address, "thrift://")
	if _, _, err := net.SplitHostPort(host); !ok || err != nil {
		return nil, errors.New("the address of a metastore is thrift://HOST:PORT")
	}
	conn, err := (&net.Dialer{Timeout: 10 * time.Second}).DialContext(ctx, "tcp", host)
	if err != nil {
		return nil, fmt.Errorf("no metastore answers at %s: %w", address, err)
	}
	conf := &thrift.TConfiguration{MaxMessageSize: maxMessage, MaxFrameSize: maxMessage}
	return &asker{conn: conn, p: thrift.NewTBinaryProtocolConf(thrift.NewTBufferedTransport(thrift.NewTSocketFromConnConf(conn, conf), 1<<16), conf)}, nil
}

func (c *asker) close() { _ = c.conn.Close() }

// A refusal is an exception that a method answers, by its number in the method's result.
type refusal struct {
	method string
	field  int16
	text   string
}

func (r *refusal) Error() string {
	return fmt.Sprintf("the metastore refuses %s: %s", r.method, r.text)
}

// call asks for a method's result.
func (c *asker) call(ctx context.Context, method string, args Struct) (any, error) {
	deadline, ok := ctx.Deadline()
	if !ok {
		deadline = time.Time{}
	}
	if err := c.conn.SetDeadline(deadline); err != nil {
		return nil, err
	}
	c.seq++
	err := c.p.WriteMessageBegin(ctx, method, thrift.CALL, c.seq)
	if err == nil {
		err = hive.WriteStruct(ctx, c.p, args)
	}
	if err == nil {
		err = errors.Join(c.p.WriteMessageEnd(ctx), c.p.Flush(ctx))
	}
	if err != nil {
		return nil, err
	}
	_, kind, _, err := c.p.ReadMessageBegin(ctx)
	if err != nil {
		return nil, err
	}
	answer, err := hive.ReadStruct(ctx, c.p)
	if err == nil {
		err = c.p.ReadMessageEnd(ctx)
	}
	if err != nil {
		return nil, err
	}
	if kind == thrift.EXCEPTION {
		return nil, &refusal{method, -1, answer.Str(1)}
	}
	for id := range answer {
		if id != 0 {
			return nil, &refusal{method, id, answer.Child(id).Str(1)}
		}
	}
	return answer[0], nil
}
