package csvcodec

import (
	"errors"
	"fmt"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// Rows writes a record.Row as a line of comma-separated values, as Codec does a struct.
type Rows struct{ Style }

// Fits reports whether Rows can write a column of a type.
func Fits(t *column.Type) bool { return t.Primitive() && t.Kind != column.KindBinary }

// Schema returns "": lines have none.
func (Rows) Schema() string { return "" }

// Append appends a line without its end.
func (c Rows) Append(dst []byte, p unsafe.Pointer) (_ []byte, err error) {
	row := (*record.Row)(p)
	at := int(row.At)
	for i, v := range row.Batch.Columns {
		if i > 0 {
			dst = append(dst, c.separator())
		}
		switch {
		case v.Null(at):
		case !Fits(v.Type):
			err = fmt.Errorf("a %s has no place in a CSV line", v.Type)
		case v.Type.Kind == column.KindString && c.EscapeFormulas:
			dst, err = c.appendField(dst, []byte(cell.EscapeFormula(v.StringAt(at))))
		case v.Type.Kind == column.KindString:
			dst, err = c.appendField(dst, v.Bytes(at))
		case v.Type.Kind == column.KindFloat:
			dst = strconv.AppendFloat(dst, float64(v.Floats[at]), 'g', -1, 32)
		case v.Type.Kind == column.KindTimestamp:
			dst = time.UnixMicro(v.Longs[at]).UTC().AppendFormat(dst, time.RFC3339Nano)
		default:
			dst = append(dst, column.ScalarAt(v, at).Text()...)
		}
		if err != nil {
			return dst, fmt.Errorf("field %s: %w", row.Batch.Schema.Fields[i].Name, err)
		}
	}
	return dst, nil
}

// Decode refuses: files are read with the form that they turn out to have.
func (Rows) Decode([]byte, unsafe.Pointer, *spi.Arena) error {
	return errors.New("codec: CSV lines become rows with columns by a Decoder")
}

// Header returns the line that names columns, without its end.
func (s Style) Header(names []string) (line []byte, err error) {
	for i, name := range names {
		if i > 0 {
			line = append(line, s.separator())
		}
		if line, err = s.appendField(line, []byte(name)); err != nil {
			return nil, fmt.Errorf("the name %q: %w", name, err)
		}
	}
	return line, nil
}
