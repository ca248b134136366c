package csvcodec

import (
	"fmt"
	"reflect"
	"strconv"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/stream/spi"
)

// objects makes JSON of the cells of a record, for rows that are bytes.
type objects struct {
	row  reflect.Type // a struct with a pointer for each column
	json spi.Codec
	must []bool // columns that files may not lack
}

var cellTypes = map[column.Kind]reflect.Type{
	column.KindString: reflect.TypeFor[*string](), column.KindLong: reflect.TypeFor[*int64](), column.KindInteger: reflect.TypeFor[*int32](),
	column.KindDouble: reflect.TypeFor[*float64](), column.KindDecimal: reflect.TypeFor[*dataflow.Decimal](), column.KindBoolean: reflect.TypeFor[*bool](),
	column.KindTimestamp: reflect.TypeFor[*time.Time](), column.KindDate: reflect.TypeFor[*time.Time](),
}

// NewObjects returns a Codec that reads each record as a JSON object with the columns of a
// schema. An empty cell is null.
func NewObjects(schema *column.Schema) (*Codec, error) {
	o := &objects{}
	var fields []reflect.StructField
	for i, f := range schema.Fields {
		t := cellTypes[f.Type.Kind]
		if t == nil {
			return nil, fmt.Errorf("column %s is %s, which has no place in a CSV line", f.Name, f.Type)
		}
		fields = append(fields, reflect.StructField{Name: "F" + strconv.Itoa(i), Type: t, Tag: reflect.StructTag("weir:" + strconv.Quote(f.Name))})
		o.must = append(o.must, !f.Nullable)
	}
	o.row = reflect.StructOf(fields)
	c, err := New(o.row)
	if err != nil {
		return nil, err
	}
	c.objects = o
	for i := range c.cols {
		c.cols[i].Path = schema.Fields[i].Name // people know no other
	}
	o.json, err = jsoncodec.New(o.row)
	return c, err
}

// decode reads a record into the bytes at p.
func (o *objects) decode(r *Reader, record []byte, p unsafe.Pointer, a *spi.Arena) (empty bool, err error) {
	row := reflect.New(o.row).UnsafePointer()
	if empty, err = r.cells(record, row, a); empty || err != nil {
		return empty, err
	}
	*(*[]byte)(p), err = o.json.Append(nil, row)
	return false, err
}
