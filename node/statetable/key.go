package statetable

import (
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"math"
	"math/bits"
	"regexp"
	"strconv"
	"strings"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/rowtype"
)

// A keyCodec converts the keys of one operator between values and the bytes in its row keys.
type keyCodec interface {
	valueType() *valueType
	encode(key any) ([]byte, error)
	decode(b []byte) (any, error)
}

var errKeyType = errors.New("a stored key does not have the operator's key type")

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// hashOf returns the hash of an encoded key, as docs/internals/format/rows.md defines it.
func hashOf(key []byte) uint32 {
	h := crc32.Checksum(key, castagnoli)
	h = (h ^ h>>16) * 0x85ebca6b
	h = (h ^ h>>13) * 0xc2b2ae35
	return h ^ h>>16
}

// A goKey is the keyCodec of a Go operator.
type goKey struct {
	t          *valueType
	normalized bool
}

func (k goKey) valueType() *valueType { return k.t }

// goKeyType returns the valueType of a description.
func goKeyType(d dataflow.KeyType, normalized bool) (*valueType, error) {
	switch d.Kind {
	case "bool":
		return simple(kindBool), nil
	case "string":
		return simple(kindString), nil
	case "uint64":
		return simple(kindUint64), nil
	case "int8", "int16", "int32", "int64":
		size, _ := strconv.Atoi(d.Kind[3:])
		return integer(math.MinInt64>>(64-size), math.MaxInt64>>(64-size)), nil
	case "uint8", "uint16", "uint32":
		size, _ := strconv.Atoi(d.Kind[4:])
		return integer(0, 1<<size-1), nil
	case dataflow.KeyDecimal:
		return &valueType{kind: kindDecimal, anyScale: normalized}, nil
	}
	fields, err := mapItems(d.Fields, func(f dataflow.KeyType) (field, error) {
		t, err := goKeyType(f, normalized)
		return field{name: f.Name + rowtype.FieldName(f.GoName), typ: t}, err
	})
	switch {
	case err != nil:
		return nil, err
	case d.Kind == dataflow.KeyStruct:
		return recordOf(fields...), nil
	case d.Kind != dataflow.KeyArray || len(fields) != 1 || d.Len < 0:
		return nil, fmt.Errorf("its keys have a part of the unknown kind %q: use a newer weir", d.Kind)
	case d.Fields[0].Kind == "uint8":
		return &valueType{kind: kindBytes, length: d.Len}, nil
	}
	return arrayOf(fields[0].typ, d.Len), nil
}

// size returns the bytes that an integer takes in a key.
func (t *valueType) size() int { return (bits.Len64(uint64(t.max)) + 7) / 8 }

func (k goKey) encode(key any) ([]byte, error) {
	if k.t.kind == kindString {
		return []byte(key.(string)), nil
	}
	if k.normalized {
		key = normalize(key)
	}
	return appendKeyPart(nil, k.t, key), nil
}

func appendKeyPart(dst []byte, t *valueType, v any) []byte {
	switch v := v.(type) {
	case int64:
		return append(dst, binary.BigEndian.AppendUint64(nil, uint64(v))[8-t.size():]...)
	case string:
		return appendSized(dst, []byte(v))
	case dataflow.Decimal:
		hi, lo := v.Parts()
		return append(binary.BigEndian.AppendUint64(binary.BigEndian.AppendUint64(dst, uint64(hi)), lo), byte(v.Scale()))
	case []any:
		for i, item := range v {
			dst = appendKeyPart(dst, t.part(i), item)
		}
		return dst
	}
	return appendValue(dst, t, v) // booleans, uint64 and byte arrays are as in Avro
}

// part returns the type of a record's field or an array's element.
func (t *valueType) part(i int) *valueType {
	if t.kind == kindArray {
		return t.elem
	}
	return t.fields[i].typ
}

func (k goKey) decode(b []byte) (any, error) {
	if k.t.kind == kindString {
		return string(b), nil
	}
	r := reader{rest: b}
	v := r.keyPart(k.t)
	if r.end() != nil {
		return nil, errKeyType
	}
	return v, nil
}

func (r *reader) keyPart(t *valueType) any {
	switch t.kind {
	case kindInt:
		v, unused := r.word(t.size()), 64-8*t.size()
		if t.min < 0 {
			return int64(v<<unused) >> unused
		}
		return int64(v)
	case kindString:
		return string(r.sized())
	case kindDecimal:
		d, err := dataflow.DecimalFromParts(int64(r.word(8)), r.word(8), int(r.word(1)))
		if err != nil {
			r.fail()
		}
		return d
	case kindRecord, kindArray:
		parts := make([]any, max(len(t.fields), t.length))
		for i := range parts {
			parts[i] = r.keyPart(t.part(i))
		}
		return parts
	}
	return r.value(t, 0)
}

// normalize gives the decimals in a key the least scale that holds their values.
func normalize(key any) any {
	switch v := key.(type) {
	case dataflow.Decimal:
		for v.Scale() > 0 {
			shorter, err := v.Rescale(v.Scale() - 1)
			if err != nil {
				break
			}
			v = shorter
		}
		return v
	case []any:
		parts := make([]any, len(v))
		for i := range v {
			parts[i] = normalize(v[i])
		}
		return parts
	}
	return key
}

var keyToken = regexp.MustCompile(`^(?:\[(\d+)\]|struct\{|\w+)`)

// cutKeyType reads the beginning of an Operator.Key, which is all that older versions recorded of a key. It has no
// names, so the fields of a struct are called f1, f2 and so on.
func cutKeyType(text string, normalized bool) (d dataflow.KeyType, rest string) {
	if rest, ok := strings.CutPrefix(text, "struct{int64, uint64, int8}"); ok && normalized {
		return dataflow.KeyType{Kind: dataflow.KeyDecimal}, rest
	}
	m := keyToken.FindStringSubmatch(text)
	if m == nil {
		return dataflow.KeyType{Kind: text}, ""
	}
	rest = text[len(m[0]):]
	if n, err := strconv.Atoi(m[1]); err == nil {
		elem, rest := cutKeyType(rest, normalized)
		return dataflow.KeyType{Kind: dataflow.KeyArray, Len: n, Fields: []dataflow.KeyType{elem}}, rest
	}
	if m[0] != "struct{" {
		return dataflow.KeyType{Kind: m[0]}, rest
	}
	d.Kind = dataflow.KeyStruct
	for rest != "" && rest[0] != '}' {
		var f dataflow.KeyType
		f, rest = cutKeyType(strings.TrimPrefix(rest, ", "), normalized)
		f.Name = fmt.Sprint("f", len(d.Fields)+1)
		d.Fields = append(d.Fields, f)
	}
	return d, strings.TrimPrefix(rest, "}")
}

// parseKey reads a key as a user writes it: a string as it is, and anything else as JSON. A flow's key of one column
// may be just the value.
func parseKey(k keyCodec, text string) (any, error) {
	if k, ok := k.(sqlKey); ok {
		return k.parse(text)
	}
	t := k.valueType()
	v, err := parseJSON(text)
	if err != nil && strings.HasPrefix(text, "{") && t.kind == kindRecord && len(t.fields) > 1 {
		return nil, err
	}
	if err != nil || t.kind == kindString || t.kind == kindBytes {
		v = text
	}
	if _, isFlow := k.(flowKey); isFlow && len(t.fields) == 1 {
		if members, _ := v.(map[string]any); len(members) != 1 {
			if only := t.fields[0].typ; only.kind == kindOptional && (only.elem.kind == kindString || only.elem.kind == kindBytes) {
				v = text
			}
			v = []any{v}
		}
	}
	return coerce(t, v)
}
