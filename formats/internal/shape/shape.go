package shape

import (
	"encoding"
	"encoding/json"
	"errors"
	"fmt"
	"reflect"
	"strconv"
	"strings"
	"time"

	"github.com/weirstream/weir/dataflow"
)

// Kind is what a value is to the codecs.
type Kind uint8

// The kinds. Codecs rely on their order: Bool, the signed integers, the unsigned ones.
const (
	Bool Kind = iota
	Int8
	Int16
	Int32
	Int64 // and int, time.Duration
	Uint8
	Uint16
	Uint32
	Uint64 // and uint
	Float32
	Float64
	String
	Bytes // []byte
	Fixed // [n]byte
	Time
	Decimal
	Struct
	Ptr
	Slice
	Array
	Map
)

var (
	typeTime        = reflect.TypeFor[time.Time]()
	typeDecimal     = reflect.TypeFor[dataflow.Decimal]()
	typeNumber      = reflect.TypeFor[json.Number]()
	typeUnmarshal   = reflect.TypeFor[json.Unmarshaler]()
	typeMarshal     = reflect.TypeFor[json.Marshaler]()
	typeUnmarshalTx = reflect.TypeFor[encoding.TextUnmarshaler]()
	typeMarshalTx   = reflect.TypeFor[encoding.TextMarshaler]()
)

// Names of the records and fixed types that stand for Go types without an exact
// Avro type. A job's own types of these names get a number behind.
const (
	NameTime    = "weir_time"
	NameDecimal = "weir_decimal"
	NameUint64  = "weir_uint64"
)

// A Shape is a Go type as the codecs see it. Recursive types make cyclic shapes.
type Shape struct {
	Kind   Kind
	Type   reflect.Type
	Size   uintptr
	Name   string   // of the Avro record; Struct, and Map for its entries
	Fields []Field  // Struct, embedded structs flattened
	Elem   *Shape   // Ptr, Slice, Array, Map
	Key    *Shape   // Map
	N      int      // Array, Fixed: length
	Flat   bool     // holds no pointers: may be allocated without a type
	Boxed  bool     // Ptr: elem is itself nullable, so the schema wraps it in a record
	JSONIn JSONMode // how JSON reads and writes it when not by kind
	JSONTo JSONMode
}

// JSONMode says which methods of the type JSON goes through.
type JSONMode uint8

// The modes.
const (
	JSONPlain  JSONMode = iota
	JSONValue           // MarshalJSON, UnmarshalJSON
	JSONText            // MarshalText, UnmarshalText
	JSONNumber          // json.Number
)

// A Field is a field of a struct shape.
type Field struct {
	Name    string // as in JSON and tables
	Avro    string // name with what Avro does not allow replaced
	Path    string // Go path within the struct, "Base.ID"
	Off     uintptr
	Shape   *Shape
	Skipped bool // json:"-": not in JSON
	Omit    Omit
	Quoted  bool      // json:",string"
	Epoch   EpochUnit // of a time.Time read from integers
	Prec    int       // decimal(p,s); 0: not given
	Scale   int
	Was     string // avro of the name before, "" if it had none
	Number  int    // in Protobuf; 0: its place
}

// Omit says when JSON leaves a field out.
type Omit uint8

// The options omitempty and omitzero of a json tag, or neither.
const (
	OmitNever Omit = iota
	OmitEmpty
	OmitZero
)

// An EpochUnit is the unit of a time that is written as an integer.
type EpochUnit uint8

// The options seconds, millis and micros of a weir tag, or none of them.
const (
	EpochNone EpochUnit = iota
	EpochSeconds
	EpochMillis
	EpochMicros
)

// Nullable says that the Avro schema is a union with null.
func (s *Shape) Nullable() bool {
	return s.Kind == Ptr || s.Kind == Slice || s.Kind == Map || s.Kind == Bytes
}

// A walker makes shapes and gathers every fault on the way.
type walker struct {
	shapes map[reflect.Type]*Shape
	names  map[string]bool // Avro names given out
	errs   []error
}

// Of returns the shape of t. The error names every part of t that cannot be encoded exactly.
func Of(t reflect.Type) (*Shape, error) {
	if t == nil {
		return nil, errors.New("codec: no type given")
	}
	w := &walker{shapes: map[reflect.Type]*Shape{}, names: map[string]bool{NameTime: true, NameDecimal: true, NameUint64: true}}
	s := w.walk(t, TypeName(t), "")
	if err := errors.Join(w.errs...); err != nil {
		return nil, err
	}
	return s, nil
}

// TypeName names t in errors.
func TypeName(t reflect.Type) string {
	if t.Name() != "" || t.Kind() != reflect.Struct {
		return t.String()
	}
	return "struct"
}

func (w *walker) fault(path, format string, args ...any) {
	w.errs = append(w.errs, fmt.Errorf("codec: %s: %s", path, fmt.Sprintf(format, args...)))
}

// walk returns the shape of t, found at path; hint names an anonymous struct.
func (w *walker) walk(t reflect.Type, path, hint string) *Shape {
	if s := w.shapes[t]; s != nil {
		return s
	}
	s := &Shape{Type: t, Size: t.Size(), Flat: flat(t)}
	w.shapes[t] = s
	s.JSONIn, s.JSONTo = jsonModes(t)
	switch {
	case t == typeTime:
		s.Kind = Time
	case t == typeDecimal:
		s.Kind = Decimal
	case w.scalar(s, t):
	case t.Kind() == reflect.Struct:
		s.Kind, s.Name = Struct, w.avroName(t, hint)
		w.fields(s, t, 0, "", path)
	case t.Kind() == reflect.Pointer:
		s.Kind = Ptr
		s.Elem = w.walk(t.Elem(), path, hint)
		s.Boxed = s.Elem.Nullable()
		if s.Boxed {
			s.Name = w.unique(nameOr(hint, "Value") + "_box")
		}
	case t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		s.Kind = Bytes
	case t.Kind() == reflect.Slice:
		s.Kind = Slice
		s.Elem = w.walk(t.Elem(), path+"[]", hint)
		for e := s.Elem; e != nil && (e.Kind == Slice || e.Kind == Array); e = e.Elem {
			if e == s {
				w.fault(path, "the slice type %s holds itself and has no Avro schema: put a struct in between", t)
				break
			}
		}
	case t.Kind() == reflect.Array && t.Elem().Kind() == reflect.Uint8:
		s.Kind, s.N, s.Name = Fixed, t.Len(), w.avroName(t, nameOr(hint, "Bytes")+strconv.Itoa(t.Len()))
	case t.Kind() == reflect.Array:
		s.Kind, s.N = Array, t.Len()
		s.Elem = w.walk(t.Elem(), path+"[]", hint)
	case t.Kind() == reflect.Map:
		s.Kind, s.Name = Map, w.unique(nameOr(avroIdent(bareName(t)), nameOr(hint, "Map"))+"_entry")
		s.Key = w.walk(t.Key(), path+" (key)", nameOr(hint, "Map")+"_key")
		s.Elem = w.walk(t.Elem(), path+"[]", hint)
		w.mapKey(t.Key(), path)
	default:
		w.fault(path, "%s cannot be encoded: %s", an(t), refusalCure(path))
	}
	return s
}

func refusalCure(path string) string {
	if strings.ContainsAny(path, ".[") {
		return "change its type, or tag the field `state:\"-\"` if it is set anew after every load"
	}
	return "use a type made of numbers, strings, times, structs, slices and maps"
}

// an names a type that is refused by what it is.
func an(t reflect.Type) string {
	k := t.Kind().String()
	if k == t.String() {
		return k
	}
	return k + " type " + t.String()
}

func (w *walker) scalar(s *Shape, t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Bool:
		s.Kind = Bool
	case reflect.Int8:
		s.Kind = Int8
	case reflect.Int16:
		s.Kind = Int16
	case reflect.Int32:
		s.Kind = Int32
	case reflect.Int64, reflect.Int:
		s.Kind = Int64
	case reflect.Uint8:
		s.Kind = Uint8
	case reflect.Uint16:
		s.Kind = Uint16
	case reflect.Uint32:
		s.Kind = Uint32
	case reflect.Uint64, reflect.Uint:
		s.Kind = Uint64
	case reflect.Float32:
		s.Kind = Float32
	case reflect.Float64:
		s.Kind = Float64
	case reflect.String:
		s.Kind = String
	default:
		return false
	}
	return true
}

// mapKey refuses keys under which a decoded map could differ from the encoded
// one: NaN is never equal to itself, a time has a location, a pointer an address.
func (w *walker) mapKey(t reflect.Type, path string) {
	if fault := KeyFault(t, ""); fault != "" {
		w.fault(path, "the key of the map %s", fault)
	}
}

// fields adds the fields of struct type t, which lies at base within s.
func (w *walker) fields(s *Shape, t reflect.Type, base uintptr, prefix, path string) {
	for i := range t.NumField() {
		f := t.Field(i)
		goPath := prefix + f.Name
		at := path + "." + f.Name
		if f.Name == "_" || f.Tag.Get("state") == "-" {
			continue
		}
		tag, err := parseTag(f.Tag)
		if err != nil {
			w.fault(at, "%v", err)
			continue
		}
		if tag.skip {
			continue
		}
		if f.Anonymous && tag.name == "" && f.Type.Kind() == reflect.Struct && f.Type != typeTime && f.Type != typeDecimal {
			w.fields(s, f.Type, base+f.Offset, goPath+".", at)
			continue
		}
		if !f.IsExported() {
			w.fault(at, "an unexported field cannot be encoded: export it, or tag it `state:\"-\"` if it is set anew after every load")
			continue
		}
		name := nameOr(tag.name, Snake(f.Name))
		fd := Field{Name: name, Avro: avroIdent(name), Path: goPath, Off: base + f.Offset,
			Skipped: tag.jsonSkip, Omit: tag.omit, Quoted: tag.quoted, Epoch: tag.epoch, Prec: tag.prec, Scale: tag.scale, Number: tag.number}
		if tag.was != "" {
			fd.Was = avroIdent(tag.was)
		}
		for _, o := range s.Fields {
			if o.Avro == fd.Avro {
				w.fault(at, "it has the same name %q as the field %s: give one of them another `weir` tag", name, o.Path)
			}
		}
		fd.Shape = w.walk(f.Type, at, nameOr(s.Name, "Row")+"_"+fd.Avro)
		base := fd.Shape
		for base.Kind == Ptr && base.Elem != nil {
			base = base.Elem
		}
		if fd.Epoch != EpochNone && base.Kind != Time {
			w.fault(at, "the tags seconds, millis and micros are for time.Time, not for %s", f.Type)
		}
		if fd.Prec != 0 && base.Kind != Decimal {
			w.fault(at, "the tag decimal(%d,%d) is for Decimal, not for %s", fd.Prec, fd.Scale, f.Type)
		}
		s.Fields = append(s.Fields, fd)
	}
}

// avroName gives a struct or fixed type its name in the schema: the Go name
// without its package, so that moving a type does not change the schema.
func (w *walker) avroName(t reflect.Type, hint string) string {
	return w.unique(nameOr(avroIdent(bareName(t)), nameOr(hint, "Row")))
}

// bareName is the type's name with the packages of its type arguments removed.
func bareName(t reflect.Type) string {
	name := t.Name()
	open := strings.IndexByte(name, '[')
	if open < 0 {
		return name
	}
	var b strings.Builder
	b.WriteString(name[:open])
	for _, arg := range strings.FieldsFunc(name[open:], func(r rune) bool { return strings.ContainsRune("[],*", r) }) {
		arg = arg[strings.LastIndexByte(arg, '/')+1:]
		b.WriteByte('_')
		b.WriteString(arg[strings.LastIndexByte(arg, '.')+1:])
	}
	return b.String()
}

func (w *walker) unique(name string) string {
	n := name
	for i := 2; w.names[n]; i++ {
		n = name + "_" + strconv.Itoa(i)
	}
	w.names[n] = true
	return n
}

func nameOr(name, other string) string {
	if name == "" {
		return other
	}
	return name
}

// avroIdent replaces what Avro does not allow in a name.
func avroIdent(s string) string {
	b := []byte(s)
	for i, c := range b {
		if !(c == '_' || c >= 'a' && c <= 'z' || c >= 'A' && c <= 'Z' || c >= '0' && c <= '9') {
			b[i] = '_'
		}
	}
	if len(b) > 0 && b[0] >= '0' && b[0] <= '9' {
		return "_" + string(b)
	}
	return string(b)
}

// flat says that values of t hold no pointers.
func flat(t reflect.Type) bool {
	switch t.Kind() {
	case reflect.Array:
		return t.Len() == 0 || flat(t.Elem())
	case reflect.Struct:
		for i := range t.NumField() {
			if !flat(t.Field(i).Type) {
				return false
			}
		}
		return true
	}
	return t.Kind() >= reflect.Bool && t.Kind() <= reflect.Complex128
}

func jsonModes(t reflect.Type) (in, to JSONMode) {
	if t == typeTime || t == typeDecimal {
		return JSONPlain, JSONPlain
	}
	if t == typeNumber {
		return JSONNumber, JSONNumber
	}
	if t.Kind() == reflect.Pointer || t.Kind() == reflect.Interface {
		return JSONPlain, JSONPlain // null is ours, the rest its element's
	}
	p := reflect.PointerTo(t)
	switch {
	case p.Implements(typeUnmarshal):
		in = JSONValue
	case p.Implements(typeUnmarshalTx):
		in = JSONText
	}
	switch {
	case p.Implements(typeMarshal):
		to = JSONValue
	case p.Implements(typeMarshalTx):
		to = JSONText
	}
	return in, to
}
