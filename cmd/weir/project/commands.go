package project

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns the commands that act on a project.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	connected := c.Bind(rebuildCommand(c), eraseCommand(c), statusCommand(c))
	return append(append(connected, c.BindLazily(applyCommand(c))...), initCommand(), lineageCommand())
}
