package codec

import (
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/stream/spi"
)

// ForFormat returns the codec of a connector's format for rows of type t:
//
//	json  one JSON value per record (NewJSON)
//	csv   a line of comma-separated values in the order of the fields (NewCSV)
//	avro  Avro binary by the schema of t, without a header (Of)
//	protobuf  a message of Protobuf, as NewProtobuf defines it
//	raw   the record's bytes as they are; t is a string or []byte (NewRaw)
func ForFormat(name string, t reflect.Type) (spi.Codec, error) {
	if IsRow(t) {
		switch name {
		case "json":
			return new(rowJSON), nil
		case "raw":
			return rowText{}, nil
		}
		return nil, fmt.Errorf("codec: rows of a flow are written as json, not as %s", name)
	}
	switch name {
	case "json", "json-schema":
		return NewJSON(t)
	case "avro":
		c, err := Of(t)
		if err != nil {
			return nil, err // not c: a nil *Type is no nil Codec
		}
		return c, nil
	case "protobuf":
		c, err := NewProtobuf(t)
		if err != nil {
			return nil, err
		}
		return c, nil
	case "csv":
		c, err := NewCSV(t)
		if err != nil {
			return nil, err
		}
		return c, nil
	case "raw":
		return NewRaw(t)
	}
	return nil, fmt.Errorf("codec: unknown format %q: the formats are avro, csv, json, protobuf and raw", name)
}

// rawCodec takes records as they are.
type rawCodec struct{ text bool }

// NewRaw returns the codec of rows that are the record's bytes: t is a string or
// []byte type. An empty record is an empty, non-nil slice; nil is written as an
// empty record. A string that is not UTF-8 is an error when read.
func NewRaw(t reflect.Type) (spi.Codec, error) {
	switch {
	case t != nil && t.Kind() == reflect.String:
		return rawCodec{text: true}, nil
	case t != nil && t.Kind() == reflect.Slice && t.Elem().Kind() == reflect.Uint8:
		return rawCodec{}, nil
	}
	return nil, fmt.Errorf("codec: the format raw is for rows of type string or []byte, not %v: use json or avro", t)
}

// Schema returns "": raw bytes have none.
func (rawCodec) Schema() string { return "" }

func (c rawCodec) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	if c.text {
		return append(dst, *(*string)(p)...), nil
	}
	return append(dst, *(*[]byte)(p)...), nil
}

func (c rawCodec) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	if c.text {
		if !utf8.Valid(src) {
			return errors.New(cell.NotUTF8(src))
		}
		*(*string)(p) = a.String(src)
		return nil
	}
	*(*[]byte)(p) = a.Bytes(src)
	return nil
}
