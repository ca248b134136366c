package project

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that act on a project in a cluster.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	connected := c.Bind(rebuildCommand(c), eraseCommand(c), statusCommand(c))
	return append(connected, c.BindLazily(applyCommand(c))...)
}

// LocalCommands returns the commands that work without a cluster.
func LocalCommands() []*cobra.Command {
	return []*cobra.Command{initCommand(), lineageCommand()}
}
