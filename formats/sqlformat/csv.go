package sqlformat

import (
	"bytes"
	"errors"
	"fmt"
	"time"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/deltalake/column/spark"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/textfile"
)

// CSVOptions adds what a format says about its files to some options.
func CSVOptions(f *record.Format, o textfile.Options) textfile.Options {
	d := csvDialect(f)
	o.Cells, o.Defaults, o.Syntax, o.Separator, o.Header = true, true, d.Syntax, d.Separator, textfile.Absent
	if f.Delimiter == "," {
		o.Separator = 0
	}
	for _, field := range f.Fields {
		o.Columns = append(o.Columns, textfile.Column{Name: field.Name})
		if field.Type.Kind != column.KindString && !f.IgnoreErrors { // otherwise a header is a valid row
			o.Header = textfile.Maybe
		}
	}
	return o
}

func csvDialect(f *record.Format) textfile.Dialect {
	d, _ := textfile.NewDialect(f.Delimiter, f.Quote, "") // the planner has checked them
	d.Comments, d.StrictQuotes = f.Comments, true
	return d
}

func csvRules(f *record.Format, form *textfile.Form) csvcodec.Rules {
	rules := csvcodec.Rules{
		Parser:    cell.Parser{Zone: Zone(f.Zone), Exponents: true},
		ShortRows: f.IgnoreErrors || form.Header != nil, LongRows: f.IgnoreErrors, LineBreaks: true, Base64: true,
	}
	if f.Null != nil {
		rules.Nulls = []string{*f.Null}
	}
	if f.IgnoreErrors {
		rules.BadCell = func(int, error) {}
	}
	return rules
}

// Zone returns the time zone with a name that the planner has checked, or nil for UTC.
func Zone(name string) *time.Location {
	if name == "" {
		return nil
	}
	zone, _ := spark.Zone(name)
	return zone
}

// cellNames returns the name of each cell of a record. That of a cell without a field is its number.
func cellNames(f *record.Format, form *textfile.Form) (names []string) {
	for i, at := range form.Index {
		names = append(names, fmt.Sprint("cell ", i+1))
		if at >= 0 {
			names[i] = f.Fields[at].Name
		}
	}
	for i := 0; form.Index == nil && i < len(f.Fields); i++ {
		names = append(names, f.Fields[i].Name)
	}
	return names
}

// NewCSVDecoder returns the decoder of a file whose form was found with CSVOptions.
func NewCSVDecoder(f *record.Format, form *textfile.Form, schema *column.Schema) *csvcodec.Decoder {
	index := []int{}
	for _, name := range cellNames(f, form) {
		index = append(index, schema.Index(name))
	}
	return csvcodec.NewDecoder(form, csvRules(f, form), schema, index)
}

// CSVObject is ObjectOf for a record of a file.
func CSVObject(f *record.Format, form *textfile.Form, line []byte) ([]byte, error) {
	u, err := csvcodec.NewUntyped(form, csvRules(f, form), cellNames(f, form))
	if err != nil {
		return nil, err
	}
	u.Declare(f.Fields)
	line = bytes.TrimRight(line, "\r\n")
	object, err := u.Append(nil, line)
	if err == nil && object == nil {
		err = whyNoRow(line)
	}
	return object, err
}

// messageForm is the form of the CSV in the key or the value of a message.
func messageForm(f *record.Format) *textfile.Form { return &textfile.Form{Dialect: csvDialect(f)} }

// A csvReader is the Reader of CSV.
type csvReader struct{ decoder *csvcodec.Decoder }

func (r csvReader) Read(data []byte, to *column.Batch) error {
	line, before := bytes.TrimRight(data, "\r\n"), to.Len
	err := r.decoder.Read(line, to)
	if err == nil && to.Len == before {
		return whyNoRow(line)
	}
	return err
}

func whyNoRow(line []byte) error {
	if len(line) == 0 {
		return errors.New("the record is empty")
	}
	return ErrComment
}
