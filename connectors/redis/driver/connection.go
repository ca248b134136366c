package driver

import (
	"cmp"
	"context"
	"crypto/tls"
	"fmt"
	"net"
	"time"

	"github.com/gomodule/redigo/redis"

	"github.com/weirstream/weir/internal/clock"
)

const (
	dialWithin   = 10 * time.Second
	answerWithin = 30 * time.Second

	// pingAfter is the idle time after which a connection is tested before use. It is the shortest idle timeout that a
	// server can have.
	pingAfter = time.Second
)

// A connection leads to one server. It closes itself when it fails, or when the context of a call ends.
type connection struct {
	redis.Conn
	used time.Duration // when it was opened or last had a reply, monotonic
}

func dial(ctx context.Context, address string, secure bool) (*connection, error) {
	dialer := &net.Dialer{Timeout: dialWithin}
	connect := dialer.DialContext
	if secure { // unlike that of redigo, this handshake ends with ctx
		connect = (&tls.Dialer{NetDialer: dialer}).DialContext
	}
	conn, err := connect(ctx, "tcp", address)
	if err != nil {
		return nil, err
	}
	return &connection{redis.NewConn(conn, answerWithin, answerWithin), clock.Wall().Monotonic()}, nil
}

// login authenticates and selects the database.
func (c *connection) login(ctx context.Context, user, password string, db int) (err error) {
	if password != "" {
		user = cmp.Or(user, "default")
		_, err = c.call(ctx, "HELLO", 2, "AUTH", user, password)
		switch { // servers before version 6 have neither HELLO nor users, and some proxies have no HELLO
		case isReply(err) && user == "default":
			_, err = c.call(ctx, "AUTH", password)
		case isReply(err):
			_, err = c.call(ctx, "AUTH", user, password)
		}
	}
	if isReply(err) {
		return fmt.Errorf("failed to authenticate: %w", err)
	}
	if err == nil && db != 0 {
		_, err = c.call(ctx, "SELECT", db)
	}
	return err
}

// alive reports whether the connection still works.
func (c *connection) alive(ctx context.Context) bool {
	if clock.Wall().Monotonic()-c.used >= pingAfter {
		_, _ = c.call(ctx, "PING") // an error reply also proves the connection, and Err reports any other error
	}
	return c.Err() == nil
}

// interruptible makes ctx end the calls on the connection, which on their own only honour timeouts.
func (c *connection) interruptible(ctx context.Context) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = c.Close() }) // the interrupted call returns the error
}

func (c *connection) call(ctx context.Context, name string, args ...any) (any, error) {
	defer c.interruptible(ctx)()
	return c.Do(name, args...)
}

func (c *connection) send(ctx context.Context, commands []*command) error {
	if err := ctx.Err(); err != nil {
		return err
	}
	defer c.interruptible(ctx)()
	for _, x := range commands {
		if x.asking {
			if err := c.Send("ASKING"); err != nil {
				return err
			}
		}
		if err := c.Send(x.words[0], redis.Args{}.AddFlat(x.words[1:])...); err != nil {
			return err
		}
	}
	return c.Flush()
}

// receive reads the replies to the commands of send. It returns only failures of the connection.
func (c *connection) receive(ctx context.Context, commands []*command) error {
	defer c.interruptible(ctx)()
	for _, x := range commands {
		if x.asking {
			if _, err := c.Receive(); err != nil && !isReply(err) {
				return err
			}
		}
		reply, err := c.Receive()
		if err != nil && !isReply(err) {
			return err
		}
		x.reply, x.err = withStrings(reply), err
	}
	c.used = clock.Wall().Monotonic()
	return nil
}

// withStrings gives the bulk strings of a reply the same type as its simple strings.
func withStrings(reply any) any {
	switch reply := reply.(type) {
	case []byte:
		return string(reply)
	case []any:
		for i, element := range reply {
			reply[i] = withStrings(element)
		}
	}
	return reply
}
