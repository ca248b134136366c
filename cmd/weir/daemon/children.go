package daemon

import (
	"os"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/process"
	"github.com/weirstream/weir/node"
	"github.com/weirstream/weir/web/isolate"
)

// RunPluginCommand is the hidden command behind process.PluginCommand.
func RunPluginCommand() *cobra.Command {
	return &cobra.Command{
		Use: process.RunPluginName + " FILE ARGUMENT...", Hidden: true, Args: cobra.MinimumNArgs(2),
		RunE: func(_ *cobra.Command, args []string) error { return node.RunPlugin(args[0], args[1:]) },
	}
}

// IsolatedCommand is the hidden command behind process.Isolated.
func IsolatedCommand() *cobra.Command {
	return &cobra.Command{
		Use: process.Isolated[1], Hidden: true, Args: cobra.NoArgs,
		RunE: func(cmd *cobra.Command, _ []string) error { return isolate.Serve(cmd.Context(), os.Stdin, os.Stdout) },
	}
}
