package jsoncodec

import (
	"encoding/binary"
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/internal/jsonscan"
	"github.com/weirstream/weir/stream/spi"
)

// A jsonNode is a shape as JSON reads and writes it.
type jsonNode struct {
	kind   shape.Kind
	mode   shape.JSONMode // reading
	modeTo shape.JSONMode // writing
	shape  *shape.Shape
	fields []jsonField
	names  *cell.Names // of fields
	bare   bool        // every field may be left out, so {} is a value
	elem   *jsonNode
	key    *jsonNode
	quoted bool            // ",string": in a string
	epoch  shape.EpochUnit // shape.Time
	detour bool            // mode or quoted: not read by kind alone
}

type jsonField struct {
	name string // as it is
	key  string // "name": with its quotes and colon, escaped as we write it
	off  uintptr
	node *jsonNode
	omit shape.Omit
	i    int // its index

	// The first and the last 8 bytes of key as words, head under a mask where key is
	// shorter: they tell most names apart without a call.
	head, mask, tail uint64
}

func newJSONField(f shape.Field, i int, n *jsonNode) jsonField {
	j := jsonField{name: f.Name, key: string(AppendString(nil, f.Name)) + ":", off: f.Off, node: n, omit: f.Omit, i: i}
	j.setWords()
	return j
}

// setWords derives head, mask and tail from key.
func (f *jsonField) setWords() {
	var b [8]byte
	copy(b[:], f.key)
	f.head, f.mask = binary.LittleEndian.Uint64(b[:]), ^uint64(0)
	if len(f.key) < 8 {
		f.mask = 1<<(8*len(f.key)) - 1
	} else {
		f.tail = binary.LittleEndian.Uint64([]byte(f.key[len(f.key)-8:]))
	}
}

// is reports whether key stands at src[i:], of which word are the first 8 bytes.
func (f *jsonField) is(src []byte, i int, word uint64) bool {
	if word&f.mask != f.head {
		return false
	}
	n := len(f.key)
	if n <= 8 {
		return true
	}
	if n > len(src)-i || binary.LittleEndian.Uint64(src[i+n-8:]) != f.tail {
		return false
	}
	return n <= 16 || string(src[i+8:i+n-8]) == f.key[8:n-8]
}

// A jsonCodec reads and writes values as JSON objects, arrays and scalars.
//
// It agrees with encoding/json on what is valid, on escapes, null, base64
// and numbers, except that, on purpose,
//
//   - fields without a tag are in snake case, names in another letter case or with
//     other signs between their words are taken where the name itself is missing, and
//     two such names for one field are an error;
//   - a record without any known name, or that is null, is an error;
//   - text that is not UTF-8 is an error when read;
//   - times come back in UTC, may be written as package cell reads them, and with the
//     tags seconds, millis and micros as integers;
//   - Decimal is read digit by digit;
//   - a name that occurs twice replaces a slice instead of writing into it;
//   - an embedded pointer to a struct is a field, not a set of fields;
//   - nesting ends at 1,000 levels instead of 10,000;
//   - HTML is not escaped.
type jsonCodec struct {
	typ      *codec.Type
	root     *jsonNode
	record   bool // the root is a struct or a pointer to one
	nullable bool // null is a value of the root
	only     bool // names that no field has are errors
}

// New returns the JSON codec of t.
func New(t reflect.Type) (spi.Codec, error) {
	typ, err := codec.Of(t)
	if err != nil {
		return nil, err
	}
	c := jsonCompiler{nodes: map[*shape.Shape]*jsonNode{}}
	root := c.node(typ.Shape(), shape.TypeName(t))
	if err := errors.Join(c.errs...); err != nil {
		return nil, err
	}
	s := typ.Shape()
	for s.Kind == shape.Ptr {
		s = s.Elem
	}
	return &jsonCodec{typ: typ, root: root, record: s.Kind == shape.Struct, nullable: typ.Shape().Nullable() || root.mode != shape.JSONPlain}, nil
}

// Only returns c so that it refuses names that no field has; c is a JSON codec.
func Only(c spi.Codec) (spi.Codec, error) {
	j, ok := c.(*jsonCodec)
	if !ok {
		return nil, errors.New("only CSV and JSON have names that can be refused")
	}
	strict := *j
	strict.only = true
	return &strict, nil
}

// Schema returns the Avro schema of the row type.
func (c *jsonCodec) Schema() string { return c.typ.Schema() }

func (c *jsonCodec) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	w := jsonWriter{b: dst}
	if err := w.value(c.root, p, 0); err != nil {
		return nil, fmt.Errorf("codec: %s%w", shape.TypeName(c.typ.Elem()), err)
	}
	return w.b, nil
}

func (c *jsonCodec) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	r := jsonReader{Scanner: jsonscan.Scanner{Src: src}, arena: a, record: c.record, only: c.only}
	i := jsonscan.Start(src)
	if i < len(src) && src[i] == 'n' && !c.nullable {
		i = r.Fail(i, "null holds no record")
	} else {
		i = r.value(c.root, i, p)
	}
	if i >= 0 {
		if i = jsonscan.SkipSpace(src, i); i == len(src) {
			return nil
		}
		r.Fail(i, "unexpected "+r.Describe(i)+" after the value")
	}
	return fmt.Errorf("codec: %s%s at byte %d: %s", shape.TypeName(c.typ.Elem()), r.Path, r.Offset, r.Message)
}

// A jsonCompiler makes one node per shape; fields with options get copies.
type jsonCompiler struct {
	nodes map[*shape.Shape]*jsonNode
	errs  []error
}

func (c *jsonCompiler) node(s *shape.Shape, path string) *jsonNode {
	if n := c.nodes[s]; n != nil {
		return n
	}
	n := &jsonNode{kind: s.Kind, mode: s.JSONIn, modeTo: s.JSONTo, shape: s, detour: s.JSONIn != shape.JSONPlain}
	c.nodes[s] = n
	switch s.Kind {
	case shape.Ptr, shape.Slice, shape.Array:
		n.elem = c.node(s.Elem, path)
	case shape.Map:
		n.key, n.elem = c.node(s.Key, path), c.node(s.Elem, path)
		if !jsonKey(n.key) {
			c.errs = append(c.errs, fmt.Errorf("codec: %s: JSON has no map with keys of type %s: use strings or integers", path, s.Key.Type))
		}
	case shape.Struct:
		n.bare = true
		var names []string
		for _, f := range s.Fields {
			if f.Skipped {
				continue
			}
			fn := c.field(f, path+"."+f.Path)
			i := len(n.fields)
			names = append(names, f.Name)
			n.bare = n.bare && f.Omit != shape.OmitNever
			n.fields = append(n.fields, newJSONField(f, i, fn))
		}
		n.names = cell.NewNames(names)
	}
	return n
}

// field returns the node of a field, a copy of its type's where the field has
// options.
func (c *jsonCompiler) field(f shape.Field, path string) *jsonNode {
	n := c.node(f.Shape, path)
	if f.Epoch == shape.EpochNone && !f.Quoted {
		return n
	}
	own := *n
	at := &own
	for at.kind == shape.Ptr {
		e := *at.elem
		at.elem = &e
		at = &e
	}
	at.epoch = f.Epoch
	if f.Quoted && at.mode == shape.JSONPlain && at.modeTo == shape.JSONPlain {
		switch {
		case at.kind == shape.String:
			c.errs = append(c.errs, fmt.Errorf("codec: %s: the json option string on a string is not supported: drop it", path))
		case at.kind <= shape.Float64:
			at.quoted, at.detour = true, true
		}
	}
	return &own
}

func jsonKey(n *jsonNode) bool {
	switch {
	case n.mode == shape.JSONText && n.modeTo == shape.JSONText:
		return true
	case n.kind == shape.String || n.kind == shape.Decimal:
		return true
	}
	return n.kind >= shape.Int8 && n.kind <= shape.Uint64
}

// A jsonReader is one decoding. Its methods return the index of the next byte, or -1 after an error.
type jsonReader struct {
	jsonscan.Scanner
	arena  *spi.Arena
	record bool // the next object is the record itself
	only   bool // unknown names are errors
}

// view is b as a string, for calls that do not keep it.
func view(b []byte) string { return unsafe.String(unsafe.SliceData(b), len(b)) }
