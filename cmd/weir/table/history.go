package table

import (
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
)

func historyCommand() *cobra.Command {
	var f flags
	cmd := &cobra.Command{
		Use: "history TABLE", Short: "List the commits of a table", Args: cobra.ExactArgs(1),
		Long:    `Lists the commits of a table with their version, time and operation, newest first.`,
		Example: `  weir table history lake/orders --limit 5`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if err := f.counted(cmd.Context(), args[0]); err != nil {
				return err
			}
			h, err := deltalake.ReadHistory(cmd.Context(), f.meter, f.limit)
			if err != nil {
				return fmt.Errorf("table %s: %w", cli.WithoutOptions(args[0]), err)
			}
			w := cmd.OutOrStdout()
			return f.print(w, h, func() error {
				rows := [][]string{{"version", "time", "operation", "parameters", "metrics", "engine"}}
				for _, e := range h {
					rows = append(rows, []string{fmt.Sprint(e.Version), e.AsOf.UTC().Format("2006-01-02T15:04:05.000Z"), e.Info.Operation,
						joinMap(e.Info.OperationParameters), joinMap(e.Info.OperationMetrics), e.Info.EngineInfo})
				}
				return printGrid(w, rows, maxCell)
			})
		},
	}
	cli.AddFormat(cmd, &f.output)
	cmd.Flags().IntVar(&f.limit, "limit", 20, "maximum number of commits to show; 0 shows all")
	return cmd
}
