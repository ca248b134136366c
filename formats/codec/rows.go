package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

var typeRow = reflect.TypeFor[record.Row]()

// IsRow tells whether rows of type t bring their columns themselves.
func IsRow(t reflect.Type) bool { return t == typeRow }

// ForRows returns the codec of rows of type t between the processes of a job.
func ForRows(t reflect.Type) (spi.Codec, error) {
	if IsRow(t) {
		return rowWire{}, nil
	}
	c, err := Of(t)
	if err != nil {
		return nil, err // not c: a nil *Type is no nil Codec
	}
	return c, nil
}

// rowWire encodes rows with their columns; a batch of them has these once.
type rowWire struct{}

func (rowWire) Schema() string { return `{"type":"bytes","logicalType":"weir-row"}` }

func (rowWire) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return record.AppendRows(dst, []record.Row{*(*record.Row)(p)})
}

func (rowWire) Decode(src []byte, p unsafe.Pointer, _ *spi.Arena) error {
	rows, err := record.ReadRows(src, 1)
	if err == nil {
		*(*record.Row)(p) = rows[0]
	}
	return err
}
