package isolate

import (
	"cmp"
	"context"
	"errors"
	"os"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/internal/conns"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/node/follow"
)

// A Query is a streaming query, with what the job manager knows about its caller and the cluster.
type Query struct {
	api.FollowRequest
	Project follow.Project
	Access  access.LakeAccess
	Kafka   map[string]string // the settings of the Kafka connections, with the values of their secrets

	Dir string // for its state; Run sets it
}

// The limits of a query's state.
const (
	stateMemory = 64 << 20
	maxState    = 256 << 20
)

// Run runs the query in a new process of the command, and passes on what follow.Events sends.
func (q *Query) Run(ctx context.Context, command []string, send func(api.QueryEvent) error) (err error) {
	if q.Dir, err = os.MkdirTemp("", "weir-query-*"); err != nil {
		return api.Wrap(api.Internal, err)
	}
	defer os.RemoveAll(q.Dir) // the child may be killed
	return run(ctx, command, request{Query: q}, func(m message) error { return send(*m.Event) })
}

func (q *Query) serve(ctx context.Context, send func(api.QueryEvent) error) error {
	defer os.RemoveAll(q.Dir) // so may the parent
	job, err := follow.Compile(ctx, q.FollowRequest, q.Project, q.Access)
	if err != nil {
		return err
	}
	cluster := node.Options{Dir: q.Dir, Lake: q.Access.Lake, Settings: q.Kafka, StateBudget: stateMemory}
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
