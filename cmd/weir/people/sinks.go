package people

import (
	"context"
	"errors"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/catalog"
)

// Sinks returns what asks the cluster where its jobs write tables, with a token or, for "", as the user who runs
// cmd. Where the cluster does not say, the answer is empty and cmd prints a warning. There is no warning when
// nothing answers at the default address, because a lake needs no cluster.
func (c *Cluster) Sinks(cmd *cobra.Command) func(ctx context.Context, token string) []catalog.Sink {
	return func(ctx context.Context, token string) []catalog.Sink {
		var said answer
		var err error
		if token == "" {
			token, err = c.mine()
		}
		if err == nil {
			c.mu.Lock()
			said, err = c.ask(ctx, token, "/sinks")
			c.mu.Unlock()
		}
		named := c.jobManagers != cmd.Flags().Lookup("job-manager").DefValue
		if err != nil && (named || !errors.As(err, new(*silentError))) {
			fmt.Fprintf(cmd.ErrOrStderr(), "warning: could not check whether a job writes the table; such a job will stop: GET /sinks: %v\n", err)
		}
		return said.Sinks
	}
}
