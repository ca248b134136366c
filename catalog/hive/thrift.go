package hive

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/thrift/lib/go/thrift"
)

// This file holds Thrift values without generated code, and reads and writes them in any Thrift protocol. Generated
// code would be 20,000 lines, and would lose the fields that newer clients add.

// A Struct is a Thrift struct: its values by their field IDs in the IDL. A value is a bool, int8, int16, int32, int64,
// float64, string, Struct, List or Map. The getters return an empty value if a field is missing or has another type.
type Struct map[int16]any

// A List is a Thrift list, whose items all have the type Elem. A set is read as a List too.
type List struct {
	Elem  thrift.TType
	Items []any
}

// A Map is a Thrift map. Its items are pairs of key and value, in the order in which they were read.
type Map struct {
	Key, Value thrift.TType
	Items      [][2]any
}

// maxDepth bounds the nesting of values, so that a message cannot overflow the stack.
const maxDepth = 32

// StringList returns a list of strings.
func StringList(all []string) List {
	l := List{Elem: thrift.STRING}
	for _, s := range all {
		l.Items = append(l.Items, s)
	}
	return l
}

// StructList returns a list of structs.
func StructList(all ...Struct) List {
	l := List{Elem: thrift.STRUCT}
	for _, s := range all {
		l.Items = append(l.Items, s)
	}
	return l
}

// StringMap returns a map of strings, sorted by key.
func StringMap(all map[string]string) Map {
	d := Map{Key: thrift.STRING, Value: thrift.STRING}
	for _, k := range slices.Sorted(maps.Keys(all)) {
		d.Items = append(d.Items, [2]any{k, all[k]})
	}
	return d
}

// Str returns a field that is a string.
func (s Struct) Str(id int16) string { t, _ := s[id].(string); return t }

// Bool returns a field that is a bool.
func (s Struct) Bool(id int16) bool { b, _ := s[id].(bool); return b }

// Int64 returns a field that is an i64.
func (s Struct) Int64(id int16) int64 { n, _ := s[id].(int64); return n }

// Child returns a field that is a struct. It is no copy: changing it changes s.
func (s Struct) Child(id int16) Struct { o, _ := s[id].(Struct); return o }

// Strings returns a field that is a list of strings.
func (s Struct) Strings(id int16) (out []string) {
	l, _ := s[id].(List)
	for _, x := range l.Items {
		if t, ok := x.(string); ok {
			out = append(out, t)
		}
	}
	return out
}

// Structs returns a field that is a list of structs, or one struct.
func (s Struct) Structs(id int16) (out []Struct) {
	l, _ := s[id].(List)
	for _, x := range slices.Concat(l.Items, []any{s[id]}) {
		if one, ok := x.(Struct); ok {
			out = append(out, one)
		}
	}
	return out
}

// StringMap returns a copy of a field that is a map of strings. It is never nil.
func (s Struct) StringMap(id int16) map[string]string {
	out := map[string]string{}
	d, _ := s[id].(Map)
	for _, p := range d.Items {
		k, _ := p[0].(string)
		out[k], _ = p[1].(string)
	}
	return out
}

func typeOf(v any) thrift.TType {
	switch v.(type) {
	case bool:
		return thrift.BOOL
	case int8:
		return thrift.BYTE
	case int16:
		return thrift.I16
	case int32:
		return thrift.I32
	case int64:
		return thrift.I64
	case float64:
		return thrift.DOUBLE
	case string:
		return thrift.STRING
	case Struct:
		return thrift.STRUCT
	case List:
		return thrift.LIST
	case Map:
		return thrift.MAP
	}
	return thrift.STOP
}

func write(ctx context.Context, p thrift.TProtocol, v any) error {
	switch v := v.(type) {
	case bool:
		return p.WriteBool(ctx, v)
	case int8:
		return p.WriteByte(ctx, v)
	case int16:
		return p.WriteI16(ctx, v)
	case int32:
		return p.WriteI32(ctx, v)
	case int64:
		return p.WriteI64(ctx, v)
	case float64:
		return p.WriteDouble(ctx, v)
	case string:
		return p.WriteString(ctx, v)
	case Struct:
		return WriteStruct(ctx, p, v)
	case List:
		if err := p.WriteListBegin(ctx, v.Elem, len(v.Items)); err != nil {
			return err
		}
		for _, x := range v.Items {
			if err := write(ctx, p, x); err != nil {
				return err
			}
		}
		return p.WriteListEnd(ctx)
	case Map:
		if err := p.WriteMapBegin(ctx, v.Key, v.Value, len(v.Items)); err != nil {
			return err
		}
		for _, x := range v.Items {
			if err := write(ctx, p, x[0]); err != nil {
				return err
			}
			if err := write(ctx, p, x[1]); err != nil {
				return err
			}
		}
		return p.WriteMapEnd(ctx)
	}
	return fmt.Errorf("hms: a value of type %T", v)
}

// WriteStruct writes a struct, with its fields in the order of their IDs.
func WriteStruct(ctx context.Context, p thrift.TProtocol, s Struct) error {
	if err := p.WriteStructBegin(ctx, ""); err != nil {
		return err
	}
	for _, id := range slices.Sorted(maps.Keys(s)) {
		if err := p.WriteFieldBegin(ctx, "", typeOf(s[id]), id); err != nil {
			return err
		}
		if err := write(ctx, p, s[id]); err != nil {
			return err
		}
		if err := p.WriteFieldEnd(ctx); err != nil {
			return err
		}
	}
	if err := p.WriteFieldStop(ctx); err != nil {
		return err
	}
	return p.WriteStructEnd(ctx)
}

func read(ctx context.Context, p thrift.TProtocol, of thrift.TType, depth int) (any, error) {
	if depth > maxDepth {
		return nil, fmt.Errorf("hms: a message is nested more than %d deep", maxDepth)
	}
	switch of {
	case thrift.BOOL:
		return p.ReadBool(ctx)
	case thrift.BYTE:
		return p.ReadByte(ctx)
	case thrift.I16:
		return p.ReadI16(ctx)
	case thrift.I32:
		return p.ReadI32(ctx)
	case thrift.I64:
		return p.ReadI64(ctx)
	case thrift.DOUBLE:
		return p.ReadDouble(ctx)
	case thrift.STRING:
		return p.ReadString(ctx)
	case thrift.STRUCT:
		return readStruct(ctx, p, depth)
	case thrift.LIST, thrift.SET:
		return readList(ctx, p, of, depth)
	case thrift.MAP:
		return readMap(ctx, p, depth)
	}
	return nil, fmt.Errorf("hms: a value of Thrift's type %d", of)
}

// ReadStruct reads a struct with all its fields, known or not.
func ReadStruct(ctx context.Context, p thrift.TProtocol) (Struct, error) {
	return readStruct(ctx, p, 0)
}

func readStruct(ctx context.Context, p thrift.TProtocol, depth int) (Struct, error) {
	s := Struct{}
	if _, err := p.ReadStructBegin(ctx); err != nil {
		return nil, err
	}
	for {
		_, of, id, err := p.ReadFieldBegin(ctx)
		if err != nil {
			return nil, err
		}
		if of == thrift.STOP {
			return s, p.ReadStructEnd(ctx)
		}
		if s[id], err = read(ctx, p, of, depth+1); err != nil {
			return nil, err
		}
		if err := p.ReadFieldEnd(ctx); err != nil {
			return nil, err
		}
	}
}

func readList(ctx context.Context, p thrift.TProtocol, of thrift.TType, depth int) (l List, err error) {
	n := 0
	if of == thrift.SET {
		l.Elem, n, err = p.ReadSetBegin(ctx)
	} else {
		l.Elem, n, err = p.ReadListBegin(ctx)
	}
	for range n {
		var x any
		if err == nil {
			x, err = read(ctx, p, l.Elem, depth+1)
		}
		if err != nil {
			return l, err
		}
		l.Items = append(l.Items, x)
	}
	if err == nil && of == thrift.SET {
		return l, p.ReadSetEnd(ctx)
	}
	if err != nil {
		return l, err
	}
	return l, p.ReadListEnd(ctx)
}

func readMap(ctx context.Context, p thrift.TProtocol, depth int) (d Map, err error) {
	n := 0
	if d.Key, d.Value, n, err = p.ReadMapBegin(ctx); err != nil {
		return d, err
	}
	for range n {
		var k, v any
		if k, err = read(ctx, p, d.Key, depth+1); err == nil {
			v, err = read(ctx, p, d.Value, depth+1)
		}
		if err != nil {
			return d, err
		}
		d.Items = append(d.Items, [2]any{k, v})
	}
	return d, p.ReadMapEnd(ctx)
}

// Encode returns the struct in Thrift's JSON protocol, which has the ID and type of every field. The catalog stores it
// in this form.
func (s Struct) Encode(ctx context.Context) (json.RawMessage, error) {
	buf := thrift.NewTMemoryBuffer()
	p := thrift.NewTJSONProtocol(buf)
	if err := WriteStruct(ctx, p, s); err != nil {
		return nil, err
	}
	if err := p.Flush(ctx); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

// Decode is the inverse of Struct.Encode.
func Decode(ctx context.Context, text json.RawMessage) (Struct, error) {
	buf := thrift.NewTMemoryBuffer()
	buf.Write(text)
	return readStruct(ctx, thrift.NewTJSONProtocol(buf), 0)
}
