package job

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that act on the jobs of a cluster.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	ofOneJob := c.AcceptTables(
		upgradeCommand(c), infoCommand(c), whyCommand(c), logCommand(c), profileCommand(c), cancelCommand(c),
		stopCommand(c), restoreCommand(c), rescaleCommand(c), savepointCommand(c), checkpointCommand(c),
	)
	lazy := append(c.AcceptTables(stateCommand(c)), runCommand(c), planCommand(c))
	return append(c.Bind(append(ofOneJob, listCommand(c))...), c.BindLazily(lazy...)...)
}
