package hms

import (
	"context"
	"encoding/json"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/thrift/lib/go/thrift"
)

// A message of the metastore is a Struct here: fields by their number in its IDL. Generated
// code would be 20,000 lines, and lose the fields of newer clients.
type Struct map[int16]any

// A list has elements of one type.
type list struct {
	of    thrift.TType
	items []any
}

// A dict is a map, in the order in which it came.
type dict struct {
	key, value thrift.TType
	items      [][2]any
}

// maxDepth bounds messages that hold themselves.
const maxDepth = 32

func texts(all []string) list {
	l := list{of: thrift.STRING}
	for _, s := range all {
		l.items = append(l.items, s)
	}
	return l
}

func structs(all ...Struct) list {
	l := list{of: thrift.STRUCT}
	for _, s := range all {
		l.items = append(l.items, s)
	}
	return l
}

func pairs(all map[string]string) dict {
	d := dict{key: thrift.STRING, value: thrift.STRING}
	for _, k := range slices.Sorted(maps.Keys(all)) {
		d.items = append(d.items, [2]any{k, all[k]})
	}
	return d
}

func (s Struct) text(id int16) string { t, _ := s[id].(string); return t }
func (s Struct) yes(id int16) bool    { b, _ := s[id].(bool); return b }
func (s Struct) of(id int16) Struct   { o, _ := s[id].(Struct); return o }

func (s Struct) texts(id int16) (out []string) {
	l, _ := s[id].(list)
	for _, x := range l.items {
		if t, ok := x.(string); ok {
			out = append(out, t)
		}
	}
	return out
}

// structs returns a field that is a list of structs, or one struct.
func (s Struct) structs(id int16) (out []Struct) {
	l, _ := s[id].(list)
	for _, x := range slices.Concat(l.items, []any{s[id]}) {
		if one, ok := x.(Struct); ok {
			out = append(out, one)
		}
	}
	return out
}

// pairs returns a map of texts, to which the Struct does not listen.
func (s Struct) pairs(id int16) map[string]string {
	out := map[string]string{}
	d, _ := s[id].(dict)
	for _, p := range d.items {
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
	case list:
		return thrift.LIST
	case dict:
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
		return writeStruct(ctx, p, v)
	case list:
		if err := p.WriteListBegin(ctx, v.of, len(v.items)); err != nil {
			return err
		}
		for _, x := range v.items {
			if err := write(ctx, p, x); err != nil {
				return err
			}
		}
		return p.WriteListEnd(ctx)
	case dict:
		if err := p.WriteMapBegin(ctx, v.key, v.value, len(v.items)); err != nil {
			return err
		}
		for _, x := range v.items {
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

func writeStruct(ctx context.Context, p thrift.TProtocol, s Struct) error {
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
		return readDict(ctx, p, depth)
	}
	return nil, fmt.Errorf("hms: a value of Thrift's type %d", of)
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

func readList(ctx context.Context, p thrift.TProtocol, of thrift.TType, depth int) (l list, err error) {
	n := 0
	if of == thrift.SET {
		l.of, n, err = p.ReadSetBegin(ctx)
	} else {
		l.of, n, err = p.ReadListBegin(ctx)
	}
	for range n {
		var x any
		if err == nil {
			x, err = read(ctx, p, l.of, depth+1)
		}
		if err != nil {
			return l, err
		}
		l.items = append(l.items, x)
	}
	if err == nil && of == thrift.SET {
		return l, p.ReadSetEnd(ctx)
	}
	if err != nil {
		return l, err
	}
	return l, p.ReadListEnd(ctx)
}

func readDict(ctx context.Context, p thrift.TProtocol, depth int) (d dict, err error) {
	n := 0
	if d.key, d.value, n, err = p.ReadMapBegin(ctx); err != nil {
		return d, err
	}
	for range n {
		var k, v any
		if k, err = read(ctx, p, d.key, depth+1); err == nil {
			v, err = read(ctx, p, d.value, depth+1)
		}
		if err != nil {
			return d, err
		}
		d.items = append(d.items, [2]any{k, v})
	}
	return d, p.ReadMapEnd(ctx)
}

// packed writes a Struct as Thrift's JSON, which has the number and type of every field.
func (s Struct) packed(ctx context.Context) (json.RawMessage, error) {
	buf := thrift.NewTMemoryBuffer()
	p := thrift.NewTJSONProtocol(buf)
	if err := writeStruct(ctx, p, s); err != nil {
		return nil, err
	}
	if err := p.Flush(ctx); err != nil {
		return nil, err
	}
	return buf.Bytes(), nil
}

func unpacked(ctx context.Context, text json.RawMessage) (Struct, error) {
	buf := thrift.NewTMemoryBuffer()
	buf.Write(text)
	return readStruct(ctx, thrift.NewTJSONProtocol(buf), 0)
}
