package exec

import (
	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream"
)

// viewSeed adds the source of a plan.ViewSeed. rows are those of its input.
func (b *sourceBuilder) viewSeed(n *plan.Node, op plan.ViewSeed, rows Rows) (Rows, error) {
	if b.replays {
		return rows, nil
	}
	scan := plan.Scan{Columns: new(column.Schema), Follow: plan.FollowAppends}
	for _, f := range n.Schema.Fields {
		scan.Columns.Fields = append(scan.Columns.Fields, column.Col(f.Name, f.Type))
		scan.Optional = append(scan.Optional, true)
	}
	table := plan.Connector{Name: delta.Kind, Options: map[string][]string{"table": {op.Table}, "until_end": {"true"}}}
	in, err := b.endpoints.openSource(n.Name, table, scan.Columns.Fields)
	if err == nil {
		in, err = in.Follow(scan.Columns, false)
	}
	if err != nil {
		return rows, err
	}
	in.Options[spec.SeedOption] = "true"
	return stream.Union(rows, b.read(source{Scan: scan, node: n, input: in}, in, "")), nil
}
