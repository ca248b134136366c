package external

import (
	"cmp"
	"context"
	"fmt"
	"math"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/catalog/hive"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/infer"
	"github.com/weirstream/weir/formats/intake"
	"github.com/weirstream/weir/formats/textfile"
)

// setSyntax makes the plan one for CSV with Spark's options. An empty separator stands for the default.
func (p *textPlan) setSyntax(separator, quote, escape string, header bool) error {
	d, err := textfile.NewDialect(cmp.Or(separator, ","), strings.Trim(quote, "\x00"), strings.Trim(escape, "\x00"))
	o := &p.options
	o.Cells, o.Defaults, o.Syntax, o.Header = true, true, d.Syntax, textfile.Absent
	if separator != "" {
		o.Separator = d.Separator
	}
	if header {
		o.Header = textfile.First
	}
	p.rules.QuotedNulls, p.rules.ShortRows = true, header
	return err
}

// setCSVOptions applies the options of a source to a plan. known are the columns that the files should have.
func (src *FileSource) setCSVOptions(p *textPlan, known []deltalake.Field) error {
	o := src.options
	if err := cmp.Or(p.setSyntax(o["sep"], o["quote"], o["escape"], src.has("header")),
		p.options.SetStyle(o["decimal"], o["dates"])); err != nil {
		return err
	}
	p.options.Columns, p.rules.Nulls, p.rules.EmptyIsNull = textfile.ColumnsOf(known), []string{o["nullvalue"]}, true
	if src.detects {
		p.options.Defaults, p.options.Syntax.Literal, p.options.Of = false, false, "the schema"
		p.rules.SkipBlank, p.rules.ShortRows, p.rules.QuotedNulls, p.rules.Exponents = true, true, false, false
		if src.has("header") && !src.anyHeader {
			p.options.Header = textfile.Present
		}
	}
	p.rules.ShortRows = p.rules.ShortRows && o["mode"] == ""
	return nil
}

// planCSV finds the columns of CSV files. Those of several files are matched by name.
func (src *FileSource) planCSV(ctx context.Context, p *textPlan, files []textFile, partitions []deltalake.Field) error {
	known := without(slices.Concat(src.Columns, src.Target), partitions)
	if err := src.setCSVOptions(p, known); err != nil {
		return err
	}
	sample, indexes := &infer.Sample{Dialect: infer.Spark}, make([][]int, len(files))
	if src.detects {
		sample.Dialect = infer.Table
	}
	for i := range files {
		err := files[i].scan(p.options, func(scan *textfile.Scanner) error {
			names := src.cellNames(scan.Form, known)
			for k, name := range names {
				at := column.FieldIndex(p.fields, name)
				if at < 0 && column.FieldIndex(partitions, name) < 0 {
					at, p.fields = len(p.fields), append(p.fields, deltalake.Col(name, stringType))
				}
				indexes[i] = append(indexes[i], at)
				if at < 0 || src.knownType(known, name, at) != nil {
					names[k] = ""
				}
			}
			if !src.has("inferschema") || src.Columns != nil || strings.Join(names, "") == "" {
				return nil
			}
			return intake.SampleCSV(ctx, scan, p.rules, names, math.MaxInt, sample)
		})
		if err != nil {
			return err
		}
	}
	if p.fields == nil {
		return fmt.Errorf("%s has no columns", files[0].location)
	}
	inferred := sample.Fields()
	for i, f := range p.fields {
		if t := src.knownType(known, f.Name, i); t != nil && isParsed(t) {
			p.fields[i].Type = t
		} else if at := column.FieldIndex(inferred, f.Name); at >= 0 {
			p.fields[i].Type = inferred[at].Type
		}
	}
	p.reader = func(file int, form *textfile.Form, rules csvcodec.Rules) intake.ReadFunc {
		return csvcodec.NewDecoder(form, rules, deltalake.NewSchema(p.fields...), indexes[file]).Read
	}
	return nil
}

// isParsed reports whether the readers make values of a type from text. SQL casts a string to any other.
func isParsed(t *deltalake.Type) bool {
	return t.Primitive() && t.Kind != deltalake.KindBinary && !t.IsInterval() && !t.IsVoid()
}

func without(fields, others []deltalake.Field) []deltalake.Field {
	isOther := func(f deltalake.Field) bool { return column.FieldIndex(others, f.Name) >= 0 }
	return slices.DeleteFunc(slices.Clone(fields), isOther)
}

// knownType returns the type that the declaration or the target has for a column of the files, or nil.
func (src *FileSource) knownType(known []deltalake.Field, name string, at int) *deltalake.Type {
	if !src.matchesByPosition() {
		at = column.FieldIndex(known, name)
	} else if src.Target != nil {
		known = src.Target // partition columns come last in the rows, whatever their names are
	}
	if at < 0 || at >= len(known) {
		return nil
	}
	return known[at].Type
}

// cellNames returns a distinct name for each cell in the records of a file.
func (src *FileSource) cellNames(form *textfile.Form, known []deltalake.Field) (names []string) {
	header := slices.Clone(form.Header)
	for i := range form.Width - len(header) {
		header = append(header, fmt.Sprint("_c", i))
	}
	unnamed := func(i int) string { return fmt.Sprintf("column%0*d", len(strconv.Itoa(form.Width-1)), i) }
	fixed := known != nil && !src.Evolves // a column that they lack would fail the statement
	if n := len(csvcodec.WithoutPadding(header)); src.detects || fixed && n >= len(known) {
		header = header[:n]
	}
	for i, name := range header {
		name = cmp.Or(name, unnamed(i))
		if fixed && column.FieldIndex(known, name) < 0 {
			name = spelledAsIn(known, name, header)
		}
		distinct := name
		for n := 1; column.ContainsFold(names, distinct); n++ {
			distinct = fmt.Sprint(name, "_", n)
		}
		names = append(names, distinct)
	}
	return names
}

// spelledAsIn returns the name of the field that a name such as "Order Date" means, unless that name is taken.
func spelledAsIn(fields []deltalake.Field, name string, taken []string) string {
	at := cell.NamesOf(fields).Like([]byte(name))
	if at < 0 || column.ContainsFold(taken, fields[at].Name) {
		return name
	}
	return fields[at].Name
}

// csvQuery returns the query for the files of a table that have one syntax. Their columns are matched by position.
func (h *hiveTable) csvQuery(ctx context.Context, c *hive.CSV, files []textFile) (string, error) {
	p := &textPlan{fields: h.fileFields(), rules: csvcodec.Rules{Parser: h.e.sparkValues()}}
	separator := c.Delimiter
	if separator == "," && c.Quote != "" {
		separator = ""
	}
	if err := p.setSyntax(separator, c.Quote, c.Escape, c.HeaderLines == 1); err != nil {
		return "", err
	}
	p.options.Columns, p.rules.ShortRows = textfile.ColumnsOf(p.fields), c.HeaderLines > 0 || c.Quote == ""
	p.options.Encoding = c.Encoding
	if c.HeaderLines > 1 {
		p.options.SkipLines = c.HeaderLines
	}
	if c.Null != nil {
		p.rules.Nulls = []string{*c.Null}
	}
	p.rules.EmptyIsNull = c.EmptyIsNull
	p.reader = func(_ int, form *textfile.Form, rules csvcodec.Rules) intake.ReadFunc {
		return csvcodec.NewDecoder(form, rules, deltalake.NewSchema(p.fields...), nil).Read
	}
	plan := func() (*textPlan, error) { return p, checkHeaders(files, p.options) }
	d, err := h.e.decode(ctx, files, h.keys, []any{c, p.fields}, plan)
	if err != nil {
		return "", err
	}
	return d.query(), nil
}

// checkHeaders refuses files whose headers differ.
func checkHeaders(files []textFile, o textfile.Options) (err error) {
	var first []string
	var where string
	for i := 0; o.Header == textfile.First && i < len(files) && err == nil; i++ {
		err = files[i].scan(o, func(scan *textfile.Scanner) error {
			if header := scan.Form.Header; first == nil {
				first, where = header, files[i].location
			} else if header != nil && !slices.EqualFunc(first, header, strings.EqualFold) {
				return fmt.Errorf("it and %s have different headers, and a table reads columns by position: "+
					"load them with COPY INTO", where)
			}
			return nil
		})
	}
	return err
}
