package main

import (
	"context"
	"sync"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/cmd/weir/people"
	"github.com/weirstream/weir/sql"
)

// auditCommand records the grants and drops under a command's context. It records reads once the session has had to
// identify its user, so a query of open tables needs neither a cluster nor a lake that it can write.
func auditCommand(cmd *cobra.Command, cluster *people.Cluster, o *sql.Options) *audit.Log {
	var identified atomic.Bool
	ctx, person, log := cmd.Context(), o.Person, people.AuditLog(cmd, o.Lake)
	o.Person = func(ctx context.Context) (catalog.Person, error) {
		who, err := person(ctx)
		if err == nil && who.Name != "" {
			identified.Store(true)
		}
		return who, err
	}
	actor := sync.OnceValue(func() audit.Actor { return cluster.Actor(ctx) })
	cmd.SetContext(catalog.WithObserver(ctx, func(e catalog.Event) {
		if e.Action != "read" || identified.Load() {
			log.Record(actor(), e)
		}
	}))
	return log
}
