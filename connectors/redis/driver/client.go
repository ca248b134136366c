package driver

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"net"
	"net/url"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/redis/go-redis/v9"
	"github.com/redis/go-redis/v9/logging"
	"github.com/redis/go-redis/v9/maintnotifications"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/stream/spi"
)

const (
	dialWithin   = 10 * time.Second
	answerWithin = 30 * time.Second

	// poolSize is more than the dials of one call. go-redis redials in the background once that many have failed.
	poolSize = 64
)

// silence stops go-redis from logging to stderr. Its errors also reach the caller.
var silence = sync.OnceFunc(logging.Disable)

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

	conn  redis.UniversalClient // nil: the next call connects
	nodes []string              // addresses of the cluster's nodes, as last seen
}

func newClient(o option.Set) (*client, error) {
	silence()
	u, err := url.Parse(o.Text("url"))
	if err != nil {
		return nil, err
	}
	c := &client{Set: o, url: u}
	db := cmp.Or(strings.TrimPrefix(u.Path, "/"), "0")
	c.db, err = strconv.Atoi(db)
	if err != nil || c.db < 0 {
		return nil, fmt.Errorf("redis: the database in the address is %q: want a number, as in redis://127.0.0.1:6379/0", db)
	}
	return c, nil
}

// credentials is called for each connection.
func (c *client) credentials() (user, password string) {
	user, password = c.Login()
	if user == "default" {
		user = "" // servers before version 6 have no users
	}
	return user, password
}

func (c *client) address() string {
	return net.JoinHostPort(c.url.Hostname(), cmp.Or(c.url.Port(), "6379"))
}

func (c *client) options() *redis.UniversalOptions {
	o := &redis.UniversalOptions{
		Addrs: append([]string{c.address()}, c.nodes...), DB: c.db, CredentialsProvider: c.credentials,
		Protocol: 2, DisableIdentity: true, MaintNotificationsConfig: &maintnotifications.Config{Mode: maintnotifications.ModeDisabled},
		MaxRetries: -1, DialerRetries: 1, PoolSize: poolSize,
		DialTimeout: dialWithin, ReadTimeout: answerWithin, WriteTimeout: answerWithin,
	}
	if c.url.Scheme == "rediss" {
		o.TLSConfig = new(tls.Config)
	}
	return o
}

// interruptible makes ctx end the calls on conn, which on their own only honour time-outs.
func interruptible(ctx context.Context, conn redis.UniversalClient) (stop func() bool) {
	return context.AfterFunc(ctx, func() { _ = conn.Close() }) // the interrupted call returns the error
}

// connect connects to the server of the URL and learns the other nodes of its cluster, if it has any.
func (c *client) connect(ctx context.Context) error {
	conn := redis.NewClient(c.options().Simple())
	defer interruptible(ctx, conn)()
	//lint:ignore SA1019 Redis 6 does not have its successor, CLUSTER SHARDS
	slots, err := conn.ClusterSlots(ctx).Result()
	if _, answered := errors.AsType[redis.Error](err); err != nil && !answered {
		_ = conn.Close() // it has no working connection
		if len(c.nodes) > 0 && ctx.Err() == nil {
			return c.connectCluster(ctx)
		}
		return err
	}
	if err == nil {
		c.nodes = nil
	}
	for _, slot := range slots {
		for _, node := range slot.Nodes {
			c.learn(node.Addr)
		}
	}
	c.conn = conn
	return nil
}

func (c *client) learn(address string) {
	if !strings.HasPrefix(address, ":") && address != c.address() && !slices.Contains(c.nodes, address) {
		c.nodes = append(c.nodes, address)
	}
}

// connectCluster reads the topology from any known node.
func (c *client) connectCluster(ctx context.Context) error {
	o := c.options().Cluster()
	o.DisableRoutingPolicies = true // every command names its key
	conn := redis.NewClusterClient(o)
	defer interruptible(ctx, conn)()
	var mu sync.Mutex
	err := conn.ForEachShard(ctx, func(_ context.Context, node *redis.Client) error {
		mu.Lock()
		defer mu.Unlock()
		c.learn(node.Options().Addr)
		return nil
	})
	if err != nil {
		_ = conn.Close() // it has no working connection
		return fmt.Errorf("no node of the cluster reports its slots: %w", err)
	}
	c.conn = conn
	return nil
}

// A command is one that go-redis never repeats after a failure. It still follows the redirects of a cluster.
type command struct{ *redis.Cmd }

// NoRetry implements redis.Cmder.
func (command) NoRetry() bool { return true }

// newCommand returns a command whose first key is words[key].
func newCommand(key int8, words ...string) command {
	args := make([]any, len(words))
	for i, w := range words {
		args[i] = w
	}
	c := redis.NewCmd(context.Background(), args...)
	c.SetFirstKeyPos(key)
	return command{c}
}

// wrongType reports whether a key holds another type than the command needs. Scripts put their own words before the code.
func wrongType(err error) bool {
	reply, ok := errors.AsType[redis.Error](err)
	return ok && strings.Contains(reply.Error(), "WRONGTYPE")
}

func noSuchKey(err error) bool { return redis.HasErrorPrefix(err, "no such key") }

// do sends commands in one pipeline. If it returns nil, each command has a result or an error about its key: redis.Nil,
// wrongType or noSuchKey. The commands must be idempotent together, because all are sent again after a redirect.
func (c *client) do(ctx context.Context, commands ...command) error {
	if c.conn == nil {
		if err := c.connect(ctx); err != nil {
			return fmt.Errorf("%w: %s: %w", spi.ErrNotSent, c.address(), cmp.Or(context.Cause(ctx), err))
		}
	}
	err := c.pipeline(ctx, commands)
	to, moved := redis.IsMovedError(err)
	if !moved {
		to, moved = redis.IsAskError(err)
	}
	if _, direct := c.conn.(*redis.Client); moved && direct {
		c.learn(to)
		_ = c.close() // the cluster's client replaces it
		if err = c.connectCluster(ctx); err == nil {
			err = c.pipeline(ctx, commands)
		}
	}
	if err != nil {
		_ = c.close() // err says more
		return fmt.Errorf("%s: %w", c.address(), cmp.Or(context.Cause(ctx), err))
	}
	return nil
}

// pipeline returns the first error that is not about a key.
func (c *client) pipeline(ctx context.Context, commands []command) error {
	defer interruptible(ctx, c.conn)()
	p := c.conn.Pipeline()
	for _, x := range commands {
		x.SetErr(nil)
		if err := p.Process(ctx, x); err != nil {
			return err
		}
	}
	failed := func(err error) bool {
		return err != nil && !errors.Is(err, redis.Nil) && !wrongType(err) && !noSuchKey(err)
	}
	if _, err := p.Exec(ctx); failed(err) {
		return err
	}
	for _, x := range commands {
		if failed(x.Err()) {
			return x.Err()
		}
	}
	return nil
}

func (c *client) close() error {
	if c.conn == nil {
		return nil
	}
	err := c.conn.Close()
	c.conn = nil
	if errors.Is(err, redis.ErrClosed) { // by a context that ended
		return nil
	}
	return err
}
