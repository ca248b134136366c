package table

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
)

func convertCommand() *cobra.Command {
	var f flags
	var partition []string
	cmd := &cobra.Command{
		Use: "convert FOLDER [--partition-by 'day date']", Short: "Convert a folder of Parquet files to a Delta table", Args: cobra.ExactArgs(1),
		Long:    `Creates a Delta transaction log for the Parquet files in a folder. The files stay where they are.`,
		Example: `  weir table convert exports/orders --partition-by 'day date'`,
		RunE: func(cmd *cobra.Command, args []string) error {
			store, err := openStore(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			var fields []deltalake.Field
			if len(partition) > 0 {
				s, err := deltalake.ParseColumns(partition...)
				if err != nil {
					return err
				}
				fields = s.Fields
			}
			t, err := deltalake.Convert(cmd.Context(), store, fields, deltalake.TableOptions{})
			if err != nil {
				return fmt.Errorf("folder %s: %w", args[0], err)
			}
			info := t.Latest().Info()
			return f.print(cmd.OutOrStdout(), info, func() error {
				_, err := fmt.Fprintf(cmd.OutOrStdout(), "version %d with %d files\n", info.Version, info.Files)
				if h, herr := t.History(cmd.Context(), 1); herr == nil && len(h) > 0 && h[0].Info.OperationParameters["columnsWithoutValues"] != "" {
					_, err = fmt.Fprintf(cmd.OutOrStdout(), "omitted because no file has a value: %s\n", h[0].Info.OperationParameters["columnsWithoutValues"])
				}
				return err
			})
		},
	}
	cli.AddFormat(cmd, &f.output)
	cmd.Flags().StringArrayVar(&partition, "partition-by", nil, "partition columns as 'name type, ...'")
	return cmd
}
