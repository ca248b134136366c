package people

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/api"
	"github.com/weirstream/weir/catalog"
)

// Sinks returns what asks the cluster where its jobs write tables, with a token or, for "", as the user who runs
// cmd. Where the cluster does not say, the answer is empty and cmd prints a warning. There is no warning when
// no cluster is named and none answers, because a lake needs no cluster.
func (c *Cluster) Sinks(cmd *cobra.Command) func(ctx context.Context, token string) []catalog.Sink {
	return func(ctx context.Context, token string) []catalog.Sink {
		sinks, err := c.sinks(ctx, token)
		if err != nil && (c.target.Named || !silent(err)) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: could not check whether a job writes the table; such a job will stop: GET /sinks: %v\n", err)
		}
		return sinks
	}
}

// asUser returns a client that sends a token or, for "", the credential of the user who runs the command.
func (c *Cluster) asUser(token string) (_ *api.Client, err error) {
	if token == "" {
		if token, err = c.target.Credential(); err != nil {
			return nil, err
		}
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	return c.as(token)
}

func (c *Cluster) sinks(ctx context.Context, token string) (sinks []catalog.Sink, err error) {
	client, err := c.asUser(token)
	if err != nil {
		return nil, err
	}
	all, err := client.Sinks(ctx)
	for _, s := range all.Sinks {
		sinks = append(sinks, catalog.Sink(s))
	}
	return sinks, err
}
