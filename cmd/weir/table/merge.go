package table

import (
	"context"
	"errors"

	"github.com/spf13/cobra"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/dialect"
)

func mergeCommand() *cobra.Command {
	var f flags
	var from fromFlags
	var on string
	var evolve, del bool
	cmd := change("merge TABLE --from FILE --on CONDITION", "Upsert the rows of files into a table", &f,
		func(ctx context.Context, t *deltalake.Table) (any, string, error) {
			if on == "" {
				return nil, "", errors.New("--on says which rows match, as in 'target.id = source.id'")
			}
			target := t.Latest().Schema()
			source, opts, err := from.open(ctx, target, evolve)
			if err != nil {
				return nil, "", err
			}
			sides := []deltalake.Field{deltalake.Col("target", target.Struct()), deltalake.Col("source", source.Schema.Struct())}
			e, err := dialect.Condition(on, deltalake.NewSchema(append(sides, source.Schema.Fields...)...))
			if err != nil {
				return nil, "", err
			}
			rows := f.meter.Counted(source.Rows(ctx))
			clauses := []deltalake.MergeClause{{Action: deltalake.MatchedUpdate}, {Action: deltalake.NotMatchedInsert}}
			if del {
				clauses = append(clauses, deltalake.MergeClause{Action: deltalake.NotMatchedBySourceDelete})
			}
			return measured(t.Merge(ctx, deltalake.Merge{Source: rows, On: e, EvolveSchema: evolve, Clauses: clauses, Options: opts}))
		})
	from.add(cmd)
	cmd.Flags().StringVar(&on, "on", "", "condition that matches rows, such as 'target.id = source.id'")
	cmd.Flags().BoolVar(&evolve, "evolve-schema", false, "add columns that the table lacks")
	cmd.Flags().BoolVar(&del, "delete-unmatched", false, "delete the rows of the table that match no source row")
	cmd.Long = `Updates the rows of the table that match a row of the files, and inserts the other rows of the
files. In --on, the table is called target and the files are called source. It is an error if
several source rows match one target row.`
	cmd.Example = `  weir table merge lake/orders --from changes.parquet --on 'target.id = source.id'`
	return cmd
}
