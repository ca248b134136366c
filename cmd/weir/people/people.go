// Package people asks a cluster who somebody is, for commands that look after a lake.
//
// Concurrency: a Cluster may be used by many goroutines. Durability: none.
package people

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/target"
	"github.com/weirstream/weir/internal/clock"
)

// A Cluster is asked through its job managers' REST API.
type Cluster struct {
	target *target.Target
	clock  clock.Clock

	mu     sync.Mutex  // one question at a time
	client *api.Client // nil before the first request

	knownMu sync.RWMutex     // never held during a question
	known   map[string]known // by token
}

// known is what a token was good for.
type known struct {
	who      catalog.Person
	when     time.Duration
	renewing *atomic.Bool // a question about it has started in the background
}

const (
	counts  = 5 * time.Second  // so long an answer counts; a token that is revoked does as well
	patient = 10 * time.Second // for an answer
	most    = 1000             // tokens that are remembered
)

// Of returns the cluster of a command that has the flags of target.AddFlags.
func Of(cmd *cobra.Command) *Cluster { return New(target.Find(cmd, "."), clock.Wall()) }

// New returns the cluster of a target. The clock tells when an answer has expired.
func New(t *target.Target, c clock.Clock) *Cluster { return &Cluster{target: t, clock: c} }

// Me returns who runs the command.
func (c *Cluster) Me(ctx context.Context) (catalog.Person, error) {
	token, err := c.target.Credential()
	if err != nil {
		return catalog.Person{}, err
	}
	return c.Who(ctx, token)
}

// MeIfKnown returns who runs a command that uses an open database. A lake needs no cluster, so that is
// nobody in particular if the command has no token or no job manager answers.
func (c *Cluster) MeIfKnown(ctx context.Context) (catalog.Person, error) {
	if c.target.Token == "" || c.target.Err() != nil {
		return catalog.Person{}, nil
	}
	who, err := c.Who(ctx, c.target.Token)
	if silent(err) {
		return catalog.Person{}, nil
	}
	return who, err
}

// Resolve is Known for the user who runs the command.
func (c *Cluster) Resolve(ctx context.Context, name string) (id string, known bool, err error) {
	token, err := c.target.Credential()
	if err != nil {
		return "", false, err
	}
	return c.Known(ctx, token, name)
}

// Known tells the holder of a token whether a name exists, and its ID.
func (c *Cluster) Known(ctx context.Context, token, name string) (id string, known bool, err error) {
	c.mu.Lock()
	defer c.mu.Unlock()
	me, err := c.me(ctx, token, name)
	return me.KnownID, me.Known != nil && *me.Known, err
}

// Who returns who says a token. While no job manager answers, what one said before counts. An answer that is in use
// is renewed in the background, so lookups do not wait for the cluster.
func (c *Cluster) Who(ctx context.Context, token string) (catalog.Person, error) {
	before, ok := c.recall(token)
	age := c.clock.Monotonic() - before.when
	if !ok || age >= counts && !before.renewing.Load() {
		c.mu.Lock()
		defer c.mu.Unlock()
		return c.renew(ctx, token)
	}
	if age >= counts/2 && before.renewing.CompareAndSwap(false, true) {
		go func() {
			c.mu.Lock()
			defer c.mu.Unlock()
			_, _ = c.renew(context.WithoutCancel(ctx), token) // after an error, the next call asks again
		}()
	}
	return before.who, nil
}

func (c *Cluster) recall(token string) (known, bool) {
	c.knownMu.RLock()
	defer c.knownMu.RUnlock()
	k, ok := c.known[token]
	return k, ok
}

// renew asks who has a token, unless another caller just has. c.mu is held.
func (c *Cluster) renew(ctx context.Context, token string) (catalog.Person, error) {
	now := c.clock.Monotonic()
	before, ok := c.recall(token)
	if ok && now-before.when < counts/2 {
		return before.who, nil
	}
	me, err := c.me(ctx, token, "")
	who := catalog.Person{Name: me.Name, ID: me.ID, Groups: me.Groups, Admin: me.Role == "admin"}
	who.Analyst = me.Role == "analyst"
	who.Viewer = me.Role == "viewer" || who.Analyst
	who.NeedsGrant = who.Viewer
	switch {
	case err != nil && ctx.Err() != nil: // which says nothing of the token or the cluster
		return who, err
	case ok && silent(err):
		who, err = before.who, nil
	}
	c.knownMu.Lock()
	defer c.knownMu.Unlock()
	delete(c.known, token)
	if err != nil {
		return who, err
	}
	if c.known == nil || len(c.known) >= most {
		c.known = map[string]known{}
	}
	c.known[token] = known{who, c.clock.Monotonic(), new(atomic.Bool)}
	return who, nil
}

// silent reports whether an error says that no job manager answers.
func silent(err error) bool {
	e, ok := errors.AsType[*api.Error](err)
	return ok && (e.Status == 0 || e.Code == api.Unavailable)
}

// MaySubmit fails unless the holder of a token may run code.
func (c *Cluster) MaySubmit(ctx context.Context, token string) error {
	c.mu.Lock()
	defer c.mu.Unlock()
	me, err := c.me(ctx, token, "")
	if err == nil && me.Role != "submitter" && me.Role != "admin" {
		return errors.New("running code on the server needs the role submitter: ask an admin for such a token")
	}
	return err
}

// as returns a client that sends a token. c.mu is held.
func (c *Cluster) as(token string) (*api.Client, error) {
	if c.client == nil {
		err := c.target.Err()
		if err == nil {
			c.client, err = c.target.Client(api.Options{Timeout: patient})
		}
		if err != nil {
			return nil, err
		}
	}
	return c.client.WithToken(token), nil
}

// me asks who has a token, and whether there is a token of a name. c.mu is held.
func (c *Cluster) me(ctx context.Context, token, name string) (api.Me, error) {
	client, err := c.as(token)
	if err != nil {
		return api.Me{}, err
	}
	me, err := client.Me(ctx, api.MeParams{Name: name})
	if silent(err) {
		err = fmt.Errorf("no job manager says who you are, and --job-manager names one: %w", err)
	}
	return me, err
}
