package query

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/connectors/builtin"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/node/access"
	"github.com/weirstream/weir/project/sqljob"
	"github.com/weirstream/weir/sql/exec"
)

// checkGrants refuses a query unless the command's user may read its tables. As in a batch query, the user is
// identified, and the reads are audited, only if a table is closed.
func (f *follower) checkGrants(ctx context.Context, cmd *cobra.Command, job *sqljob.Job) error {
	tables, err := tablesOf(job)
	if err != nil || len(tables) == 0 {
		return err
	}
	return f.target.WithLake(ctx, func(lake string) error {
		err := mayRead(ctx, access.LakeAccess{Lake: lake}, tables)
		if !errors.As(err, new(*catalog.DeniedError)) {
			return err
		}
		cluster := people.Of(cmd)
		who, err := cluster.Me(ctx)
		if err != nil {
			return err
		}
		log := people.AuditLog(cmd, lake)
		defer log.Close()
		return mayRead(log.Watch(ctx, cluster.Actor(ctx)), access.LakeAccess{Lake: lake, Person: who}, tables)
	})
}

func tablesOf(job *sqljob.Job) (tables []spec.Dataset, err error) {
	ends, err := exec.EndpointsOf(job.Compiled.Plan, builtin.Connectors())
	if err != nil {
		return nil, err
	}
	all := ends.LookedUp()
	for _, in := range ends.Inputs {
		all = append(all, in.Datasets()...)
	}
	for _, d := range all {
		if d.Kind == spec.LakeTable {
			tables = append(tables, d)
		}
	}
	return tables, nil
}

// mayRead checks only grants. A permit's other refusals protect the files of a node, and this is the user's machine.
func mayRead(ctx context.Context, reader access.LakeAccess, tables []spec.Dataset) error {
	permit, err := reader.Permit(ctx)
	if err != nil {
		return err
	}
	for _, table := range tables {
		err := permit.May(ctx, "the query reads", table, catalog.Select)
		if errors.As(err, new(*catalog.DeniedError)) {
			return err
		}
	}
	return nil
}
