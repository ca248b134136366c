package node

import (
	"context"

	"github.com/weirstream/weir/internal/control"
	"github.com/weirstream/weir/project/jobfile"
)

// checkPython refuses a pack with Python functions in a cluster with a node that could not run it.
func (c *Cluster) checkPython(ctx context.Context, path string) error {
	d, _ := jobfile.OpenPack(c.opts.connectors(), path) // describing the job reports a pack that cannot be opened
	if d == nil || len(d.Functions()) == 0 {
		return nil
	}
	return c.checkSpeaks(ctx, control.Projects, "run Python functions")
}
