package table

import (
	"fmt"
	"maps"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
)

func diffCommand() *cobra.Command {
	var f flags
	var from, until int64
	cmd := &cobra.Command{
		Use: "diff TABLE --from N [--until M]", Short: "Show what changed between two versions", Args: cobra.ExactArgs(1),
		Long: `Shows how many data files were added and removed between two versions, and whether the schema or the
protocol changed. For the changed rows, use weir table cdf.`,
		Example: `  weir table diff lake/orders --from 3 --until 5`,
		RunE: func(cmd *cobra.Command, args []string) error {
			t, err := Open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			a, err := t.At(cmd.Context(), from)
			if err != nil {
				return err
			}
			b := t.Latest()
			if until >= 0 {
				if b, err = t.At(cmd.Context(), until); err != nil {
					return err
				}
			}
			d := deltalake.DiffOf(a, b)
			w := cmd.OutOrStdout()
			return f.print(w, d, func() error {
				fmt.Fprintf(w, "version %d to %d: %d files added, %d removed, schema changed %v, protocol changed %v\n",
					a.Version(), b.Version(), len(d.Added), len(d.Removed), d.Schema, d.Protocol)
				for _, x := range d.Added {
					fmt.Fprintln(w, "+", x.Path)
				}
				for _, x := range d.Removed {
					fmt.Fprintln(w, "-", x.Path)
				}
				for _, k := range slices.Sorted(maps.Keys(d.Properties)) {
					fmt.Fprintf(w, "property %s = %q\n", k, d.Properties[k])
				}
				return nil
			})
		},
	}
	cli.AddFormat(cmd, &f.output)
	cmd.Flags().Int64Var(&from, "from", 0, "older version of the comparison")
	cmd.Flags().Int64Var(&until, "until", -1, "newer version of the comparison; -1 is the newest")
	return cmd
}
