package upsert

import (
	"errors"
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
		Driver: driver, Declare: declare, TypedWith: needsTypes, Rejects: spec.RejectsInTransaction, KeyOption: "key", Deletes: true,
	}
}

var sinkOptions = append([]spec.Option{
	{Name: "table", Required: true, Dataset: spec.DatabaseTable, Doc: "An existing table that has the columns of the rows."},
	option.Connection, option.DatabaseURL, option.User, option.Password,
	{Name: "key", Type: spec.Columns, Doc: "A primary or unique key, for an upsert. Within a checkpoint, the last row of a key wins."},
	{Name: "match_columns", Type: spec.Boolean, Default: "false", Doc: "Inserts undeclared fields too, matching names without regard to case and underscores. Columns without a field get their defaults. Excludes `key`."},
	{Name: "extra_fields", Type: spec.Choice, Choices: []string{"refuse", "ignore"}, Default: "refuse", Doc: "With `match_columns`: whether a field without a column makes a bad record."},
	{Name: "statement", Type: spec.Choice, Choices: []string{"insert", "upsert", "insert_ignore", "update"}, Default: "insert", Doc: "With `match_columns`: [how a row is written](#statements)."},
	{Name: "match_key", Type: spec.List, Doc: "The columns by which `statement` finds a row, in place of the primary key."},
	spec.ChangesOption,
	{Name: "columns", Internal: true}, // of rows that have no Go type
}, option.Outbox(rowsAtOnce)...)

func needsTypes(v spec.Values) bool { return v.Text("match_columns") != "true" }

// checkMatching applies the rules between the stored options of match_columns.
func checkMatching(options map[string]string) error {
	inserts := options["statement"] == "" || options["statement"] == "insert"
	switch matches := options["match_columns"] == "true"; {
	case matches && options["key"] != "":
		return errors.New("match_columns excludes key: for an upsert, set statement: upsert")
	case !matches && !inserts:
		return errors.New("statement belongs to match_columns: set that too, or use key for an upsert")
	case inserts && options["match_key"] != "":
		return errors.New("an insert needs no match_key: set statement")
	case !matches && options["extra_fields"] == "ignore":
		return errors.New("extra_fields belongs to match_columns: set that too")
	}
	return nil
}

func declare(out *spec.Output) {
	out.Check("", checkMatching(out.Options))
	if !needsTypes(out.Values) {
		return
	}
	var names []string
	for _, f := range out.Schema.Fields {
		names = append(names, f.Name)
	}
	out.Options["columns"] = strings.Join(names, ",")
}
