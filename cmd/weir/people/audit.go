package people

import (
	"cmp"
	"context"
	"log/slog"
	"net/http"
	"os"
	"os/user"
	"strconv"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog/audit"
	"github.com/weirstream/weir/internal/clock"
)

// AuditLog returns the log of a lake for a command, which must close it.
func AuditLog(cmd *cobra.Command, lake string) *audit.Log {
	return audit.New(lake, clock.Wall(), slog.New(slog.NewTextHandler(cmd.ErrOrStderr(), nil)))
}

// Actor returns who runs the command. That is its user on this machine, unless the cluster accepts its credential.
func (c *Cluster) Actor(ctx context.Context) audit.Actor {
	host, _ := os.Hostname() // an entry can do without
	if c.target.Token != "" || c.target.Keys.Secret != "" {
		if who, err := c.Me(context.WithoutCancel(ctx)); err == nil && who.Name != "" {
			return audit.Actor{Who: who.Name, ID: who.ID, From: host}
		}
	}
	name := ""
	if u, err := user.Current(); err == nil {
		name = u.Username
	}
	return audit.Actor{Who: "local " + cmp.Or(name, strconv.Itoa(os.Getuid())), From: host}
}

// Record adds what a command has done to the audit log of a lake, as one entry for each text.
func Record(cmd *cobra.Command, lake string, with map[string]string, what ...string) {
	log, by := AuditLog(cmd, lake), Of(cmd).Actor(cmd.Context())
	defer log.Close()
	for _, text := range what {
		log.Add(audit.Entry{At: clock.Wall().Now(), Actor: by, What: text, With: with, Status: http.StatusOK})
	}
}
