package upsert

import (
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the sink of a database, whose product has this name.
func Spec(driver spi.SinkDriver, product string) *spec.Sink {
	return &spec.Sink{
		Endpoint: spec.Endpoint{
			Doc: "a table of " + product + ", exactly once", Options: sinkOptions, BadRecords: true,
			ExactlyOnce: true, Guarantee: "the rows of a checkpoint come in one transaction, which notes the checkpoint in the table weir_epochs",
		},
		Driver: driver, Declare: declare, Typed: true, Rejects: spec.RejectsInTransaction, KeyOption: "key", Deletes: true,
	}
}

var sinkOptions = append([]spec.Option{
	{Name: "table", Required: true, Dataset: spec.DatabaseTable, Doc: "An existing table that has the columns of the rows."},
	option.Connection,
	{Name: "key", Type: spec.Columns, Doc: "A primary or unique key, for an upsert. Within a checkpoint, the last row of a key wins."},
	spec.ChangesOption,
	{Name: "columns", Internal: true}, // of rows that have no Go type
}, option.Outbox(rowsAtOnce)...)

func declare(out *spec.Output) {
	var names []string
	for _, f := range out.Schema.Fields {
		names = append(names, f.Name)
	}
	out.Options["columns"] = strings.Join(names, ",")
}
