package driver

import (
	"cmp"
	"reflect"
	"slices"
	"strings"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the files connector.
func Spec(stores objstore.Openers) spec.Spec {
	sink := Sink{Stores: stores}
	return spec.Spec{
		Name: filesdecl.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "records of files: lines of JSON, or CSV, Excel, XML, Avro and Parquet; or files as they are", Options: sourceOptions, BadRecords: true, Codec: valueCodec,
				ExactlyOnce: true, Guarantee: "checkpoints hold the position in each file",
			},
			Driver: Source{Stores: stores}, Declare: declareSource,
			Bounded: true, Replayable: true, CatchesUp: true,
			Columnar: true, Decodes: true, Records: true,
			Preview: &spec.Preview{Doc: "the first records of the files", Adapt: adaptForPreview},
			Metadata: append([]spec.Metadata{
				spec.SplitMetadata("file", "The path of the file."),
				spec.OffsetMetadata("line", "The line in the file, or the row in a Parquet file, counted from 1."),
				stampMetadata(sizeName, column.KindLong, "The size of the file in bytes when the record was read."),
				stampMetadata(modifiedName, column.KindTimestamp, "The modification time of the file at that moment."),
			}, spec.DebeziumMetadata()...),
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "JSON Lines, text, CSV, Avro or Parquet files in partitioned folders, exactly once", Options: sinkOptions, BadRecords: true, Codec: sinkCodec,
				ExactlyOnce: true, Guarantee: "files appear when their checkpoint is complete",
			},
			Driver: sink, Declare: sink.declare,
			TypedWith: func(v spec.Values) bool {
				return v.Text("format") == "csv" && v.Text("infer_columns") != "true" || columnar(v.Text("format"))
			},
		},
	}
}

func valueCodec(format string, elem reflect.Type) (spi.Codec, error) {
	if format == "csv" || format == wholeFormat {
		return nil, nil // these are not values one by one, so the driver has its own code for them
	}
	return spec.CodecWithin(filesdecl.ValueField)(format, elem)
}

func sinkCodec(format string, elem reflect.Type) (spi.Codec, error) {
	if columnar(format) || format == "raw" && elem.Kind() == reflect.Struct && !codec.IsRow(elem) {
		return nil, nil // the writer takes the rows apart into columns
	}
	return valueCodec(format, elem)
}

// accountOptions say how a server and its user know each other.
var accountOptions = []spec.Option{
	{Name: "password", Secret: true, Doc: "For SFTP and FTP: the user's password, or the passphrase of `key`."},
	{Name: "key", Secret: true, Doc: "For SFTP: the private key, as a file on the task managers or as a secret."},
	{Name: "host_key", Doc: "For SFTP: the fingerprint of the server's host key, such as `SHA256:...`."},
	{Name: "known_hosts", Doc: "For SFTP: a file that lists the server's host key, in place of the files of `ssh`."},
	{Name: "ca_file", Doc: "For FTPS: a PEM file with the certificate authorities to trust, in place of the system's."},
	{Name: "implicit_tls", Type: spec.Boolean, Default: "false", Doc: "For FTPS: starts TLS with the connection, by default on port 990."},
}

var sourceOptions = slices.Concat([]spec.Option{
	{Name: "path", Required: true, Dataset: spec.Files, Doc: "A file, a directory, a glob pattern, or a URL such as `s3://shop/landing/`."},
	option.Names,
	option.Except,
	{Name: "watch", Stored: "watch_interval", Type: spec.Duration, Doc: "How often to look for new files and lines. Without it, the source ends."},
	{Name: "repeat", Type: spec.Duration, Doc: "In place of `watch`: how often to read all files again from their start."},
	{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"json", "text", "csv", "excel", "xml", "parquet", avroFormat, jsonArray}, Default: "json", Doc: "The format of the files."},
	{Name: "separator", Doc: "For `csv`: the field separator, if it is not to be detected."},
	{Name: "quote", Doc: "For `csv`: the character that quotes a value, in place of the double quote."},
	{Name: "escape", Doc: "For `csv`: a character, such as a backslash, that escapes a quote within quotes."},
	{Name: "skip_lines", Type: spec.Integer, Doc: "For `csv`: the number of lines to skip at the start of each file."},
	{Name: "decimal", Type: spec.Choice, Choices: []string{".", ","}, Doc: "For `csv`: `\".\"` for 1,234.5 or `\",\"` for 1.234,5, if it is not to be detected."},
	{Name: "dates", Type: spec.Choice, Choices: []string{"day-first", "month-first"}, Doc: "For `csv`: what 03/04/2026 means, if it is not to be detected."},
	{Name: "header", Type: spec.Boolean, Doc: "For `csv`: whether files name their columns, if it is not to be detected."},
	{Name: "extra_columns", Type: spec.Choice, Choices: []string{"ignore", "refuse"}, Default: "ignore", Doc: "For `csv`: what to do with undeclared columns."},
	{Name: rescuedOption, Doc: "For `json` and `csv`: a declared string field that gets, as a JSON object, " +
		"undeclared fields and values of the wrong type."},
	{Name: "infer_types", Type: spec.Boolean, Default: "false", Doc: "For `csv` without `fields`: reads values such as `7`, `2.5` and `true` as numbers and booleans."},
	{Name: "trim", Type: spec.Boolean, Default: "false", Doc: "For `csv` without `fields`: removes the white space around names and values."},
	{Name: "header_names", Type: spec.List, Doc: "For `csv` without `fields`: the names of the columns in their order, in place of those in the header."},
	{Name: "null_value", Doc: "For `csv`: a text that means null, as an empty value does."},
	{Name: "encoding", Doc: "The character encoding, such as `windows-1252`, of files without a byte order mark. The default is UTF-8."},
	{Name: "sheet", Doc: "For `excel`: the sheet to read, if several have data."},
	{Name: "element", Doc: "For `xml`, where it is required: the element that forms one record."},
	{Name: "lists", Type: spec.List, Doc: "For `xml`: child elements that are always arrays, even when they occur once."},
	option.ReaderSchema,
	{Name: "after", Type: spec.Choice, Choices: []string{afterKeep, afterDelete, afterRename, afterMove}, Default: afterKeep, Doc: "What to do with a processed file."},
	{Name: "move_to", Doc: "The target directory of `after: move`. " +
		"In an object store or HDFS, it is a path from the top of that store."},
	{Name: "suffix", Doc: "What `after: rename` appends in place of `.done`. Files with this suffix are skipped."},
	{Name: "exact", Type: spec.Boolean, Default: "false", Doc: "For `text`: keeps blank lines and trailing carriage returns."},
	{Name: "max_record_bytes", Type: spec.Size, Min: 1, Default: "16MiB", Doc: "A longer line is a bad record."},
	{Name: "max_files", Type: spec.Integer, Min: 1, Doc: "The most files that a subtask reads between two " +
		"checkpoints. It then reads the oldest first, and a checkpoint waits for the end of a file."},
	{Name: "max_bytes", Type: spec.Size, Min: 1, Doc: "The same limit by the size of the files."},
	{Name: "as", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{wholeFormat}, Doc: "Yields [one record for each file](#copying-whole-files)."},
}, accountOptions, []spec.Option{
	{Name: "content", Type: spec.Choice, Choices: []string{"text", "xml", "parquet", avroFormat, csvObjects, jsonArray, wholeFormat}, Default: "text", Internal: true}, // from format and as
	{Name: "columns", Internal: true}, // the schema of the declared fields
	{Name: stampsOption, Type: spec.Boolean, Internal: true},
	option.BadRecords,
})

func declareSource(in *spec.Input) {
	v := in.Values
	in.Check("", filesdecl.CheckServer(in.Options))
	switch format := v.Text("format"); format {
	case "text":
		in.ReadAsText()
	case "csv", "excel":
		declareCells(in)
	case "parquet":
		in.Options["content"], in.Encoding = format, spec.ColumnBatches
	case jsonArray, avroFormat:
		in.Options["content"], in.Avro = format, format == avroFormat
	case "xml":
		in.Options["content"] = format
		if v.Text("element") == "" {
			in.Fail("format", "XML files need element, the name of the element that is a record")
		}
	}
	for _, name := range []string{"header", "extra_columns", "quote", "escape", "skip_lines", "null_value"} {
		ofLines := name == "skip_lines" && !v.Has("format") // the format of an SQL table is not among these values
		if v.Has(name) && in.Tabular == "" && !ofLines {
			in.Fail(name, "%s belongs to format: csv or excel", name)
		}
	}
	if v.Has("as") {
		in.Options["content"], in.WholeFiles = wholeFormat, true
		if v.Has("format") {
			in.Fail("as", "a whole file has no format: leave format out")
		}
	}
	for _, name := range []string{"infer_types", "trim", "header_names"} {
		if v.Has(name) && in.Options["content"] != csvObjects {
			in.Fail(name, "%s belongs to format: csv without fields", name)
		}
	}
	if v.Has("reader_schema") && !in.Avro {
		in.Fail("reader_schema", "reader_schema needs format: avro")
	} else if v.Has("reader_schema") {
		in.Check("reader_schema", avro.Check(v.Text("reader_schema")))
	}
	checkRescued(in, v.Text("format"))
	declareStamps(in)
	in.Check("repeat", checkRepeat(in.Options))
	if (v.Text("move_to") != "") != (v.Text("after") == afterMove) {
		in.Fail("after", "after: move and move_to: FOLDER belong together")
	}
	if strings.Contains(v.Text("move_to"), "://") {
		in.Fail("move_to", "move_to is a folder on the same server or in the same bucket: write a path such as /done")
	}
	if v.Text("separator") == "tab" {
		in.Options["separator"] = "\t"
	}
	_, err := textfile.ParseSeparator(in.Options["separator"])
	in.Check("separator", err)
	_, err = quotingOf(v.Text("quote"), v.Text("escape"))
	in.Check("", err)
}

func adaptForPreview(options map[string]string, _ int) error {
	if options["after"] == afterRename { // the files that were renamed are still skipped
		options["suffix"] = cmp.Or(options["suffix"], doneSuffix)
	}
	for _, name := range []string{"after", "move_to", "watch_interval", "repeat"} {
		delete(options, name)
	}
	return nil
}

func declareCells(in *spec.Input) {
	in.Tabular = "lines of CSV files"
	if in.Values.Text("format") == "excel" {
		in.Tabular = "rows of workbooks"
	}
	if len(in.Fields) == 0 {
		in.Options["content"] = csvObjects
		for _, name := range []string{"decimal", "dates", "extra_columns"} {
			if in.Values.Has(name) {
				in.Fail(name, "%s needs fields, such as fields: {sku: string}", name)
			}
		}
		if in.Values.Text("header") == "false" {
			in.Fail("header", "without a header, fields must name the columns, such as fields: {sku: string}")
		}
		return
	}
	in.Format, in.Encoding = "csv", spec.ColumnBatches
	text, err := (&column.Schema{Fields: in.Fields}).MarshalJSON()
	in.Check("format", err)
	in.Options["columns"] = string(text)
}

// layoutOptions say how rows are divided into folders and files.
var layoutOptions = []spec.Option{
	{Name: "compression", Type: spec.Choice, Choices: []string{"none", "gzip", "zstd", "snappy"}, Doc: "By default `snappy` for Parquet and Avro, which alone can have it, and otherwise `none`. `gzip` is not for Parquet, and is `deflate` in Avro."},
	{Name: "partition_by", Type: spec.Columns, Doc: "Columns that become Hive-style folders such as `shop=7`, below `folder`. The files omit them."},
	{Name: "folder", Type: spec.Template, Doc: "A template for subfolders, with columns and time escapes, such as `{host}/%Y-%m-%d`."},
	{Name: "folder_column", Type: spec.Column, Doc: "A column with a relative path of any depth, below `folder`. The files omit it."},
	{Name: "name_column", Type: spec.Column, Doc: "For `as: whole`: a column with the name or the relative path of the copy."},
	{Name: "file_prefix", Type: spec.Template, Default: "part", Doc: "A template for the start of file names."},
	{Name: "file_suffix", Doc: "Replaces the format's file extension. Compressed lines still get `.gz` or `.zst`."},
	{Name: "time", Type: spec.Choice, Choices: []string{"event", "clock"}, Default: "event", Doc: "Whether time escapes use event time or processing time."},
	{Name: "time_column", Type: spec.Column, Doc: "A column for time escapes, in place of `time`: a timestamp, a date, or milliseconds since 1970."},
	{Name: "time_zone", Default: "UTC", Doc: "The time zone of time escapes, such as `Europe/Berlin`."},
	{Name: "time_round", Type: spec.Duration, Doc: "Rounds time escapes down: seconds within the minute, minutes within the hour, or hours within the day."},
	{Name: "max_file_rows", Type: spec.Integer, Min: 1, Doc: "The number of rows at which a file is closed."},
	{Name: "roll_interval", Type: spec.Duration, Doc: "Collects rows across checkpoints until the oldest has this age. Without it, each checkpoint closes all files."},
	{Name: "success_file", Doc: "The name of an empty file that marks a folder as complete, such as `_SUCCESS`."},
	{Name: "success_time", Type: spec.Template,
		Doc: "When the period of a folder without time escapes ends: `clock`, or a template such as `{day} {hour}:00`."},
	{Name: "success_delay", Type: spec.Duration, AllowZero: true, Doc: "How long after the end of its period a folder is complete."},
	{Name: "buffer_size", Type: spec.Size, Min: 64 << 10, Default: "64MiB", Doc: "Each subtask's memory for rows whose file is not open, at most 1 GiB. More rows spill to disk."},
}

var sinkOptions = slices.Concat([]spec.Option{
	{Name: "path", Required: true, Dataset: spec.Files, Doc: "The output directory: a local path, or the URL of an object store or a server."},
	{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"json", "text", "csv", parquetFormat, avroFormat}, Default: "json", Doc: "`text` writes one column of each row as a line."},
	{Name: "column", Type: spec.Column, Doc: "For `text`: the column to write, if it is not the first."},
	{Name: "sequence_file", Type: spec.Choice, Choices: []string{"bytes", "text"}, Doc: "For `text`: writes Hadoop SequenceFiles as Flume does, with `BytesWritable` or `Text` values instead of lines."},
	{Name: "sequence_key", Type: spec.Column, Doc: "The time column whose milliseconds are the `LongWritable` keys. Without it, or for null, a key is the time of writing."},
	{Name: "line_breaks", Type: spec.Boolean, Default: "false", Doc: "For `text`: allows values with line breaks, which are bad records otherwise."},
	{Name: "first_line", Doc: "For `text`: a line that begins each file."},
	{Name: "header", Type: spec.Boolean, Default: "false", Doc: "For `csv`: names the columns in the first line of each file."},
	{Name: "separator", Default: ",", Doc: "For `csv`: the field separator, such as `;` or `tab`."},
	{Name: "infer_columns", Type: spec.Boolean, Default: "false", Doc: "For `csv` with `header`: writes all fields, declared or not. Records with other field names go to other files."},
	{Name: "permissions", Doc: "For a local directory: the mode of each file in octal, such as `640`."},
	{Name: "escape_formulas", Type: spec.Boolean, Default: "false", Doc: "For `csv`: puts an apostrophe before text that a spreadsheet would evaluate."},
	{Name: "target_file_size", Type: spec.Size, Min: 1, Default: "128MiB", Doc: "The size at which a file is closed."},
	{Name: "as", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{wholeFormat}, Doc: "[Copies the source's files](#copying-whole-files) unchanged."},
}, layoutOptions, accountOptions, []spec.Option{
	{Name: spi.ProgressOption, Type: spec.Boolean, Internal: true},
	{Name: "columns", Internal: true}, // the header of rows that have no Go type
	// The server on which whole files lie, which declareCopy takes from the source.
	{Name: "from", Internal: true}, {Name: "from_password", Internal: true}, {Name: "from_key", Internal: true},
	{Name: "from_host_key", Internal: true}, {Name: "from_known_hosts", Internal: true},
	{Name: "from_ca_file", Internal: true}, {Name: "from_implicit_tls", Internal: true},
	option.BadRecords,
})

func (s Sink) declare(out *spec.Output) {
	v := out.Values
	out.Check("", filesdecl.CheckServer(out.Options))
	format := v.Text("format")
	for _, o := range [][2]string{{"line_breaks", "text"}, {"header", "csv"}, {"escape_formulas", "csv"}} {
		if v.Has(o[0]) && format != o[1] {
			out.Fail(o[0], "%s belongs to format: %s", o[0], o[1])
		}
	}
	switch {
	case v.Has("as") && (format == "csv" || columnar(format)):
		out.Fail("as", "a whole file has no format: leave format out")
	case format == "text":
		out.Format = "raw"
	case format == "csv" || columnar(format):
		out.Format = format
	case v.Has("as"):
		declareCopy(out)
	}
	o, err := option.Read(sinkWho, sinkOptions, out.Options, nil)
	if err != nil {
		out.Check("", err)
		return
	}
	cfg := s.configure(o, out.Format, out.Fail)
	if out.Format == "csv" && !cfg.infers {
		out.Options["columns"], err = csvHeader(cfg.style, out.Schema.Without(cfg.omitted))
		out.Check("format", err)
	}
	if cfg.needsColumns() {
		out.Check("", (&router{cfg: cfg}).bind(out.Schema))
	}
	if cfg.marker != "" {
		out.HeldBy, out.Options[spi.ProgressOption] = "success_file", "true"
	}
	if cfg.interval > 0 {
		out.HeldBy = "roll_interval"
	}
	declareTime(out, cfg)
}

// declareTime says which options depend on event time.
func declareTime(out *spec.Output, cfg *sinkConfig) {
	l := cfg.layout
	if l.end != nil {
		out.WatermarkBy = "success_file"
	}
	if l.clock || l.unit == forever {
		return
	}
	option := "file_prefix"
	if l.folder.unit() != forever {
		option = "folder"
	}
	if l.timeColumn == "" {
		out.TimedBy = option
	}
	if cfg.marker != "" && option == "folder" {
		out.WatermarkBy = "success_file"
	}
}

// declareCopy declares a sink that copies the files of its sources.
func declareCopy(out *spec.Output) {
	out.Format, out.WholeFiles = wholeFormat, true
	server := ""
	for i, in := range out.Sources {
		_, host, _, _, _ := filesdecl.ServerPath(in.Options["path"]) // the source reports what is wrong with it
		if host == "" && strings.Contains(in.Options["path"], "://") {
			store, _ := newObjects(nil, in.Options["path"]) // only splits the URL
			host = store.base + store.root + store.options
		}
		if !in.WholeFiles {
			out.Fail("as", "source %s does not give whole files: add as: whole there, too", in.Name)
		} else if i > 0 && host != server {
			out.Fail("as", "whole files come from one place, this machine or one server: give source %s a flow of its own", in.Name)
		}
		server = host
	}
	if server == "" {
		return
	}
	from := out.Sources[0].Options
	out.Options["from"] = from["path"]
	for _, o := range accountOptions {
		if from[o.Name] != "" {
			out.Options["from_"+o.Name] = from[o.Name]
		}
	}
}
