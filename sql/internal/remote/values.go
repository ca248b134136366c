package remote

import (
	"fmt"
	"math/big"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/duckdb/duckdb-go/v2"

	"github.com/weirstream/weir/sql/internal/result"
)

// ColumnsOf returns the columns of an answer with the names that DuckDB has for their types.
func columnsOf(schema *arrow.Schema) []result.Column {
	cols := make([]result.Column, schema.NumFields())
	for i, f := range schema.Fields() {
		cols[i] = result.Column{Name: f.Name, Type: typeName(f.Type)}
	}
	return cols
}

func typeName(t arrow.DataType) string {
	switch t := t.(type) {
	case *arrow.BooleanType:
		return "BOOLEAN"
	case *arrow.Int8Type:
		return "TINYINT"
	case *arrow.Int16Type:
		return "SMALLINT"
	case *arrow.Int32Type:
		return "INTEGER"
	case *arrow.Int64Type:
		return "BIGINT"
	case *arrow.Float32Type:
		return "FLOAT"
	case *arrow.Float64Type:
		return "DOUBLE"
	case *arrow.Decimal128Type:
		return fmt.Sprintf("DECIMAL(%d,%d)", t.Precision, t.Scale)
	case *arrow.Date32Type:
		return "DATE"
	case *arrow.TimestampType:
		if t.TimeZone != "" {
			return "TIMESTAMPTZ"
		}
		return "TIMESTAMP"
	case *arrow.BinaryType:
		return "BLOB"
	case *arrow.ListType:
		return typeName(t.Elem()) + "[]"
	case *arrow.StructType:
		return "STRUCT"
	case *arrow.MapType:
		return "MAP"
	case *arrow.DurationType, *arrow.MonthIntervalType, *arrow.MonthDayNanoIntervalType:
		return "INTERVAL"
	}
	return "VARCHAR"
}

// valueAt returns a value as DuckDB's driver would.
func valueAt(a arrow.Array, i int) any {
	if a.IsNull(i) || a.DataType().ID() == arrow.NULL {
		return nil
	}
	switch a := a.(type) {
	case *array.Boolean:
		return a.Value(i)
	case *array.Int8:
		return a.Value(i)
	case *array.Int16:
		return a.Value(i)
	case *array.Int32:
		return a.Value(i)
	case *array.Int64:
		return a.Value(i)
	case *array.Float32:
		return a.Value(i)
	case *array.Float64:
		return a.Value(i)
	case *array.String:
		return strings.Clone(a.Value(i))
	case *array.Binary:
		return append([]byte{}, a.Value(i)...)
	case *array.Decimal128:
		t, _ := a.DataType().(*arrow.Decimal128Type)
		return duckdb.Decimal{Width: uint8(t.Precision), Scale: uint8(t.Scale), Value: new(big.Int).Set(a.Value(i).BigInt())}
	case *array.Date32:
		return a.Value(i).ToTime()
	case *array.Timestamp:
		t, _ := a.DataType().(*arrow.TimestampType)
		return a.Value(i).ToTime(t.Unit)
	case *array.Duration:
		t, _ := a.DataType().(*arrow.DurationType)
		return duckdb.Interval{Micros: int64(a.Value(i)) * int64(t.Unit.Multiplier()) / int64(time.Microsecond)}
	case *array.MonthInterval:
		return duckdb.Interval{Months: int32(a.Value(i))}
	case *array.Map: // before the list that it is, too
		out := map[string]any{}
		from, to := a.ValueOffsets(i)
		for k := int(from); k < int(to); k++ {
			out[result.Text(valueAt(a.Keys(), k), typeName(a.Keys().DataType()))] = valueAt(a.Items(), k)
		}
		return out
	case *array.List:
		from, to := a.ValueOffsets(i)
		out := make([]any, 0, to-from)
		for k := int(from); k < int(to); k++ {
			out = append(out, valueAt(a.ListValues(), k))
		}
		return out
	case *array.Struct:
		t, _ := a.DataType().(*arrow.StructType)
		out := map[string]any{}
		for f, field := range t.Fields() {
			out[field.Name] = valueAt(a.Field(f), i)
		}
		return out
	}
	return a.ValueStr(i)
}
