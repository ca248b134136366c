package avro

import (
	"fmt"
)

// A Value is an encoded value whose structure was checked. Its type is never a union.
type Value struct {
	Type *Type
	Data []byte
}

// An UnresolvedError says that a well-formed value does not fit the reader schema.
type UnresolvedError struct {
	JSON []byte // the value by the writer's schema; its bytes if it has no JSON
	Err  error
}

func (e *UnresolvedError) Error() string { return e.Err.Error() }

// Open checks one encoded value. The result may share the memory of data.
func (s *Schema) Open(data []byte) (Value, error) {
	v, rest, err := s.cut(data)
	switch {
	case err != nil:
		return v, err
	case len(rest) > 0:
		return v, fmt.Errorf("%d bytes follow the value, so it was written with another schema", len(rest))
	}
	return s.resolve(v)
}

// cut returns the first value of some bytes as it was written, which may be a union.
func (s *Schema) cut(data []byte) (v Value, rest []byte, err error) {
	in := cursor{src: data}
	in.skip(s.writer)
	return Value{s.writer, data[:in.at:in.at]}, data[in.at:], in.result()
}

func (s *Schema) resolve(written Value) (Value, error) {
	if s.convert == nil {
		return written.branch(), nil
	}
	in := &cursor{src: written.Data, out: make([]byte, 0, len(written.Data)+16)}
	s.convert(in)
	if err := in.result(); err != nil {
		return Value{}, &UnresolvedError{written.branch().Text(nil), err}
	}
	return Value{s.reader, in.out}.branch(), nil
}

// branch returns the value within a union, and any other value as it is.
func (v Value) branch() Value {
	if v.Type.kind != kindUnion {
		return v
	}
	in := cursor{src: v.Data}
	t := v.Type.children[in.branch(v.Type)]
	return Value{t, v.Data[in.at:]}
}

// IsRecord reports whether the value has fields. It is false for the zero Value.
func (v Value) IsRecord() bool { return v.Type != nil && v.Type.kind == kindRecord }

// Fields yields the fields of a record with their names, and nothing for other values.
func (v Value) Fields(yield func(string, Value) bool) {
	in := cursor{src: v.Data}
	for i := 0; v.IsRecord() && i < len(v.Type.children); i++ {
		from, t := in.at, v.Type.children[i]
		in.skip(t)
		if !yield(v.Type.names[i], Value{t, v.Data[from:in.at]}.branch()) {
			return
		}
	}
}

// Bytes returns the content of a string or of bytes. It returns false for other types.
func (v Value) Bytes() ([]byte, bool) {
	if v.Type.kind != kindString && v.Type.kind != kindBytes {
		return nil, false
	}
	in := cursor{src: v.Data}
	return in.sized(), true
}

// AppendWith appends a record with the value of the field that Type.Describe adds.
func (v Value) AppendWith(dst []byte, added string) []byte {
	return appendBytes(append(dst, v.Data...), []byte(added))
}
