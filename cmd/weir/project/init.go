package project

import (
	"fmt"
	"io"
	"path/filepath"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/project/starter"
)

func initCommand() *cobra.Command {
	var format cli.Format
	cmd := &cobra.Command{
		Use: "init [DIR]", Short: "Create a small project with tests and sample data", Args: cobra.MaximumNArgs(1),
		Long: `Creates a working project in a folder, by default the current one: a topic with sample records, a
flow, two materialized views and a nightly DAG. The project gets the name of the folder. No file is
replaced.`,
		Example: `  weir init shop`,
		RunE: func(cmd *cobra.Command, args []string) error {
			dir := append(args, ".")[0]
			files, err := starter.Create(dir)
			if err != nil {
				return err
			}
			return format.Print(cmd.OutOrStdout(), map[string]any{"dir": dir, "files": files}, func(w io.Writer) {
				for _, file := range files {
					fmt.Fprintln(w, "created", filepath.Join(dir, file))
				}
				fmt.Fprintln(w, "run weir dev in that folder to start the project")
			})
		},
	}
	cli.AddFormat(cmd, &format)
	return cmd
}
