package driver

import (
	"fmt"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/rowtype"
	"github.com/weirstream/weir/stream/spi"
)

// A loader sets the value at its column's place in the struct, row or element at p,
// which is zero, to value i of a vector. It is what an appender is the other way round.
type loader func(v *deltalake.Vector, i int, p unsafe.Pointer, a *spi.Arena) error

// holds tells whether a column of a row type takes every value of a table's type.
func holds(c *rowtype.Column, t *deltalake.Type) bool {
	whole := t.Kind == deltalake.KindByte || t.Kind == deltalake.KindShort || t.Kind == deltalake.KindInteger
	switch c.Type {
	case rowtype.ColBool:
		return t.Kind == deltalake.KindBoolean
	case rowtype.ColInt: // the narrow types of Go are int in tables: loadWhole looks at the value
		return whole
	case rowtype.ColLong:
		return whole || t.Kind == deltalake.KindLong
	case rowtype.ColFloat:
		return t.Kind == deltalake.KindFloat
	case rowtype.ColDouble:
		return t.Kind == deltalake.KindDouble || t.Kind == deltalake.KindFloat
	case rowtype.ColString, rowtype.ColBytes:
		return t.Kind == deltalake.KindString || t.Kind == deltalake.KindBinary && c.Type == rowtype.ColBytes
	case rowtype.ColTimestamp:
		return t.Kind == deltalake.KindTimestamp || t.Kind == deltalake.KindTimestampNTZ || t.Kind == deltalake.KindDate
	case rowtype.ColDecimal:
		return t.Kind == deltalake.KindDecimal && (c.Kind == reflect.Struct || t.Scale == 0)
	case rowtype.ColList:
		return t.Kind == deltalake.KindList && holds(c.Elem, t.Elem)
	case rowtype.ColMap:
		return t.Kind == deltalake.KindMap && holds(c.Key, t.Key) && holds(c.Elem, t.Elem)
	case rowtype.ColStruct:
		return t.Kind == deltalake.KindStruct && len(unread(c.Fields, t.Fields, "")) == 0
	}
	return false
}

// unread lists in words which columns of rows cannot be read from a table.
func unread(cols []rowtype.Column, fields []deltalake.Field, prefix string) (out []string) {
	for i := range cols {
		c := &cols[i]
		k := (&deltalake.Schema{Fields: fields}).Index(c.Name)
		switch {
		case k < 0:
			out = append(out, fmt.Sprintf("column %q is not in the table", prefix+c.Name))
		case c.Type == rowtype.ColStruct && fields[k].Type.Kind == deltalake.KindStruct:
			out = append(out, unread(c.Fields, fields[k].Type.Fields, prefix+c.Name+".")...)
		case !holds(c, fields[k].Type):
			out = append(out, fmt.Sprintf("column %q is %s in the table, which a field of type %v cannot hold", prefix+c.Name, fields[k].Type, c.Go))
		}
	}
	return out
}

// loadOne makes the loader of column c from vectors of type t.
func loadOne(c *rowtype.Column, t *deltalake.Type) loader {
	value := loadValue(c, t)
	return func(v *deltalake.Vector, i int, p unsafe.Pointer, a *spi.Arena) error {
		p = unsafe.Add(p, c.Offset)
		switch {
		case v.Null(i) && c.Nullable:
			return nil
		case v.Null(i):
			return fmt.Errorf("column %q is null in a row: make its field a pointer", c.Name)
		case c.Pointer:
			q := reflect.New(c.Go).UnsafePointer()
			*(*unsafe.Pointer)(p) = q
			p = q
		}
		return value(v, i, p, a)
	}
}

// loadValue makes the loader of a value that is not null, to the address where it is to
// be. holds has said yes.
func loadValue(c *rowtype.Column, t *deltalake.Type) loader {
	switch c.Type {
	case rowtype.ColBool:
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
			*(*bool)(q) = v.Bools[i]
			return nil
		}
	case rowtype.ColInt, rowtype.ColLong:
		return loadWhole(c, t)
	case rowtype.ColFloat:
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
			*(*float32)(q) = v.Floats[i]
			return nil
		}
	case rowtype.ColDouble:
		if t.Kind == deltalake.KindFloat {
			return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
				*(*float64)(q) = float64(v.Floats[i])
				return nil
			}
		}
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
			*(*float64)(q) = v.Doubles[i]
			return nil
		}
	case rowtype.ColString:
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, a *spi.Arena) error {
			*(*string)(q) = a.String(v.Bytes(i))
			return nil
		}
	case rowtype.ColBytes:
		return loadBytes(c)
	case rowtype.ColTimestamp:
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
			if t.Kind == deltalake.KindDate {
				*(*time.Time)(q) = time.Unix(int64(v.Ints[i])*86400, 0).UTC()
			} else {
				*(*time.Time)(q) = time.UnixMicro(v.Longs[i]).UTC()
			}
			return nil
		}
	case rowtype.ColDecimal:
		return loadDecimal(c, t)
	case rowtype.ColStruct:
		return loadStruct(c, t)
	case rowtype.ColList:
		return loadList(c, t)
	case rowtype.ColMap:
		return loadMap(c, t)
	}
	panic(fmt.Sprintf("%s: column %q of type %q has no conversion", readWho, c.Name, c.Type))
}

func loadWhole(c *rowtype.Column, t *deltalake.Type) loader {
	if t.Kind == deltalake.KindLong && c.Go.Size() == 8 {
		return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
			*(*int64)(q) = v.Longs[i]
			return nil
		}
	}
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
		n := int64(0)
		if t.Kind == deltalake.KindLong {
			n = v.Longs[i]
		} else {
			n = int64(v.Ints[i])
		}
		fits := true
		switch c.Kind {
		case reflect.Int8:
			*(*int8)(q), fits = int8(n), n == int64(int8(n))
		case reflect.Int16:
			*(*int16)(q), fits = int16(n), n == int64(int16(n))
		case reflect.Int32:
			*(*int32)(q), fits = int32(n), n == int64(int32(n))
		case reflect.Uint8:
			*(*uint8)(q), fits = uint8(n), n == int64(uint8(n))
		case reflect.Uint16:
			*(*uint16)(q), fits = uint16(n), n == int64(uint16(n))
		case reflect.Uint32:
			*(*uint32)(q), fits = uint32(n), n == int64(uint32(n))
		default:
			*(*int64)(q) = n
		}
		if !fits {
			return fmt.Errorf("column %q is %d in a row, which a field of type %v cannot hold", c.Name, n, c.Go)
		}
		return nil
	}
}

func loadBytes(c *rowtype.Column) loader {
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, a *spi.Arena) error {
		b := v.Bytes(i)
		if c.Kind != reflect.Array {
			*(*[]byte)(q) = a.Bytes(b)
			return nil
		}
		if len(b) != c.Len {
			return fmt.Errorf("column %q has %d bytes in a row, its field has room for exactly %d", c.Name, len(b), c.Len)
		}
		copy(unsafe.Slice((*byte)(q), c.Len), b)
		return nil
	}
}

func loadDecimal(c *rowtype.Column, t *deltalake.Type) loader {
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, _ *spi.Arena) error {
		d := v.Decimals[i]
		if c.Kind == reflect.Struct {
			var err error
			*(*dataflow.Decimal)(q), err = dataflow.DecimalFromParts(d.Hi, d.Lo, t.Scale)
			return err
		}
		if d.Hi != 0 {
			return fmt.Errorf("column %q is %s in a row, which a field of type %v cannot hold", c.Name, d.Text(0), c.Go)
		}
		*(*uint64)(q) = d.Lo
		return nil
	}
}

func loadStruct(c *rowtype.Column, t *deltalake.Type) loader {
	members, children := loaders(c.Fields, t.Fields)
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, a *spi.Arena) error {
		for k, m := range members {
			if err := m(v.Children[children[k]], i, q, a); err != nil {
				return err
			}
		}
		return nil
	}
}

func loadList(c *rowtype.Column, t *deltalake.Type) loader {
	elem := loadOne(c.Elem, t.Elem)
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, a *spi.Arena) error {
		lo, n := int(v.Offsets[i]), int(v.Offsets[i+1]-v.Offsets[i])
		if c.Kind == reflect.Array && n != c.Len {
			return fmt.Errorf("column %q has %d elements in a row, its field has room for exactly %d", c.Name, n, c.Len)
		}
		base := q
		if c.Kind != reflect.Array {
			s := reflect.MakeSlice(c.Go, n, n)
			reflect.NewAt(c.Go, q).Elem().Set(s)
			base = s.UnsafePointer()
		}
		for k := range n {
			if err := elem(v.Children[0], lo+k, unsafe.Add(base, uintptr(k)*c.Elem.Size), a); err != nil {
				return err
			}
		}
		return nil
	}
}

func loadMap(c *rowtype.Column, t *deltalake.Type) loader {
	key, value := loadOne(c.Key, t.Key), loadOne(c.Elem, t.Elem)
	return func(v *deltalake.Vector, i int, q unsafe.Pointer, a *spi.Arena) error {
		lo, hi := int(v.Offsets[i]), int(v.Offsets[i+1])
		m := reflect.MakeMapWithSize(c.Go, hi-lo)
		for k := lo; k < hi; k++ {
			name, val := reflect.New(c.Go.Key()), reflect.New(c.Go.Elem())
			if err := key(v.Children[0], k, name.UnsafePointer(), a); err != nil {
				return err
			}
			if err := value(v.Children[1], k, val.UnsafePointer(), a); err != nil {
				return err
			}
			m.SetMapIndex(name.Elem(), val.Elem())
		}
		reflect.NewAt(c.Go, q).Elem().Set(m)
		return nil
	}
}

// loaders returns the loader of each column and the place of its vector among those of
// fields.
func loaders(cols []rowtype.Column, fields []deltalake.Field) (load []loader, at []int) {
	of := &deltalake.Schema{Fields: fields}
	for i := range cols {
		k := of.Index(cols[i].Name)
		load, at = append(load, loadOne(&cols[i], fields[k].Type)), append(at, k)
	}
	return load, at
}
