package erasure

import (
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/internal/model"
)

// This file finds erased people in the rows of a table, and masks them where they are a second party.

// CanIdentify reports whether a column of a type can be an identity column. Other values have several spellings.
func CanIdentify(t *column.Type) bool {
	switch t.Kind {
	case column.KindString, column.KindByte, column.KindShort, column.KindInteger, column.KindLong:
		return true
	default:
		return t.Kind == column.KindDecimal && t.Scale == 0
	}
}

// FieldAt returns the column or the field of a struct at a path. A field of the JSON in a text counts as a string.
func FieldAt(fields []column.Field, path string) (_ column.Field, found bool) {
	stored, inText, isInText := strings.Cut(path, model.InJSON)
	var f column.Field
	for _, i := range indexesOf(fields, stored) {
		f, found = fields[i], true
		fields = f.Type.Fields
	}
	if !found || !isInText {
		return f, found
	}
	isText := f.Type.Kind == column.KindString || f.Type.Kind == column.KindBinary
	return column.Col(inText, column.Of(column.KindString)), isText
}

// indexesOf returns the positions of the fields along a path, or nil if there is none.
func indexesOf(fields []column.Field, path string) []int {
	if i := column.FieldIndex(fields, path); i >= 0 {
		return []int{i}
	}
	first, rest, _ := strings.Cut(path, ".")
	if i := column.FieldIndex(fields, first); i >= 0 {
		if below := indexesOf(fields[i].Type.Fields, rest); below != nil {
			return append([]int{i}, below...)
		}
	}
	return nil
}

// Values calls visit with the text of each value at a path that is not null. For a path into JSON, that is the whole
// text. The text is valid during the call.
func Values(b *column.Batch, path string, visit func(row int, text []byte)) {
	stored, _, _ := strings.Cut(path, model.InJSON)
	at := indexesOf(b.Schema.Fields, stored)
	if at == nil {
		return
	}
	v := b.Columns[at[0]]
	for _, i := range at[1:] {
		v = v.Member(i)
	}
	var text []byte
	for row := range b.Len {
		switch {
		case v.Null(row):
		case v.Type.Kind == column.KindString || v.Type.Kind == column.KindBinary:
			visit(row, v.Bytes(row))
		default:
			text = column.ScalarAt(v, row).AppendText(text[:0])
			visit(row, text)
		}
	}
}

// inText returns the matcher for the JSON in a column, and whether the column has a path into JSON.
func (m Matcher) inText(e *erasedValues) (Matcher, bool) {
	field := *e
	var isInText bool
	_, field.column, isInText = strings.Cut(e.column, model.InJSON)
	return Matcher{columns: []*erasedValues{&field}, at: m.at}, isInText
}

// Rows returns the rows of a batch that are of erased people, in order. The batch must have all of Columns.
func (m Matcher) Rows(b *column.Batch) (rows []int32, err error) {
	named := make([]bool, b.Len) // an identity column has a value
	var mentioning []int32       // the rescued fields mention a person
	for _, e := range m.columns {
		f, found := FieldAt(b.Schema.Fields, e.column)
		if !found {
			return nil, fmt.Errorf("the rows lack the identity column %s: correct identities in weir.yaml", e.column)
		}
		if !CanIdentify(f.Type) {
			return nil, fmt.Errorf("the identity column %s has the type %s: declare a string or an integer", e.column, f.Type)
		}
		if e.mask {
			continue
		}
		record, isInText := m.inText(e)
		stored, _, _ := strings.Cut(e.column, model.InJSON)
		isRescued := slices.Contains(RescuedColumns, stored)
		Values(b, e.column, func(row int, text []byte) {
			named[row] = named[row] || !isInText || isRescued && record.examine(text).named
			if isInText && record.Raw(text) || !isInText && e.has(text, m.at) {
				rows = append(rows, int32(row))
			} else if isRescued && record.Letter(text) {
				mentioning = append(mentioning, int32(row))
			}
		})
	}
	rows = append(rows, slices.DeleteFunc(mentioning, func(row int32) bool { return named[row] })...)
	slices.Sort(rows)
	return slices.Compact(rows), nil
}

// Masked returns a batch with null wherever a masked column names an erased person, and the rows that differ, in order.
// It does not change b.
func (m Matcher) Masked(b *column.Batch) (_ *column.Batch, rows []int32) {
	for _, e := range m.columns {
		if !e.mask {
			continue
		}
		record, isInText := m.inText(e)
		replacements := map[int][]byte{} // by row; nil stands for null
		Values(b, e.column, func(row int, text []byte) {
			var masked []byte
			if isInText {
				masked = record.Mask(text)
			}
			if masked != nil || !isInText && e.has(text, m.at) {
				replacements[row], rows = masked, append(rows, int32(row))
			}
		})
		if len(replacements) > 0 {
			stored, _, _ := strings.Cut(e.column, model.InJSON)
			columns := replaceValues(b.Columns, indexesOf(b.Schema.Fields, stored), replacements)
			b = &column.Batch{Schema: b.Schema, Len: b.Len, Columns: columns}
		}
	}
	slices.Sort(rows)
	return b, slices.Compact(rows)
}

// replaceValues returns a copy of some vectors in which the one at a path has other values in some rows.
func replaceValues(vectors []*column.Vector, at []int, replacements map[int][]byte) []*column.Vector {
	vectors = slices.Clone(vectors)
	old := vectors[at[0]]
	if len(at) > 1 {
		parent := *old
		parent.Children = replaceValues(old.Children, at[1:], replacements)
		vectors[at[0]] = &parent
		return vectors
	}
	v := column.NewVector(old.Type)
	for row := range old.Len {
		switch text, replaced := replacements[row]; {
		case !replaced:
			v.AppendFrom(old, row)
		case text == nil:
			v.AppendNull()
		default:
			v.AppendBytes(text)
		}
	}
	vectors[at[0]] = v
	return vectors
}
