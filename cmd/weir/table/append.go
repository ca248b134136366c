package table

import (
	"context"
	"fmt"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func appendCommand() *cobra.Command {
	var f flags
	var from fromFlags
	var merge, overwrite bool
	cmd := change("append TABLE --from FILE", "Append the rows of Parquet, CSV, Excel or JSON Lines files", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		source, opts, err := from.source(ctx, t.Latest().Schema(), merge)
		if err != nil {
			return nil, "", err
		}
		opts.MergeSchema = merge
		var r *deltalake.CommitResult
		if overwrite || f.where != "" {
			o := deltalake.OverwriteOptions{WriteOptions: opts}
			if o.Where, err = f.condition(t.Latest().Schema()); err != nil {
				return nil, "", err
			}
			r, err = t.Overwrite(ctx, f.meter.Counted(source), o)
		} else {
			r, err = t.Append(ctx, f.meter.Counted(source), opts)
		}
		if err != nil {
			return nil, "", err
		}
		return map[string]int64{"version": r.Version}, fmt.Sprintf("version %d", r.Version), r.Upkeep
	})
	from.add(cmd)
	cmd.Flags().BoolVar(&merge, "merge-schema", false, "add columns that the table lacks")
	cmd.Flags().BoolVar(&overwrite, "overwrite", false, "replace all rows, or with --where the rows that match it")
	cmd.Flags().StringVar(&f.where, "where", "", "replace the rows that match this condition; the new rows must match it too")
	cmd.Long = `Appends the rows of files to a table in one commit. With --overwrite or --where, the new rows
replace existing ones.`
	cmd.Example = `  weir table append lake/orders --from a.parquet --from b.parquet
  weir table append lake/orders --from sales.csv --dates day-first
  weir table append lake/orders --from day.parquet --where "day = '2026-01-31'"`
	return cmd
}
