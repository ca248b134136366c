package jsoncodec

import (
	"encoding"
	"encoding/base64"
	"encoding/json"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/internal/jsonscan"
)

// value reads the value that begins at i into p.
func (r *jsonReader) value(n *jsonNode, i int, p unsafe.Pointer) int {
	if i >= len(r.Src) {
		return r.Want(i, "a value")
	}
	if n.detour || r.Src[i] == 'n' {
		switch {
		case n.mode != shape.JSONPlain:
			return r.custom(n, i, p)
		case r.Src[i] == 'n':
			return r.null(n, i, p)
		}
		return r.inString(n, i, p)
	}
	switch n.kind {
	case shape.String:
		s, i := r.String(i, "a string")
		if i >= 0 {
			*(*string)(p) = r.arena.String(s)
		}
		return i
	case shape.Int64, shape.Int32, shape.Int16, shape.Int8:
		return r.int(n, i, p)
	case shape.Uint64, shape.Uint32, shape.Uint16, shape.Uint8:
		return r.uint(n, i, p)
	case shape.Float64, shape.Float32:
		return r.float(n, i, p)
	case shape.Time:
		return r.time(n, i, p)
	case shape.Decimal:
		return r.decimal(i, p)
	case shape.Struct:
		return r.object(n, i, p)
	case shape.Bool:
		if r.Src[i] != 't' && r.Src[i] != 'f' {
			return r.Want(i, "true or false")
		}
		if *(*bool)(p) = r.Src[i] == 't'; *(*bool)(p) {
			return r.Literal(i, "true")
		}
		return r.Literal(i, "false")
	case shape.Ptr:
		v := *(*unsafe.Pointer)(p)
		if v == nil {
			v = reflect.New(n.shape.Elem.Type).UnsafePointer()
			*(*unsafe.Pointer)(p) = v
		}
		if !r.Enter(i) {
			return -1
		}
		i = r.value(n.elem, i, v)
		r.Depth--
		return i
	case shape.Map:
		return r.pairs(n, i, p)
	case shape.Slice:
		return r.slice(n, i, p)
	case shape.Array, shape.Fixed:
		return r.array(n, i, p)
	}
	return r.bytes(n, i, p)
}

// null empties what can be nil and leaves the rest alone.
func (r *jsonReader) null(n *jsonNode, i int, p unsafe.Pointer) int {
	if i = r.Literal(i, "null"); i < 0 {
		return -1
	}
	switch n.kind {
	case shape.Ptr, shape.Map:
		*(*unsafe.Pointer)(p) = nil
	case shape.Slice, shape.Bytes:
		*(*shape.SliceHeader)(p) = shape.SliceHeader{}
	}
	return i
}

// inString reads a scalar with the option ",string".
func (r *jsonReader) inString(n *jsonNode, i int, p unsafe.Pointer) int {
	if r.Src[i] != '"' {
		return r.Want(i, "a number or boolean within a string")
	}
	plain := *n
	plain.quoted, plain.detour = false, false
	at := i
	if i = r.value(&plain, i+1, p); i < 0 {
		return -1
	}
	if i >= len(r.Src) || r.Src[i] != '"' {
		return r.Fail(at, "the string holds more than a "+n.shape.Type.String())
	}
	return i + 1
}

// custom reads types by their own methods.
func (r *jsonReader) custom(n *jsonNode, i int, p unsafe.Pointer) int {
	at := i
	fail := func(err error) int { return r.Fail(at, err.Error()) }
	switch n.mode {
	case shape.JSONValue:
		if i = r.Skip(i); i < 0 {
			return -1
		}
		if err := reflect.NewAt(n.shape.Type, p).Interface().(json.Unmarshaler).UnmarshalJSON(r.Src[at:i]); err != nil {
			return fail(err)
		}
		return i
	case shape.JSONText:
		if r.Src[i] == 'n' {
			return r.null(n, i, p)
		}
		s, i := r.String(i, "a string")
		if i < 0 {
			return -1
		}
		if err := reflect.NewAt(n.shape.Type, p).Interface().(encoding.TextUnmarshaler).UnmarshalText(s); err != nil {
			return fail(err)
		}
		return i
	}
	// json.Number, as a number or in a string
	switch r.Src[i] {
	case 'n':
		return r.null(n, i, p)
	case '"':
		s, i := r.String(i, "a number")
		if i < 0 {
			return -1
		}
		in := jsonscan.Scanner{Src: s}
		if in.Number(0) != len(s) {
			return r.Fail(at, "the string holds no number")
		}
		*(*string)(p) = r.arena.String(s)
		return i
	}
	if i = r.Number(i); i >= 0 {
		*(*string)(p) = r.arena.String(r.Src[at:i])
	}
	return i
}

func (r *jsonReader) time(n *jsonNode, i int, p unsafe.Pointer) int {
	src := r.Src
	if src[i] == '"' {
		end := jsonscan.Special(src, i+1)
		if end < len(src) && src[end] == '"' {
			if t, ok := cell.ParseTime(src[i+1 : end]); ok {
				*(*time.Time)(p) = t
				return end + 1
			}
		}
		s, next := r.String(i, "a time")
		if next < 0 {
			return -1
		}
		t, err := cell.Unordered.Time(s)
		if err != nil {
			return r.Fail(i, err.Error())
		}
		*(*time.Time)(p) = t.Time
		return next
	}
	if n.epoch == shape.EpochNone {
		return r.Want(i, "a time such as \"2006-01-02T15:04:05Z\" (integers need the tag seconds, millis or micros)")
	}
	var v int64
	at := i
	if i = r.int(&jsonNode{kind: shape.Int64, shape: n.shape}, i, unsafe.Pointer(&v)); i < 0 {
		return -1
	}
	t, err := n.epoch.Time(v)
	if err != nil {
		return r.Fail(at, err.Error())
	}
	*(*time.Time)(p) = t
	return i
}

// bytes reads base64, or an array of numbers.
func (r *jsonReader) bytes(n *jsonNode, i int, p unsafe.Pointer) int {
	if r.Src[i] == '[' {
		return r.byteArray(n, i, p)
	}
	s, next := r.String(i, "base64 in a string")
	if next < 0 {
		return -1
	}
	room := base64.StdEncoding.DecodedLen(len(s))
	b := make([]byte, room)
	used, err := base64.StdEncoding.Decode(b, s)
	if err != nil {
		return r.Fail(i, "bad base64: "+err.Error())
	}
	*(*[]byte)(p) = b[:used:used]
	return next
}

func (r *jsonReader) byteArray(n *jsonNode, i int, p unsafe.Pointer) int {
	b, elem := []byte{}, jsonNode{kind: shape.Uint8, shape: &shape.Shape{Type: reflect.TypeFor[uint8]()}}
	next := r.Elements(i, func(i int) int {
		b = append(b, 0)
		return r.value(&elem, i, unsafe.Pointer(&b[len(b)-1]))
	})
	if next >= 0 {
		*(*[]byte)(p) = b
	}
	return next
}

func (r *jsonReader) slice(n *jsonNode, i int, p unsafe.Pointer) int {
	size := n.shape.Elem.Size
	var h shape.SliceHeader
	next := r.Elements(i, func(i int) int {
		if h.Len == h.Cap {
			h = growSlice(n.shape, h)
		}
		h.Len++
		return r.value(n.elem, i, unsafe.Add(h.Data, uintptr(h.Len-1)*size))
	})
	if next < 0 {
		return -1
	}
	if h.Data == nil {
		h.Data = shape.NewSlice(n.shape, 0)
	}
	*(*shape.SliceHeader)(p) = h
	return next
}

// growSlice doubles a slice of shape s.
func growSlice(s *shape.Shape, h shape.SliceHeader) shape.SliceHeader {
	n := max(4, 2*h.Cap)
	grown := shape.SliceHeader{Data: shape.NewSlice(s, n), Len: h.Len, Cap: n}
	if h.Len > 0 {
		reflect.Copy(reflect.NewAt(s.Type, unsafe.Pointer(&grown)).Elem(), reflect.NewAt(s.Type, unsafe.Pointer(&h)).Elem())
	}
	return grown
}

// array fills an array; further elements are passed over and missing ones zero.
func (r *jsonReader) array(n *jsonNode, i int, p unsafe.Pointer) int {
	elem, size, k := n.elem, uintptr(1), 0
	if n.kind == shape.Fixed {
		elem = &jsonNode{kind: shape.Uint8, shape: &shape.Shape{Type: reflect.TypeFor[uint8]()}}
	} else {
		size = n.shape.Elem.Size
	}
	next := r.Elements(i, func(i int) int {
		if k >= n.shape.N {
			return r.Skip(i)
		}
		k++
		return r.value(elem, i, unsafe.Add(p, uintptr(k-1)*size))
	})
	if next >= 0 && k < n.shape.N {
		v := reflect.NewAt(n.shape.Type, p).Elem()
		for ; k < n.shape.N; k++ {
			v.Index(k).SetZero()
		}
	}
	return next
}

func (r *jsonReader) pairs(n *jsonNode, i int, p unsafe.Pointer) int {
	src := r.Src
	if src[i] != '{' {
		return r.Want(i, "an object")
	}
	if !r.Enter(i) {
		return -1
	}
	m := reflect.NewAt(n.shape.Type, p).Elem()
	if m.IsNil() {
		m.Set(reflect.MakeMap(n.shape.Type))
	}
	if i = jsonscan.SkipSpace(src, i+1); i < len(src) && src[i] == '}' {
		r.Depth--
		return i + 1
	}
	k, v := reflect.New(n.shape.Type.Key()), reflect.New(n.shape.Type.Elem())
	for {
		k.Elem().SetZero()
		v.Elem().SetZero()
		at := i
		s, next := r.String(i, "a key")
		if next < 0 {
			return -1
		}
		if r.mapKey(n.key, s, at, k) < 0 {
			return -1
		}
		if i = jsonscan.SkipSpace(src, next); i >= len(src) || src[i] != ':' {
			return r.Fail(i, "want a colon, found "+r.Describe(i))
		}
		if i = r.value(n.elem, jsonscan.SkipSpace(src, i+1), v.UnsafePointer()); i < 0 {
			return r.FailIn("[" + clip(src[at:next]) + "]")
		}
		m.SetMapIndex(k.Elem(), v.Elem())
		if i = jsonscan.SkipSpace(src, i); i >= len(src) {
			return r.Fail(i, "the object does not end")
		}
		if src[i] == '}' {
			r.Depth--
			return i + 1
		}
		if src[i] != ',' {
			return r.Fail(i, "want a comma or the end of the object, found "+r.Describe(i))
		}
		i = jsonscan.SkipSpace(src, i+1)
	}
}

// mapKey sets the key from the text of its name, which began at i.
func (r *jsonReader) mapKey(n *jsonNode, s []byte, i int, k reflect.Value) int {
	switch {
	case n.kind == shape.String && n.mode != shape.JSONText:
		k.Elem().SetString(r.arena.String(s))
	case n.mode == shape.JSONText:
		if err := k.Interface().(encoding.TextUnmarshaler).UnmarshalText(s); err != nil {
			return r.Fail(i, err.Error())
		}
	case n.kind == shape.Decimal:
		return r.setDecimal(s, i, i, k.UnsafePointer())
	case n.kind <= shape.Int64:
		v, err := strconv.ParseInt(string(s), 10, n.shape.Type.Bits())
		if err != nil {
			return r.Fail(i, strconv.Quote(clip(s))+" is no key of type "+n.shape.Type.String())
		}
		k.Elem().SetInt(v)
	default:
		v, err := strconv.ParseUint(string(s), 10, n.shape.Type.Bits())
		if err != nil {
			return r.Fail(i, strconv.Quote(clip(s))+" is no key of type "+n.shape.Type.String())
		}
		k.Elem().SetUint(v)
	}
	return i
}
