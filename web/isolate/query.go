package isolate

import (
	"cmp"
	"context"
	"errors"
	"io"
	"os"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/follow"
	"github.com/weirstream/weir/node/offload"
)

// A Query is a streaming query, with what the job manager knows about its caller and the cluster.
type Query struct {
	api.FollowRequest
	Project follow.Project
	Access  access.LakeAccess
	Kafka   map[string]string // the settings of the Kafka connections, with references in place of secrets
}

// The limits of a query's state.
const (
	stateMemory = 64 << 20
	maxState    = 256 << 20
)

// Run runs the query in a new process, and passes on what follow.Events sends. command is for this node.
func (q Query) Run(
	ctx context.Context, router *offload.Router, command []string, send func(api.QueryEvent) error,
) error {
	if len(command) == 0 {
		return errNoCommand
	}
	q.Access.Lake = "" // it has the values of secrets, and the node that runs the query has its own
	call := offload.Call{
		Program: offload.Follow, Request: request{Query: &q}, Kafka: q.Kafka,
		Here: func() ([]string, error) { return command, nil }, OnlyHere: q.Project.Functions.Dir != "",
	}
	child := func(ctx context.Context, stdout io.Writer) (offload.Exit, error) {
		return router.Run(ctx, call, stdout)
	}
	return run(ctx, child, func(m message) error { return send(*m.Event) })
}

func (q Query) serve(ctx context.Context, dir string, send func(api.QueryEvent) error) error {
	defer os.RemoveAll(dir) // the parent may be killed
	job, err := follow.Compile(ctx, q.FollowRequest, q.Project, q.Access)
	if err != nil {
		return err
	}
	cluster := node.Options{Dir: dir, Lake: q.Access.Lake, Settings: q.Kafka, StateBudget: stateMemory}
	allowed, end := conns.WhileAllowed(ctx, func() error {
		if err := follow.MayRead(catalog.Unobserved(ctx), job, q.Access); errors.Is(err, api.Forbidden) {
			return err
		}
		return nil // a store that is briefly down revokes nothing
	})
	defer end()
	err = follow.Events(allowed, job, follow.Options{Cluster: cluster, MaxState: maxState}, send)
	return cmp.Or(conns.Withdrawn(allowed), err)
}
