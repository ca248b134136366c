package external

import (
	"context"
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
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
	Uninferred   int               // so many CSV columns are loaded by position, and stay strings until then
	Warnings     []string          // of the casts to the types of target
}

// fileOptions has the options of each format with their defaults.
var fileOptions = map[string]map[string]string{
	"parquet": {"mergeschema": "true"},
	"text":    {},
	"json":    {"mergeschema": "true", "inferschema": "true", "multiline": "false", "mode": "failfast", "encoding": "utf-8"},
	"csv": {"mergeschema": "true", "inferschema": "false", "multiline": "false", "mode": "failfast", "encoding": "utf-8",
		"header": "false", "sep": ",", "quote": `"`, "escape": `\`, "nullvalue": ""},
}

// IsFileSource reports whether a name is format.`path`.
func IsFileSource(path []string) bool {
	return len(path) == 2 && fileOptions[strings.ToLower(path[0])] != nil && strings.ContainsAny(path[1], "/.")
}

// NewFileSource checks a format and its options. Without a path, that is one of the options.
func NewFileSource(format, path string, options []syntax.Property) (*FileSource, error) {
	defaults := fileOptions[strings.ToLower(format)]
	if defaults == nil {
		return nil, fmt.Errorf("the file format %s is not supported: use CSV, JSON, PARQUET or TEXT", format)
	}
	src := &FileSource{format: strings.ToLower(format), Path: path, options: maps.Clone(defaults)}
	for _, o := range options {
		key := strings.Replace(strings.ToLower(o.Key), "delimiter", "sep", 1)
		switch usual, known := defaults[key]; {
		case key == "path" && path == "":
			src.Path = o.Value
		case !known:
			return nil, fmt.Errorf("the option %s is not supported for %s, which has these: %s", o.Key, format, strings.Join(slices.Sorted(maps.Keys(defaults)), ", "))
		case (key == "mode" || key == "encoding") && !strings.EqualFold(o.Value, usual):
			return nil, fmt.Errorf("the option %s can only be %s here, not %q", o.Key, usual, o.Value)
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
	l, err := e.List(ctx, src.Path)
	if err != nil {
		return nil, err
	}
	if len(l.Files) == 0 {
		return nil, fmt.Errorf("no data file in %s matches: check the path", l.Root)
	}
	return e.ReadList(ctx, src, l)
}

// ReadList returns the rows of some files, of which there is at least one.
func (e *Reader) ReadList(ctx context.Context, src *FileSource, l *FileList) (*ducksql.Table, error) {
	paths, err := e.Paths(ctx, l, src.format == "parquet")
	if err != nil {
		return nil, err
	}
	wanted, partitions := src.Columns, src.retyped(l.Partitions())
	call, end, err := e.reader(ctx, src, sqltext.Literals(paths), partitions)
	if err != nil {
		return nil, err
	}
	from := call + ", hive_partitioning = false" + end
	found, err := e.db.FieldsOf(ctx, duck.Query{Text: "FROM " + from})
	if err != nil {
		return nil, err
	}
	found = slices.DeleteFunc(found, func(f deltalake.Field) bool { return column.FieldIndex(partitions, f.Name) >= 0 })
	if wanted == nil {
		if wanted, err = e.inferred(ctx, src, from, found); err != nil {
			return nil, err
		}
	}
	for _, p := range partitions {
		from = call + ", hive_partitioning = true, hive_types_autocast = false" + end
		found = append(found, deltalake.Col(p.Name, deltalake.Of(deltalake.KindString)))
		if column.FieldIndex(wanted, p.Name) < 0 {
			wanted = append(slices.Clip(wanted), p)
		}
	}
	if src.format == "csv" && len(found) != len(wanted) {
		return nil, fmt.Errorf("the files in %s have %d columns, and %d are declared: check the option sep",
			l.Root, len(found), len(wanted))
	}
	items, next := make([]string, len(wanted)), 0
	stored := slices.Clone(found)
	for i, to := range wanted {
		value, at := sqltext.Cast("NULL", to.Type), column.FieldIndex(found, to.Name)
		if src.format == "csv" && column.FieldIndex(partitions, to.Name) < 0 {
			at, next = next, next+1
		}
		if at >= 0 {
			stored[at] = to
			if value, err = e.printer.Store(sqltext.Cast("f."+sqltext.Ident(found[at].Name), found[at].Type), found[at], to,
				ducksql.Projecting); err != nil {
				return nil, err
			}
		}
		items[i] = value + " AS " + sqltext.Ident(to.Name)
	}
	if src.Target != nil && src.format == "csv" && src.has("inferschema") {
		texts := duck.Query{Text: "SELECT " + sqltext.Casts(found) + " FROM " + from}
		src.Warnings, err = LoadCheck{Db: e.db}.Run(ctx, texts, found, stored)
		if err != nil {
			return nil, fmt.Errorf("%s: %w", l.Root, err)
		}
	}
	return &ducksql.Table{From: "(SELECT " + strings.Join(items, ", ") + " FROM " + from + " AS f)", Columns: wanted}, nil
}

// reader returns the item of FROM for the files, in two parts. Further options of DuckDB's function go between them.
func (e *Reader) reader(
	ctx context.Context, src *FileSource, paths string, partitions []deltalake.Field,
) (before, after string, err error) {
	switch o := src.options; src.format {
	case "parquet":
		return "read_parquet(" + paths + ", union_by_name = true", ")", nil
	case "text":
		return "read_csv(" + paths + ", columns = {'value': 'VARCHAR'}, force_not_null = ['value'], auto_detect = false, header = false, delim = chr(0), quote = '', escape = ''", ")", nil
	case "csv":
		if err := e.db.Scanner.CheckCSV(ctx, paths,
			&duckscan.CSV{Delimiter: o["sep"], Quote: o["quote"], Escape: o["escape"]}); err != nil {
			return "", "", duck.WithoutLine(e.db.Explain(err))
		}
		return fmt.Sprintf("read_csv(%s, all_varchar = true, union_by_name = true, skip = 0, header = %t, delim = %s, quote = %s, escape = %s, comment = '', nullstr = %s",
			paths, src.has("header"), sqltext.Literal(o["sep"]), sqltext.Literal(o["quote"]), sqltext.Literal(o["escape"]),
			sqltext.Literals([]string{"", o["nullvalue"]})), ")", nil
	}
	return e.jsonReader(ctx, src, paths, partitions)
}

// A textType is a type that Spark infers for a CSV column or a partition column whose values all have some form.
type textType struct {
	kind deltalake.Kind
	form *regexp.Regexp
	bits int // of an integer
}

// textTypes are tried in order.
var textTypes = []textType{
	{deltalake.KindInteger, regexp.MustCompile(`^[+-]?\d+$`), 32},
	{deltalake.KindLong, regexp.MustCompile(`^[+-]?\d+$`), 64},
	{deltalake.KindDouble, regexp.MustCompile(`^[+-]?(\d{1,18}|\d+\.\d*|\.\d+)([eE][+-]?\d+)?$`), 0},
	{deltalake.KindDate, regexp.MustCompile(`^\d{4}-\d\d-\d\d$`), 0},
	{deltalake.KindTimestamp, regexp.MustCompile(`^\d{4}-\d\d-\d\d([ T]\d\d:\d\d(:\d\d(\.\d+)?)?(Z|[+-]\d\d:\d\d)?)?$`), 0},
	{deltalake.KindBoolean, regexp.MustCompile(`^(?i:true|false)$`), 0},
	{deltalake.KindString, regexp.MustCompile(``), 0},
}

func (t textType) holds(text string) bool {
	_, err := strconv.ParseInt(text, 10, t.bits)
	return t.form.MatchString(text) && (t.bits == 0 || err == nil)
}

// inferred returns the columns of files with the names and types that Spark gives them.
func (e *Reader) inferred(
	ctx context.Context, src *FileSource, from string, found []deltalake.Field,
) ([]deltalake.Field, error) {
	fields, choices := slices.Clone(found), make([]string, len(found))
	for i, f := range found {
		if src.Positional() {
			fields[i].Name = fmt.Sprint("_c", i)
		}
		for k, t := range textTypes {
			choices[i] += fmt.Sprintf(" WHEN bool_and(regexp_matches(%[1]s, %[2]s)) AND count(TRY_CAST(%[1]s AS %[3]s)) = count(%[1]s) THEN %[4]d",
				sqltext.Ident(f.Name), sqltext.Literal(t.form.String()), ducksql.TypeName(deltalake.Of(t.kind)), k)
		}
		choices[i] = "CASE" + choices[i] + " END"
	}
	if src.format != "csv" || !src.has("inferschema") {
		return fields, nil
	}
	answer := &result.OneRow{}
	if err := e.db.Stream(ctx, duck.Query{Text: "SELECT " + strings.Join(choices, ", ") + " FROM " + from},
		answer); err != nil {
		return nil, duck.WithoutLine(err)
	}
	for i, choice := range answer.Values {
		if k, ok := choice.(int32); ok && i >= src.Uninferred {
			fields[i].Type = deltalake.Of(textTypes[k].kind)
		}
	}
	return src.retyped(fields), nil
}
