package protocodec

import (
	"fmt"
	"math"
	"reflect"
	"time"
	"unicode/utf8"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/stream/spi"
)

// A Decoder reads messages of another definition into a struct. Fields are matched by
// name; those that only one side has stay zero or are passed over.
type Decoder struct{ root *protoReader }

// Resolve returns the decoder of messages of another definition. The error names the field that does not fit.
func (p *Codec) Resolve(m protoreflect.MessageDescriptor) (*Decoder, error) {
	r := protoResolver{map[readerOf]*protoReader{}}
	root, err := r.message(p.root, m)
	if err == nil && len(root.fields) == 0 && m.Fields().Len() > 0 {
		err = fmt.Errorf("codec: the message %s has none of the row's fields, so every row would be empty: fields are matched by name", m.FullName())
	}
	return &Decoder{root}, err
}

// Decode reads a message into the zero value at v.
func (d *Decoder) Decode(src []byte, v unsafe.Pointer, a *spi.Arena) error {
	return d.root.read(src, v, a, 0)
}

// protoReader reads a message into a struct.
type protoReader struct{ fields map[protowire.Number]*protoIn }

// protoIn reads a field of a message into one of a struct.
type protoIn struct {
	*protoField
	from  protoreflect.Kind
	names protoreflect.EnumValueDescriptors // of from, if that is an enum
	sub   *protoReader
	key   *protoIn // of a map
}

// reader returns the reader of the message's own encoding. made has the readers so far, which ends recursion.
func (m *protoMessage) reader(made map[*protoMessage]*protoReader) *protoReader {
	if r := made[m]; r != nil {
		return r
	}
	r := &protoReader{map[protowire.Number]*protoIn{}}
	made[m] = r
	for i := range m.fields {
		f := &m.fields[i]
		in := &protoIn{protoField: f, from: kindOf(f.s)}
		if f.key != nil {
			in.key = &protoIn{protoField: &protoField{path: f.path, s: f.key}, from: kindOf(f.key)}
		}
		if f.msg != nil {
			in.sub = f.msg.reader(made)
		}
		r.fields[protowire.Number(f.num)] = in
	}
	return r
}

type readerOf struct {
	to   *protoMessage
	from protoreflect.FullName
}

type protoResolver struct{ made map[readerOf]*protoReader }

func (c protoResolver) message(m *protoMessage, d protoreflect.MessageDescriptor) (_ *protoReader, err error) {
	of := readerOf{m, d.FullName()}
	if r := c.made[of]; r != nil {
		return r, nil
	}
	r := &protoReader{map[protowire.Number]*protoIn{}}
	c.made[of] = r
	for i := range m.fields {
		f := &m.fields[i]
		fd := d.Fields().ByName(protoreflect.Name(f.name))
		if fd == nil {
			continue
		}
		if (f.key != nil) != fd.IsMap() || (f.many != nil && f.key == nil) != fd.IsList() {
			return nil, fmt.Errorf("codec: %s: it is %v and cannot be read from the %v field %q", f.path, f.typ(), fd.Cardinality(), fd.Name())
		}
		in := &protoIn{protoField: f}
		value := fd
		if f.key != nil {
			value = fd.MapValue()
			in.key = &protoIn{protoField: &protoField{path: f.path, s: f.key}}
			if err := c.value(in.key, fd.MapKey()); err != nil {
				return nil, err
			}
		}
		if err := c.value(in, value); err != nil {
			return nil, err
		}
		r.fields[fd.Number()] = in
	}
	return r, nil
}

func (f *protoField) typ() reflect.Type {
	if f.many != nil {
		return f.many.Type
	}
	return f.s.Type
}

// value finds out how values of fd are read.
func (c protoResolver) value(in *protoIn, fd protoreflect.FieldDescriptor) (err error) {
	in.from = fd.Kind()
	if fd.Enum() != nil {
		in.names = fd.Enum().Values()
	}
	whole := in.from != protoreflect.BoolKind && wireOf(in.from) == protowire.VarintType || in.from == protoreflect.Fixed32Kind || in.from == protoreflect.Fixed64Kind ||
		in.from == protoreflect.Sfixed32Kind || in.from == protoreflect.Sfixed64Kind
	stamp := fd.Message() != nil && fd.Message().FullName() == "google.protobuf.Timestamp"
	fits := false
	switch k := in.s.Kind; {
	case k == shape.Bool:
		fits = in.from == protoreflect.BoolKind
	case k <= shape.Uint64:
		fits = whole
	case k == shape.Float32 || k == shape.Float64:
		fits = in.from == protoreflect.FloatKind || in.from == protoreflect.DoubleKind
	case k == shape.String:
		fits = in.from == protoreflect.StringKind || in.from == protoreflect.EnumKind
	case k == shape.Bytes || k == shape.Fixed:
		fits = in.from == protoreflect.BytesKind
	case k == shape.Decimal:
		fits = in.from == protoreflect.StringKind
	case k == shape.Time:
		fits = stamp || whole && in.unit != shape.EpochNone
	case k == shape.Struct && in.from == protoreflect.MessageKind && !stamp:
		in.sub, err = c.message(in.msg, fd.Message())
		return err
	}
	if !fits {
		kind := in.from.String()
		if fd.Message() != nil {
			kind = string(fd.Message().FullName())
		}
		return fmt.Errorf("codec: %s: it is %v and cannot be read from the field %q of type %s", in.path, in.s.Type, fd.Name(), kind)
	}
	return nil
}

func wireOf(k protoreflect.Kind) protowire.Type {
	switch k {
	case protoreflect.Fixed32Kind, protoreflect.Sfixed32Kind, protoreflect.FloatKind:
		return protowire.Fixed32Type
	case protoreflect.Fixed64Kind, protoreflect.Sfixed64Kind, protoreflect.DoubleKind:
		return protowire.Fixed64Type
	case protoreflect.StringKind, protoreflect.BytesKind, protoreflect.MessageKind:
		return protowire.BytesType
	case protoreflect.GroupKind:
		return protowire.StartGroupType
	}
	return protowire.VarintType
}

func (r *protoReader) read(src []byte, p unsafe.Pointer, a *spi.Arena, depth int) error {
	if depth > shape.MaxDepth {
		return shape.ErrDepth
	}
	for len(src) > 0 {
		num, wire, n := protowire.ConsumeTag(src)
		if n < 0 {
			return fmt.Errorf("codec: it is no message of Protobuf: %w", protowire.ParseError(n))
		}
		src = src[n:]
		size := protowire.ConsumeFieldValue(num, wire, src)
		if size < 0 {
			return fmt.Errorf("codec: it is no message of Protobuf: %w", protowire.ParseError(size))
		}
		if f := r.fields[num]; f != nil {
			if err := f.read(wire, src[:size], unsafe.Add(p, f.off), a, depth); err != nil {
				return err
			}
		}
		src = src[size:]
	}
	return nil
}

// read reads the whole of src into the field at v.
func (f *protoIn) read(wire protowire.Type, src []byte, v unsafe.Pointer, a *spi.Arena, depth int) error {
	if f.key != nil {
		return f.entry(wire, src, v, a, depth)
	}
	if f.many == nil {
		return f.one(wire, src, v, a, depth)
	}
	all := reflect.NewAt(f.many.Type, v).Elem()
	packed := wire == protowire.BytesType && wireOf(f.from) != protowire.BytesType
	if packed {
		src, _ = protowire.ConsumeBytes(src)
		wire = wireOf(f.from)
	}
	for first := true; len(src) > 0 || first && !packed; first = false {
		n := len(src)
		if packed {
			if n = protowire.ConsumeFieldValue(1, wire, src); n < 0 {
				return fmt.Errorf("codec: %s: %w", f.path, protowire.ParseError(n))
			}
		}
		i := all.Len()
		all.Grow(1)
		all.SetLen(i + 1)
		if err := f.one(wire, src[:n], all.Index(i).Addr().UnsafePointer(), a, depth); err != nil {
			return err
		}
		src = src[n:]
	}
	return nil
}

// entry adds an entry to the map at v.
func (f *protoIn) entry(wire protowire.Type, src []byte, v unsafe.Pointer, a *spi.Arena, depth int) error {
	if wire != protowire.BytesType {
		return f.odd(wire)
	}
	m := reflect.NewAt(f.many.Type, v).Elem()
	if m.IsNil() {
		m.Set(reflect.MakeMap(f.many.Type))
	}
	key, elem := reflect.New(f.key.s.Type), reflect.New(f.many.Elem.Type)
	src, _ = protowire.ConsumeBytes(src)
	for len(src) > 0 {
		num, wire, n := protowire.ConsumeTag(src)
		size := 0
		if n > 0 {
			size = protowire.ConsumeFieldValue(num, wire, src[n:])
		}
		if n < 0 || size < 0 {
			return fmt.Errorf("codec: %s: %w", f.path, protowire.ParseError(min(n, size)))
		}
		var err error
		switch one := src[n : n+size]; num {
		case 1:
			err = f.key.one(wire, one, key.UnsafePointer(), a, depth)
		case 2:
			err = f.one(wire, one, elem.UnsafePointer(), a, depth)
		}
		if err != nil {
			return err
		}
		src = src[n+size:]
	}
	m.SetMapIndex(key.Elem(), elem.Elem())
	return nil
}

func (f *protoIn) odd(wire protowire.Type) error {
	return fmt.Errorf("codec: %s: the field is encoded in way %d, which its definition does not have", f.path, wire)
}

// one reads a value, of which a message may come in several parts.
func (f *protoIn) one(wire protowire.Type, src []byte, v unsafe.Pointer, a *spi.Arena, depth int) error {
	if wire != wireOf(f.from) {
		return f.odd(wire)
	}
	if f.ptr {
		at := (*unsafe.Pointer)(v)
		if *at == nil {
			*at = reflect.New(f.s.Type).UnsafePointer()
		}
		v = *at
	}
	var n uint64
	switch wire {
	case protowire.BytesType:
		b, _ := protowire.ConsumeBytes(src)
		return f.bytes(b, v, a, depth)
	case protowire.Fixed32Type:
		u, _ := protowire.ConsumeFixed32(src)
		if n = uint64(u); f.from == protoreflect.Sfixed32Kind {
			n = uint64(int32(u))
		}
	case protowire.Fixed64Type:
		n, _ = protowire.ConsumeFixed64(src)
	default:
		n, _ = protowire.ConsumeVarint(src)
		switch f.from {
		case protoreflect.Sint32Kind, protoreflect.Sint64Kind:
			n = uint64(protowire.DecodeZigZag(n))
		case protoreflect.Int32Kind, protoreflect.EnumKind:
			n = uint64(int32(n))
		case protoreflect.Uint32Kind:
			n = uint64(uint32(n))
		}
	}
	return f.number(n, v)
}

// number sets the value at v from one that is no text or message.
func (f *protoIn) number(n uint64, v unsafe.Pointer) error {
	to := reflect.NewAt(f.s.Type, v).Elem()
	unsigned := f.from == protoreflect.Uint64Kind || f.from == protoreflect.Fixed64Kind
	switch k := f.s.Kind; {
	case k == shape.Bool:
		to.SetBool(n != 0)
	case k == shape.String: // of an enum
		name := fmt.Sprint(int32(n))
		if e := f.names.ByNumber(protoreflect.EnumNumber(int32(n))); e != nil {
			name = string(e.Name())
		}
		to.SetString(name)
	case k == shape.Float32 || k == shape.Float64:
		x := math.Float64frombits(n)
		if f.from == protoreflect.FloatKind {
			x = float64(math.Float32frombits(uint32(n)))
		}
		to.SetFloat(x)
	case k == shape.Time:
		t, err := f.unit.Time(int64(n))
		if err != nil {
			return fmt.Errorf("codec: %s: %w", f.path, err)
		}
		*(*time.Time)(v) = t
	case k >= shape.Uint8 && (int64(n) < 0 && !unsigned || to.OverflowUint(n)), k < shape.Uint8 && (int64(n) < 0 && unsigned || to.OverflowInt(int64(n))):
		if unsigned {
			return fmt.Errorf("codec: %s: %d does not fit %v", f.path, n, f.s.Type)
		}
		return fmt.Errorf("codec: %s: %d does not fit %v", f.path, int64(n), f.s.Type)
	case k >= shape.Uint8:
		to.SetUint(n)
	default:
		to.SetInt(int64(n))
	}
	return nil
}

func (f *protoIn) bytes(b []byte, v unsafe.Pointer, a *spi.Arena, depth int) (err error) {
	switch f.s.Kind {
	case shape.String:
		if !utf8.Valid(b) {
			return fmt.Errorf("codec: %s: it is not UTF-8", f.path)
		}
		*(*string)(v) = a.String(b)
	case shape.Bytes:
		*(*[]byte)(v) = a.Bytes(b)
	case shape.Fixed:
		if len(b) != f.s.N {
			return fmt.Errorf("codec: %s: it has %d bytes, not %d", f.path, len(b), f.s.N)
		}
		copy(unsafe.Slice((*byte)(v), f.s.N), b)
	case shape.Decimal:
		if len(b) > 0 {
			*(*dataflow.Decimal)(v), err = dataflow.ParseDecimal(string(b))
		}
	case shape.Time:
		return f.stamp(b, v)
	default:
		return f.sub.read(b, v, a, depth+1)
	}
	if err != nil {
		return fmt.Errorf("codec: %s: %w", f.path, err)
	}
	return nil
}

// stamp reads a google.protobuf.Timestamp.
func (f *protoIn) stamp(b []byte, v unsafe.Pointer) error {
	var parts [3]int64 // 1: seconds, 2: nanoseconds
	for len(b) > 0 {
		num, wire, n := protowire.ConsumeTag(b)
		if n < 0 {
			return fmt.Errorf("codec: %s: %w", f.path, protowire.ParseError(n))
		}
		size := protowire.ConsumeFieldValue(num, wire, b[n:])
		if size < 0 {
			return fmt.Errorf("codec: %s: %w", f.path, protowire.ParseError(size))
		}
		if wire == protowire.VarintType && num < 3 {
			u, _ := protowire.ConsumeVarint(b[n:])
			parts[num] = int64(u)
		}
		b = b[n+size:]
	}
	*(*time.Time)(v) = time.Unix(parts[1], parts[2]).UTC()
	return nil
}
