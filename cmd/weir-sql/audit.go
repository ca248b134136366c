package main

import (
	"cmp"
	"context"
	"log/slog"
	"os"
	"sync/atomic"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/sql"
)

// auditCommand records the grants and drops under a command's context. It records reads once the session has had to
// identify its user, so a query of open tables needs neither a cluster nor a lake that it can write.
func auditCommand(cmd *cobra.Command, o *sql.Options) *audit.Log {
	var known atomic.Pointer[catalog.Person]
	type identify = func(context.Context) (catalog.Person, error)
	remember := func(ask identify) identify {
		return func(ctx context.Context) (catalog.Person, error) {
			who, err := ask(ctx)
			if err == nil && who.Name != "" {
				known.Store(&who)
			}
			return who, err
		}
	}
	o.Person, o.Writer = remember(o.Person), remember(o.Writer)
	log := audit.New(o.Lake, clock.Wall(), slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
	host, _ := os.Hostname() // the entries can do without
	cmd.SetContext(catalog.WithObserver(cmd.Context(), func(e catalog.Event) {
		if who := known.Load(); who != nil {
			log.Record(audit.Actor{Who: who.Name, ID: who.ID, From: host}, e)
		} else if e.Action != "read" {
			log.Record(audit.Actor{Who: "local " + cmp.Or(os.Getenv("USER"), "user"), From: host}, e)
		}
	}))
	return log
}
