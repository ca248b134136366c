package node

import (
	"context"
	"errors"
	"os"

	"github.com/weirstream/weir/catalog"
	"github.com/weirstream/weir/cluster/token"
	"github.com/weirstream/weir/flow"
	"github.com/weirstream/weir/internal/pack"
	"github.com/weirstream/weir/internal/secret"
)

// Secrets returns the store that resolves references to secrets, and hides their values again.
func (c *Cluster) Secrets() *secret.Store { return c.opts.Secrets }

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

// PackFlow writes the pack of a flow to a path. It signs the pack if keyFile is not empty.
func PackFlow(f *flow.Flow, to, keyFile string) error {
	job, err := f.Build(nil)
	if err != nil {
		return err
	}
	g, err := pack.Describe(job)
	if err != nil {
		return err
	}
	text := to + ".text" // which has the files that go with the flow
	if err := os.WriteFile(text, f.Text(), 0o600); err != nil {
		return err
	}
	return errors.Join(pack.WriteFlow(to, f.Code(), text, keyFile, g), os.Remove(text))
}
