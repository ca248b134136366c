package external

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/internal/syntax"
	"github.com/weirstream/weir/sql/duckscan"
	"github.com/weirstream/weir/sql/ducksql"
	"github.com/weirstream/weir/sql/internal/duck"
	"github.com/weirstream/weir/sql/internal/result"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

// A FileSource is files as Spark's data sources read them: in parquet.`path`, in a view with USING, and in COPY INTO.
// Unlike in Spark, a malformed record fails the statement.
type FileSource struct {
	format, Path string
	options      map[string]string // by their names in lower case, with the defaults
	Columns      []deltalake.Field // nil: those of the files
	Target       []deltalake.Field // of the table that is loaded, whose types replace inferred ones
	ByPosition   bool              // the columns of the files are those of Target in their order
	Evolves      bool              // the target gets the columns that it lacks
	detects      bool              // the defaults are those of flows, and not Spark's
	anyHeader    bool              // with detects: the user has said that there is a header, so its names may be numbers
	Warnings     []string          // of the casts to the types of target
}

// fileOptions has the options of each format with their defaults.
var fileOptions = map[string]map[string]string{
	"parquet": {"mergeschema": "true"},
	"avro":    {"mergeschema": "true", "avroschema": ""},
	"text":    {"encoding": ""},
	"json": {
		"mergeschema": "true", "inferschema": "true", "multiline": "false", "mode": "", "encoding": "", "timezone": "",
	},
	"csv": {
		"mergeschema": "true", "inferschema": "false", "multiline": "false", "mode": "", "encoding": "", "timezone": "",
		"header": "false", "sep": "", "quote": `"`, "escape": `\`, "nullvalue": "", "decimal": "", "dates": "",
	},
}

// IsFileSource reports whether a name is format.`path`.
func IsFileSource(path []string) bool {
	return len(path) == 2 && fileOptions[strings.ToLower(path[0])] != nil && strings.ContainsAny(path[1], "/.")
}

// NewFileSource checks a format and its options. Without a path, that is one of the options.
func NewFileSource(format, path string, options []syntax.Property) (*FileSource, error) {
	defaults := fileOptions[strings.ToLower(format)]
	if defaults == nil {
		return nil, fmt.Errorf("the file format %s is not supported: use AVRO, CSV, JSON, PARQUET or TEXT", format)
	}
	src := &FileSource{format: strings.ToLower(format), Path: path, options: maps.Clone(defaults)}
	for _, o := range options {
		key := strings.Replace(strings.ToLower(o.Key), "delimiter", "sep", 1)
		switch usual, known := defaults[key]; {
		case key == "path" && path == "":
			src.Path = o.Value
		case !known && src.format == "csv" && (key == "dateformat" || key == "timestampformat"):
			return nil, fmt.Errorf("the option %s is not supported for reading, which detects the usual notations: "+
				"set dates to 'day-first' or 'month-first', or read a string and call to_timestamp", o.Key)
		case !known:
			return nil, fmt.Errorf("the option %s is not supported for %s, which has these: %s", o.Key, format, strings.Join(slices.Sorted(maps.Keys(defaults)), ", "))
		case key == "mode" && !strings.EqualFold(o.Value, "failfast"):
			return nil, fmt.Errorf("the option %s can only be failfast here, not %q", o.Key, o.Value)
		case slices.Contains(sqltext.TrueOrFalse, usual) && !column.ContainsFold(sqltext.TrueOrFalse, o.Value):
			return nil, fmt.Errorf("the option %s is true or false, not %q", o.Key, o.Value)
		default:
			src.options[key] = o.Value
		}
	}
	if src.Path == "" {
		return nil, errors.New("the path of the files is missing")
	}
	return src, nil
}

func (src *FileSource) has(option string) bool { return strings.EqualFold(src.options[option], "true") }

// retyped gives columns whose types were inferred from text those of the target, so that 007 can stay a string.
func (src *FileSource) retyped(fields []deltalake.Field) []deltalake.Field {
	for i, f := range fields {
		if at := column.FieldIndex(src.Target, f.Name); at >= 0 {
			fields[i].Type = src.Target[at].Type
		}
	}
	return fields
}

// Positional reports whether the files have no names for their columns.
func (src *FileSource) Positional() bool { return src.format == "csv" && !src.has("header") }

// matchesByPosition reports whether the order of CSV columns counts, and not their names.
func (src *FileSource) matchesByPosition() bool {
	return src.format == "csv" && (src.ByPosition || src.Positional() || src.Columns != nil && !src.detects)
}

// Named returns the rows of format.`path`.
func (e *Reader) Named(ctx context.Context, path []string) (*ducksql.Table, error) {
	src, err := NewFileSource(path[0], path[1], nil)
	if err != nil {
		return nil, err
	}
	return e.Read(ctx, src)
}

// Read returns the rows of a source. It fails if no file matches.
func (e *Reader) Read(ctx context.Context, src *FileSource) (*ducksql.Table, error) {
	l, err := e.listSome(ctx, src.Path)
	if err != nil {
		return nil, err
	}
	return e.ReadList(ctx, src, l)
}

func (e *Reader) listSome(ctx context.Context, at string) (*FileList, error) {
	l, err := e.List(ctx, at)
	if err == nil && len(l.Files) == 0 {
		return nil, fmt.Errorf("no data file in %s matches: check the path", l.Root)
	}
	return l, err
}

// ReadList returns the rows of some files, of which there is at least one.
func (e *Reader) ReadList(ctx context.Context, src *FileSource, l *FileList) (*ducksql.Table, error) {
	partitions := src.retyped(l.Partitions())
	var inPaths []deltalake.Field
	for _, p := range partitions {
		inPaths = append(inPaths, deltalake.Col(p.Name, stringType))
	}
	read := e.readText
	if src.format == "parquet" {
		read = e.readParquet
	}
	from, found, err := read(ctx, src, l, inPaths)
	if err != nil {
		return nil, err
	}
	found = without(found, partitions)
	wanted := src.Columns
	if wanted == nil {
		wanted = found
	}
	wanted, found = slices.Concat(wanted, without(partitions, wanted)), slices.Concat(found, inPaths)
	if src.matchesByPosition() && len(found) != len(wanted) {
		return nil, fmt.Errorf("the files in %s have %d columns, and %d are declared: check the option sep",
			l.Root, len(found), len(wanted))
	}
	items, next := make([]string, len(wanted)), 0
	for i, to := range wanted {
		value, at := sqltext.Cast("NULL", to.Type), column.FieldIndex(found, to.Name)
		if src.matchesByPosition() && column.FieldIndex(partitions, to.Name) < 0 {
			at, next = next, next+1
		}
		if at >= 0 {
			value = sqltext.Cast("f."+sqltext.Ident(found[at].Name), found[at].Type)
			if value, err = e.printer.Store(value, found[at], to, ducksql.Projecting); err != nil {
				return nil, err
			}
		}
		items[i] = value + " AS " + sqltext.Ident(to.Name)
	}
	return &ducksql.Table{From: "(SELECT " + strings.Join(items, ", ") + " FROM " + from + " AS f)", Columns: wanted}, nil
}

// readParquet returns an item of FROM with the rows of the files and their partition values, and the files' columns.
func (e *Reader) readParquet(
	ctx context.Context, _ *FileSource, l *FileList, partitions []deltalake.Field,
) (from string, found []deltalake.Field, err error) {
	paths, err := e.paths(ctx, l)
	if err != nil {
		return "", nil, err
	}
	call := "read_parquet(" + sqltext.Literals(paths) + ", union_by_name = true, hive_partitioning = "
	found, err = e.db.FieldsOf(ctx, duck.Query{Text: "FROM " + call + "false)"})
	if partitions == nil {
		return call + "false)", found, err
	}
	return call + "true, hive_types_autocast = false)", found, err
}

// readText is readParquet for Avro, CSV, JSON and text.
func (e *Reader) readText(
	ctx context.Context, src *FileSource, l *FileList, partitions []deltalake.Field,
) (from string, found []deltalake.Field, err error) {
	if !e.mayCopy() && !path.IsAbs(l.Root) {
		return "", nil, result.Refused("%s is in an object store, whose files only a statement of weir sql can name", l.Root)
	}
	p := &textPlan{loads: src.Target != nil}
	p.options.Encoding, p.rules.Parser = src.options["encoding"], e.sparkValues()
	if name := src.options["timezone"]; name != "" {
		if p.rules.Zone, err = spark.Zone(name); err != nil {
			return "", nil, err
		}
	}
	var files []textFile
	for _, file := range l.Files {
		values := make([]*string, len(partitions))
		for name, value := range partitionOf(file) {
			values[column.FieldIndex(partitions, name)] = value
		}
		files = append(files, textFile{File: duckscan.ListedFile(l.Store, file, values), location: l.location(file)})
	}
	settings := []any{src, src.format, src.options, src.detects, src.anyHeader}
	d, err := e.decode(ctx, files, partitions, settings, func() (*textPlan, error) {
		switch src.format {
		case "csv":
			return p, src.planCSV(ctx, p, files, partitions)
		case "avro":
			return p, src.planAvro(p, files, partitions)
		case "json":
			return p, src.planJSON(ctx, p, files, partitions)
		}
		planLines(p)
		return p, nil
	})
	if err != nil {
		return "", nil, err
	}
	src.Warnings = slices.Sorted(maps.Values(d.warnings))
	return "(" + d.query() + ")", d.fields, nil
}
