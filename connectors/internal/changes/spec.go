package changes

import (
	"slices"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/cron"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the source of a database. own are the options that it has besides those of all databases.
func Spec(driver spi.SourceDriver, doc, guarantee string, own []spec.Option) *spec.Source {
	return &spec.Source{
		Endpoint: spec.Endpoint{
			Doc: doc, Options: slices.Concat(sourceOptions, own), Codec: spec.CodecWithin(filesdecl.ValueField),
			ExactlyOnce: true, Guarantee: guarantee,
		},
		Driver: driver, Declare: declare, Bounded: true, Replayable: true, Deletes: true, RecordTime: true, Records: true,
		Metadata: metadata,
		Preview:  &spec.Preview{Doc: "the first rows of a plain SELECT", Adapt: adaptForPreview},
	}
}

// adaptForPreview makes the source read neither the log nor an incremental column, which needs no slot and no row lock.
func adaptForPreview(options map[string]string, _ int) error {
	delete(options, "growing")
	delete(options, "start")
	delete(options, cron.Option.Name)
	delete(options, cron.Zone.Name)
	options["once"] = "true"
	return nil
}

var sourceOptions = []spec.Option{
	{Name: "table", Stored: spec.NotStored, Doc: "A table: its rows, and then their changes."},
	{Name: "tables", Type: spec.List, Dataset: spec.DatabaseTable, Doc: "Several tables that are read together."},
	{Name: "query", Doc: "A `SELECT` statement. It runs once, or repeatedly with `repeat` or (PostgreSQL only) `growing`."},
	{Name: "repeat", Type: spec.Duration, Doc: "Runs `query` again at this interval, and emits all its rows each time."},
	cron.Option, cron.Zone,
	option.Connection, option.DatabaseURL, option.User, option.Password,
	{Name: "growing", Doc: "An incremental column of one table or (PostgreSQL only) a query, to poll in place of the log. Deletes are not seen."},
	{Name: "every", Type: spec.Duration, Default: "5s", Doc: "The polling interval for `growing`."},
	{Name: "start", Type: spec.Choice, Choices: []string{"beginning", "now"}, Default: "beginning", Doc: "`now` skips the snapshot and reads only later changes."},
	{Name: "until_end", Stored: "once", Type: spec.Boolean, Default: "false", Doc: "Finishes after the rows that exist at the start."},
	{Name: spec.SnapshotOption, Internal: true},
}

const repeatNeedsQuery = "repeat runs a whole query again: give it query, and leave growing out"

func declare(in *spec.Input) {
	v := in.Values
	named := slices.DeleteFunc([]string{"table", "tables", "query"}, func(name string) bool { return !v.Has(name) })
	tables := v["tables"]
	switch {
	case len(named) == 0:
		in.Fail("", "name what is read: table: orders, tables: [orders, lines], or query: SELECT ...")
	case len(named) > 1:
		in.Fail(named[1], "%s and %s exclude each other", named[0], named[1])
	case v.Has("growing") && len(tables) > 1:
		in.Fail("growing", "an incremental column (growing) applies to one table: name one, or remove growing")
	case v.Has("repeat") && (!v.Has("query") || v.Has("growing")):
		in.Fail("repeat", repeatNeedsQuery)
	case v.Has("table"):
		tables, in.Options["tables"] = v["table"], v.Text("table")
	}
	_, err := readSchedule(in.Options)
	in.Check("cron", err)
	in.Warnings = ignoredOptions(in.Options)
	if !v.Has("growing") {
		in.Captured = tables
	}
	if in.Deletes = in.Captured != nil; in.Deletes {
		in.ChangeFields, in.Identity = []string{KindColumn, VersionColumn, TimeColumn, TableColumn}, []string{TableColumn}
	}
	for range v.Entries(spec.MetadataOption) {
		in.NoMirror = &spec.Fault{Option: spec.MetadataOption,
			Text: "a mirror has only the columns of its database: leave metadata out, or add steps"}
	}
	if v.Text("start") == "now" {
		in.NoMirror = &spec.Fault{Option: "start", Text: "a table that is kept needs the rows that there are: leave start out, or add steps"}
	}
}
