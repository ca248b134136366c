package codec

import (
	"errors"
	"fmt"
	"reflect"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/stream/spi"
)

// A Protobuf is the codec of a struct as a message of Protobuf:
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
type Protobuf struct {
	typ  *Type
	text string
	root *protoMessage
	dec  *ProtobufDecoder
}

// NewProtobuf compiles t.
func NewProtobuf(t reflect.Type) (*Protobuf, error) {
	typ, err := Of(t)
	if err != nil {
		return nil, err
	}
	if typ.shape.kind != kStruct {
		return nil, fmt.Errorf("codec: %s is no message of Protobuf: use a struct", typ.name)
	}
	c := protoCompiler{made: map[*shape]*protoMessage{}}
	p := &Protobuf{typ: typ, root: c.message(typ.shape, typ.name)}
	if err := errors.Join(c.errs...); err != nil {
		return nil, err
	}
	p.text = c.text()
	p.dec, err = p.Resolve(p.text, nil, []int{0})
	return p, err
}

// Elem returns the compiled type.
func (p *Protobuf) Elem() reflect.Type { return p.typ.Elem() }

// Schema returns the Avro schema of the row type, as other codecs do.
func (p *Protobuf) Schema() string { return p.typ.schema }

// Text returns the definition of the message, which is the first one in it.
func (p *Protobuf) Text() string { return p.text }

// Name returns the name of the message.
func (p *Protobuf) Name() string { return p.typ.Name() }

// Append appends the value at v.
func (p *Protobuf) Append(dst []byte, v unsafe.Pointer) ([]byte, error) {
	return p.root.append(dst, v, 0)
}

// Decode is as spi.Codec says.
func (p *Protobuf) Decode(src []byte, v unsafe.Pointer, a *spi.Arena) error {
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
	s    *shape        // of the value: of the element where there are many
	msg  *protoMessage // of s, if it is a struct
	ptr  bool          // the field, or its element, is a pointer to s
	many *shape        // the slice or map; nil: there is one
	key  *shape        // of a map
	unit epochUnit     // of a time that is read from whole numbers
}

// protoCompiler makes one message for each struct.
type protoCompiler struct {
	made  map[*shape]*protoMessage
	order []*protoMessage
	errs  []error
}

func (c *protoCompiler) fault(path, format string, args ...any) {
	c.errs = append(c.errs, fmt.Errorf("codec: %s: %s", path, fmt.Sprintf(format, args...)))
}

func (c *protoCompiler) message(s *shape, path string) *protoMessage {
	if m := c.made[s]; m != nil {
		return m
	}
	m := &protoMessage{name: s.name}
	c.made[s], c.order = m, append(c.order, m)
	taken := map[int]string{}
	for i, f := range s.fields {
		p := protoField{name: f.avro, num: i + 1, off: f.off, path: path + "." + f.path, s: f.shape, unit: f.epoch}
		if f.number > 0 {
			p.num = f.number
		}
		if other, ok := taken[p.num]; ok {
			c.fault(p.path, "it has number %d in Protobuf, as %s: give each of them a tag such as `protobuf:\"%d\"`", p.num, other, len(s.fields)+1)
		}
		taken[p.num] = f.path
		switch p.s.kind {
		case kSlice:
			p.many, p.s = p.s, p.s.elem
		case kMap:
			p.many, p.key, p.s = p.s, p.s.key, p.s.elem
			if p.key.kind > kUint64 && p.key.kind != kString {
				c.fault(p.path, "Protobuf has no map with keys of %v: use strings or whole numbers", p.key.typ)
			}
		}
		if p.s.kind == kPtr {
			p.ptr, p.s = true, p.s.elem
		}
		if p.s.kind == kPtr || p.s.kind == kSlice || p.s.kind == kArray || p.s.kind == kMap || p.ptr && p.many != nil && p.s.kind != kStruct {
			c.fault(p.path, "Protobuf has no type for %v: put a struct in between", f.shape.typ)
			continue
		}
		if p.s.kind == kStruct {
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
			if f.s.kind == kTime {
				stamp = "import \"google/protobuf/timestamp.proto\";\n"
			}
			switch {
			case f.key != nil:
				typ = fmt.Sprintf("map<%s, %s>", f.typeName(f.key), typ)
			case f.many != nil:
				typ = "repeated " + typ
			case f.ptr && f.msg == nil && f.s.kind != kTime:
				typ = "optional " + typ
			}
			fmt.Fprintf(&b, "  %s %s = %d;\n", typ, f.name, f.num)
		}
		b.WriteString("}\n")
	}
	return "syntax = \"proto3\";\n" + stamp + b.String()
}

func (f *protoField) typeName(s *shape) string {
	switch s.kind {
	case kBool:
		return "bool"
	case kInt8, kInt16, kInt32:
		return "int32"
	case kInt64:
		return "int64"
	case kUint8, kUint16, kUint32:
		return "uint32"
	case kUint64:
		return "uint64"
	case kFloat32:
		return "float"
	case kFloat64:
		return "double"
	case kBytes, kFixed:
		return "bytes"
	case kTime:
		return "google.protobuf.Timestamp"
	case kStruct:
		return f.msg.name
	}
	return "string"
}
