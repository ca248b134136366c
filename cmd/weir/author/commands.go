package author

import "github.com/spf13/cobra"

// Commands returns the commands that work on a user's files.
func Commands() []*cobra.Command {
	return []*cobra.Command{buildCommand(), keyCommand(), checkCommand(), testCommand(), explainCommand(), flowCommand()}
}
