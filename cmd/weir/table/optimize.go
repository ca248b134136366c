package table

import (
	"context"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/internal/memtune"
)

func optimizeCommand() *cobra.Command {
	var f flags
	var target memtune.ByteSize
	var full bool
	var zorder []string
	cmd := change("optimize TABLE", "Compact small files", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		o := deltalake.OptimizeOptions{TargetBytes: int64(target), ZOrder: zorder, Full: full}
		var err error
		if o.Where, err = f.condition(t.Latest().Schema()); err != nil {
			return nil, "", err
		}
		return measured(t.Optimize(ctx, o))
	})
	cmd.Flags().Var(&target, "target-bytes", "target file size (default: the property delta.targetFileSize, or else 128MiB)")
	cmd.Flags().StringSliceVar(&zorder, "zorder-by", nil, "columns to Z-order the rows by; not allowed for a clustered table")
	cmd.Flags().BoolVar(&full, "full", false, "recluster all files of a clustered table")
	cmd.Flags().StringVar(&f.where, "where", "", "optimize only the partitions that match this condition")
	cmd.Long = `Rewrites small data files into larger ones. It can also Z-order the rows, and it clusters a table
that has clustering columns. The old files stay until they are vacuumed.`
	cmd.Example = `  weir table optimize lake/orders
  weir table optimize lake/orders --where "day = '2026-01-31'" --zorder-by id`
	return cmd
}
