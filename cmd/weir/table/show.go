package table

import (
	"context"
	"io"
	"iter"
	"slices"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func showCommand() *cobra.Command {
	var f flags
	cmd := read("show TABLE", "Show rows of a table", &f, func(cmd *cobra.Command, s *deltalake.Snapshot) error {
		o, err := f.scan(s.Schema())
		if err != nil {
			return err
		}
		return f.show(cmd.Context(), cmd.OutOrStdout(), s, o)
	})
	f.addScan(cmd)
	cmd.Flags().IntVar(&f.limit, "limit", 20, "maximum number of rows to show; 0 shows all")
	cmd.Flags().BoolVar(&f.rowIDs, "row-ids", false, "show row ids and commit versions; requires the property delta.enableRowTracking")
	cmd.Long = `Prints rows of a table. With --version or --timestamp, it reads an earlier version (time travel).`
	cmd.Example = `  weir table show lake/orders --where "day = '2026-01-31'" --columns id,price
  weir table show lake/orders --version 3 --limit 0 -o json`
	return cmd
}

// show prints rows as a grid, or as one JSON object per line.
func (f *flags) show(ctx context.Context, w io.Writer, s *deltalake.Snapshot, o deltalake.ScanOptions) error {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	names := o.Columns
	if names == nil {
		for _, c := range s.Schema().Fields {
			names = append(names, c.Name)
		}
	}
	if o.RowIDs {
		names = append(slices.Clone(names), deltalake.RowID, deltalake.RowCommitVersion)
	}
	return f.rows(w, names, s.Scan(ctx, o))
}

// rows prints f.limit rows of batches, or all if that is 0: JSON lines as they come,
// or a grid under names; nil takes those of the first batch.
func (f *flags) rows(w io.Writer, names []string, batches iter.Seq2[*deltalake.Batch, error]) error {
	var grid [][]string
	if names != nil {
		grid = append(grid, names)
	}
	shown := 0
	for b, err := range batches {
		if err != nil {
			return err
		}
		if grid == nil {
			for _, c := range b.Schema.Fields {
				names = append(names, c.Name)
			}
			grid = append(grid, names)
		}
		for i := 0; i < b.Len && (f.limit == 0 || shown < f.limit); i++ {
			shown++
			if f.output == "json" {
				if err := printJSONRow(w, b, i); err != nil {
					return err
				}
				continue
			}
			row := make([]string, len(b.Columns))
			for j, c := range b.Columns {
				row[j] = showValue(c.Value(i))
			}
			grid = append(grid, row)
		}
		if f.limit > 0 && shown == f.limit {
			break
		}
	}
	if f.output == "json" || grid == nil {
		return nil
	}
	return printGrid(w, grid, maxCell)
}
