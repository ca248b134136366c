package callback

import (
	"errors"
	"fmt"
	"time"

	duckdb "github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/deltalake/column"
)

var primitives = map[column.Kind]duckdb.Type{
	column.KindBoolean: duckdb.TYPE_BOOLEAN, column.KindByte: duckdb.TYPE_TINYINT, column.KindShort: duckdb.TYPE_SMALLINT,
	column.KindInteger: duckdb.TYPE_INTEGER, column.KindLong: duckdb.TYPE_BIGINT, column.KindFloat: duckdb.TYPE_FLOAT,
	column.KindDouble: duckdb.TYPE_DOUBLE, column.KindString: duckdb.TYPE_VARCHAR, column.KindBinary: duckdb.TYPE_BLOB,
	column.KindDate: duckdb.TYPE_DATE, column.KindTimestamp: duckdb.TYPE_TIMESTAMP_TZ, column.KindTimestampNTZ: duckdb.TYPE_TIMESTAMP,
}

// TypeInfo returns the type that ducksql.TypeName names.
func TypeInfo(t *column.Type) (duckdb.TypeInfo, error) {
	switch t.Kind {
	case column.KindDecimal:
		return duckdb.NewDecimalInfo(uint8(t.Precision), uint8(t.Scale))
	case column.KindList:
		element, err := TypeInfo(t.Elem)
		if err != nil {
			return nil, err
		}
		return duckdb.NewListInfo(element)
	case column.KindMap:
		key, keyErr := TypeInfo(t.Key)
		value, err := TypeInfo(t.Elem)
		if err = errors.Join(keyErr, err); err != nil {
			return nil, err
		}
		return duckdb.NewMapInfo(key, value)
	case column.KindStruct:
		entries := make([]duckdb.StructEntry, len(t.Fields))
		for i, f := range t.Fields {
			info, err := TypeInfo(f.Type)
			if err == nil {
				entries[i], err = duckdb.NewStructEntry(info, f.Name)
			}
			if err != nil {
				return nil, err
			}
		}
		if len(entries) == 0 {
			return nil, errors.New("DuckDB has no struct without fields")
		}
		return duckdb.NewStructInfo(entries[0], entries[1:]...)
	default:
		return duckdb.NewTypeInfo(primitives[t.Kind])
	}
}

const secondsPerDay = column.MicrosPerDay / column.MicrosPerSecond

// Value returns row i of a vector as DuckDB's driver takes it.
func Value(v *column.Vector, i int) any { return driverValue(v, i, false) }

// ResultValue returns row i of a vector as DuckDB's driver returns it from a query, with integers of 8 and 16 bits.
func ResultValue(v *column.Vector, i int) any { return driverValue(v, i, true) }

func driverValue(v *column.Vector, i int, narrow bool) any {
	if v.Null(i) {
		return nil
	}
	if narrow && v.Type.Kind == column.KindByte {
		return int8(v.Ints[i])
	}
	if narrow && v.Type.Kind == column.KindShort {
		return int16(v.Ints[i])
	}
	switch t := v.Type; t.Kind {
	case column.KindLong:
		return v.Longs[i]
	case column.KindDecimal:
		return duckdb.Decimal{Width: uint8(t.Precision), Scale: uint8(t.Scale), Value: v.Decimals[i].Big()}
	case column.KindList:
		elements := make([]any, 0, v.Offsets[i+1]-v.Offsets[i])
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			elements = append(elements, driverValue(v.Children[0], int(k), narrow))
		}
		return elements
	case column.KindMap:
		var entries duckdb.OrderedMap
		for k := v.Offsets[i]; k < v.Offsets[i+1]; k++ {
			entries.Set(driverValue(v.Children[0], int(k), narrow), driverValue(v.Children[1], int(k), narrow))
		}
		return entries
	case column.KindStruct:
		fields := make(map[string]any, len(t.Fields))
		for k, f := range t.Fields {
			fields[f.Name] = driverValue(v.Children[k], i, narrow)
		}
		return fields
	default:
		return v.Value(i)
	}
}

// Append adds a value of DuckDB's driver to a vector of its type.
func Append(v *column.Vector, x any) error {
	var errs []error
	switch x := x.(type) {
	case nil:
		v.AppendNull()
	case bool:
		v.AppendBool(x)
	case int8:
		v.AppendInt(int32(x))
	case int16:
		v.AppendInt(int32(x))
	case int32:
		v.AppendInt(x)
	case int64:
		v.AppendLong(x)
	case float32:
		v.AppendFloat(x)
	case float64:
		v.AppendDouble(x)
	case string:
		v.AppendString(x)
	case []byte:
		v.AppendBytes(x)
	case duckdb.Decimal:
		d, _ := column.DecimalFromBig(x.Value) // it has at most 38 digits
		v.AppendDecimal(d)
	case time.Time:
		if v.Type.Kind == column.KindDate {
			v.AppendInt(int32(x.Unix() / secondsPerDay))
		} else {
			v.AppendLong(x.UnixMicro())
		}
	case []any:
		for _, element := range x {
			errs = append(errs, Append(v.Children[0], element))
		}
		v.AppendElements()
	case duckdb.OrderedMap:
		values := x.Values()
		for k, key := range x.Keys() {
			errs = append(errs, Append(v.Children[0], key), Append(v.Children[1], values[k]))
		}
		v.AppendElements()
	case map[string]any:
		for k, f := range v.Type.Fields {
			errs = append(errs, Append(v.Children[k], x[f.Name]))
		}
		v.AppendElements()
	default:
		return fmt.Errorf("DuckDB has passed a %T for a %s", x, v.Type)
	}
	return errors.Join(errs...)
}
