package table

import (
	"fmt"
	"time"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
)

func cdfCommand() *cobra.Command {
	var f flags
	var from, until int64
	var since, till string
	cmd := &cobra.Command{
		Use: "cdf TABLE --from N [--until M]", Short: "Print the change data feed of a range of versions", Args: cobra.ExactArgs(1),
		Long: `Prints the rows that were inserted, updated and deleted in a range of versions. The table needs the
property delta.enableChangeDataFeed.`,
		Example: `  weir table cdf lake/orders --from 3 --until 5
  weir table cdf lake/orders --from-timestamp 2026-01-31T12:00:00Z -o json`,
		RunE: func(cmd *cobra.Command, args []string) error {
			if until >= 0 && until < from {
				return fmt.Errorf("--until %d is before --from %d", until, from)
			}
			t, err := Open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			o := deltalake.ChangeOptions{From: from, To: until, Until: until >= 0}
			for _, m := range []struct {
				text string
				to   *time.Time
			}{{since, &o.FromTime}, {till, &o.ToTime}} {
				if m.text != "" {
					if *m.to, err = parseMoment(m.text); err != nil {
						return err
					}
				}
			}
			if o.Filter, err = f.condition(t.Latest().Schema()); err != nil {
				return err
			}
			if len(f.columns) > 0 {
				o.Columns = f.columns
			}
			return f.rows(cmd.OutOrStdout(), nil, t.Changes(cmd.Context(), o))
		},
	}
	cli.AddFormat(cmd, &f.output)
	f.addScan(cmd)
	cmd.Flags().Int64Var(&from, "from", 0, "first version to print")
	cmd.Flags().Int64Var(&until, "until", -1, "last version to print; -1 is the newest")
	cmd.Flags().StringVar(&since, "from-timestamp", "", "instead of --from, start at the first version committed at or after this time")
	cmd.Flags().StringVar(&till, "until-timestamp", "", "instead of --until, end at the last version committed at or before this time")
	cmd.MarkFlagsMutuallyExclusive("from", "from-timestamp")
	cmd.MarkFlagsMutuallyExclusive("until", "until-timestamp")
	return cmd
}
