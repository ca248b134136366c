package transcode

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// A connectSchema is a schema that Kafka Connect's JsonConverter puts into each message.
type connectSchema struct {
	Type       string            `json:"type"`
	Name       string            `json:"name"`
	Field      string            `json:"field"`
	Fields     []connectSchema   `json:"fields"`
	Items      *connectSchema    `json:"items"`
	Parameters map[string]string `json:"parameters"`
}

const connectDecimal = "org.apache.kafka.connect.data.Decimal"

var connectKinds = map[string]column.Kind{
	"boolean": column.KindBoolean, "int8": column.KindInteger, "int16": column.KindInteger, "int32": column.KindInteger, "int64": column.KindLong,
	"float": column.KindFloat, "double": column.KindDouble, "string": column.KindString, "bytes": column.KindBinary,
}

// A connectRow describes the rows in the change events of one schema.
type connectRow struct {
	fields map[string]*connectSchema
	types  []byte
}

// parseConnectRow returns the zero connectRow for an event without a schema.
func parseConnectRow(text []byte) (*connectRow, error) {
	var event connectSchema
	if isObject(text) {
		if err := json.Unmarshal(text, &event); err != nil {
			return nil, fmt.Errorf(`"schema" is not one of Kafka Connect: %w`, err)
		}
	}
	row := &connectRow{fields: map[string]*connectSchema{}}
	var columns []column.Field
	for _, side := range event.Fields {
		for i := 0; side.Field == "after" && i < len(side.Fields); i++ {
			f := &side.Fields[i]
			row.fields[f.Field] = f
			if t := f.columnType(); t != nil {
				columns = append(columns, column.Col(f.Field, t))
			}
		}
	}
	if columns != nil {
		row.types = typesOf(column.StructOf(columns...))
	}
	return row, nil
}

func (s *connectSchema) decimal() (t *column.Type, scale int) {
	precision, _ := strconv.Atoi(s.Parameters["connect.decimal.precision"])
	scale, _ = strconv.Atoi(s.Parameters["scale"])
	return decimalType(cmp.Or(precision, 38), scale), scale
}

// columnType returns nil for structs and maps, whose types then come from their values.
func (s *connectSchema) columnType() *column.Type {
	switch kind := cmp.Or(temporals[s.Name].kind, connectKinds[s.Type]); {
	case s.Name == connectDecimal:
		t, _ := s.decimal()
		return t
	case s.Name == variableDecimal:
		return column.Of(column.KindString)
	case s.Name == zonedTimestamp:
		return column.Of(column.KindTimestamp)
	case kind != column.KindInvalid:
		return column.Of(kind)
	case s.Items != nil:
		if elem := s.Items.columnType(); elem != nil {
			return column.ListOf(elem)
		}
	}
	return nil
}

// append appends a value in the notation of its columnType. s may be nil.
func (s *connectSchema) append(dst, value []byte) (_ []byte, err error) {
	if s == nil || value[0] == 'n' {
		return append(dst, value...), nil
	}
	switch meaning, isTime := temporals[s.Name]; {
	case isTime:
		n, err := strconv.ParseInt(string(value), 10, 64)
		return meaning.append(dst, n), err
	case s.Name == connectDecimal && value[0] == '"':
		var unscaled []byte
		if err := json.Unmarshal(value, &unscaled); err != nil {
			return dst, err
		}
		t, scale := s.decimal()
		return appendDecimal(dst, unscaled, scale, t.Kind == column.KindString)
	case s.Name == variableDecimal:
		var number struct {
			Scale int
			Value []byte
		}
		if json.Unmarshal(value, &number) != nil || len(number.Value) == 0 {
			return dst, fmt.Errorf("%.40s is not a decimal with scale and value", value)
		}
		return appendDecimal(dst, number.Value, number.Scale, true)
	case s.Items != nil && value[0] == '[':
		dst = append(dst, '[')
		_ = jsoncodec.EachElement(value, func(item []byte) {
			if err == nil {
				dst, err = s.Items.append(appendComma(dst), item)
			}
		})
		return append(dst, ']'), err
	}
	return append(dst, value...), nil
}
