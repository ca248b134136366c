package debezium

import (
	"cmp"
	"encoding/json"
	"fmt"
	"strconv"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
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

// field returns nil for an unknown field. r may be nil.
func (r *connectRow) field(name string) *connectSchema {
	if r == nil {
		return nil
	}
	return r.fields[name]
}

// maxSchemas is how many parsed schemas a Decoder keeps.
const maxSchemas = 256

// schema returns nil for an event without a schema.
func (d *Decoder) schema(v Value) (*connectRow, error) {
	if known := d.schemas[string(v.JSON)]; known != nil || v.JSON == nil || !v.isObject() {
		return known, nil
	}
	row, err := parseConnectRow(v.JSON)
	if d.schemas == nil || len(d.schemas) >= maxSchemas {
		d.schemas = map[string]*connectRow{}
	}
	d.schemas[string(v.JSON)] = row
	return row, err
}

func parseConnectRow(text []byte) (*connectRow, error) {
	var event connectSchema
	if err := json.Unmarshal(text, &event); err != nil {
		return nil, fmt.Errorf(`"schema" is not one of Kafka Connect: %w`, err)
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
		row.types = logical.TypesOf(column.StructOf(columns...))
	}
	return row, nil
}

func (s *connectSchema) decimal() (t *column.Type, scale int) {
	precision, _ := strconv.Atoi(s.Parameters["connect.decimal.precision"])
	scale, _ = strconv.Atoi(s.Parameters["scale"])
	return logical.DecimalType(cmp.Or(precision, 38), scale), scale
}

// columnType returns nil for structs and maps, whose types then come from their values.
func (s *connectSchema) columnType() *column.Type {
	switch kind := cmp.Or(logical.Temporals[s.Name].Kind, connectKinds[s.Type]); {
	case s.Name == connectDecimal:
		t, _ := s.decimal()
		return t
	case s.Name == logical.VariableDecimal:
		return column.Of(column.KindString)
	case s.Name == logical.ZonedTimestamp:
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

// append appends a value in the notation of a column's type, or of its own columnType if want is nil. A column that is
// declared as the encoding of a logical type gets that encoding. s may be nil.
func (s *connectSchema) append(dst, value []byte, want *column.Type) ([]byte, error) {
	if s == nil || value[0] == 'n' || want != nil && want.Kind == column.KindBinary {
		return append(dst, value...), nil
	}
	switch meaning, isTime := logical.Temporals[s.Name]; {
	case isTime && value[0] != '"' && !logical.TakesNumber(want):
		n, err := strconv.ParseInt(string(value), 10, 64)
		return meaning.Append(dst, n), err
	case s.Name == connectDecimal && value[0] == '"':
		var unscaled []byte
		if err := json.Unmarshal(value, &unscaled); err != nil {
			return dst, err
		}
		t, scale := s.decimal()
		return logical.AppendDecimal(dst, unscaled, scale, t.Kind == column.KindString)
	case s.Name == logical.VariableDecimal && (want == nil || want.Primitive() || want.IsVariant()):
		return appendVariableDecimal(dst, value, want)
	case s.Items != nil && value[0] == '[':
		if want != nil {
			want = want.Elem
		}
		return appendArray(dst, value, func(dst, item []byte) ([]byte, error) { return s.Items.append(dst, item, want) })
	}
	return append(dst, value...), nil
}

func appendVariableDecimal(dst, value []byte, want *column.Type) ([]byte, error) {
	var number struct {
		Scale int
		Value []byte
	}
	if json.Unmarshal(value, &number) != nil || len(number.Value) == 0 {
		return dst, fmt.Errorf("%.40s is not a decimal with scale and value", value)
	}
	return logical.AppendDecimal(dst, number.Value, number.Scale, !logical.TakesNumber(want))
}

// appendArray appends a valid JSON array with converted items.
func appendArray(dst, array []byte, convert func(dst, item []byte) ([]byte, error)) (_ []byte, err error) {
	dst = append(dst, '[')
	_ = jsoncodec.EachElement(array, func(item []byte) {
		if err == nil {
			dst, err = convert(logical.AppendComma(dst), item)
		}
	})
	return append(dst, ']'), err
}
