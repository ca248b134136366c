package driver

import (
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/delta"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/tablestore"
	"github.com/weirstream/weir/internal/coverage"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the Delta connector.
func Spec(stores objstore.Openers) spec.Spec {
	open := tablestore.NewOpener(stores)
	return spec.Spec{
		Name:       delta.Kind,
		LakeStores: stores,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "rows of a Delta table: those that it has, then those that are appended", Options: sourceOptions,
				ExactlyOnce: true, Guarantee: "checkpoints hold the version of the table and the row",
			},
			Driver: Source{Store: open}, Declare: declareSource, Metadata: metadata,
			Bounded: true, Replayable: true, CatchesUp: true,
			Deletes: true, Columnar: true, Versioned: true, RecordTime: true,
			Preview: &spec.Preview{Doc: "rows of the table's newest version", Adapt: adaptForPreview},
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "a Delta table, exactly once; it is created if it does not exist", Options: sinkOptions, BadRecords: true,
				ExactlyOnce: true, Guarantee: "each checkpoint commits one table version, which records the checkpoint's number",
			},
			Driver: Sink{Store: open}, Declare: declareSink,
			Typed: true, Deletes: true, Remote: true, BindsTable: true, KeyOption: "key", AddColumnsOption: "add_columns",
			TakesUntyped: takesNewFields,
			Mirror: &spec.Sink{
				Endpoint: spec.Endpoint{
					Name: delta.Kind, Kind: delta.MirrorKind, Options: mirrorOptions,
					ExactlyOnce: true, Guarantee: "each checkpoint is a state that the database had, and one version of each table that changed since the last",
				},
				Driver: Mirror{Stores: stores}, Declare: declareMirror, Deletes: true,
			},
		},
	}
}

var tableOption = spec.Option{Name: "table", Stored: "path", Required: true, Dataset: spec.LakeTable, Doc: "A name such as `bronze.orders`, a path below the lake, or a URL."}

var sourceOptions = []spec.Option{
	tableOption,
	{Name: "start", Type: spec.Choice, Choices: []string{"beginning", "now"}, Default: "beginning", Doc: "`now` skips the current rows and reads only later commits."},
	{Name: "start_version", Type: spec.Integer, Doc: "Starts with the commit of this version."},
	{Name: "start_time", Type: spec.Time, Doc: "Starts with the first commit from this time on."},
	{Name: "changes", Type: spec.Choice, Choices: []string{"fail", "skip", "skip_deletes", "added", feed}, Default: "fail", Doc: "What to do with a commit that changes rows."},
	{Name: spec.NewRowsOption, Type: spec.Columns, Doc: "The columns that identify a row. " +
		"Of a commit that replaces rows, such as a rebuild, only the [new ones](delta.md#new-rows-only) are read."},
	{Name: "until_end", Stored: "once", Type: spec.Boolean, Default: "false", Doc: "Finishes at the version that was newest at the start."},
	{Name: "look_interval", Type: spec.Duration, Doc: "How often to look for new commits. " +
		"Without it, commits of the cluster's jobs are read at once, and polling for others backs off from 1 s."},
	{Name: "max_files", Type: spec.Integer, Min: 1, Doc: "The most data files that a subtask reads between two checkpoints."},
	{Name: "max_bytes", Type: spec.Size, Min: 1, Doc: "The same limit by the size of the files."},
	{Name: "rows", Type: spec.Choice, Choices: []string{"json", static}, Internal: true},
	{Name: "refresh", Type: spec.Duration, Internal: true}, // of delta.Static
	{Name: spec.FollowOption, Type: spec.Choice, Choices: []string{spec.FollowAppends, spec.FollowChanges}, Internal: true},
	{Name: spec.SeedOption, Type: spec.Boolean, Internal: true},
	{Name: spec.ColumnsOption, Internal: true},
	{Name: spec.VersionOption, Type: spec.Integer, Internal: true},
}

func declareSource(in *spec.Input) {
	in.Encoding, in.Format = spec.ColumnBatches, ""
	in.Options["rows"] = "json" // all columns, as JSON or as they are, whichever the job's rows take
	if in.Values.Has(spec.NewRowsOption) && in.Values.Has("changes") {
		in.Fail("changes", "changes and new_rows_by both say what to do with a commit that changes rows: remove one")
	}
	if in.Deletes = in.Values.Text("changes") == feed; in.Deletes {
		for _, f := range changeFields {
			in.ChangeFields = append(in.ChangeFields, f.Name)
		}
	}
}

func adaptForPreview(options map[string]string, _ int) error {
	for _, name := range []string{"start", "start_version", "start_time", "max_files", "max_bytes"} {
		delete(options, name)
	}
	options["once"] = "true"
	return nil
}

var metadata = []spec.Metadata{
	{Name: "version", Type: column.Of(column.KindLong), Doc: "The table version from which the row was read.", Append: func(to *column.Vector, r *spec.Record) {
		version, _, _ := strings.Cut(r.Split[strings.LastIndexByte(r.Split, '@')+1:], "/")
		if n, err := strconv.ParseInt(version, 10, 64); err == nil {
			to.AppendLong(n)
		} else {
			to.AppendNull()
		}
	}},
}

var sinkOptions = []spec.Option{
	tableOption,
	{Name: "key", Stored: "upsert_key", Type: spec.Columns, Doc: "The key for an upsert. It requires `newest_by`, except with change data capture."},
	{Name: "newest_by", Stored: "upsert_version", Type: spec.Column, Doc: "The column that orders the rows of a key. The row with the greatest value wins."},
	{Name: "deleted", Stored: "upsert_deleted", Type: spec.Column, Doc: "With `key`: a boolean column. If it is true, the row of the key is deleted."},
	spec.ChangesOption,
	{Name: "partition_by", Type: spec.Columns, Doc: "The partition columns of a new table."},
	{Name: "add_columns", Stored: "merge_schema", Type: spec.Boolean, Default: "false", Doc: "Adds columns that the rows have and the table lacks (schema evolution)."},
	{Name: "new_fields", Type: spec.Choice, Choices: []string{rejectFields, rescueFields, addFields}, Default: rejectFields,
		Doc: "What happens to [undeclared fields](delta.md#new-fields). `columns` adds columns while the job runs."},
	{Name: "max_columns", Type: spec.Integer, Default: "500", Doc: "`new_fields` adds no columns beyond this number, which includes nested fields."},
	{Name: "expand", Type: spec.Column, Doc: "With `new_fields`: a column that holds a JSON object, whose members are stored in its place."},
	{Name: "expansion", Internal: true},
	{Name: "commit_interval", Type: spec.Duration, Doc: "How long rows may wait for their commit, so that files are larger."},
	{Name: "target_file_size", Type: spec.Size, Min: 1 << 10, Doc: "The size of data files: the table's `delta.targetFileSize`, or 128MiB."},
	{Name: "compression", Type: spec.Choice, Choices: []string{"snappy", "zstd", "none"}, Default: "snappy", Doc: "The compression of data files."},
	{Name: "max_open_files", Type: spec.Integer, Min: 1, Default: "32", Doc: "How many data files a subtask has open at once."},
	{Name: "write_buffer", Type: spec.Size, Min: 64 << 10, Default: "64MiB", Doc: "The memory of a subtask for rows that wait for the files of their partitions."},
	{Name: "auto_compact", Type: spec.Boolean, Doc: "Merges small files. It is on unless the table's `delta.autoOptimize.autoCompact` is false."},
	{Name: "compact_min_files", Type: spec.Integer, Min: 2, Default: "10", Doc: "How many small files a partition needs before they are merged."},
	{Name: "table_name", Verbatim: true, Doc: "The name in the metadata of a new table."},
	{Name: "table_description", Verbatim: true, Doc: "The description in the metadata of a new table."},
	{Name: "properties", Type: spec.Map, Verbatim: true, Doc: "Properties of a new table, such as `{delta.enableChangeDataFeed: true}`."},
	{Name: "named", Type: spec.Boolean, Internal: true},    // the path may be a name as in SQL; stored graphs have it
	{Name: "in_order", Type: spec.Boolean, Internal: true}, // the last row of a key wins
	{Name: "columns", Internal: true, Verbatim: true},      // the schema of rows that have no Go type
	{Name: replaceOption, Type: spec.Integer, Internal: true},
	{Name: coverage.Option, Verbatim: true, Internal: true},
	{Name: sinceColumnOption, Internal: true, Verbatim: true},
	{Name: sinceOption, Type: spec.Time, Internal: true},
	{Name: watermarkOption, Type: spec.Text, Internal: true},
	{Name: WindowsOption, Type: spec.Text, Internal: true},
	{Name: spi.ProgressOption, Type: spec.Boolean, Internal: true},
	option.BadRecords,
}

func declareSink(out *spec.Output) {
	v := out.Values
	inOrder := v.Has("key") && !v.Has("newest_by")
	switch {
	case inOrder && !out.Ordered && (!out.Changes || slices.ContainsFunc(out.Sources, func(in spec.NamedInput) bool { return in.ChangeFields == nil })):
		out.Fail("key", "key needs newest_by, the column that tells which of two rows is newer")
	case inOrder && v.Has("commit_interval"):
		out.Fail("commit_interval", "without newest_by, the changes of each checkpoint are merged at once: leave commit_interval out")
	case v.Has("newest_by") && !v.Has("key"):
		out.Fail("newest_by", "newest_by needs key, the columns that tell rows from each other")
	case v.Has("deleted") && !v.Has("key"):
		out.Fail("deleted", "deleted needs key and newest_by, which tell the row to delete")
	case v.Has("key") && (len(v["key"]) == 0 || slices.Contains(v["key"], v.Text("newest_by"))):
		out.Fail("key", "key needs at least one column, and newest_by must be another one")
	}
	if slices.ContainsFunc(v["partition_by"], func(name string) bool { return strings.Contains(name, ",") }) {
		out.Fail("partition_by", "the name of a partition column cannot contain a comma")
	}
	if inOrder {
		out.Options["in_order"] = "true"
	}
	if v.Has("commit_interval") {
		out.HeldBy = "commit_interval"
	}
	declareExpansion(out)
	nullable := &column.Schema{} // so that a later version of the job may leave columns out
	for _, f := range out.Schema.Fields {
		nullable.Fields = append(nullable.Fields, column.Col(f.Name, f.Type))
	}
	text, err := nullable.MarshalJSON()
	out.Check("", err)
	out.Format, out.Options["columns"] = "", string(text)
	if table := v.Text("table"); strings.Contains(table, ".") && !strings.Contains(table, "/") {
		out.Options["named"] = "true"
	}
}

var mirrorOptions = []spec.Option{tableOption}

func declareMirror(out *spec.Output) {
	out.Format = ""
	if len(out.Sources[0].Captured) > 1 && !strings.Contains(out.Values.Text("table"), "{table}") {
		out.Fail("table", "each table of the database needs one here: write {table} for its name, such as \"bronze.{table}\"")
	}
}
