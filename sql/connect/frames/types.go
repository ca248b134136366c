package frames

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/wire"
)

// plainTypes returns the fields of a message that stand for types without parameters, by their names in JSON.
func plainTypes(t *wire.DataType) map[string]**wire.Empty {
	return map[string]**wire.Empty{
		"void": &t.Null, "binary": &t.Binary, "boolean": &t.Boolean, "byte": &t.Byte, "short": &t.Short,
		"integer": &t.Integer, "long": &t.Long, "float": &t.Float, "double": &t.Double, "date": &t.Date,
		"timestamp": &t.Timestamp, "timestamp_ntz": &t.TimestampNTZ, "variant": &t.Variant,
	}
}

const binaryCollation = "UTF8_BINARY"

// DataType returns a type as a message.
func DataType(t *column.Type) *wire.DataType {
	out := &wire.DataType{}
	switch first, last := t.IntervalUnits(); {
	case t.CountsMonths():
		out.YearMonthInterval = intervalMessage(first-column.Years, last-column.Years)
	case t.IsInterval():
		out.DayTimeInterval = intervalMessage(first-column.Days, last-column.Days)
	case t.Kind == column.KindString:
		out.String = &wire.StringType{Collation: binaryCollation}
	case t.Kind == column.KindDecimal:
		out.Decimal = &wire.DecimalType{Precision: new(int32(t.Precision)), Scale: new(int32(t.Scale))}
	case t.Kind == column.KindList:
		out.Array = &wire.ArrayType{ElementType: DataType(t.Elem), ContainsNull: t.ContainsNull}
	case t.Kind == column.KindMap:
		out.Map = &wire.MapType{KeyType: DataType(t.Key), ValueType: DataType(t.Elem), ValueContainsNull: t.ContainsNull}
	case t.Kind == column.KindStruct && !t.IsVariant():
		out.Struct = &wire.StructType{}
		for _, f := range t.Fields {
			field := &wire.StructField{Name: f.Name, DataType: DataType(f.Type), Nullable: f.Nullable}
			shown := maps.Clone(f.Metadata)
			maps.DeleteFunc(shown, func(key string, _ json.RawMessage) bool { return strings.HasPrefix(key, "delta.") })
			if text, err := json.Marshal(shown); err == nil && len(shown) > 0 {
				field.Metadata = string(text)
			}
			out.Struct.Fields = append(out.Struct.Fields, field)
		}
	default:
		*plainTypes(out)[t.String()] = &wire.Empty{}
	}
	return out
}

func intervalMessage(first, last column.IntervalUnit) *wire.IntervalType {
	return &wire.IntervalType{StartField: new(int32(first)), EndField: new(int32(last))}
}

var errNoType = wire.Errorf(wire.InvalidPlanInput, "", "the plan has an invalid type")

// Type returns the type of a message. CHAR(n) and VARCHAR(n) are strings.
func Type(t *wire.DataType) (*column.Type, error) {
	switch {
	case t == nil:
		return nil, errNoType
	case t.Unparsed != nil:
		return ParseType(t.Unparsed.DataTypeString)
	case t.String != nil && cmp.Or(t.String.Collation, binaryCollation) != binaryCollation:
		return nil, errCollation
	case t.String != nil || t.Char != nil || t.VarChar != nil:
		return column.Of(column.KindString), nil
	case t.Decimal != nil:
		precision, scale := cmp.Or(t.Decimal.Precision, new(int32(10))), cmp.Or(t.Decimal.Scale, new(int32))
		return column.ParsePrimitive(fmt.Sprintf("decimal(%d,%d)", *precision, *scale))
	case t.YearMonthInterval != nil:
		return intervalType(t.YearMonthInterval, column.Years, column.Months)
	case t.DayTimeInterval != nil:
		return intervalType(t.DayTimeInterval, column.Days, column.Seconds)
	case t.Array != nil:
		elem, err := Type(t.Array.ElementType)
		return &column.Type{Kind: column.KindList, Elem: elem, ContainsNull: t.Array.ContainsNull}, err
	case t.Map != nil:
		key, keyErr := Type(t.Map.KeyType)
		value, err := Type(t.Map.ValueType)
		m := &column.Type{Kind: column.KindMap, Key: key, Elem: value, ContainsNull: t.Map.ValueContainsNull}
		return m, cmp.Or(keyErr, err)
	case t.Struct != nil:
		fields := make([]column.Field, len(t.Struct.Fields))
		for i, f := range t.Struct.Fields {
			of, err := Type(f.DataType)
			fields[i] = column.Field{Name: f.Name, Type: of, Nullable: f.Nullable}
			if err == nil && f.Metadata != "" {
				err = json.Unmarshal([]byte(f.Metadata), &fields[i].Metadata)
			}
			if err != nil {
				return nil, err
			}
		}
		return column.StructOf(fields...), nil
	}
	for name, field := range plainTypes(t) {
		if *field != nil {
			return column.ParsePrimitive(name)
		}
	}
	return nil, errNoType
}

var errCollation = wire.Unsupported("collations", "compare the lower() of the strings")

func intervalType(m *wire.IntervalType, first, last column.IntervalUnit) (*column.Type, error) {
	if m.StartField != nil {
		last = first + column.IntervalUnit(*cmp.Or(m.EndField, m.StartField))
		first += column.IntervalUnit(*m.StartField)
	}
	if t := column.IntervalOf(first, last); t != nil {
		return t, nil
	}
	return nil, errNoType
}
