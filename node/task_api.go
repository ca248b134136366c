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

// This file lets the processes of DAG tasks call the cluster's REST API. Each try of a task gets a token with the
// current rights of the user who submitted the DAG. The token is valid only while that try runs. A task sends its
// requests to its own node, and a task manager forwards them over the cluster port:
//
//	task process -> task manager -> cluster port of a job manager -> REST API

// Serve sets the REST API that the processes of DAG tasks call, each with its own token. It applies to tasks in this
// process and on remote task managers.
func (c *Cluster) Serve(h http.Handler) { c.api.Store(&h) }

// serveTaskRequest passes the request of a task to the handler that was given to Serve.
func (c *Cluster) serveTaskRequest(w http.ResponseWriter, r *http.Request) {
	h := c.api.Load()
	if h == nil {
		api.Errorf(api.Unavailable, "this cluster answers no requests: start it with --listen").Write(w)
		return
	}
	(*h).ServeHTTP(w, r)
}

// serveRemoteTasks serves the requests that remote task managers forward, until the port is closed.
func (c *Cluster) serveRemoteTasks() {
	s := conns.HTTP(http.HandlerFunc(c.serveTaskRequest))
	_ = s.Serve(c.port.Take(apiKind))
}

// apiTransport returns the transport by which a task manager reaches the REST API. It dials its own leader first,
// because any other job manager may hang, or may belong to another cluster by now. Then it tries the addresses from
// gossip (others) and from the options (known).
func (o TaskManagerOptions) apiTransport(
	leader func() string, others func() []string, known []string,
) http.RoundTripper {
	dial := func(ctx context.Context, _, _ string) (net.Conn, error) {
		var errs []error
		// strings.Fields turns an unknown leader, which is "", into no address.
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

// newTokenKeeper returns a keeper of the tokens in a Raft log. It looks up in runs whether the try that a task token
// was issued for is still running.
func newTokenKeeper(tokens *token.Book, log token.Log, secret string, secrets func() []string, runs *book.Book) *token.Keeper {
	return &token.Keeper{Book: tokens, Log: log, Secret: secret, Secrets: secrets, Runs: func(task string) (is bool) {
		var of book.Of
		if json.Unmarshal([]byte(task), &of) == nil {
			runs.Look(func(s *book.State) { is = s.Running(of) })
		}
		return is
	}}
}

// taskTokenIssuer returns a function that issues the token of a task's try, with the rights of the submitter by.
func taskTokenIssuer(k *token.Keeper) func(by string, of book.Of) string {
	return func(by string, of book.Of) string {
		text, err := json.Marshal(of)
		if err != nil {
			panic(err) // cannot happen: book.Of has only strings and numbers
		}
		return k.Pass(by, string(text))
	}
}

// submitterCheck returns a function that fails if a user has lost the right to run the tasks that they submitted.
func submitterCheck(k *token.Keeper) func(by string) error {
	return func(by string) error {
		who, err := k.Rights(by)
		if err == nil && !who.Role.Allows(token.Submitter) {
			err = fmt.Errorf("%s has the role %s now", who.Name, who.Role)
		}
		return err
	}
}
