package statetable

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"math"
	"math/bits"
	"slices"
	"time"

	"github.com/weirstream/weir/dataflow"
)

var errDamaged = errors.New("a stored row does not match its schema")

// maxDepth is how deep values may be nested. A job's codec allows 1,000 levels, each of which is up to three here.
const maxDepth = 3000

// A reader takes values from the front of stored bytes. After its first error it returns zeros.
type reader struct {
	rest []byte
	err  error
}

func (r *reader) fail() { r.rest, r.err = nil, errDamaged }

// end returns the reader's error. Bytes that are left over are an error too.
func (r *reader) end() error {
	if len(r.rest) > 0 {
		r.fail()
	}
	return r.err
}

func (r *reader) take(n int64) []byte {
	if n < 0 || n > int64(len(r.rest)) {
		r.fail()
		return nil
	}
	b := r.rest[:n]
	r.rest = r.rest[n:]
	return b
}

// word reads a big-endian number of up to 8 bytes.
func (r *reader) word(size int) (v uint64) {
	for _, b := range r.take(int64(size)) {
		v = v<<8 | uint64(b)
	}
	return v
}

func (r *reader) uvarint() uint64 {
	v, n := binary.Uvarint(r.rest)
	if n <= 0 {
		r.fail()
		return 0
	}
	r.rest = r.rest[n:]
	return v
}

func (r *reader) varint() int64 {
	u := r.uvarint()
	return int64(u>>1) ^ -int64(u&1)
}

// sized reads bytes that follow their length as a uvarint.
func (r *reader) sized() []byte { return r.take(int64(r.uvarint())) }

func appendSized(dst, b []byte) []byte {
	return append(binary.AppendUvarint(dst, uint64(len(b))), b...)
}

// value reads a value in Avro's binary encoding. It shares no memory with the reader.
func (r *reader) value(t *valueType, depth int) any {
	if depth > maxDepth || r.err != nil {
		r.fail()
		return nil
	}
	switch t.kind {
	case kindBool:
		return r.word(1) != 0
	case kindInt:
		return r.varint()
	case kindUint64:
		return r.word(8)
	case kindFloat32:
		return math.Float32frombits(bits.ReverseBytes32(uint32(r.word(4))))
	case kindFloat64:
		return math.Float64frombits(bits.ReverseBytes64(r.word(8)))
	case kindString:
		return string(r.take(r.varint()))
	case kindBytes:
		n := int64(t.length)
		if n == unbounded {
			n = r.varint()
		}
		return append([]byte{}, r.take(n)...)
	case kindTime:
		return time.Unix(r.varint(), r.varint()).UTC()
	case kindDecimal:
		d, err := dataflow.FromUnscaled(r.take(r.varint()), int(r.varint()))
		if err != nil {
			r.fail()
		}
		return d
	case kindOptional:
		if r.varint() == 0 {
			return nil
		}
		return r.value(t.elem, depth+1)
	case kindRecord:
		values := make([]any, len(t.fields))
		for i, f := range t.fields {
			values[i] = r.value(f.typ, depth+1)
		}
		return values
	case kindArray:
		values := []any{}
		r.items(func() { values = append(values, r.value(t.elem, depth+1)) })
		return values
	}
	entries := []entry{}
	r.items(func() { entries = append(entries, entry{r.value(t.key, depth+1), r.value(t.elem, depth+1)}) })
	return entries
}

// maxEmptyItems bounds an array whose items take no bytes, so that a damaged count cannot exhaust the memory.
const maxEmptyItems = 1 << 20

func (r *reader) items(read func()) {
	for n := r.varint(); n != 0; n = r.varint() {
		if n < 0 || n > int64(len(r.rest))+maxEmptyItems {
			r.fail()
		}
		for ; n > 0 && r.err == nil; n-- {
			read()
		}
	}
}

// appendValue appends the bytes that the job's codec writes for the same value.
func appendValue(dst []byte, t *valueType, v any) []byte {
	switch t.kind {
	case kindBool:
		return append(dst, boolByte(v.(bool)))
	case kindInt:
		return binary.AppendVarint(dst, v.(int64))
	case kindUint64:
		return binary.BigEndian.AppendUint64(dst, v.(uint64))
	case kindFloat32:
		return binary.LittleEndian.AppendUint32(dst, math.Float32bits(v.(float32)))
	case kindFloat64:
		return binary.LittleEndian.AppendUint64(dst, math.Float64bits(v.(float64)))
	case kindString:
		return append(binary.AppendVarint(dst, int64(len(v.(string)))), v.(string)...)
	case kindBytes:
		if t.length == unbounded {
			dst = binary.AppendVarint(dst, int64(len(v.([]byte))))
		}
		return append(dst, v.([]byte)...)
	case kindTime:
		return binary.AppendVarint(binary.AppendVarint(dst, v.(time.Time).Unix()), int64(v.(time.Time).Nanosecond()))
	case kindDecimal:
		d := v.(dataflow.Decimal)
		return binary.AppendVarint(appendValue(dst, simple(kindBytes), d.Unscaled()), int64(d.Scale()))
	case kindOptional:
		if v == nil {
			return append(dst, 0)
		}
		return appendValue(append(dst, 2), t.elem, v)
	case kindRecord:
		for i, f := range t.fields {
			dst = appendValue(dst, f.typ, v.([]any)[i])
		}
		return dst
	case kindArray:
		if values := v.([]any); len(values) > 0 {
			dst = binary.AppendVarint(dst, int64(len(values)))
			for _, item := range values {
				dst = appendValue(dst, t.elem, item)
			}
		}
		return append(dst, 0)
	}
	var entries [][]byte // no key is the beginning of another, so they sort as their keys do
	for _, e := range v.([]entry) {
		entries = append(entries, appendValue(appendValue(nil, t.key, e.key), t.elem, e.value))
	}
	if len(entries) > 0 {
		slices.SortFunc(entries, bytes.Compare)
		dst = append(binary.AppendVarint(dst, int64(len(entries))), slices.Concat(entries...)...)
	}
	return append(dst, 0)
}

func boolByte(b bool) byte {
	if b {
		return 1
	}
	return 0
}

// evolve converts a value of an older schema as the job does when it reads it (package codec, resolve.go).
func evolve(v any, from, to *valueType) (any, error) {
	switch {
	case to.kind == kindOptional:
		return migrateOptional(v, from, to)
	case from.kind == kindInt && to.kind != kindBool, from.kind == kindFloat32 && to.kind == kindFloat64:
		return coerce(to, v)
	case from.kind == kindString && to.kind == kindBytes:
		return []byte(v.(string)), nil
	case from.kind != to.kind:
		return nil, fmt.Errorf("a value was stored as %s, which cannot become %s", from, to)
	case to.kind == kindRecord:
		return migrateRecord(v.([]any), from, to)
	case to.kind == kindArray:
		return mapItems(v.([]any), func(item any) (any, error) { return evolve(item, from.elem, to.elem) })
	case to.kind == kindMap:
		return mapItems(v.([]entry), func(e entry) (entry, error) {
			key, keyErr := evolve(e.key, from.key, to.key)
			value, err := evolve(e.value, from.elem, to.elem)
			return entry{key, value}, errors.Join(keyErr, err)
		})
	}
	return v, nil
}

func migrateOptional(v any, from, to *valueType) (any, error) {
	inner := to.elem.boxed()
	switch {
	case inner != nil && (from.kind != kindOptional || from.elem.boxed() == nil):
		value, err := evolve(v, from, inner)
		return []any{value}, err
	case from.kind != kindOptional:
		return evolve(v, from, to.elem)
	case v == nil:
		return nil, nil
	}
	return evolve(v, from.elem, to.elem)
}

func migrateRecord(values []any, from, to *valueType) (any, error) {
	return mapItems(to.fields, func(f field) (any, error) {
		i := slices.IndexFunc(from.fields, func(old field) bool { return old.name == f.name })
		if i < 0 {
			i = slices.IndexFunc(from.fields, func(old field) bool { return old.name == f.was })
		}
		if i < 0 {
			return f.typ.zero(), nil
		}
		v, err := evolve(values[i], from.fields[i].typ, f.typ)
		return v, within(f.name, err)
	})
}

func mapItems[From, To any](items []From, convert func(From) (To, error)) ([]To, error) {
	out := make([]To, len(items))
	for i, item := range items {
		var err error
		if out[i], err = convert(item); err != nil {
			return nil, err
		}
	}
	return out, nil
}
