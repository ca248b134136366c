package node

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"slices"
	"strings"
	"time"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/cluster"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/schedule/book"
)

// Serve lets the processes of scheduled tasks ask the cluster through an API, each with its own
// token, whether they run here or on task managers that joined.
func (c *Cluster) Serve(h http.Handler) { c.api.Store(&h) }

// serveTaskRequest answers the processes of tasks.
func (c *Cluster) serveTaskRequest(w http.ResponseWriter, r *http.Request) {
	h := c.api.Load()
	if h == nil {
		api.Errorf(api.Unavailable, "this cluster answers no requests: start it with --listen").Write(w)
		return
	}
	(*h).ServeHTTP(w, r)
}

// serveRemoteTasks answers those of task managers that joined, until the port is closed.
func (c *Cluster) serveRemoteTasks() {
	s := conns.HTTP(http.HandlerFunc(c.serveTaskRequest))
	_ = s.Serve(c.port.Take(apiKind))
}

// apiTransport is how a task manager reaches what users ask: through the job manager that it works for, else any that is known.
// Another one may stand still, or be of another cluster by now.
func (o TaskManagerOptions) apiTransport(leader func() string, others func() []string, known []string) http.RoundTripper {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var errs []error
		for _, address := range slices.Concat(strings.Fields(leader()), others(), known) {
			c, err := cluster.Dial(ctx, o.Keys, address, apiKind)
			if err == nil {
				return c, nil
			}
			errs = append(errs, err)
		}
		return nil, errors.Join(errs...)
	}
	return &http.Transport{DialContext: dial, IdleConnTimeout: time.Minute}
}

// newTokenKeeper is who gives out tokens by a log, to tasks too.
func newTokenKeeper(tokens *token.Book, log token.Log, secret string, secrets func() []string, runs *book.Book) *token.Keeper {
	return &token.Keeper{Book: tokens, Log: log, Secret: secret, Secrets: secrets, Runs: func(task string) (is bool) {
		var of book.Of
		if json.Unmarshal([]byte(task), &of) == nil {
			runs.Look(func(s *book.State) { is = s.Running(of) })
		}
		return is
	}}
}

// taskTokenIssuer returns the token of a try, by which it may what its submitter may.
func taskTokenIssuer(k *token.Keeper) func(by string, of book.Of) string {
	return func(by string, of book.Of) string {
		text, err := json.Marshal(of)
		if err != nil {
			panic(err) // texts and numbers
		}
		return k.Pass(by, string(text))
	}
}

// submitterCheck returns why the tasks that somebody submitted are not to run any more.
func submitterCheck(k *token.Keeper) func(by string) error {
	return func(by string) error {
		who, err := k.Rights(by)
		if err == nil && !who.Role.Allows(token.Submitter) {
			err = fmt.Errorf("%s has the role %s now", who.Name, who.Role)
		}
		return err
	}
}
