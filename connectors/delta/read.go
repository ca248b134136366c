package delta

import (
	"errors"
	"strconv"
	"time"

	"github.com/weirstream/weir/stream"
)

// Read declares a source: the rows that a table has when the job starts, then those that
// are appended to it, each exactly once. Fields are matched to columns by name; columns
// without a field are not read. A column that may be null needs a pointer. Rows without
// an event time of their own have the time at which their file was written. Option path.
//
// A commit that changes or removes rows fails the job, unless SkipChanges, AddedOnly or
// Changes says what it means.
func Read[T any](path string, options ...ReadOption) stream.Source[T] {
	d := &declaration{options: map[string]string{"path": path}}
	if path == "" {
		d.fault("delta: a table has no path")
	}
	for _, o := range options {
		o(d)
	}
	if d.options["refresh"] != "" && d.options["rows"] != "static" {
		d.fault("delta: Read follows each commit: RefreshEvery is for Static")
	}
	return stream.Source[T]{Kind: Kind, Options: d.options, Err: errors.Join(d.errs...)}
}

// ReadJSON is Read for rows that are JSON objects with all columns that the table has at the time. path
// may also be a name as in SQL, such as bronze.orders. files.Lines tells where a row stands. Option rows.
func ReadJSON(path string, options ...ReadOption) stream.Source[[]byte] {
	return Read[[]byte](path, append(options, reading("rows", "json"))...)
}

// A ReadOption changes a source of a table's rows. Its name in the declaration is said
// with each.
type ReadOption func(d *declaration)

func reading(name, value string) ReadOption {
	return func(d *declaration) {
		if was := d.options[name]; name == "changes" && was != "" && was != value {
			d.fault("delta: Changes, SkipChanges and AddedOnly each say what becomes of changed rows: take one of them")
		}
		d.options[name] = value
	}
}

// FromVersion leaves out what the table had before a version: its commit is the first to
// be read. One that is yet to come is waited for, but not with Once. Option start_version.
func FromVersion(version int64) ReadOption {
	return func(d *declaration) {
		if version < 0 {
			d.fault("delta: version %d cannot be read: the first is 0", version)
		}
		d.options["start_version"] = strconv.FormatInt(version, 10)
	}
}

// FromTime leaves out what was committed before a time. Option start_time.
func FromTime(at time.Time) ReadOption {
	return reading("start_time", at.UTC().Format(time.RFC3339Nano))
}

// FromNow leaves out all that the table has when the job starts. The first checkpoint fixes that: a job
// that restarts before it begins anew, at a later now. FromTime does not move so. Option start.
func FromNow() ReadOption { return reading("start", "now") }

// Once ends the source with the newest version that the table has when the job starts.
// Option once.
func Once() ReadOption { return reading("once", "true") }

// SkipChanges passes over commits that change or remove rows, also over rows that they
// add. Option changes.
func SkipChanges() ReadOption { return reading("changes", "skip") }

// AddedOnly reads what such commits add, which may be rows again that they only moved to
// other files. Option changes.
func AddedOnly() ReadOption { return reading("changes", "added") }

// Changes reads the table's change data feed: a row for each that was inserted, updated
// or deleted, in order, with one subtask. Rows have fields with the tags
// weir:"_change_type" (insert, update_preimage, update_postimage or delete) and, if
// wanted, weir:"_commit_version" and weir:"_commit_timestamp". What the table has when the
// job starts comes as inserted. Option changes.
func Changes() ReadOption { return reading("changes", "feed") }

// LookEvery sets how often new versions are looked for. Without it, commits of the cluster's jobs are read at
// once, and polling for others backs off from 1 s. Option look_interval.
func LookEvery(interval time.Duration) ReadOption {
	return reading("look_interval", interval.String())
}

// MaxFiles lets each subtask read from at most n data files between two checkpoints, so that what is
// committed with one stays small while a table is caught up with. Changes reads whole versions, each of
// which counts as the files that it added. Option max_files.
func MaxFiles(n int) ReadOption { return limit("max_files", "MaxFiles", int64(n)) }

// MaxBytes is MaxFiles by the size of the files; one is read however large it is. Option max_bytes.
func MaxBytes(n int64) ReadOption { return limit("max_bytes", "MaxBytes", n) }

func limit(option, name string, n int64) ReadOption {
	return func(d *declaration) {
		if n < 1 {
			d.fault("delta: with %s(%d) nothing would be read: give 1 or more, or leave it out", name, n)
		}
		d.options[option] = strconv.FormatInt(n, 10)
	}
}
