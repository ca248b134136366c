package driver

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"

	"github.com/gomodule/redigo/redis"
	"github.com/mna/redisc"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/stream/spi"
)

// maxRedirects is how often a cluster may redirect a command within one call.
const maxRedirects = 4

// A client sends commands to the server that the URL names. It switches to the cluster protocol when that server
// redirects a command, or when it is unavailable and has named other nodes before. A server behind a proxy is therefore
// never bypassed while it answers for all keys.
//
// A client does not repeat a command whose outcome is unknown. After a failure it drops its connections, so that the
// caller's next attempt sees the current topology.
type client struct {
	option.Set
	url *url.URL
	db  int

	conns map[string]*connection // by address; if it is empty, the next call connects
	nodes []string               // addresses of the cluster's nodes, as last seen
	slots []slotRange            // nil while all commands go to the server of the URL
}

func newClient(o option.Set) (*client, error) {
	u, err := url.Parse(o.Text("url"))
	if err != nil {
		return nil, err
	}
	c := &client{Set: o, url: u, conns: map[string]*connection{}}
	db := cmp.Or(strings.TrimPrefix(u.Path, "/"), "0")
	c.db, err = strconv.Atoi(db)
	if err != nil || c.db < 0 {
		return nil, fmt.Errorf("redis: the database in the address is %q: want a number, as in redis://127.0.0.1:6379/0", db)
	}
	return c, nil
}

func (c *client) address() string {
	return net.JoinHostPort(c.url.Hostname(), cmp.Or(c.url.Port(), "6379"))
}

// A command is a request and, after client.do, its reply.
type command struct {
	words []string
	key   string // decides which node of a cluster gets it

	node   string // the address that it is sent to
	asking bool   // that node is still importing the key's slot

	reply any   // nil, a string, an int64, or a slice of these
	err   error // the server's error reply
}

// newCommand returns a command whose first key is words[key].
func newCommand(key int, words ...string) *command { return &command{words: words, key: words[key]} }

// isReply reports whether an error is a reply of the server, and not a failure of the connection.
func isReply(err error) bool { return errors.As(err, new(redis.Error)) }

// replyHas reports whether an error is a reply that contains a text. Scripts put their own words before an error code.
func replyHas(err error, text string) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && strings.Contains(reply.Error(), text)
}

// wrongType reports whether a key holds another type than the command needs.
func wrongType(err error) bool { return replyHas(err, "WRONGTYPE") }

func noSuchKey(err error) bool { return replyHas(err, "no such key") }

// do sends commands in one pipeline for each node. If it returns nil, each command has a reply or an error about its
// key: wrongType or noSuchKey.
func (c *client) do(ctx context.Context, commands ...*command) (err error) {
	if len(c.conns) == 0 {
		err = c.connect(ctx)
	}
	unreachable := err != nil && !isReply(err)
	if err == nil {
		err = c.route(ctx, commands)
	}
	if err == nil {
		return nil
	}
	_ = c.close() // err says more
	err = fmt.Errorf("%s: %w", c.address(), cmp.Or(context.Cause(ctx), err))
	if unreachable {
		return fmt.Errorf("%w: %w", spi.ErrNotSent, err)
	}
	return err
}

// connect connects to the server of the URL and learns the other nodes of its cluster, if it has any.
func (c *client) connect(ctx context.Context) error {
	_, err := c.askSlots(ctx, c.address())
	switch {
	case isReply(err) && len(c.conns) > 0: // the login has succeeded, but the server is no cluster or does not say
		return nil
	case err != nil && !isReply(err) && len(c.nodes) > 0 && ctx.Err() == nil:
		return c.loadSlots(ctx, c.nodes)
	}
	return err
}

// route sends each command to the node that has its key, and follows redirects. It returns the first error that is not
// about a key.
func (c *client) route(ctx context.Context, commands []*command) error {
	for _, x := range commands {
		x.node, x.asking = c.nodeOf(x.key), false
	}
	for round := 0; len(commands) > 0; round++ {
		if err := c.pipeline(ctx, commands); err != nil {
			return err
		}
		var redirected []*command
		var informed []string // nodes that know a newer topology
		for _, x := range commands {
			to := redisc.ParseRedir(x.err)
			switch {
			case to != nil && round < maxRedirects:
				from := x.node
				x.node, x.asking = reachableAt(to.Addr, from), to.Type == "ASK"
				redirected = append(redirected, x)
				if !x.asking {
					informed = []string{from, x.node}
				}
			case x.err != nil && !wrongType(x.err) && !noSuchKey(x.err):
				return x.err
			}
		}
		if informed != nil {
			if err := c.loadSlots(ctx, slices.Concat(informed, c.nodes)); err != nil {
				return err
			}
		}
		commands = redirected
	}
	return nil
}

// pipeline sends the commands to their nodes, which work at the same time, and then reads the replies.
func (c *client) pipeline(ctx context.Context, commands []*command) error {
	byNode := map[string][]*command{}
	for _, x := range commands {
		byNode[x.node] = append(byNode[x.node], x)
	}
	for node, batch := range byNode {
		conn, err := c.connection(ctx, node)
		if err != nil {
			return err
		}
		if err := conn.send(ctx, batch); err != nil {
			return err
		}
	}
	for node, batch := range byNode {
		if err := c.conns[node].receive(ctx, batch); err != nil {
			return err
		}
	}
	return nil
}

// connection returns a working connection to an address.
func (c *client) connection(ctx context.Context, address string) (*connection, error) {
	if conn := c.conns[address]; conn != nil && conn.alive(ctx) {
		return conn, nil
	}
	delete(c.conns, address) // a connection that has failed is closed
	conn, err := dial(ctx, address, c.url.Scheme == "rediss")
	if err != nil {
		return nil, err
	}
	user, password := c.Login() // for each connection, because secrets rotate
	if err := conn.login(ctx, user, password, c.db); err != nil {
		_ = conn.Close() // err says more
		return nil, err
	}
	c.conns[address] = conn
	return conn, nil
}

func (c *client) close() (err error) {
	for _, conn := range c.conns {
		if conn.Err() == nil { // otherwise a failure or a context has closed it
			err = errors.Join(err, conn.Close())
		}
	}
	clear(c.conns)
	c.slots = nil
	return err
}
