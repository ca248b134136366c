package table

import (
	"context"
	"fmt"
	"iter"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/cmd/weir/cli"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/cloud"
)

func createCommand() *cobra.Command {
	var f flags
	var from fromFlags
	var columns, partition, cluster, props []string
	cmd := &cobra.Command{
		Use: "create TABLE {--columns 'id long not null, day date' | --from FILE}", Short: "Create a table, empty or from files", Args: cobra.ExactArgs(1),
		Long: `Creates a Delta table with the given columns, or with the columns and rows of Parquet, CSV, Excel or
JSON Lines files.

In --columns, each column is a name and a type, optionally followed by not null, default VALUE,
comment TEXT, generated always as (EXPRESSION), or generated always|by default as identity [(start
with N increment by N)].`,
		Example: `  weir table create lake/orders --columns 'id bigint not null, amount decimal(12,2), tags array<string>'
  weir table create lake/visits --partition-by day \
    --columns 'at timestamp, day date generated always as (cast(at as date))'
  weir table create lake/sales --from sales.csv
  weir table create lake/users --columns 'id long, pos struct<x: double, y: double>' \
    --property delta.columnMapping.mode=name --cluster-by id`,
		RunE: func(cmd *cobra.Command, args []string) error {
			schema, rows, err := newTable(cmd.Context(), columns, &from)
			if err != nil {
				return err
			}
			store, err := cloud.Open(cmd.Context(), args[0])
			if err != nil {
				return err
			}
			set, err := parseProperties(props)
			if err != nil {
				return err
			}
			values := map[string]string{}
			for k, v := range set {
				values[k] = *v
			}
			t, err := deltalake.Create(cmd.Context(), store, deltalake.CreateOptions{Schema: schema, PartitionColumns: partition, ClusterBy: cluster, Properties: values})
			if err != nil {
				return fmt.Errorf("table %s: %w", plain(args[0]), err)
			}
			if err := rows.append(cmd.Context(), t); err != nil {
				return fmt.Errorf("table %s was created but is empty; correct the files and load them with weir table append: %w", plain(args[0]), err)
			}
			return f.say(cmd.OutOrStdout(), t.Latest().Info(), fmt.Sprintf("table %s is at version %d", plain(args[0]), t.Latest().Version()))
		},
	}
	cli.AddFormat(cmd, &f.output)
	from.add(cmd)
	cmd.Flags().StringArrayVar(&columns, "columns", nil, "column definitions as 'name type, ...', or one JSON schema")
	cmd.Flags().StringSliceVar(&partition, "partition-by", nil, "partition columns")
	cmd.Flags().StringSliceVar(&cluster, "cluster-by", nil, "clustering columns for weir table optimize")
	cmd.Flags().StringArrayVar(&props, "property", nil, "table property as KEY=VALUE; may be repeated")
	return cmd
}

// newRows are the first rows of a table.
type newRows struct {
	source iter.Seq2[*deltalake.Batch, error] // nil: none
	opts   deltalake.WriteOptions
}

func (r *newRows) append(ctx context.Context, t *deltalake.Table) error {
	if r.source == nil {
		return nil
	}
	_, err := t.Append(ctx, r.source, r.opts)
	return err
}

// newTable returns the schema of a table that is to be made, and its first rows. Without
// columns the files name them.
func newTable(ctx context.Context, columns []string, from *fromFlags) (*deltalake.Schema, *newRows, error) {
	var schema *deltalake.Schema
	if len(columns) > 0 || len(from.files) == 0 {
		var err error
		if schema, err = deltalake.ParseColumns(columns...); err != nil || len(from.files) == 0 {
			return schema, &newRows{}, err
		}
	}
	rows, opts, err := from.open(ctx, schema, false)
	if err != nil {
		return nil, nil, err
	}
	if schema != nil { // before the table is made: do the columns take all rows?
		for _, err := range rows.Rows(ctx) {
			if err != nil {
				return nil, nil, err
			}
		}
	}
	return rows.Schema, &newRows{rows.Rows(ctx), opts}, nil
}
