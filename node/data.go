package node

import (
	"context"
	"log/slog"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/internal/secret"
)

// Secrets returns the store that resolves references to secrets, and hides their values again.
func (c *Cluster) Secrets() *secret.Store { return c.opts.Secrets }

// Log returns the log of this process.
func (c *Cluster) Log() *slog.Logger { return c.opts.Log }

// MayRead returns why the caller of ctx may not read the table that a job names by path, or nil.
func (c *Cluster) MayRead(ctx context.Context, path string) error {
	who, ok := token.CallerOf(ctx)
	if !ok || who.Role.Allows(token.Admin) {
		return nil
	}
	names, rights, err := c.grants(ctx)
	if err != nil {
		return err
	}
	return c.may(ctx, names, rights, who.Name, "this reads", path, []catalog.Right{catalog.Select})
}
