package driver

import (
	"errors"
	"fmt"
	"unsafe"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// structColumns converts the rows of a Go job to columns, with the names and types that a Delta table would have.
type structColumns struct {
	fields []rowtype.Column
	schema *column.Schema
}

// convert returns up to n rows. It stops before a row that has no columnar form, and fails if that is the first.
func (s *structColumns) convert(b spi.Batch, from, n int) ([]record.Row, error) {
	out := column.NewBatch(s.schema)
	for ; out.Len < n; out.Len++ {
		err := appendFields(out.Columns, s.fields, rowAt(b, from+out.Len))
		if err != nil && out.Len == 0 {
			return nil, err
		}
		if err != nil {
			return s.convert(b, from, out.Len) // out has a part of the bad row
		}
	}
	return record.All(out), nil
}

func appendFields(to []*column.Vector, fields []rowtype.Column, p unsafe.Pointer) (err error) {
	for i := 0; i < len(fields) && err == nil; i++ {
		err = appendValue(to[i], &fields[i], p)
	}
	return err
}

func appendValue(v *column.Vector, c *rowtype.Column, owner unsafe.Pointer) (err error) {
	p := c.Value(owner)
	if p == nil {
		v.AppendNull()
		return nil
	}
	switch c.Type {
	case rowtype.ColBool:
		v.AppendBool(*(*bool)(p))
	case rowtype.ColInt:
		v.AppendInt(int32(c.Int64(p)))
	case rowtype.ColLong:
		v.AppendLong(c.Int64(p))
	case rowtype.ColFloat:
		v.AppendFloat(*(*float32)(p))
	case rowtype.ColDouble:
		v.AppendDouble(*(*float64)(p))
	case rowtype.ColString, rowtype.ColBytes:
		v.AppendBytes(c.Bytes(p))
	case rowtype.ColTimestamp:
		micros, err := c.Micros(p)
		v.AppendLong(micros)
		return err
	case rowtype.ColDecimal:
		d, err := c.Decimal(p)
		hi, lo := d.Parts()
		v.AppendDecimal(column.Decimal{Hi: hi, Lo: lo})
		return err
	case rowtype.ColStruct:
		err = appendFields(v.Children, c.Fields, p)
		v.AppendElements()
	case rowtype.ColList:
		base, n := c.List(p)
		for i := 0; i < n && err == nil; i++ {
			err = appendValue(v.Children[0], c.Elem, unsafe.Add(base, uintptr(i)*c.Elem.Size))
		}
		v.AppendElements()
	case rowtype.ColMap:
		c.Map(p, func(key, value unsafe.Pointer) bool {
			err = errors.Join(appendValue(v.Children[0], c.Key, key), appendValue(v.Children[1], c.Elem, value))
			return err == nil
		})
		v.AppendElements()
	default:
		err = fmt.Errorf("field %s is a %v, which files cannot hold", c.Name, c.Type)
	}
	return err
}
