package codec

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/internal/shape"
)

// An encoder is the list of instructions that writes a shape as Avro. Structs
// inside structs are part of the list; only pointers, slices and maps call
// another encoder.
type encoder struct {
	ops []encOp
	max int // most bytes of everything that has a bound

	strings []uintptr // where the first few strings are
}

// warmRows is how many rows are warmed at once.
const warmRows = 32

// warm reads the ends of the strings of rows of size bytes from p on. The memory that they are in is rarely
// at hand, and is fetched for many at once here, else for one after the other.
//
//go:noinline
func (e *encoder) warm(p unsafe.Pointer, rows int, size uintptr) (sum byte) {
	if len(e.strings) == 0 {
		return 0
	}
	for i := range rows {
		for _, off := range e.strings {
			if s := *(*string)(unsafe.Add(p, uintptr(i)*size+off)); len(s) > 0 {
				sum += s[0] + s[len(s)-1]
			}
		}
	}
	return sum
}

type encOp struct {
	code   shape.Kind // the kind it writes
	off    uintptr
	n      int      // shape.Fixed, shape.Array: length
	places places   // pubDecimal
	size   uintptr  // shape.Slice, shape.Array: size of an element
	sub    *encoder // shape.Ptr, shape.Slice, shape.Array, shape.Map: of the element
	key    *encoder // shape.Map
	typ    reflect.Type
	path   string
}

// An encCompiler makes one encoder per shape.
type encCompiler struct {
	made   map[encShape]*encoder
	public bool // see Public
}

// An encShape is a shape with the digits of the decimals in it, if those matter.
type encShape struct {
	*shape.Shape
	places places
}

func (c encCompiler) encoder(s *shape.Shape, d places, path string) *encoder {
	if !c.public || s.Kind == shape.Struct {
		d = places{}
	}
	key := encShape{s, d}
	if e := c.made[key]; e != nil {
		return e
	}
	e := &encoder{}
	c.made[key] = e
	c.add(e, s, d, 0, path)
	return e
}

func (c encCompiler) add(e *encoder, s *shape.Shape, d places, off uintptr, path string) {
	if s.Kind == shape.Struct {
		for _, f := range s.Fields {
			c.add(e, f.Shape, places{f.Prec, f.Scale}, off+f.Off, path+"."+f.Path)
		}
		return
	}
	op := encOp{code: s.Kind, off: off, n: s.N, path: path, typ: s.Type}
	if c.public {
		op.publish(s, d)
	}
	switch s.Kind {
	case shape.Bool, shape.Int8, shape.Uint8:
		e.max += 2
	case shape.Fixed:
		e.max += s.N
	case shape.Time:
		e.max += 15
	case shape.Decimal:
		e.max += 19
	case shape.Ptr, shape.Slice, shape.Array:
		e.max += 12
		op.sub, op.size = c.encoder(s.Elem, d, path), s.Elem.Size
	case shape.Map:
		e.max += 12
		op.sub, op.key = c.encoder(s.Elem, d, path), c.encoder(s.Key, places{}, path)
	case shape.String:
		e.max += 10
		if len(e.strings) < 8 {
			e.strings = append(e.strings, off)
		}
	default:
		e.max += 10
	}
	e.ops = append(e.ops, op)
}

func grow(b []byte, n, need int) []byte {
	b = slices.Grow(b[:n], need)
	return b[:cap(b)]
}

func zigzag(v int64) uint64 { return uint64(v<<1) ^ uint64(v>>63) }

// putVarint writes at b[n:], which has room for 10 bytes.
func putVarint(b []byte, n int, u uint64) int {
	for u >= 0x80 {
		b[n] = byte(u) | 0x80
		u >>= 7
		n++
	}
	b[n] = byte(u)
	return n + 1
}

// run appends the value at p.
func (e *encoder) run(dst []byte, p unsafe.Pointer, depth int) ([]byte, error) {
	b, n := dst[:cap(dst)], len(dst)
	if len(b)-n < e.max {
		b = grow(b, n, e.max)
	}
	for i := range e.ops {
		o := &e.ops[i]
		f := unsafe.Add(p, o.off)
		var v int64
		switch o.code {
		case shape.Bool:
			b[n] = *(*byte)(f)
			n++
			continue
		case shape.Int8:
			v = int64(*(*int8)(f))
		case shape.Int16:
			v = int64(*(*int16)(f))
		case shape.Int32:
			v = int64(*(*int32)(f))
		case shape.Int64:
			v = *(*int64)(f)
		case shape.Uint8:
			v = int64(*(*uint8)(f))
		case shape.Uint16:
			v = int64(*(*uint16)(f))
		case shape.Uint32:
			v = int64(*(*uint32)(f))
		case shape.Uint64:
			binary.BigEndian.PutUint64(b[n:], *(*uint64)(f))
			n += 8
			continue
		case shape.Float32:
			binary.LittleEndian.PutUint32(b[n:], *(*uint32)(f))
			n += 4
			continue
		case shape.Float64:
			binary.LittleEndian.PutUint64(b[n:], *(*uint64)(f))
			n += 8
			continue
		case shape.String:
			s := *(*string)(f)
			if len(b)-n < len(s)+e.max {
				b = grow(b, n, len(s)+e.max)
			}
			if len(s) < 64 {
				b[n] = byte(len(s) << 1)
				n++
			} else {
				n = putVarint(b, n, uint64(len(s))<<1)
			}
			n += copy(b[n:], s)
			continue
		case shape.Fixed:
			n += copy(b[n:], unsafe.Slice((*byte)(f), o.n))
			continue
		case shape.Time:
			t := (*time.Time)(f)
			n = putVarint(b, n, zigzag(t.Unix()))
			n = putVarint(b, n, uint64(t.Nanosecond())<<1)
			continue
		default:
			d, err := e.nested(o, b[:n], f, depth)
			if err != nil {
				return nil, err
			}
			b, n = d[:cap(d)], len(d)
			if len(b)-n < e.max {
				b = grow(b, n, e.max)
			}
			continue
		}
		if u := zigzag(v); u < 0x80 {
			b[n] = byte(u)
			n++
		} else {
			n = putVarint(b, n, u)
		}
	}
	return b[:n], nil
}

// nested appends what is longer or deeper.
func (e *encoder) nested(o *encOp, dst []byte, f unsafe.Pointer, depth int) ([]byte, error) {
	if depth >= shape.MaxDepth {
		return nil, fmt.Errorf("codec: %s: %w", o.path, shape.ErrDepth)
	}
	switch o.code {
	case shape.Decimal:
		d := *(*dataflow.Decimal)(f)
		at := len(dst)
		dst = d.AppendUnscaled(append(dst, 0))
		dst[at] = byte(len(dst)-at-1) << 1
		return append(dst, byte(d.Scale())<<1), nil
	case shape.Bytes:
		v := *(*[]byte)(f)
		if v == nil {
			return append(dst, 0), nil
		}
		dst = appendLong(append(dst, 2), int64(len(v)))
		return append(dst, v...), nil
	case shape.Ptr:
		v := *(*unsafe.Pointer)(f)
		if v == nil {
			return append(dst, 0), nil
		}
		return o.sub.run(append(dst, 2), v, depth+1)
	case shape.Slice:
		v := *(*[]byte)(f) // any slice has this header
		if v == nil {
			return append(dst, 0), nil
		}
		return o.items(append(dst, 2), unsafe.Pointer(unsafe.SliceData(v)), len(v), depth)
	case shape.Array:
		return o.items(dst, f, o.n, depth)
	case shape.Map:
		return o.pairs(dst, f, depth)
	case pubTime, pubDecimal, pubUint64:
		return o.public(dst, f)
	}
	return nil, fmt.Errorf("codec: %s: no encoder for %s", o.path, o.typ)
}

func appendLong(dst []byte, v int64) []byte { return binary.AppendUvarint(dst, zigzag(v)) }

// items appends an array as one block.
func (o *encOp) items(dst []byte, p unsafe.Pointer, n, depth int) (_ []byte, err error) {
	if n == 0 {
		return append(dst, 0), nil
	}
	if n > maxEmptyItems && o.sub.max == 0 {
		return nil, fmt.Errorf("codec: %s: %d elements without content are more than %d", o.path, n, maxEmptyItems)
	}
	dst = appendLong(dst, int64(n))
	for i := range n {
		if dst, err = o.sub.run(dst, unsafe.Add(p, uintptr(i)*o.size), depth+1); err != nil {
			return nil, err
		}
	}
	return append(dst, 0), nil
}

// pairs appends a map as an array of key and value, sorted by the bytes of the
// key, so that equal maps have equal bytes.
func (o *encOp) pairs(dst []byte, f unsafe.Pointer, depth int) (_ []byte, err error) {
	m := reflect.NewAt(o.typ, f).Elem()
	if m.IsNil() {
		return append(dst, 0), nil
	}
	dst = append(dst, 2)
	n := m.Len()
	if n == 0 {
		return append(dst, 0), nil
	}
	dst = appendLong(dst, int64(n))
	type pair struct{ at, value, end int }
	pairs := make([]pair, 0, n)
	k, v := reflect.New(o.typ.Key()), reflect.New(o.typ.Elem())
	var scratch []byte
	for it := m.MapRange(); it.Next(); {
		k.Elem().SetIterKey(it)
		v.Elem().SetIterValue(it)
		at := len(scratch)
		if scratch, err = o.key.run(scratch, k.UnsafePointer(), depth+1); err != nil {
			return nil, err
		}
		value := len(scratch)
		if scratch, err = o.sub.run(scratch, v.UnsafePointer(), depth+1); err != nil {
			return nil, err
		}
		pairs = append(pairs, pair{at, value, len(scratch)})
	}
	if len(pairs) != n {
		return nil, errors.New("codec: " + o.path + ": the map changed while it was encoded")
	}
	slices.SortFunc(pairs, func(a, b pair) int { return bytes.Compare(scratch[a.at:a.value], scratch[b.at:b.value]) })
	dst = slices.Grow(dst, len(scratch)+1)
	for _, p := range pairs {
		dst = append(dst, scratch[p.at:p.end]...)
	}
	return append(dst, 0), nil
}
