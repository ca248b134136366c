package job

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that act on the jobs of a cluster.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	connected := c.Bind(
		upgradeCommand(c), listCommand(c), infoCommand(c), whyCommand(c), logCommand(c), profileCommand(c),
		cancelCommand(c), stopCommand(c), restoreCommand(c), rescaleCommand(c), savepointCommand(c), checkpointCommand(c),
	)
	return append(connected, c.BindLazily(runCommand(c), planCommand(c), stateCommand(c))...)
}
