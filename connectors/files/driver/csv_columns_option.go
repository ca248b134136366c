package driver

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// A Go job that sets files.Columns gets each CSV record as the JSON of a struct with those columns.

var fieldTypes = map[column.Kind]any{
	column.KindString: "", column.KindLong: int64(0), column.KindInteger: int32(0), column.KindDouble: 0.0,
	column.KindDecimal: dataflow.Decimal{}, column.KindBoolean: false,
	column.KindTimestamp: time.Time{}, column.KindDate: time.Time{},
}

// A structJSON wraps the cellReader of that struct.
type structJSON struct {
	cellReader
	row  reflect.Type
	json spi.Codec
}

func (r *reader) readStructJSON(columns []column.Field) (err error) {
	var fields []reflect.StructField
	for i, f := range columns {
		t := reflect.TypeOf(fieldTypes[f.Type.Kind])
		if t == nil {
			return noCellType(f)
		}
		tag := reflect.StructTag("weir:" + strconv.Quote(f.Name))
		fields = append(fields, reflect.StructField{Name: fmt.Sprint("Column", i+1), Type: reflect.PointerTo(t), Tag: tag})
	}
	r.asJSON.row = reflect.StructOf(fields)
	if r.csv, err = csvcodec.New(r.asJSON.row); err == nil {
		r.asJSON.json, err = jsoncodec.New(r.asJSON.row)
	}
	return err
}

func (s structJSON) Decode(line []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	row := reflect.New(s.row).UnsafePointer()
	if empty, err = s.cellReader.Decode(line, row, a); empty || err != nil {
		return empty, err
	}
	*(*[]byte)(p), err = s.json.Append(nil, row)
	return false, err
}
