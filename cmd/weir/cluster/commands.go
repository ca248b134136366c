package cluster

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that start and administer a cluster.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	all := c.Bind(nodesCommand(c), tokenCommand(c), auditCommand(c), historyCommand(c), recoverClusterCommand(c))
	all = append(all, c.BindLazily(loginCommand(c), logoutCommand(c))...)
	return append(all, jobManagerCommand(), taskManagerCommand(), caCommand())
}
