package records

import (
	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/client"
)

// Commands returns weir errors and weir origin.
func Commands() []*cobra.Command {
	c := new(client.Conn)
	return c.BindLazily(append(c.AcceptTables(errorsCommand(c)), originCommand(c))...)
}
