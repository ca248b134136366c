package flowjob

import (
	"cmp"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/plan"
	"github.com/weirstream/weir/stream/spi"
)

var rowQuerySettings = []Setting{
	{Name: "database", Type: spec.Choice, Choices: []string{"postgres", "mysql"}, Required: true, Doc: "the kind of database"},
	{Name: "connection", Doc: "the name of the connection in the cluster's configuration"},
	{Name: "sql", Required: true, Doc: "a SELECT with placeholders: $1 and $2 in PostgreSQL, ? in MySQL"},
	{Name: "parameters", Type: List, Doc: "the columns whose values are bound to the placeholders"},
	{Name: "into", Required: true, Doc: "a new column for the result, an array of objects"},
	{Name: "max_bytes", Type: spec.Size, Min: 1, Doc: "the size limit of a result as JSON; 16MiB by default"},
}

func readRowQuery(x *step) action {
	s := x.block()
	q := &plan.RowQuery{
		Database: s.Text("database"), Connection: cmp.Or(s.Text("connection"), "default"),
		SQL: s.Text("sql"), Parameters: s.List("parameters"), MaxBytes: 16 << 20,
	}
	if size, err := spi.ParseSize(s.Text("max_bytes")); err == nil {
		q.MaxBytes = size
	}
	return request{s, plan.Lookup{Query: q, Add: []column.Field{column.Col(s.Text("into"), column.VariantType())}}}
}
