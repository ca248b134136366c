package debezium

import (
	"bytes"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
)

// placeholder is what Debezium sends in place of a large PostgreSQL value that an update has not changed.
const placeholder = "__debezium_unavailable_value"

// ErrPlaceholder is the reason why a change event with Debezium's placeholder is a bad record.
var ErrPlaceholder = errors.New(
	"the event has a placeholder for this unchanged value: give the PostgreSQL table REPLICA IDENTITY FULL")

// placeholderForms are its forms for the types of columns, without punctuation.
var placeholderForms = []string{
	placeholder,
	placeholder + ":" + placeholder, // hstore
	base64.StdEncoding.EncodeToString([]byte(placeholder)),
	hex.EncodeToString([]byte(placeholder)),
	"b68a35a7-17ad-35b3-af2a-ae46edb4545a",                                            // its name-based UUID
	strings.ReplaceAll(strings.Trim(fmt.Sprint([]byte(placeholder)), "[]"), " ", ","), // an array of numbers
}

const punctuation = "[]{}\"\\ \t\r\n"

// isPlaceholder reports whether a text or a JSON value is Debezium's placeholder, alone or as an array or a map.
func isPlaceholder(value []byte) bool {
	if len(value) < len(placeholder) || len(value) > 1024 {
		return false
	}
	value = bytes.TrimLeft(value, punctuation)
	begins := func(form string) bool { return len(value) > 2 && string(value[:2]) == form[:2] }
	if !slices.ContainsFunc(placeholderForms, begins) {
		return false
	}
	parts := strings.FieldsFunc(string(value), func(c rune) bool { return strings.ContainsRune(punctuation, c) })
	return slices.Contains(placeholderForms, strings.ReplaceAll(strings.Join(parts, ""), ".0", ""))
}

// Intact reports whether an Avro row can be read as it is, because no field is Debezium's placeholder.
func Intact(row avro.Value) bool {
	for _, field := range row.Fields {
		if len(field.Data) < len(placeholder) || len(field.Data) > 1024 {
			continue
		}
		text, ok := field.Bytes()
		if !ok {
			text = field.Text(nil)
		}
		if isPlaceholder(text) {
			return false
		}
	}
	return true
}

// HasPlaceholder reports whether a value that was read from a change event is Debezium's placeholder.
func HasPlaceholder(v *column.Vector, row int) bool {
	switch kind := v.Type.Kind; {
	case v.Null(row):
		return false
	case kind == column.KindString, kind == column.KindBinary:
		return isPlaceholder(v.Bytes(row))
	case v.Type.IsVariant():
		return slices.ContainsFunc(v.Children, func(part *column.Vector) bool {
			return bytes.HasSuffix(part.Bytes(row), []byte(placeholder)) && len(part.Bytes(row)) < len(placeholder)+8
		})
	case kind != column.KindList && kind != column.KindMap:
		return false
	}
	items, from, to := v.Children[0], int(v.Offsets[row]), int(v.Offsets[row+1])
	if to-from != len(placeholder) {
		return to-from == 1 && HasPlaceholder(items, from)
	}
	return spells(items.Ints, from) || spells(items.Longs, from) ||
		spells(items.Floats, from) || spells(items.Doubles, from)
}

// spells reports whether the numbers from an index on are the bytes of the placeholder.
func spells[T int32 | int64 | float32 | float64](numbers []T, from int) bool {
	to := from + len(placeholder)
	return to <= len(numbers) &&
		slices.EqualFunc(numbers[from:to], []byte(placeholder), func(n T, b byte) bool { return n == T(b) })
}
