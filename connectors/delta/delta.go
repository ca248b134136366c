// Package delta declares Delta Lake tables as sources and sinks of jobs. The implementation is
// linked into the worker (package driver); relative paths lie under its lake.root.
//
// A table is given by a path, a URL or its name in SQL: gold.carts is the folder gold/carts. If the lake has a table
// in a folder that is itself called gold.carts, as older versions wrote it, the name stands for that table.
//
// Concurrency: declarations are values. Durability: none here.
package delta

import (
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementation is linked.
const Kind = "delta"

// Table declares a sink that appends rows to a table, exactly once. The table is
// created when it does not exist. Columns of the table that rows lack get what the table
// makes for them: the next identity value, a generated value or a default. So a table may
// be partitioned by a day that it generates of the rows' time (in UTC). Option path.
func Table(path string, options ...Option) stream.Sink {
	d := &declaration{options: map[string]string{"path": path}}
	if path == "" {
		d.fault("delta: a table has no path")
	}
	for _, o := range options {
		o(d)
	}
	if d.takes != "" && (d.options["upsert_version"] != "" || d.options["upsert_deleted"] != "") {
		d.fault("delta: Key has no use for Upsert and Deleted: changes say themselves what is new and what is gone")
	}
	return stream.Sink{Kind: Kind, Options: d.options, Takes: d.takes, Err: errors.Join(d.errs...)}
}

// An Option changes a table sink. Its name in the declaration is said with each.
type Option func(d *declaration)

type declaration struct {
	options map[string]string
	takes   stream.Takes
	errs    []error
}

func (d *declaration) fault(format string, args ...any) {
	d.errs = append(d.errs, fmt.Errorf(format, args...))
}

func set(name, value string) Option { return func(d *declaration) { d.options[name] = value } }

// Upsert keeps one row for each value of the key columns: the one with the greatest value of
// version, a column that grows whenever a row changes, such as the time of the change. A row
// that comes late or again changes nothing, so the table is the same in whatever order rows
// come. The rows of an epoch must fit into memory. Options upsert_version and upsert_key.
func Upsert(version string, key ...string) Option {
	key = slices.Clone(key)
	return func(d *declaration) {
		if version == "" || len(key) == 0 || slices.Contains(key, version) {
			d.fault("delta: Upsert needs a column that tells which row is newer, and others that are the key: say Upsert(\"updated_at\", \"id\")")
		}
		d.options["upsert_version"], d.options["upsert_key"] = version, strings.Join(key, ",")
	}
}

// Deleted names a bool column by which a row says that what has its key is gone: Upsert then
// deletes the key's row. What comes for the key in a later commit is taken for new, even if it
// is older. Option upsert_deleted.
func Deleted(column string) Option {
	return func(d *declaration) {
		if column == "" {
			d.fault("delta: Deleted needs the column that tells deleted rows: say Deleted(\"gone\")")
		}
		d.options["upsert_deleted"] = column
	}
}

// Key makes a sink for a stream of stream.Change: with each epoch the table has the rows that
// remain of all changes. The columns tell these from each other, and the table gets what changed by
// one merge. They may be null, as those of an outer join are. The rows that an epoch changes must fit
// into memory. Option upsert_key.
func Key(columns ...string) Option {
	columns = slices.Clone(columns)
	return func(d *declaration) {
		if len(columns) == 0 || slices.Contains(columns, "") {
			d.fault("delta: Key needs the columns that tell rows from each other: say Key(\"id\")")
		}
		d.options["upsert_key"], d.takes = strings.Join(columns, ","), stream.TakesChanges
	}
}

// PartitionBy names the partition columns of a new table, in order, which rows must have;
// an existing table must have the same. Option partition_by, separated by commas.
func PartitionBy(columns ...string) Option {
	columns = slices.Clone(columns)
	return func(d *declaration) {
		for _, c := range columns {
			if c == "" || strings.Contains(c, ",") {
				d.fault("delta: %q cannot be a partition column", c)
			}
		}
		d.options["partition_by"] = strings.Join(columns, ",")
	}
}

// Columns tells the schema, as Delta's log writes it, of rows that have no Go type: those of
// flows. Option columns.
func Columns(schema string) Option { return set("columns", schema) }

// Properties sets properties of the table by their Delta names, such as
// delta.checkpointInterval. Each is an option of the same name.
func Properties(p map[string]string) Option {
	p = maps.Clone(p)
	return func(d *declaration) {
		for name := range p {
			if !strings.Contains(name, ".") {
				d.fault("delta: table property %q has no dot: properties are named like delta.appendOnly", name)
			}
		}
		maps.Copy(d.options, p)
	}
}

// MergeSchema adds columns that rows have and the table lacks. Without it such a
// job is refused before it writes anything. Option merge_schema.
func MergeSchema() Option { return set("merge_schema", "true") }

// Expand stores the members of the JSON object in a string column in the table's columns of their names, in place of
// that column. It adds missing columns while the table has fewer than maxColumns, nested fields included, so 0 adds
// none. What does not fit goes to the column _rescued. Options expand, new_fields and max_columns.
func Expand(column string, maxColumns int) Option {
	return func(d *declaration) {
		if column == "" || maxColumns < 0 {
			d.fault("delta: Expand needs a column and a limit of at least 0: say Expand(\"value\", 500)")
		}
		d.options["expand"], d.options["new_fields"], d.options["max_columns"] = column, "columns", strconv.Itoa(maxColumns)
	}
}

// TargetFileSize sets the bytes that data files grow to; the table's
// delta.targetFileSize by default, or 128 MiB. Option target_file_size.
func TargetFileSize(bytes int64) Option {
	return set("target_file_size", strconv.FormatInt(bytes, 10))
}

// CommitEvery sets how long rows may wait before they are committed, so that files
// are not small: a file stays open over checkpoints, and rows are committed with the
// first checkpoint after that time, or when there are enough of them for a file of the
// target size; by default with every checkpoint. Rows that wait are written twice, for
// a checkpoint must hold them. Option commit_interval.
func CommitEvery(interval time.Duration) Option { return set("commit_interval", interval.String()) }

// Name sets the table's name in its metadata, for people. Option table_name.
func Name(name string) Option { return set("table_name", name) }

// Description sets the table's description in its metadata. Option
// table_description.
func Description(text string) Option { return set("table_description", text) }

// Compression sets how data files are compressed: "snappy" (the default), "zstd" or
// "none". Option compression.
func Compression(name string) Option { return set("compression", name) }

// MaxOpenFiles bounds the data files, one per partition value, that a subtask has
// open at once. Option max_open_files.
func MaxOpenFiles(n int) Option { return set("max_open_files", strconv.Itoa(n)) }

// WriteBuffer bounds the rows, in bytes, that a subtask keeps in memory until the
// files of their partitions are written: the more, the fewer and larger the files of a
// table with many partitions; 64 MiB by default. Option write_buffer.
func WriteBuffer(bytes int64) Option { return set("write_buffer", strconv.FormatInt(bytes, 10)) }

// BadRows sets what happens to a row that the table can never hold: a decimal with
// more digits than its column, text that is not UTF-8, a time finer than a microsecond,
// null where the table has none. The job fails by default. Option bad_records.
func BadRows(policy stream.BadRecords) Option { return set("bad_records", string(policy)) }

// AutoCompact says whether the sink merges the table's small files in the background,
// by commits that change no rows. It does, unless this or the table's property
// delta.autoOptimize.autoCompact is false; what is said here goes before the property. The
// files that a merge replaced are deleted an hour later, unless the table keeps its history
// (delta.deletedFileRetentionDuration, delta.enableChangeDataFeed).
// Option auto_compact.
func AutoCompact(on bool) Option { return set("auto_compact", strconv.FormatBool(on)) }

// CompactMinFiles sets how many small files of like size a partition must hold before
// they are merged; 10 by default, at least 2. Option compact_min_files.
func CompactMinFiles(n int) Option { return set("compact_min_files", strconv.Itoa(n)) }
