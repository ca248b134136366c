package formats

import (
	"errors"
	"fmt"
	"reflect"
	"unicode/utf8"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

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

// rowText writes the first column of rows as it is.
type rowText struct{}

func (rowText) Schema() string { return "" }

func (rowText) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	row := *(*record.Row)(p)
	switch v := row.Batch.Columns[0]; {
	case v.Null(int(row.At)):
		return dst, nil
	case v.Type.Kind == column.KindString, v.Type.Kind == column.KindBinary:
		return append(dst, v.Bytes(int(row.At))...), nil
	}
	return append(dst, row.Value(0).Text()...), nil
}

func (rowText) Decode([]byte, unsafe.Pointer, *spi.Arena) error {
	return errors.New("codec: rows with columns are read by a RowReader")
}
