package cluster

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that administer a running cluster.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	all := c.Bind(nodesCommand(c), tokenCommand(c), auditCommand(c), historyCommand(c), recoverClusterCommand(c))
	return append(all, c.BindLazily(loginCommand(c), logoutCommand(c))...)
}

// ServerCommands returns the commands that start the nodes of a cluster and create their keys.
func ServerCommands() []*cobra.Command {
	return []*cobra.Command{jobManagerCommand(), taskManagerCommand(), caCommand()}
}
