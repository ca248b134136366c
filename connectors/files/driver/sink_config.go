package driver

import (
	"cmp"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math"
	"os"
	"path"
	"reflect"
	"slices"
	"strconv"
	"strings"
	"time"

	filesdecl "github.com/weirstream/weir/connectors/files"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// maxBufferSize keeps the 32-bit offsets of the buffer's vectors from overflowing.
const maxBufferSize = 1 << 30

var extensions = map[string]string{"json": ".jsonl", "csv": ".csv", "raw": ".txt", parquetFormat: ".parquet", avroFormat: ".avro", wholeFormat: ""}

type sinkConfig struct {
	disk   disk
	from   disk // where whole files lie
	folder string

	fileFormat
	header     bool
	columns    string // the header of rows that have no Go type
	style      csvcodec.Style
	breaks     bool // a text may have several lines
	textColumn string

	sequenceKey string
	infers      bool        // the columns of CSV
	mode        fs.FileMode // 0: the default

	layout  *layout
	omitted []string // columns that are only in the path

	fileSize, fileRows, bufferSize int64
	interval                       time.Duration
	marker                         string
	markerDelay                    time.Duration
}

// A faultFunc reports a mistake in an option.
type faultFunc func(option, format string, args ...any)

func (s Sink) read(c dataflow.Connector) (*sinkConfig, error) { return s.readIn(spi.Env{Connector: c}) }

// readIn is read for a sink that is opened. Its logins follow a rotation.
func (s Sink) readIn(env spi.Env) (*sinkConfig, error) {
	c := env.Connector
	o, err := option.Read(sinkWho, sinkOptions, c.Options, nil)
	if _, ok := extensions[c.Format]; !ok {
		err = errors.Join(err, fmt.Errorf("%s: format %q: want json, csv, raw, parquet, avro or whole", sinkWho, c.Format))
	}
	if err != nil {
		return nil, err
	}
	if o.Switch("escape_formulas") && c.Format != "csv" {
		return nil, fmt.Errorf("%s: option \"escape_formulas\" needs the format csv, not %s", sinkWho, c.Format)
	}
	cfg := s.configure(o, c.Format, func(_, format string, args ...any) {
		err = errors.Join(err, fmt.Errorf(sinkWho+": "+format, args...))
	})
	if err != nil {
		return nil, err
	}
	cfg.disk, cfg.folder, err = diskOf(s.Stores, o.In(env))
	if err != nil {
		return nil, fmt.Errorf("%s: %w", sinkWho, err)
	}
	if store, ok := cfg.disk.(*objects); ok {
		cfg.folder = path.Clean(cfg.folder)
		store.root = withSlash(cfg.folder)
	}
	cfg.from, _, err = diskAt(s.Stores, o.In(env), "from", "from_")
	if err != nil {
		return nil, fmt.Errorf("%s: option \"from\": %w", sinkWho, err)
	}
	return cfg, nil
}

func (s Sink) checkPath(location string) error {
	if err := filesdecl.CheckSinkPath(location); err != nil {
		return err
	}
	known := append(slices.Sorted(maps.Keys(s.Stores)), "file", "sftp", "ftp", "ftps")
	if scheme, rest, found := strings.Cut(location, ":/"); found && slices.Contains(known, scheme) && !strings.HasPrefix(rest, "/") {
		return fmt.Errorf("a URL has two slashes after its scheme: write %s://", scheme)
	}
	if place, _, _ := strings.Cut(location, "?"); strings.Contains(place, "%Y") {
		return errors.New("path is not a template: move the part with %Y to the option folder")
	}
	if scheme, _, isURL := strings.Cut(location, "://"); isURL && dataflow.CheckLocalPath(location) != nil && !slices.Contains(known, scheme) {
		return fmt.Errorf("there is no store for %s://: want a local path or one of %s", scheme, strings.Join(known, ", "))
	}
	return nil
}

// configure applies the rules between the options, for declarations and for the driver alike.
func (s Sink) configure(o option.Set, format string, fail faultFunc) *sinkConfig {
	c := &sinkConfig{
		fileFormat: readFormat(o, format, fail), header: o.Switch("header") && format == "csv", columns: o.Text("columns"),
		style: readStyle(o, format, fail), infers: o.Switch("infer_columns"), mode: readMode(o, fail),
		breaks: o.Switch("line_breaks"), textColumn: o.Text("column"), sequenceKey: o.Text("sequence_key"),
		layout: readLayout(o, fail), omitted: o.List("partition_by"),
		fileSize: o.Size("target_file_size"), fileRows: cmp.Or(o.Whole("max_file_rows"), math.MaxInt64), bufferSize: o.Size("buffer_size"),
		interval: o.Span("roll_interval"), marker: o.Text("success_file"), markerDelay: o.Span("success_delay"),
	}
	if name := o.Text("folder_column"); name != "" {
		c.omitted = append(c.omitted, name)
	}
	if err := s.checkPath(o.Text("path")); err != nil {
		fail("path", "%v", err)
	}
	for _, known := range layoutOptions {
		if format == wholeFormat && o.Has(known.Name) && !slices.Contains(wholeOptions, known.Name) {
			fail(known.Name, "whole files are copied unchanged, under their names: leave %s out", known.Name)
		}
	}
	for name, limit := range map[string]int{"file_prefix": maxPrefixBytes, "file_suffix": maxSuffixBytes, "success_file": maxNameBytes} {
		text := o.Text(name)
		if text != "" && (objstore.CheckKey(text) != nil || strings.Contains(text, "/") || len(text) > limit || text == pendingFolder) {
			fail(name, "%s is %q: want a name of at most %d bytes, without a slash", name, text, limit)
		}
	}
	if o.Has("name_column") && format != wholeFormat {
		fail("name_column", "name_column belongs to as: whole: files of records have file_prefix")
	}
	if line := o.Text("first_line"); line != "" {
		c.Header = line + "\n"
		if c.Sequence != "" || format != "raw" {
			fail("first_line", "first_line needs format: text, in plain files")
		}
	}
	if c.infers && !c.header {
		fail("infer_columns", "infer_columns needs format: csv and header: true")
	}
	if c.textColumn != "" && format != "raw" {
		fail("column", "column belongs to format: text")
	}
	if c.markerDelay > 0 && (c.marker == "" || c.layout.folder.unit() == forever && !o.Has("success_time")) {
		fail("success_delay", "success_delay needs success_file and a time escape in folder, or success_time")
	}
	if c.bufferSize > maxBufferSize {
		fail("buffer_size", "buffer_size is %s: want at most 1GiB", o.Text("buffer_size"))
	}
	return c
}

func readStyle(o option.Set, format string, fail faultFunc) csvcodec.Style {
	separator := cmp.Or(strings.NewReplacer("tab", "\t", `\t`, "\t").Replace(o.Text("separator")), ",")
	if o.Has("separator") && format != "csv" {
		fail("separator", "separator belongs to format: csv")
	} else if len(separator) > 1 || !strings.Contains("\t,;|~^", separator) {
		fail("separator", "separator is %q: want tab, or one of , ; | ~ ^", separator)
	}
	return csvcodec.Style{Separator: separator[0], EscapeFormulas: o.Switch("escape_formulas"), LineBreaks: true}
}

func readMode(o option.Set, fail faultFunc) fs.FileMode {
	mode, err := strconv.ParseUint(o.Text("permissions"), 8, 9)
	switch {
	case !o.Has("permissions"):
	case err != nil || mode == 0:
		fail("permissions", "permissions is %q: want three octal digits, such as 640", o.Text("permissions"))
	case strings.Contains(o.Text("path"), "://"):
		fail("permissions", "permissions needs the path of a local directory, not a URL")
	}
	return fs.FileMode(mode)
}

// setMode applies the option permissions to a pending file.
func (c *sinkConfig) setMode(name string) error {
	if c.mode == 0 {
		return nil
	}
	return os.Chmod(path.Join(c.folder, name), c.mode)
}

func readFormat(o option.Set, format string, fail faultFunc) fileFormat {
	f := fileFormat{Format: format, Suffix: cmp.Or(o.Text("file_suffix"), extensions[format])}
	codecs := []string{"none", "gzip", "zstd"}
	if format == parquetFormat {
		codecs = []string{"snappy", "zstd", "none"}
	}
	if format == avroFormat {
		codecs = []string{"snappy", "zstd", "gzip", "none"}
	}
	f.Compression = cmp.Or(o.Text("compression"), codecs[0])
	if !slices.Contains(codecs, f.Compression) {
		fail("compression", "compression is %s: for this format, want one of %s", f.Compression, strings.Join(codecs, ", "))
	}
	if !columnar(format) {
		extension := map[string]string{"gzip": ".gz", "zstd": ".zst"}[f.Compression]
		f.Suffix = strings.TrimSuffix(f.Suffix, extension) + extension
	}
	f.Sequence = o.Text("sequence_file")
	switch {
	case f.Sequence == "" && o.Has("sequence_key"):
		fail("sequence_key", "sequence_key needs sequence_file")
	case f.Sequence == "":
	case format != "raw" || f.Compression != "none":
		fail("sequence_file", "sequence_file needs format: text, without compression")
	default:
		f.Suffix = cmp.Or(o.Text("file_suffix"), ".seq")
	}
	return f
}

// projects reports whether files get chosen columns, and not rows as their own codec writes them.
func (c *sinkConfig) projects() bool {
	return columnar(c.Format) || c.textColumn != "" || len(c.omitted) > 0
}

func (c *sinkConfig) needsColumns() bool {
	return c.projects() || c.layout.columns != nil || c.layout.timeColumn != "" || c.sequenceKey != ""
}

// delayed returns the end of the last period that is complete at a time.
func (c *sinkConfig) delayed(now int64) int64 {
	delay := c.markerDelay.Microseconds()
	return max(now, dataflow.MinTime+delay) - delay
}

func (c *sinkConfig) close() error { return errors.Join(c.disk.Close(), c.from.Close()) }

// csvHeader returns the line that names the columns, and refuses those that CSV cannot hold.
func csvHeader(style csvcodec.Style, schema *column.Schema) (string, error) {
	var names []string
	for _, f := range schema.Fields {
		names = append(names, f.Name)
		if !csvcodec.Fits(f.Type) {
			return "", fmt.Errorf("column %s is a %s, which has no place in a CSV line: cast it to a string, or use format: json", f.Name, f.Type)
		}
	}
	header, err := style.Header(names)
	return string(header), err
}

// csv returns the codec of CSV lines for rows of a type, and the line that names their columns.
func (c *sinkConfig) csv(elem reflect.Type) (spi.Codec, []byte, error) {
	if codec.IsRow(elem) {
		return csvcodec.Rows{Style: c.style}, []byte(c.columns), nil
	}
	csv, err := csvcodec.New(elem)
	if err != nil {
		return nil, nil, err
	}
	csv.Style = c.style
	var names []string
	for _, col := range csv.Wanted() {
		names = append(names, col.Name)
	}
	header, err := c.style.Header(names)
	return csv, header, err
}
