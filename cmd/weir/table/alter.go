package table

import (
	"context"
	"errors"
	"fmt"
	"strings"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
)

// alterCommand changes what properties do not tell. One change is one commit, so one
// call makes one.
func alterCommand() *cobra.Command {
	var f flags
	var cluster, columns []string
	var identity, rename, drop, add, remove string
	var cmd *cobra.Command
	cmd = change("alter TABLE", "Change a table's columns, constraints or clustering", &f, func(ctx context.Context, t *deltalake.Table) (any, string, error) {
		pair := func(flag, text, form string) (string, string, error) {
			a, b, ok := strings.Cut(text, "=")
			if !ok || a == "" || b == "" {
				return "", "", fmt.Errorf("--%s %q is not %s", flag, text, form)
			}
			return a, b, nil
		}
		var s *deltalake.Snapshot
		var err error
		switch {
		case cmd.Flags().Changed("cluster-by"):
			if len(cluster) == 1 && strings.EqualFold(cluster[0], "none") {
				cluster = nil
			}
			s, err = t.ClusterBy(ctx, cluster...)
		case identity != "":
			s, err = t.SyncIdentity(ctx, identity)
		case len(columns) > 0:
			s, err = addColumns(ctx, t, columns)
		case rename != "":
			var from, to string
			if from, to, err = pair("rename", rename, "column=name"); err == nil {
				s, err = t.RenameColumn(ctx, from, to)
			}
		case drop != "":
			s, err = t.DropColumn(ctx, drop)
		case add != "":
			var name, condition string
			if name, condition, err = pair("add-constraint", add, "name=condition"); err == nil {
				s, err = t.AddConstraint(ctx, name, condition)
			}
		case remove != "":
			s, err = t.DropConstraint(ctx, remove)
		default:
			err = errors.New("nothing to change: name one of --cluster-by, --sync-identity, --add, --rename, --drop, --add-constraint, --drop-constraint")
		}
		if err != nil {
			return nil, "", err
		}
		return s.Info(), fmt.Sprintf("version %d", s.Version()), nil
	})
	cmd.Flags().StringSliceVar(&cluster, "cluster-by", nil, "clustering columns for weir table optimize, or none to remove them")
	cmd.Flags().StringVar(&identity, "sync-identity", "", "identity column whose next value is moved past the values in the table")
	cmd.Flags().StringArrayVar(&columns, "add", nil, "columns to add, as 'name type [comment TEXT], ...'; they are null in existing rows")
	cmd.Flags().StringVar(&rename, "rename", "", "column to rename, as OLD=NEW; requires column mapping")
	cmd.Flags().StringVar(&drop, "drop", "", "column to drop; requires column mapping")
	cmd.Flags().StringVar(&add, "add-constraint", "", "check constraint to add, as NAME=CONDITION")
	cmd.Flags().StringVar(&remove, "drop-constraint", "", "name of the check constraint to drop")
	cmd.MarkFlagsMutuallyExclusive("cluster-by", "sync-identity", "add", "rename", "drop", "add-constraint", "drop-constraint")
	cmd.Long = `Adds, renames or drops columns, adds or drops check constraints, or changes the clustering columns.
Renaming and dropping columns requires column mapping (the table property delta.columnMapping.mode).`
	cmd.Example = `  weir table alter lake/orders --add 'note string'
  weir table alter lake/orders --add-constraint 'positive=price > 0'`
	return cmd
}

// addColumns adds columns behind the others. What rows that are there would break, or
// would have to get, is refused, as Spark does.
func addColumns(ctx context.Context, t *deltalake.Table, specs []string) (*deltalake.Snapshot, error) {
	columns, err := deltalake.ParseColumns(specs...)
	if err != nil {
		return nil, err
	}
	for _, f := range columns.Fields {
		if t.Latest().Schema().Index(f.Name) >= 0 {
			return nil, fmt.Errorf("there is a column %q already", f.Name)
		}
		_, comment := f.Metadata["comment"]
		if !f.Nullable || len(f.Metadata) > 1 || len(f.Metadata) == 1 && !comment {
			return nil, fmt.Errorf("column %q is null in the rows that are there: add it with a type and a comment only", f.Name)
		}
	}
	return t.EvolveSchema(ctx, columns)
}
