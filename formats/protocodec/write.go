package protocodec

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"math"
	"reflect"
	"slices"
	"time"
	"unicode/utf8"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/internal/shape"
)

// append appends the message at p.
func (m *protoMessage) append(dst []byte, p unsafe.Pointer, depth int) (_ []byte, err error) {
	if depth > shape.MaxDepth {
		return nil, shape.ErrDepth
	}
	for i := range m.fields {
		f := &m.fields[i]
		v := unsafe.Add(p, f.off)
		switch {
		case f.key != nil:
			dst, err = f.appendMap(dst, v, depth)
		case f.many != nil:
			dst, err = f.appendMany(dst, v, depth)
		default:
			dst, err = f.appendOne(dst, v, f.ptr, depth)
		}
		if err != nil {
			return nil, err
		}
	}
	return dst, nil
}

// appendOne appends the field with the value at v, unless that is its default; always: also then.
func (f *protoField) appendOne(dst []byte, v unsafe.Pointer, always bool, depth int) ([]byte, error) {
	if f.ptr {
		if v = *(*unsafe.Pointer)(v); v == nil {
			if f.many != nil {
				return nil, fmt.Errorf("codec: %s: one of its elements is nil, which Protobuf cannot hold", f.path)
			}
			return dst, nil
		}
	}
	start := len(dst)
	dst = protowire.AppendTag(dst, protowire.Number(f.num), f.wire(f.s))
	dst, zero, err := f.appendValue(dst, f.s, v, depth)
	if err != nil {
		return nil, err
	}
	if zero && !always {
		return dst[:start], nil
	}
	return dst, nil
}

func (f *protoField) wire(s *shape.Shape) protowire.Type {
	switch {
	case s.Kind <= shape.Uint64:
		return protowire.VarintType
	case s.Kind == shape.Float32:
		return protowire.Fixed32Type
	case s.Kind == shape.Float64:
		return protowire.Fixed64Type
	}
	return protowire.BytesType
}

// appendValue appends a value without its tag, and tells whether it is the type's default.
func (f *protoField) appendValue(dst []byte, s *shape.Shape, v unsafe.Pointer, depth int) (_ []byte, zero bool, err error) {
	var n uint64
	switch s.Kind {
	case shape.Bool, shape.Uint8:
		n = uint64(*(*uint8)(v))
	case shape.Int8:
		n = uint64(*(*int8)(v))
	case shape.Int16:
		n = uint64(*(*int16)(v))
	case shape.Int32:
		n = uint64(*(*int32)(v))
	case shape.Int64, shape.Uint64:
		n = *(*uint64)(v)
	case shape.Uint16:
		n = uint64(*(*uint16)(v))
	case shape.Uint32:
		n = uint64(*(*uint32)(v))
	case shape.Float32:
		n := *(*uint32)(v)
		return protowire.AppendFixed32(dst, n), n == 0, nil
	case shape.Float64:
		n := *(*uint64)(v)
		return protowire.AppendFixed64(dst, n), n == 0, nil
	case shape.String:
		t := *(*string)(v)
		if !utf8.ValidString(t) {
			return nil, false, fmt.Errorf("codec: %s: it is not UTF-8, as a string of Protobuf has to be: make it a []byte", f.path)
		}
		return protowire.AppendString(dst, t), t == "", nil
	case shape.Bytes:
		b := *(*[]byte)(v)
		return protowire.AppendBytes(dst, b), len(b) == 0, nil
	case shape.Fixed:
		return protowire.AppendBytes(dst, unsafe.Slice((*byte)(v), s.N)), s.N == 0, nil
	case shape.Decimal:
		d := (*dataflow.Decimal)(v)
		text := d.Append(nil)
		return protowire.AppendBytes(dst, text), *d == dataflow.Decimal{}, nil
	default:
		return f.appendMessage(dst, s, v, depth)
	}
	return protowire.AppendVarint(dst, n), n == 0, nil
}

// appendMessage appends a message behind its length.
func (f *protoField) appendMessage(dst []byte, s *shape.Shape, v unsafe.Pointer, depth int) (_ []byte, zero bool, err error) {
	at := len(dst)
	dst = append(dst, 0)
	if s.Kind == shape.Time {
		t := *(*time.Time)(v)
		if y := t.Year(); y < 1 || y > 9999 {
			return nil, false, fmt.Errorf("codec: %s: the year %d is none of a google.protobuf.Timestamp", f.path, y)
		}
		if t.IsZero() {
			zero = true
		}
		dst = protowire.AppendVarint(append(dst, 1<<3), uint64(t.Unix()))
		dst = protowire.AppendVarint(append(dst, 2<<3), uint64(t.Nanosecond()))
	} else if dst, err = f.msg.append(dst, v, depth+1); err != nil {
		return nil, false, err
	}
	n := len(dst) - at - 1
	if n < 0x80 {
		dst[at] = byte(n)
		return dst, zero || n == 0, nil
	}
	var size [binary.MaxVarintLen64]byte
	return slices.Replace(dst, at, at+1, size[:binary.PutUvarint(size[:], uint64(n))]...), false, nil
}

// appendMany appends a slice; numbers lie packed.
func (f *protoField) appendMany(dst []byte, v unsafe.Pointer, depth int) (_ []byte, err error) {
	b := *(*[]byte)(v) // any slice has this header
	n, at, size := len(b), unsafe.Pointer(unsafe.SliceData(b)), f.many.Elem.Size
	if f.wire(f.s) == protowire.BytesType {
		for i := range n {
			if dst, err = f.appendOne(dst, unsafe.Add(at, uintptr(i)*size), true, depth); err != nil {
				return nil, err
			}
		}
		return dst, nil
	}
	if n == 0 {
		return dst, nil
	}
	var all []byte
	for i := range n {
		if all, _, err = f.appendValue(all, f.s, unsafe.Add(at, uintptr(i)*size), depth); err != nil {
			return nil, err
		}
	}
	return protowire.AppendBytes(protowire.AppendTag(dst, protowire.Number(f.num), protowire.BytesType), all), nil
}

// appendMap appends the entries of a map in the order of their bytes, so that equal maps are
// equal.
func (f *protoField) appendMap(dst []byte, v unsafe.Pointer, depth int) ([]byte, error) {
	m := reflect.NewAt(f.many.Type, v).Elem()
	if m.Len() > math.MaxInt32 {
		return nil, fmt.Errorf("codec: %s: it has too many entries", f.path)
	}
	key, elem := reflect.New(f.key.Type), reflect.New(f.many.Elem.Type)
	entries := make([][]byte, 0, m.Len())
	value := protoField{num: 2, path: f.path, s: f.s, msg: f.msg, ptr: f.ptr, many: f.many}
	for it := m.MapRange(); it.Next(); {
		key.Elem().SetIterKey(it)
		elem.Elem().SetIterValue(it)
		e := protowire.AppendTag(nil, 1, f.wire(f.key))
		e, _, err := f.appendValue(e, f.key, key.UnsafePointer(), depth)
		if err == nil {
			e, err = value.appendOne(e, elem.UnsafePointer(), true, depth)
		}
		if err != nil {
			return nil, err
		}
		entries = append(entries, e)
	}
	slices.SortFunc(entries, bytes.Compare)
	for _, e := range entries {
		dst = protowire.AppendBytes(protowire.AppendTag(dst, protowire.Number(f.num), protowire.BytesType), e)
	}
	return dst, nil
}
