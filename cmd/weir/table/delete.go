package table

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func deleteCommand() *cobra.Command {
	var f flags
	var all bool
	cmd := change("delete TABLE --where CONDITION", "Delete rows", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		if f.where == "" && !all {
			return nil, "", errors.New("--where says which rows to delete; --all deletes every row")
		}
		e, err := f.condition(t.Latest().Schema())
		if err != nil {
			return nil, "", err
		}
		return measured(t.Delete(ctx, e))
	})
	cmd.Flags().StringVar(&f.where, "where", "", "condition of the rows to delete")
	cmd.Flags().BoolVar(&all, "all", false, "delete every row")
	cmd.Long = `Deletes the rows that match a condition, or all rows with --all, in one commit. Earlier versions
keep the rows until their files are vacuumed.`
	cmd.Example = `  weir table delete lake/orders --where "day < '2025-01-01'"`
	return cmd
}
