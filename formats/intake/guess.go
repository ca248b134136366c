package intake

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"slices"
	"strconv"

	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/textfile"
)

// kinds are the types that all values of a column fit so far.
type kinds uint8

const (
	asLong kinds = 1 << iota
	asDouble
	asBoolean
	asDate
	asTimestamp
	asText
	asList
	asObject
	anything = asLong | asDouble | asBoolean | asDate | asTimestamp | asText | asList | asObject
)

// A value is what was seen of one column, or of a member of one.
type value struct {
	name   string
	fits   kinds
	some   bool              // a value that is not null was seen
	typ    *deltalake.Type   // of a Parquet column, and told
	fields map[string]*value // of objects
	order  []*value          // fields as they came
	elem   *value            // of lists
}

func (v *value) field(name string) *value {
	if v.fields == nil {
		v.fields = map[string]*value{}
	}
	f := v.fields[name]
	if f == nil {
		f = &value{name: name, fits: anything}
		v.fields[name] = f
		v.order = append(v.order, f)
	}
	return f
}

// A guess finds types for the columns that a table lacks.
type guess struct {
	value
	known *cell.Names
}

func newGuess(s *deltalake.Schema) *guess {
	names := make([]string, len(s.Fields))
	for i, f := range s.Fields {
		names[i] = f.Name
	}
	return &guess{known: cell.NewNames(names)}
}

// column returns the column of a name, nil for those of the table.
func (g *guess) column(name string) *value {
	if i, _ := g.known.Find([]byte(name)); i >= 0 || name == "" {
		return nil
	}
	return g.field(name)
}

// guess looks at all values of a file.
func (s *Source) guess(ctx context.Context, g *guess, file string) error {
	k, err := kindOf(file, s.o.Text.Encoding)
	if err != nil {
		return err
	}
	if k == parquetFile {
		for b, err := range parquet(ctx, file) {
			if err != nil {
				return err
			}
			for _, f := range b.Schema.Fields {
				if c := g.column(f.Name); c != nil {
					c.typ, c.some = f.Type, true
				}
			}
			return nil
		}
		return nil
	}
	in := *s
	in.o.Drop = true
	var form *textfile.Form
	var scratch []byte
	return in.records(ctx, file, k, func(f *textfile.Form) error { form = f; return nil }, func(record []byte) error {
		if k == jsonFile {
			row, err := object(record)
			if err != nil {
				return err
			}
			for _, name := range asWritten(record, row) {
				if c := g.column(name); c != nil {
					c.json(record, row[name])
				}
			}
			return nil
		}
		if form.Empty(record) {
			return nil
		}
		scratch = scratch[:0]
		for i, more := 0, true; more && i < len(form.Header); i++ {
			var text []byte
			var err error
			if text, _, record, more, err = form.Cell(record, &scratch); err != nil {
				return err
			}
			if c := g.column(form.Header[i]); c != nil {
				c.text(text, form.Style(i))
			}
		}
		return nil
	})
}

// text notes a cell of CSV.
func (v *value) text(text []byte, style cell.Style) {
	trimmed := cell.Trim(text)
	if len(trimmed) == 0 {
		return
	}
	v.some = true
	v.fits &= fitsOf(trimmed, style)
}

func fitsOf(text []byte, style cell.Style) kinds {
	fits := asText
	digits := text
	if digits[0] == '-' || digits[0] == '+' {
		digits = digits[1:]
	}
	// 007 and +49 are no numbers but names that are written with digits.
	code := len(digits) > 1 && digits[0] == '0' && digits[1]-'0' <= 9 || text[0] == '+'
	if number, err := style.Numbers.Number(nil, text); err == nil && !code {
		fits |= asDouble
		if isWhole(number) {
			fits |= asLong
		} else if len(number) > 17 {
			fits &^= asDouble // it would lose digits
		}
	}
	if _, ok := cell.Bool(text); ok && len(text) >= 4 {
		fits |= asBoolean
	}
	if m, err := style.Dates.Time(text); err == nil {
		if fits |= asTimestamp; !m.Clock {
			fits |= asDate
		}
	}
	return fits
}

// isWhole reports whether number is a whole one that a long holds.
func isWhole(number []byte) bool {
	for i, c := range number {
		if c-'0' > 9 && (i > 0 || c != '-') {
			return false
		}
	}
	return len(number) <= 18
}

// asWritten returns the names of an object in the order that they have in the record.
func asWritten(record []byte, object map[string]any) []string {
	names := slices.Sorted(maps.Keys(object))
	at := map[string]int{}
	for _, name := range names {
		at[name] = bytes.Index(record, []byte(strconv.Quote(name)))
	}
	slices.SortStableFunc(names, func(a, b string) int { return at[a] - at[b] })
	return names
}

// json notes a value of JSON, which is in record.
func (v *value) json(record []byte, x any) {
	if x == nil {
		return
	}
	v.some = true
	switch x := x.(type) {
	case json.Number:
		if v.fits &= asLong | asDouble; !isWhole([]byte(x)) {
			v.fits &= asDouble
		}
	case bool:
		v.fits &= asBoolean
	case string:
		fits := asText
		if t, ok := cell.ParseTime([]byte(x)); ok && !t.IsZero() {
			fits |= asTimestamp
		} else if m, err := cell.Unordered.Time([]byte(x)); err == nil && !m.Clock && len(x) == len("2026-01-31") && x[4] == '-' {
			fits |= asDate
		}
		v.fits &= fits
	case []any:
		v.fits &= asList
		if v.elem == nil {
			v.elem = &value{name: v.name, fits: anything}
		}
		for _, e := range x {
			v.elem.json(record, e)
		}
	case map[string]any:
		v.fits &= asObject
		for _, name := range asWritten(record, x) {
			v.field(name).json(record, x[name])
		}
	}
}

// kind returns the type of the column.
func (v *value) kind() (*deltalake.Type, error) {
	switch {
	case v.typ != nil:
		return v.typ, nil
	case !v.some:
		return deltalake.Of(deltalake.KindString), nil
	case v.fits&asLong != 0:
		return deltalake.Of(deltalake.KindLong), nil
	case v.fits&asDouble != 0:
		return deltalake.Of(deltalake.KindDouble), nil
	case v.fits&asBoolean != 0:
		return deltalake.Of(deltalake.KindBoolean), nil
	case v.fits&asDate != 0:
		return deltalake.Of(deltalake.KindDate), nil
	case v.fits&asTimestamp != 0:
		return deltalake.Of(deltalake.KindTimestamp), nil
	case v.fits&asText != 0:
		return deltalake.Of(deltalake.KindString), nil
	case v.fits&asList != 0:
		elem, err := v.elem.kind()
		if err != nil {
			return nil, err
		}
		return deltalake.ListOf(elem), nil
	case v.fits&asObject != 0:
		fields, err := v.columns()
		if err == nil && len(fields) == 0 {
			err = fmt.Errorf("%s holds empty objects only: name its type with --columns", v.name)
		}
		return deltalake.StructOf(fields...), err
	}
	return nil, fmt.Errorf("%s holds values of several types: name one with --columns", v.name)
}

func (v *value) columns() (out []deltalake.Field, err error) {
	for _, f := range v.order {
		t, err := f.kind()
		if err != nil {
			return nil, err
		}
		out = append(out, deltalake.Field{Name: f.name, Type: t, Nullable: true})
	}
	return out, nil
}

// schema returns the table's schema with the columns that were found.
func (g *guess) schema(s *deltalake.Schema) (*deltalake.Schema, error) {
	more, err := g.columns()
	if err != nil {
		return nil, err
	}
	if len(s.Fields)+len(more) == 0 {
		return nil, errors.New("the files hold no rows that could name columns: use --columns")
	}
	return deltalake.NewSchema(append(slices.Clone(s.Fields), more...)...), nil
}
