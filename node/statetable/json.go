package statetable

import (
	"bytes"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"strconv"
	"time"
)

// appendJSON appends a value as JSON. Bytes are hexadecimal strings. Numbers that JSON lacks, such as NaN, are strings.
func appendJSON(dst []byte, t *valueType, v any) []byte {
	if v == nil {
		return append(dst, "null"...)
	}
	switch t.kind {
	case kindOptional:
		return appendJSON(dst, t.elem, v)
	case kindFloat32:
		return appendFloat(dst, float64(v.(float32)), 32)
	case kindFloat64:
		return appendFloat(dst, v.(float64), 64)
	case kindString:
		return appendString(dst, v.(string))
	case kindBytes:
		return appendString(dst, hex.EncodeToString(v.([]byte)))
	case kindTime:
		return appendString(dst, v.(time.Time).Format(time.RFC3339Nano))
	case kindDate:
		return appendString(dst, v.(time.Time).Format(time.DateOnly))
	case kindRecord:
		return appendRecord(dst, t, v.([]any))
	case kindArray:
		dst = append(dst, '[')
		for _, item := range v.([]any) {
			dst = append(appendJSON(dst, t.elem, item), ',')
		}
		return closeJSON(dst, ']')
	case kindMap:
		return appendMap(dst, t, v.([]entry))
	}
	return fmt.Append(dst, v)
}

// closeJSON ends an array or an object, each of whose members is followed by a comma.
func closeJSON(dst []byte, bracket byte) []byte {
	return append(bytes.TrimSuffix(dst, []byte{','}), bracket)
}

func appendRecord(dst []byte, t *valueType, values []any) []byte {
	dst = append(dst, '{')
	for i, f := range t.fields {
		if values[i] != nil || !t.sparse {
			dst = append(appendJSON(append(appendString(dst, f.name), ':'), f.typ, values[i]), ',')
		}
	}
	return closeJSON(dst, '}')
}

// appendMap appends an object if the keys are strings, and otherwise an array of keys with their values.
func appendMap(dst []byte, t *valueType, entries []entry) []byte {
	if t.key.kind != kindString {
		return appendJSON(dst, t.asArray(), entriesAsRecords(entries))
	}
	dst = append(dst, '{')
	for _, e := range entries {
		dst = append(appendJSON(append(appendString(dst, e.key.(string)), ':'), t.elem, e.value), ',')
	}
	return closeJSON(dst, '}')
}

// asArray returns the type of a map as an array of its entries.
func (t *valueType) asArray() *valueType {
	return arrayOf(recordOf(field{name: "key", typ: t.key}, field{name: "value", typ: t.elem}), unbounded)
}

func entriesAsRecords(entries []entry) []any {
	records := make([]any, len(entries))
	for i, e := range entries {
		records[i] = []any{e.key, e.value}
	}
	return records
}

func appendFloat(dst []byte, f float64, size int) []byte {
	if math.IsNaN(f) || math.IsInf(f, 0) {
		return appendString(dst, fmt.Sprint(f))
	}
	if abs := math.Abs(f); abs != 0 && (abs < 1e-6 || abs >= 1e21) {
		return strconv.AppendFloat(dst, f, 'e', -1, size)
	}
	return strconv.AppendFloat(dst, f, 'f', -1, size)
}

func appendString(dst []byte, s string) []byte {
	b, _ := json.Marshal(s) // a string always has an encoding
	return append(dst, b...)
}

// parseJSON reads one JSON value for coerce.
func parseJSON(text string) (v any, err error) {
	if !json.Valid([]byte(text)) {
		return nil, errors.New("it is not valid JSON")
	}
	d := json.NewDecoder(bytes.NewReader([]byte(text)))
	d.UseNumber()
	err = d.Decode(&v)
	return v, err
}
