package node

import (
	"context"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/project/jobfile"
)

// checkPython refuses a pack with Python functions in a cluster with a node that could not run it.
func (c *Cluster) checkPython(ctx context.Context, path string) error {
	const do = "run Python functions"
	if c.versions.Level() >= control.Projects && c.versions.Require(ctx, control.Projects, do) == nil {
		return nil // a large job takes long to open
	}
	d, _ := jobfile.OpenPackToRun(c.opts.connectors(), path) // describing the job reports a pack that cannot be opened
	if d == nil || len(d.Functions()) == 0 {
		return nil
	}
	return c.versions.Require(ctx, control.Projects, do)
}
