package avro

import (
	"encoding/binary"
	"encoding/json"
	"maps"
	"math"
	"slices"
	"unicode/utf8"

	"github.com/weirstream/weir/formats/internal/logical"
)

// defaultOf returns the conversion for a field of a reader's record that the writer's lacks.
func defaultOf(r *Type, k int) conversion {
	value, given := r.parsed.FieldAttributes(k)["default"]
	if !given {
		return failure("the writer's schema lacks it: give it a default in the reader schema")
	}
	var e defaultEncoder
	if !e.encode(r.children[k], value) {
		return failure("its default in the reader schema is not a value of its type, %s", r.children[k].label())
	}
	return func(in *cursor) { in.out = append(in.out, e.out...) }
}

// A defaultEncoder encodes the JSON value of a default.
type defaultEncoder struct {
	out     []byte
	records int // so far; the default of a recursive record may have no end
}

// encode reports whether the value has the type.
func (e *defaultEncoder) encode(t *Type, value any) bool {
	if t.kind == kindUnion {
		start := len(e.out)
		for i, branch := range t.children {
			e.out = binary.AppendVarint(e.out[:start], int64(i))
			if e.encode(branch, value) {
				return true
			}
		}
		return false
	}
	switch value := value.(type) {
	case bool:
		e.out = append(e.out, map[bool]byte{true: 1}[value])
		return t.kind == kindBoolean
	case json.Number:
		return e.number(t, value)
	case string:
		return e.text(t, value)
	case []any:
		return t.kind == kindArray && e.items(t, nil, value)
	case object:
		if t.kind == kindRecord {
			return e.record(t, value)
		}
		keys, values := slices.Sorted(maps.Keys(value)), []any{}
		for _, key := range keys {
			values = append(values, value[key])
		}
		return t.kind == kindMap && e.items(t, keys, values)
	}
	return t.isNull()
}

func (e *defaultEncoder) number(t *Type, number json.Number) bool {
	if t.isInteger() {
		n, err := number.Int64()
		e.out = binary.AppendVarint(e.out, n)
		return err == nil && (t.kind == kindLong || n == int64(int32(n)))
	}
	f, err := number.Float64()
	if t.kind == kindFloat {
		e.out = appendFloat(e.out, float32(f))
		return err == nil
	}
	e.out = appendDouble(e.out, f)
	return err == nil && t.kind == kindDouble
}

func (e *defaultEncoder) text(t *Type, text string) bool {
	switch {
	case t.kind == kindString:
		e.out = appendBytes(e.out, []byte(text))
		return true
	case t.kind == kindEnum:
		i := slices.Index(t.parsed.Symbols, text)
		e.out = binary.AppendVarint(e.out, int64(i))
		return i >= 0
	case t.kind == kindBytes:
		e.out = binary.AppendVarint(e.out, int64(utf8.RuneCountInString(text)))
	case t.kind != kindFixed || utf8.RuneCountInString(text) != t.parsed.Size:
		return slices.Contains([]string{"NaN", "Infinity", "-Infinity"}, text) && e.number(t, json.Number(text))
	}
	for _, c := range text { // each code point is a byte
		if c > math.MaxUint8 {
			return false
		}
		e.out = append(e.out, byte(c))
	}
	return true
}

func (e *defaultEncoder) items(t *Type, keys []string, values []any) bool {
	for i, value := range values {
		e.out = binary.AppendVarint(e.out, 1)
		if keys != nil {
			e.out = appendBytes(e.out, []byte(keys[i]))
		}
		if !e.encode(t.children[0], value) {
			return false
		}
	}
	e.out = append(e.out, 0)
	return true
}

func (e *defaultEncoder) record(t *Type, members object) bool {
	e.records++
	for i, name := range t.names {
		value, given := members[name]
		if !given {
			value, given = t.parsed.FieldAttributes(i)["default"]
		}
		if !given || e.records > logical.MaxTypes || !e.encode(t.children[i], value) {
			return false
		}
	}
	return true
}
