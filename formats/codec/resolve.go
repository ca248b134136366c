package codec

import (
	"errors"
	"fmt"
	"slices"
	"time"
	"unsafe"

	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/stream/spi"
)

// A Decoder reads values of one Go type that were written with one Avro schema.
// It is immutable.
type Decoder struct {
	prog *program
	name string
}

// Decode sets the value at p, which is zero, from all of src. On an error the
// value at p is undefined.
func (d *Decoder) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	n, err := d.prog.run(src, 0, p, a, 0)
	if err == nil && n != len(src) {
		err = fmt.Errorf("codec: %s: %d bytes are left over behind byte %d", d.name, len(src)-n, n)
	}
	return err
}

// SkipsAll reports whether the writer's schema has fields and the Go type has none of them, so that every value would
// be zero.
func (d *Decoder) SkipsAll() bool {
	return len(d.prog.ops) > 0 && !slices.ContainsFunc(d.prog.ops, func(op decOp) bool { return op.code != dSkip })
}

// A resolver compiles the program that reads a wireType into a shape. The rules
// are Avro's, with names of types ignored:
//
//   - a field is known by its name, or by the one that its tag says it had;
//   - a field that only the writer has is skipped, one that only the reader has
//     stays zero; order is free;
//   - int may become long, float or double, long float or double, float double;
//     besides Avro, int and long may become uint64 or Decimal;
//   - string and bytes may become each other, and an enum its symbol's name;
//   - T may become *T; not the other way, for a null would have nowhere to go.
//
// Numbers are checked against the Go type when they are read.
type resolver struct {
	progs map[resolvePair]*program
	errs  []error
}

type resolvePair struct {
	s *shape.Shape
	w *wireType
}

// resolve compiles a decoder, or says what stands in the way, one sentence per
// field.
func resolve(s *shape.Shape, w *wireType, name string) (*Decoder, error) {
	r := resolver{progs: map[resolvePair]*program{}}
	p := r.program(s, w, name)
	if err := errors.Join(r.errs...); err != nil {
		return nil, err
	}
	return &Decoder{p, name}, nil
}

func (r *resolver) program(s *shape.Shape, w *wireType, path string) *program {
	key := resolvePair{s, w}
	if p := r.progs[key]; p != nil {
		return p
	}
	p := &program{min: w.minBytes()}
	r.progs[key] = p
	r.add(p, s, w, 0, path)
	return p
}

func (r *resolver) refuse(path string, w *wireType, s *shape.Shape) {
	r.errs = append(r.errs, fmt.Errorf("codec: %s cannot change from %s to %s: keep the old type, or give the field a new name to start it empty",
		path, w, describe(s)))
}

// add appends the instructions for a value of shape s at off.
func (r *resolver) add(p *program, s *shape.Shape, w *wireType, off uintptr, path string) {
	op := decOp{off: off, sh: s, path: path, n: s.N}
	other, null, nullable := w.nullUnion()
	op.null = uint8(null)
	switch s.Kind {
	case shape.Struct:
		r.record(p, s, w, off, path)
		return
	case shape.Ptr:
		r.pointer(&op, s, w, other, nullable, path)
	case shape.Bytes:
		op.code = dBytesValue
		if nullable {
			op.code, w = dBytes, other
		}
		if w.kind != "bytes" && w.kind != "string" {
			r.refuse(path, w, s)
		}
	case shape.Slice:
		op.code = dSliceValue
		if nullable {
			op.code, w = dSlice, other
		}
		if w.kind != "array" {
			r.refuse(path, w, s)
			return
		}
		op.sub, op.size = r.program(s.Elem, w.items, path), s.Elem.Size
	case shape.Array:
		op.code = dArray
		if w.kind != "array" || w.length >= 0 && w.length != s.N {
			r.refuse(path, w, s)
			return
		}
		op.sub, op.size = r.program(s.Elem, w.items, path), s.Elem.Size
	case shape.Map:
		op.code = dMapValue
		if nullable {
			op.code, w = dMap, other
		}
		if !r.pairs(&op, s, w, path) {
			r.refuse(path, w, s)
			return
		}
	default:
		if !scalarOp(&op, s, w) {
			r.refuse(path, w, s)
		}
	}
	p.ops = append(p.ops, op)
}

func (r *resolver) record(p *program, s *shape.Shape, w *wireType, off uintptr, path string) {
	if w.kind != "record" || w.isTime() || w.isDecimal() {
		r.refuse(path, w, s)
		return
	}
	for _, wf := range w.fields {
		i := slices.IndexFunc(s.Fields, func(f shape.Field) bool { return f.Avro == wf.name })
		if i < 0 { // it may have another name now
			i = slices.IndexFunc(s.Fields, func(f shape.Field) bool { return f.Was == wf.name && !w.has(f.Avro) })
		}
		if i < 0 {
			p.ops = append(p.ops, decOp{code: dSkip, wire: wf.typ, path: path + "." + wf.name})
			continue
		}
		f := &s.Fields[i]
		r.add(p, f.Shape, wf.typ, off+f.Off, path+"."+f.Name)
	}
}

func (r *resolver) pointer(op *decOp, s *shape.Shape, w, other *wireType, nullable bool, path string) {
	if nullable && s.Boxed {
		if other.kind == "record" && len(other.fields) == 1 && other.fields[0].name == "value" {
			op.code, op.sub = dPtr, r.program(s.Elem, other.fields[0].typ, path)
			return
		}
		nullable = false // the null is the element's own
	}
	if nullable {
		op.code, op.sub = dPtr, r.program(s.Elem, other, path)
		return
	}
	op.code, op.sub = dPtrValue, r.program(s.Elem, w, path)
}

func (r *resolver) pairs(op *decOp, s *shape.Shape, w *wireType, path string) bool {
	if w.kind == "map" {
		if s.Key.Kind != shape.String {
			return false
		}
		op.key, op.sub = r.program(s.Key, newWireType("string"), path), r.program(s.Elem, w.items, path)
		return true
	}
	if w.kind != "array" || w.items.kind != "record" || len(w.items.fields) != 2 ||
		w.items.fields[0].name != "key" || w.items.fields[1].name != "value" {
		return false
	}
	op.key = r.program(s.Key, w.items.fields[0].typ, path+" (key)")
	op.sub = r.program(s.Elem, w.items.fields[1].typ, path)
	return true
}

// scalarOp chooses the instruction that reads w into a scalar; ok is false where
// the rules do not allow it.
func scalarOp(op *decOp, s *shape.Shape, w *wireType) (ok bool) {
	integer := w.kind == "int" || w.kind == "long"
	switch s.Kind {
	case shape.Bool:
		op.code = dBool
		return w.kind == "boolean"
	case shape.Int8, shape.Int16, shape.Int32, shape.Uint8, shape.Uint16:
		op.code = map[shape.Kind]decCode{shape.Int8: dInt8, shape.Int16: dInt16, shape.Int32: dInt32, shape.Uint8: dUint8, shape.Uint16: dUint16}[s.Kind]
		return w.kind == "int"
	case shape.Int64:
		op.code = dInt64
		return integer
	case shape.Uint32:
		op.code = dUint32
		return integer
	case shape.Uint64:
		op.code = dUint64
		if integer {
			op.code = dUint64Long
		}
		return integer || w.kind == "fixed" && w.size == 8 && w.name == shape.NameUint64
	case shape.Float32:
		op.code = dFloat32
		if integer {
			op.code = dFloat32Long
		}
		return integer || w.kind == "float"
	case shape.Float64:
		op.code = dFloat64
		if integer {
			op.code = dFloat64Long
		} else if w.kind == "float" {
			op.code = dFloat64Float
		}
		return integer || w.kind == "float" || w.kind == "double"
	case shape.String:
		op.code = dString
		if w.kind == "enum" {
			op.code, op.wire = dEnum, w
			return true
		}
		return w.kind == "string" || w.kind == "bytes"
	case shape.Fixed:
		op.code = dFixed
		return w.kind == "fixed" && w.size == s.N && w.name != shape.NameUint64
	case shape.Time:
		op.code = dTime
		if w.kind == "long" {
			op.code = dTimeUnit
			op.n = map[string]int{"timestamp-millis": int(time.Millisecond), "timestamp-micros": int(time.Microsecond), "timestamp-nanos": 1}[w.logical]
			return op.n > 0
		}
		return w.isTime()
	case shape.Decimal:
		op.n = w.scale
		switch {
		case integer:
			op.code = dDecimalLong
		case w.kind == "bytes":
			op.code = dDecimalBytes
			return w.logical == "decimal"
		case w.kind == "fixed":
			op.code, op.size = dDecimalFixed, uintptr(w.size)
			return w.logical == "decimal"
		default:
			op.code = dDecimal
			return w.isDecimal()
		}
		return true
	}
	return false
}
