package protocodec

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/reflect/protoreflect"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/stream/spi"
)

// A Codec encodes a struct as a Protobuf message:
//
//	ints, uints, floats, bool, string, []byte   their own types
//	time.Time                                   google.protobuf.Timestamp
//	Decimal                                     string
//	structs                                     messages
//	pointers                                    optional fields
//	slices, maps                                repeated fields, maps
//
// Fields are numbered from 1 in their order, or by the tag `protobuf:"7"`. What Protobuf does not
// tell apart comes back as one: an empty slice as nil, a zero time as none.
type Codec struct {
	typ  *codec.Type
	text string
	root *protoMessage
	dec  *Decoder
}

// New compiles t.
func New(t reflect.Type) (*Codec, error) {
	typ, err := codec.Of(t)
	if err != nil {
		return nil, err
	}
	if typ.Shape().Kind != shape.Struct {
		return nil, fmt.Errorf("codec: %s is no message of Protobuf: use a struct", shape.TypeName(t))
	}
	c := protoCompiler{made: map[*shape.Shape]*protoMessage{}}
	p := &Codec{typ: typ, root: c.message(typ.Shape(), shape.TypeName(t))}
	if err := errors.Join(c.errs...); err != nil {
		return nil, err
	}
	p.text = c.text()
	p.dec = &Decoder{p.root.reader(map[*protoMessage]*protoReader{})}
	return p, nil
}

// Elem returns the compiled type.
func (p *Codec) Elem() reflect.Type { return p.typ.Elem() }

// Schema returns the Avro schema of the row type, as other codecs do.
func (p *Codec) Schema() string { return p.typ.Schema() }

// Text returns the definition of the message, which is the first one in it.
func (p *Codec) Text() string { return p.text }

// Name returns the name of the message.
func (p *Codec) Name() string { return p.typ.Name() }

// Append appends the value at v.
func (p *Codec) Append(dst []byte, v unsafe.Pointer) ([]byte, error) {
	return p.root.append(dst, v, 0)
}

// Decode is as spi.Codec says.
func (p *Codec) Decode(src []byte, v unsafe.Pointer, a *spi.Arena) error {
	return p.dec.Decode(src, v, a)
}

// protoMessage is a struct as a message.
type protoMessage struct {
	name   string
	fields []protoField
}

// protoField is one field of a message.
type protoField struct {
	name string
	num  int
	off  uintptr
	path string
	s    *shape.Shape    // of the value: of the element where there are many
	msg  *protoMessage   // of s, if it is a struct
	ptr  bool            // the field, or its element, is a pointer to s
	many *shape.Shape    // the slice or map; nil: there is one
	key  *shape.Shape    // of a map
	unit shape.EpochUnit // of a time that is read from whole numbers
}

// protoCompiler makes one message for each struct.
type protoCompiler struct {
	made  map[*shape.Shape]*protoMessage
	order []*protoMessage
	errs  []error
}

func (c *protoCompiler) fault(path, format string, args ...any) {
	c.errs = append(c.errs, fmt.Errorf("codec: %s: %s", path, fmt.Sprintf(format, args...)))
}

func (c *protoCompiler) message(s *shape.Shape, path string) *protoMessage {
	if m := c.made[s]; m != nil {
		return m
	}
	m := &protoMessage{name: s.Name}
	c.made[s], c.order = m, append(c.order, m)
	taken := map[int]string{}
	for i, f := range s.Fields {
		p := protoField{name: f.Avro, num: i + 1, off: f.Off, path: path + "." + f.Path, s: f.Shape, unit: f.Epoch}
		if f.Number > 0 {
			p.num = f.Number
		}
		if n := protowire.Number(p.num); n >= protowire.FirstReservedNumber && n <= protowire.LastReservedNumber {
			c.fault(p.path, "Protobuf reserves the field number %d: use one outside 19000 to 19999", n)
		}
		if other, ok := taken[p.num]; ok {
			c.fault(p.path, "it has number %d in Protobuf, as %s: give each of them a tag such as `protobuf:\"%d\"`", p.num, other, len(s.Fields)+1)
		}
		taken[p.num] = f.Path
		switch p.s.Kind {
		case shape.Slice:
			p.many, p.s = p.s, p.s.Elem
		case shape.Map:
			p.many, p.key, p.s = p.s, p.s.Key, p.s.Elem
			if p.key.Kind > shape.Uint64 && p.key.Kind != shape.String {
				c.fault(p.path, "Protobuf has no map with keys of %v: use strings or whole numbers", p.key.Type)
			}
		}
		if p.s.Kind == shape.Ptr {
			p.ptr, p.s = true, p.s.Elem
		}
		if p.s.Kind == shape.Ptr || p.s.Kind == shape.Slice || p.s.Kind == shape.Array || p.s.Kind == shape.Map || p.ptr && p.many != nil && p.s.Kind != shape.Struct {
			c.fault(p.path, "Protobuf has no type for %v: put a struct in between", f.Shape.Type)
			continue
		}
		if p.s.Kind == shape.Struct {
			p.msg = c.message(p.s, p.path)
		}
		m.fields = append(m.fields, p)
	}
	return m
}

// text returns the messages as a .proto file.
func (c *protoCompiler) text() string {
	var b strings.Builder
	stamp := ""
	for _, m := range c.order {
		fmt.Fprintf(&b, "\nmessage %s {\n", m.name)
		for _, f := range m.fields {
			typ := f.typeName(f.s)
			if f.s.Kind == shape.Time {
				stamp = "import \"google/protobuf/timestamp.proto\";\n"
			}
			switch {
			case f.key != nil:
				typ = fmt.Sprintf("map<%s, %s>", f.typeName(f.key), typ)
			case f.many != nil:
				typ = "repeated " + typ
			case f.ptr && f.msg == nil && f.s.Kind != shape.Time:
				typ = "optional " + typ
			}
			fmt.Fprintf(&b, "  %s %s = %d;\n", typ, f.name, f.num)
		}
		b.WriteString("}\n")
	}
	return "syntax = \"proto3\";\n" + stamp + b.String()
}

func (f *protoField) typeName(s *shape.Shape) string {
	switch s.Kind {
	case shape.Time:
		return "google.protobuf.Timestamp"
	case shape.Struct:
		return f.msg.name
	}
	return kindOf(s).String()
}

// kindOf returns the Protobuf type that values of s are written as.
func kindOf(s *shape.Shape) protoreflect.Kind {
	switch s.Kind {
	case shape.Bool:
		return protoreflect.BoolKind
	case shape.Int8, shape.Int16, shape.Int32:
		return protoreflect.Int32Kind
	case shape.Int64:
		return protoreflect.Int64Kind
	case shape.Uint8, shape.Uint16, shape.Uint32:
		return protoreflect.Uint32Kind
	case shape.Uint64:
		return protoreflect.Uint64Kind
	case shape.Float32:
		return protoreflect.FloatKind
	case shape.Float64:
		return protoreflect.DoubleKind
	case shape.Bytes, shape.Fixed:
		return protoreflect.BytesKind
	case shape.Time, shape.Struct:
		return protoreflect.MessageKind
	}
	return protoreflect.StringKind
}
