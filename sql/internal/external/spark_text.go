package external

import (
	"bufio"
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"iter"
	"maps"
	"slices"
	"strings"
	"unicode/utf8"

	"golang.org/x/text/encoding/charmap"
	"golang.org/x/text/transform"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/dialect"
	"github.com/weirstream/weir/formats/textfile"
	"github.com/weirstream/weir/internal/charset"
	"github.com/weirstream/weir/sql/internal/coldef"
	"github.com/weirstream/weir/sql/internal/sqltext"
)

const maxTextRecord = 1 << 30

// Texts are the records of one file, or of a column of strings. They can be read repeatedly.
type Texts = iter.Seq2[string, error]

// A SparkText reads CSV, JSON or lines as Spark does. It detects nothing, and by default a malformed record is a row.
type SparkText struct {
	format  string
	options sparkOptions
	records *dialect.FileReader // nil for the format text
}

// NewSparkText checks the options of a format, whose names are in lower case.
func NewSparkText(in dialect.Settings, format string, options map[string]string) (*SparkText, error) {
	t, rest := &SparkText{format: format, options: options}, sparkOptions(maps.Clone(options))
	rest.remove("encoding linesep")
	var err error
	switch format {
	case "text":
		rest.remove("wholetext")
		return t, rest.refuse(format)
	case "csv":
		rest.remove("comment")
	case "json":
	default:
		return nil, fmt.Errorf("the reader spark is for the formats csv, json, parquet and text, and not for %q", format)
	}
	if t.records, err = (dialect.Scope{Dialect: dialect.Spark, Settings: in}).FileReader(format, rest); err != nil {
		return nil, fmt.Errorf("reading %s: %s", format, sqltext.WithoutPosition(err))
	}
	return t, nil
}

// file returns the records of a local file.
func (t *SparkText) file(path string) Texts {
	return func(yield func(string, error) bool) {
		name, decoder := t.options["encoding"], transform.Transformer(transform.Nop)
		if column.ContainsFold([]string{"iso-8859-1", "latin1"}, name) { // Package textfile takes it for Windows-1252.
			name, decoder = "", charmap.ISO8859_1.NewDecoder()
		}
		text, err := textfile.Open(path, name, false)
		if err == nil {
			defer text.Close()
			err = t.split(transform.NewReader(text, decoder), func(record string) bool {
				if !utf8.ValidString(record) {
					record = string([]rune(record)) // As in Spark, each bad byte becomes U+FFFD.
				}
				return yield(record, nil)
			})
		}
		if err != nil {
			yield("", err)
		}
	}
}

// split returns nil once yield has returned false.
func (t *SparkText) split(text io.Reader, yield func(string) bool) error {
	lines := bufio.NewScanner(text)
	lines.Buffer(make([]byte, 64<<10), maxTextRecord)
	lines.Split(t.lineSplitter())
	spans := t.format == "csv" && t.options.has("multiline")
	var open []string // the lines of a record whose quote is not closed yet
	for mark := charset.Mark; lines.Scan() && lines.Err() == nil; mark = "" {
		line := strings.TrimPrefix(lines.Text(), mark)
		if spans && (open != nil || !t.skips(line)) {
			open = append(open, line)
			if t.records.Continues(line, len(open) > 1) {
				continue
			}
			line, open = strings.Join(open, cmp.Or(t.options["linesep"], "\n")), nil
		}
		if !yield(line) {
			return nil
		}
	}
	if open != nil && lines.Err() == nil {
		yield(strings.Join(open, "\n"))
	}
	return lines.Err()
}

// lineSplitter splits at the option lineSep, or else at LF, CRLF and CR.
func (t *SparkText) lineSplitter() bufio.SplitFunc {
	whole := t.options.has("wholetext") || t.format == "json" && t.options.has("multiline")
	separator := []byte(t.options["linesep"])
	return func(data []byte, atEnd bool) (int, []byte, error) {
		at, width := -1, 1
		switch {
		case whole:
		case len(separator) > 0:
			at, width = bytes.Index(data, separator), len(separator)
		default:
			line, _, ends := bytes.Cut(data, []byte("\n"))
			at = bytes.IndexByte(line, '\r')
			if at < 0 && ends {
				at = len(line)
			}
			if at >= 0 && bytes.HasPrefix(data[at:], []byte("\r\n")) {
				width = 2
			}
		}
		switch {
		case at >= 0 && (atEnd || at+width < len(data)): // An LF may still follow a CR.
			return at + width, data[:at], nil
		case atEnd && len(data) > 0:
			return len(data), data, nil
		}
		return 0, nil, nil
	}
}

// skips reports whether a line is blank or a comment, in a format for which that is no row.
func (t *SparkText) skips(line string) bool {
	comment := t.options["comment"]
	return t.records != nil && (strings.TrimSpace(line) == "" || comment != "" && strings.HasPrefix(line, comment))
}

// Columns checks the declared columns, or without any finds those of all records.
func (t *SparkText) Columns(
	ctx context.Context, declared []deltalake.Field, inputs ...Texts,
) ([]deltalake.Field, error) {
	switch {
	case t.records == nil && declared == nil:
		return []deltalake.Field{deltalake.Col("value", stringType)}, nil
	case t.records == nil && !isOneString(declared):
		return nil, errNotOneString
	case t.records == nil:
		return declared, nil
	case declared != nil:
		_, err := t.records.Check(declared)
		return declared, err
	}
	found, header := column.StructOf(), ""
	for _, texts := range inputs {
		err := t.each(ctx, texts, func(first string) error {
			if t.format != "csv" {
				return nil
			}
			if len(found.Fields) == 0 {
				found = t.records.Columns(first)
			}
			if t.options.has("header") {
				header = first
			}
			if !t.options.has("inferschema") {
				return textfile.ErrStop
			}
			return nil
		}, func() chunkTask {
			own := column.StructOf(slices.Clone(found.Fields)...)
			return chunkTask{visit: func(record string) error {
				if record == header {
					return nil
				}
				return t.records.Widen(own, record)
			}, finish: func() bool {
				t.records.Merge(found, own)
				return true
			}}
		})
		if err != nil {
			return nil, err
		}
	}
	fields := t.records.Inferred(found)
	parsed, err := t.records.Check(fields)
	switch {
	case len(fields) == 0:
		return nil, noSchema(t.format)
	case err == nil && parsed == nil:
		return nil, errors.New("no record is a JSON object: if objects span several lines, set the option multiLine")
	}
	return fields, cmp.Or(err, distinctNames(column.StructOf(fields...)))
}

var errNotOneString = errors.New("the format text has exactly one column, which is a string")

func isOneString(fields []deltalake.Field) bool {
	return len(fields) == 1 && fields[0].Type.Kind == deltalake.KindString
}

func distinctNames(t *deltalake.Type) (err error) {
	if t.Elem != nil {
		return distinctNames(t.Elem)
	}
	for i, f := range t.Fields {
		if column.FieldIndex(t.Fields[:i], f.Name) >= 0 {
			return &FileError{"COLUMN_ALREADY_EXISTS", fmt.Sprintf("two fields are named %q: declare the schema", f.Name)}
		}
		err = cmp.Or(err, distinctNames(f.Type))
	}
	return err
}

// Decode yields the rows of some records, in batches that are valid until the next. fields come from Columns.
func (t *SparkText) Decode(
	ctx context.Context, fields []deltalake.Field, texts Texts, yield func(*deltalake.Batch) bool,
) error {
	schema := deltalake.NewSchema(fields...)
	var spare []*column.Vector
	return t.each(ctx, texts, func(first string) error { return t.checkHeader(first, fields) }, func() chunkTask {
		if len(spare) == 0 {
			spare = append(spare, column.NewVector(schema.Struct()))
		}
		rows := spare[0]
		spare = spare[1:]
		rows.Reset()
		return chunkTask{visit: func(record string) error {
			if t.records != nil {
				return t.records.Append(rows, record)
			}
			rows.Children[0].AppendString(record)
			rows.AppendElements()
			return nil
		}, finish: func() bool {
			spare = append(spare, rows)
			return rows.Len == 0 || yield(&deltalake.Batch{Schema: schema, Len: rows.Len, Columns: rows.Children})
		}}
	})
}

// checkHeader applies enforceSchema = false. Columns match by position in any case.
func (t *SparkText) checkHeader(header string, fields []deltalake.Field) error {
	if !t.options.has("header") || !strings.EqualFold(t.options["enforceschema"], "false") {
		return nil
	}
	parsed, err := t.records.Check(fields)
	have, want := coldef.Names(t.records.Columns(header).Fields), coldef.Names(parsed)
	if err == nil && !slices.EqualFunc(have, want, strings.EqualFold) {
		return fmt.Errorf("the header has %q, the schema has %q, and enforceSchema is false", have, want)
	}
	return err
}
