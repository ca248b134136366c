// Package files declares files as sources and sinks of jobs: a record per line.
// The implementation is linked into the worker (package driver).
//
// Concurrency: declarations are values. Durability: none here.
package files

import (
	"errors"
	"fmt"
	"reflect"
	"regexp"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementation is linked.
const Kind = "files"

// The counters of a source. The job's log has the names of the files.
const (
	SkippedFiles   = "skipped_files_total"   // files that the source found and did not read to their end
	SkippedFolders = "skipped_folders_total" // folders that it did not enter
	ResentFiles    = "resent_files_total"    // times that it found a file overwritten which it had read
)

type declaration struct {
	options map[string]string
	errs    []error
}

func (d *declaration) fault(format string, args ...any) {
	d.errs = append(d.errs, fmt.Errorf(format, args...))
}

func declare(path string) *declaration {
	d := &declaration{options: map[string]string{"path": path}}
	if path == "" {
		d.fault("files: the path is empty")
	}
	return d
}

// Source declares a source that reads the lines of a file, of the files of a
// folder, or of those that a pattern such as data/*.jsonl matches. Each file is a
// split; a file may grow while it is read. Objects are named by a URL, such as s3://shop/landing/ for all
// below a prefix or gs://shop/*.csv, with options as in that of a lake, and files of an SFTP server as in sftp://user@host/in/*.csv. A relative path begins in the folder in which the
// cluster was started. The codec is stream.JSON, stream.CSV or
// stream.Text. Option path.
//
// Compression, encoding, separators and headers are found out (docs/connectors/files.md).
func Source[T any](path string, lines stream.Codec[T], options ...SourceOption) stream.Source[T] {
	d := declare(path)
	if lines.Format() == "" {
		d.fault("files: the lines have no codec: use stream.JSON[T](), stream.CSV[T]() or stream.Text()")
	}
	for _, o := range options {
		o(d)
	}
	d.checkServer()
	return stream.Source[T]{Kind: Kind, Options: d.options, Codec: lines, Timeless: true, Err: errors.Join(d.errs...)}
}

// A Line is a record with where it stands.
type Line[T any] struct {
	File   string
	Number int64 // of the line in the file, from 1; 0 where that is not known
	Value  T
}

// Lines turns a source of records into one that tells where each comes from.
//
//	files.Lines(files.Source("in/*.jsonl", stream.JSON[Sale]()))
func Lines[T any](src stream.Source[T]) stream.Source[Line[T]] {
	return stream.Source[Line[T]]{Kind: src.Kind, Options: src.Options, Format: src.Codec.Format(), Err: src.Err}
}

// ValueField returns the field of a Line type that holds the record; ok is false for types that
// are not a Line, whose rows are the record themselves. The fields before Value lie where they do
// in every Line type.
func ValueField(row reflect.Type) (value reflect.StructField, ok bool) {
	line := reflect.TypeFor[Line[int]]()
	if row.PkgPath() != line.PkgPath() || !strings.HasPrefix(row.Name(), "Line[") {
		return reflect.StructField{}, false
	}
	return row.FieldByName("Value")
}

// A SourceOption changes a source. Its name in the declaration is said with each.
type SourceOption func(d *declaration)

// Watch makes the source unbounded: new files and new lines of known ones are looked
// for every interval. Without it the source ends when it has read the files that are
// there at the start. Option watch_interval.
func Watch(interval time.Duration) SourceOption {
	return func(d *declaration) { d.options["watch_interval"] = interval.String() }
}

// BadRecords sets what happens to a line that cannot be decoded; the job fails by
// default. Option bad_records.
func BadRecords(policy stream.BadRecords) SourceOption {
	return func(d *declaration) { d.options["bad_records"] = string(policy) }
}

// Header says that every file names its columns, in any order and letter case, in its
// first line or below titles. Without it a CSV file has a header if that has all
// fields' names. Option header.
func Header() SourceOption { return func(d *declaration) { d.options["header"] = "true" } }

// NoHeader says that CSV files have no header: columns are in the order of the fields.
// Option header.
func NoHeader() SourceOption { return func(d *declaration) { d.options["header"] = "false" } }

// Columns tells the schema, as Delta's log writes it, of CSV files whose lines are read as JSON
// objects: the rows are []byte. Option columns.
func Columns(schema string) SourceOption {
	return func(d *declaration) { d.options["columns"] = schema }
}

// Encoding names what files are in that have no byte-order mark, such as windows-1252,
// shift_jis or cp850; UTF-8 by default. Option encoding.
func Encoding(name string) SourceOption {
	return func(d *declaration) { d.options["encoding"] = name }
}

// Separator sets what stands between the cells of CSV files. Option separator.
func Separator(c byte) SourceOption {
	return func(d *declaration) { d.options["separator"] = string(rune(c)) }
}

// Decimal tells how CSV files write numbers: "." for 1,234.5 and "," for 1.234,5.
// Option decimal.
func Decimal(sign string) SourceOption {
	return func(d *declaration) { d.options["decimal"] = sign }
}

// Dates tells what 03/04/2026 is in CSV files: "day-first" or "month-first". Option
// dates.
func Dates(order string) SourceOption {
	return func(d *declaration) { d.options["dates"] = order }
}

// Sheet names the sheet that is read of Excel workbooks, where several have cells. Option sheet.
func Sheet(name string) SourceOption { return func(d *declaration) { d.options["sheet"] = name } }

// XML reads the elements of this name in XML files as JSON objects: attributes and children are
// members, and what comes several times is an array. Those that lists names are arrays also where
// there is but one. Options content, element and lists.
func XML(element string, lists ...string) SourceOption {
	return func(d *declaration) {
		if element == "" {
			d.fault("files: XML needs the name of the element that is a record")
		}
		d.options["content"], d.options["element"], d.options["lists"] = "xml", element, strings.Join(lists, ",")
	}
}

// Parquet reads the rows of Parquet files as JSON objects. Option content.
func Parquet() SourceOption { return func(d *declaration) { d.options["content"] = "parquet" } }

// JSONArray reads files that each hold one JSON array, with a record for each element. Option content.
func JSONArray() SourceOption { return func(d *declaration) { d.options["content"] = "json_array" } }

// Avro reads the records of Avro container files as JSON objects. Option content.
func Avro() SourceOption { return func(d *declaration) { d.options["content"] = "avro" } }

// CSVValues says how CSVObjects reads values. The zero value makes strings of all but empty ones, which are null.
type CSVValues struct {
	InferTypes bool     // values such as 7, 2.5 and true are numbers and booleans
	Trim       bool     // white space around names and values is removed
	Null       string   // this text is null too
	Names      []string // of the columns, in place of those in the header
}

// CSVObjects reads the records of CSV files as JSON objects with the names of each file's header, for the codec
// stream.JSON. Options content, infer_types, trim, null_value and header_names.
func CSVObjects(values CSVValues) SourceOption {
	return func(d *declaration) {
		d.options["content"], d.options["null_value"] = "csv_objects", values.Null
		d.options["infer_types"], d.options["trim"] = strconv.FormatBool(values.InferTypes), strconv.FormatBool(values.Trim)
		if len(values.Names) > 0 {
			d.options["header_names"] = strings.Join(values.Names, ",")
		}
	}
}

// Repeat reads all files again from their start at an interval, in place of Watch. Option repeat.
func Repeat(interval time.Duration) SourceOption {
	return func(d *declaration) { d.options["repeat"] = interval.String() }
}

// A File is the row that stands for a file as a whole.
type File struct {
	Name     string    `json:"name"`
	Path     string    `json:"path"`
	Size     int64     `json:"size"`
	Modified time.Time `json:"modified"`
}

// Whole gives each file as one row, a File, when nobody has written it for two seconds. A sink with
// the format whole copies it as it is; see WholeFrom for files of a server. On servers, where nobody can tell who writes,
// files have rested for 30 seconds. Option content.
func Whole() SourceOption { return func(d *declaration) { d.options["content"] = "whole" } }

// Delete deletes a file when a complete checkpoint has all of it and nobody writes it. So do Rename, which
// adds .done to its name, and Move, which moves it to a folder. Files should come whole, by being renamed:
// of those on a server, or of another user, nobody can tell whether they are written, and they go when they
// have rested for 30 seconds. Option after.
func Delete() SourceOption { return func(d *declaration) { d.options["after"] = "delete" } }

// Rename is like Delete. Option after.
func Rename() SourceOption { return func(d *declaration) { d.options["after"] = "rename" } }

// DoneSuffix is what Rename adds in place of .done. Files whose names end so are passed over, also without
// Rename. Option suffix.
func DoneSuffix(text string) SourceOption {
	return func(d *declaration) { d.options["suffix"] = text }
}

// Exact makes rows of lines without a sign too, which are passed over otherwise, and leaves carriage
// returns at the end of lines. It is for stream.Raw. Option exact.
func Exact() SourceOption { return func(d *declaration) { d.options["exact"] = "true" } }

// Move is like Delete. Options after and move_to.
func Move(folder string) SourceOption {
	return func(d *declaration) {
		if folder == "" {
			d.fault("files: Move needs a folder")
		}
		d.options["after"], d.options["move_to"] = "move", folder
	}
}

// Named reads the files whose names match a regular expression as a whole, of those that the path finds. Option names.
func Named(expression string) SourceOption { return expressed("names", expression) }

// Except passes over the files whose names match a regular expression as a whole. Option except.
func Except(expression string) SourceOption { return expressed("except", expression) }

func expressed(name, expression string) SourceOption {
	return func(d *declaration) {
		if _, err := regexp.Compile(expression); err != nil {
			d.fault("files: %s is %q: want a regular expression: %w", name, expression, err)
		}
		d.options[name] = expression
	}
}

// RefuseExtra makes columns and JSON names that no field has an error; by default they
// are ignored. Option extra_columns.
func RefuseExtra() SourceOption {
	return func(d *declaration) { d.options["extra_columns"] = "refuse" }
}

// MaxLineBytes makes a longer line a bad record; 16 MiB by default. Option
// max_record_bytes.
func MaxLineBytes(n int) SourceOption {
	return func(d *declaration) { d.options["max_record_bytes"] = strconv.Itoa(n) }
}

// Sink declares a sink that writes rows to new files of a folder, exactly
// once: a file appears when the checkpoint that holds its rows is complete. format
// is "json", "csv", "parquet", "avro", "raw" (rows of []byte or string), or "whole" for rows of whole files:
// each is copied under its name, or with a number where that is taken. The folder may be a URL such as
// s3://shop/out, sftp://user@host/out or ftps://user@host/out. Option path.
func Sink(folder, format string, options ...SinkOption) stream.Sink {
	d := declare(folder)
	if err := CheckSinkPath(folder); err != nil {
		d.fault("files: %w", err)
	}
	switch format {
	case "json", "csv", "raw", "parquet", "avro", "whole":
	default:
		d.fault("files: format %q: want json, csv, raw, parquet, avro or whole", format)
	}
	for _, o := range options {
		o(d)
	}
	d.checkServer()
	return stream.Sink{Kind: Kind, Options: d.options, Format: format, Err: errors.Join(d.errs...)}
}

// CheckSinkPath refuses a folder that Sink can never write to. Whether there is a store for the scheme of a URL is
// checked when the job is submitted.
func CheckSinkPath(folder string) error {
	if strings.HasPrefix(folder, "mem://") {
		return errors.New("mem:// keeps no files: name a local folder, an object store or a server")
	}
	return nil
}

// A SinkOption changes a sink. Its name in the declaration is said with each.
type SinkOption func(d *declaration)

// TargetFileSize sets the bytes at which a file is closed; 128 MiB by default.
// Option target_file_size.
func TargetFileSize(bytes int64) SinkOption {
	return func(d *declaration) { d.options["target_file_size"] = strconv.FormatInt(bytes, 10) }
}

// WriteHeader makes the first line of every CSV file name the columns. Option
// header.
func WriteHeader() SinkOption { return func(d *declaration) { d.options["header"] = "true" } }

// EscapeFormulas puts an apostrophe before each string of a CSV file that a spreadsheet would evaluate, such as
// =1+1. Option escape_formulas.
func EscapeFormulas() SinkOption {
	return func(d *declaration) { d.options["escape_formulas"] = "true" }
}

// LineBreaks takes texts of several lines too, in files of the format "raw". Without it they are refused: who
// reads the file could not tell where they end.
func LineBreaks() SinkOption { return func(d *declaration) { d.options["line_breaks"] = "true" } }

// BadRows sets what happens to a row that cannot be a line, such as NaN in JSON or a line
// break in text; the job fails by default. Option bad_records.
func BadRows(policy stream.BadRecords) SinkOption {
	return func(d *declaration) { d.options["bad_records"] = string(policy) }
}
