package author

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/source"
	"github.com/weirstream/weir/flow/from"
)

func flowCommand() *cobra.Command {
	cmd := &cobra.Command{
		Use: "flow", Short: "Convert NiFi and Flume configurations to flows",
		Long: `Converts the configurations of other systems to flow files. To work with flows themselves, use weir
check, weir test, weir explain and weir run.`,
		Example: `  weir flow import flume.conf`,
	}
	var out, agent string
	imports := &cobra.Command{
		Use: "import FILE", Short: "Convert a NiFi flow definition or a Flume agent to flows", Args: cobra.ExactArgs(1),
		Long: `Reads a NiFi flow definition, registry snapshot or XML template, or the configuration of a Flume agent
(.conf, .properties), and prints the equivalent flows.

If the file uses something that flows cannot do, the command reports it with its line and fails. For
NiFi it still writes the flows, with a placeholder for each such part, which weir check rejects.
Settings that do not change the records are reported and ignored.`,
		Example: `  weir flow import nifi-flow.json -o flows
  weir flow import flume.conf --agent a1`,
		RunE: func(cmd *cobra.Command, args []string) error {
			made, err := source.ImportFlows(args[0], agent)
			draft, incomplete := errors.AsType[*from.DraftError](err)
			if incomplete {
				made = draft.Result
			} else if err != nil {
				return err
			}
			for _, n := range made.Notes {
				fmt.Fprintln(cmd.ErrOrStderr(), n)
			}
			for _, key := range slices.Sorted(maps.Keys(made.Settings)) {
				value := made.Settings[key]
				if strings.HasSuffix(key, "password") {
					value = "..."
				}
				fmt.Fprintf(cmd.ErrOrStderr(), "the flows need --set '%s=%s'\n", key, value)
			}
			if err := source.WriteFlows(cmd.OutOrStdout(), made.Flows, out); err != nil || !incomplete {
				return err
			}
			return fmt.Errorf("these flows are drafts with placeholders to replace: %s\n%w", strings.Join(draft.Drafts, ", "), draft)
		},
	}
	imports.Flags().StringVarP(&out, "output", "o", "", "folder to write one file per flow to (default: print the flows)")
	imports.Flags().StringVar(&agent, "agent", "", "name of the Flume agent to convert, if the file defines several")
	cmd.AddCommand(imports)
	return cmd
}
