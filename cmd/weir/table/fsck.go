package table

import (
	"context"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

func fsckCommand() *cobra.Command {
	var f flags
	var repair bool
	cmd := change("fsck TABLE", "Check a table for missing files, orphans and log damage", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		if repair {
			return measured(t.Repair(ctx))
		}
		found, err := t.Fsck(ctx)
		if err != nil {
			return nil, "", err
		}
		lines := []string{fmt.Sprintf("%d problems", len(found))}
		for _, p := range found {
			lines = append(lines, p.Kind+"  "+p.Path+"  "+p.Note)
		}
		return append([]deltalake.Problem{}, found...), strings.Join(lines, "\n"), nil
	})
	cmd.Flags().BoolVar(&repair, "repair", false, "remove missing files from the table")
	cmd.Long = `Compares the transaction log with the files in storage, and lists missing data files, orphaned files
and damage to the log. It also reads generated columns, and lists the values that differ from their expression.
It changes nothing without --repair.`
	cmd.Example = `  weir table fsck lake/orders`
	return cmd
}
