package duckscan

import (
	"context"
	"fmt"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/ducksql"
)

// CSV is the syntax of delimited text. An empty Quote or Escape means that there is none.
type CSV struct {
	Delimiter, Quote, Escape string
	Null                     *string // nil: no text is null
	HeaderLines              int
}

// options returns those of read_csv for some columns.
func (c *CSV) options(fields []deltalake.Field) string {
	nulls := "force_not_null = [" + commas(fields, func(f deltalake.Field) string { return literal(f.Name) }) + "]"
	if c.Null != nil {
		nulls = "nullstr = " + literal(*c.Null)
	}
	fields = slices.Clone(fields)
	for i, f := range fields {
		if strictForms[f.Type.Kind] != "" {
			fields[i].Type = column.Of(column.KindString)
		}
	}
	// With null_padding, DuckDB drops the rest of a file after a quote that is never closed.
	return fmt.Sprintf("auto_detect = false, header = false, null_padding = %t, skip = %d, delim = %s, quote = %s, escape = %s, %s, columns = %s",
		c.Quote == "", c.HeaderLines, literal(c.Delimiter), literal(c.Quote), literal(c.Escape), nulls, types(fields))
}

const integerForm, dateForm = `^\s*[-+]?\d+(\.0*)?\s*$`, `^\s*\d{4}-`

// strictForms has the texts of the types to which DuckDB casts too much: 1.7 becomes 2, and 01/02/26 a day in the year 1.
var strictForms = map[column.Kind]string{
	column.KindByte: integerForm, column.KindShort: integerForm, column.KindInteger: integerForm, column.KindLong: integerForm,
	column.KindDate: dateForm, column.KindTimestamp: dateForm, column.KindTimestampNTZ: dateForm,
}

// strictCast returns the expression that gives a column its declared type, or fails. found is its type in the files.
func strictCast(f deltalake.Field, found string) string {
	value, to, form := ident(f.Name), ducksql.TypeName(f.Type), strictForms[f.Type.Kind]
	if kind, _, _ := strings.Cut(found, "("); form != "" && slices.Contains([]string{"VARCHAR", "FLOAT", "DOUBLE", "DECIMAL"}, kind) {
		value = fmt.Sprintf("CASE WHEN %[1]s::VARCHAR = '' THEN NULL WHEN NOT regexp_matches(%[1]s::VARCHAR, %s) THEN error(%s || %[1]s) ELSE %[1]s END",
			value, literal(form), literal(fmt.Sprintf("the column %s is declared as %s, but a file has the value ", f.Name, f.Type)))
	}
	return "CAST(" + value + " AS " + to + ")"
}

// CheckCompression refuses a text file that DuckDB would read without decompressing it.
func CheckCompression(name string) error {
	if slices.Contains([]string{".bz2", ".deflate", ".lz4", ".lzo", ".snappy", ".xz", ".zip"}, strings.ToLower(path.Ext(name))) {
		return fmt.Errorf("the compression of %s is not supported: use gzip or zstd", name)
	}
	return nil
}

// CheckCSV refuses files whose headers differ, and those with an escape that DuckDB would drop, as in "C:\data". It
// reads the files of a list of paths once more if either is possible.
func (s *Scanner) CheckCSV(ctx context.Context, list string, c *CSV) error {
	stray := "false"
	if c.Quote != "" && c.Escape != "" && c.Escape != c.Quote {
		pattern := fmt.Sprintf(`(^|%s)%[2]s([^%[2]s%[3]s]|%[3]s[%[2]s%[3]s])*%[3]s[^%[2]s%[3]s]`, regexp.QuoteMeta(c.Delimiter), regexp.QuoteMeta(c.Quote), regexp.QuoteMeta(c.Escape))
		stray = "contains(line, " + literal(c.Escape) + ") AND regexp_matches(line, " + literal(pattern) + ")"
	} else if c.HeaderLines != 1 {
		return nil
	}
	rows, err := s.conn.QueryContext(ctx, fmt.Sprintf(`SELECT filename, lower(replace(first(line), %s, '')), bool_or(%s) FROM read_csv(%s, columns = {'line': 'VARCHAR'},
		auto_detect = false, header = false, parallel = false, hive_partitioning = false, delim = chr(0), quote = '', escape = '')
		WHERE line IS NOT NULL GROUP BY 1 ORDER BY 1`, literal(c.Quote), stray, list))
	if err != nil {
		return err
	}
	defer rows.Close()
	var firstName, firstHeader string
	for rows.Next() {
		var name, header string
		var drops bool
		switch err := rows.Scan(&name, &header, &drops); {
		case err != nil:
			return err
		case drops:
			return fmt.Errorf("%s has a %s in a quoted value that escapes nothing: set the option escape to '%s'", s.WithFileNames(name), c.Escape, c.Quote)
		case firstName == "":
			firstName, firstHeader = name, header
		case c.HeaderLines == 1 && header != firstHeader:
			return fmt.Errorf("%s and %s have different headers, and a table reads columns by position: load them with COPY INTO", s.WithFileNames(firstName), s.WithFileNames(name))
		}
	}
	return rows.Err()
}

// checkText is CheckCompression and CheckCSV for a table. It remembers the sets of files that have passed.
func (s *Scanner) checkText(ctx context.Context, t *Table, list string) error {
	if t.CSV == nil {
		return nil
	}
	for _, f := range t.Files {
		if err := CheckCompression(f.Path); err != nil {
			return err
		}
	}
	key := t.key(File{Path: t.CSV.options(nil) + commas(t.Files, t.key)})
	if s.checked[key] {
		return nil
	}
	err := s.CheckCSV(ctx, list, t.CSV)
	s.checked[key] = err == nil
	return err
}
