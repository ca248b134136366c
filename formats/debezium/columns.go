package debezium

import (
	"cmp"
	"encoding/json"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/internal/logical"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// The encodings of decimals, by the values of Debezium's decimal.handling.mode.
const (
	decimalBytes = "precise"
	decimalText  = "string"
)

// timeEncodings has Debezium's type for each other encoding that a user can name.
var timeEncodings = map[string]string{
	"date":             "io.debezium.time.Date",
	"time-millis":      "io.debezium.time.Time",
	"time-micros":      "io.debezium.time.MicroTime",
	"time-nanos":       "io.debezium.time.NanoTime",
	"timestamp-millis": "io.debezium.time.Timestamp",
	"timestamp-micros": "io.debezium.time.MicroTimestamp",
	"timestamp-nanos":  "io.debezium.time.NanoTimestamp",
}

// CheckEncoding returns why one of some declared columns cannot have an encoding.
func CheckEncoding(declared []column.Field, name, encoding string) error {
	i := column.FieldIndex(declared, name)
	if i < 0 {
		return fmt.Errorf("%s has an encoding, and is not declared: declare it with its type", name)
	}
	t := declared[i].Type
	for t.Kind == column.KindList {
		t = t.Elem
	}
	var known []string
	for _, e := range slices.Sorted(maps.Keys(timeEncodings)) {
		kind := logical.Temporals[timeEncodings[e]].Kind
		if t.Kind == kind || t.Kind == column.KindString || isTimestamp(t.Kind) && kind != column.KindString {
			known = append(known, e)
		}
	}
	if t.Kind == column.KindDecimal {
		known = []string{decimalBytes, decimalText}
	}
	if slices.Contains(known, encoding) {
		return nil
	}
	choice := cmp.Or(strings.Join(known, ", "), "none")
	return fmt.Errorf("%q is not an encoding of %s: a %s has %s", encoding, name, t, choice)
}

func isTimestamp(k column.Kind) bool {
	return k == column.KindTimestamp || k == column.KindTimestampNTZ
}

// Columns are those that rows in JSON are read into. Their types stand in for the schema that an event may lack.
type Columns struct {
	fields    []column.Field
	names     *cell.Names
	encodings map[int]string // by column
	dialect   avro.Dialect

	sawBytes atomic.Bool // the last decimal in an unambiguous string was Base64
}

// NewColumns returns columns, of which some have encodings that CheckEncoding accepts.
func NewColumns(fields []column.Field, encodings map[string]string, d avro.Dialect) *Columns {
	c := &Columns{fields: fields, encodings: map[int]string{}, dialect: d}
	names := make([]string, len(fields))
	for i, f := range fields {
		names[i] = f.Name
	}
	for name, encoding := range encodings {
		c.encodings[column.FieldIndex(fields, name)] = encoding
	}
	c.names = cell.NewNames(names)
	return c
}

// Read appends a row in JSON to a batch of the decoder's Columns, or nothing if it fails. It returns the text that it
// has given to the reader, which is valid until the next call of the decoder.
func (d *Decoder) Read(row Value, reader *jsoncodec.RowReader, to *column.Batch) (text []byte, err error) {
	c := d.Columns
	if row.schema == nil && len(c.encodings) == 0 && !c.sawBytes.Load() && reader.Read(row.JSON, to) == nil {
		return row.JSON, nil
	}
	err = d.rewrite(row, func(dst []byte, name string, value []byte) ([]byte, error) {
		i, _ := c.names.Find([]byte(name))
		if i < 0 {
			return append(dst, value...), nil
		}
		switch want, described := c.fields[i].Type, row.schema.field(name); {
		case described == nil:
			return c.append(dst, value, want, c.encodings[i])
		case c.dialect == avro.DebeziumV1 && takesAnything(want):
			return append(dst, value...), nil
		default:
			return described.append(dst, value, want)
		}
	})
	d.text = append(d.text, '}')
	if err != nil {
		return d.text, err
	}
	return d.text, reader.Read(d.text, to)
}

func takesAnything(t *column.Type) bool {
	return t.IsVariant() || t.Kind == column.KindString || t.Kind == column.KindList && takesAnything(t.Elem)
}

// append appends a value without a schema in the notation of its column.
func (c *Columns) append(dst, value []byte, want *column.Type, encoding string) ([]byte, error) {
	switch first := value[0]; {
	case first == '[' && want.Kind == column.KindList:
		return appendArray(dst, value, func(dst, item []byte) ([]byte, error) {
			return c.append(dst, item, want.Elem, encoding)
		})
	case first == '{' && logical.TakesNumber(want):
		return appendVariableDecimal(dst, value, want)
	case first == '"' && want.Kind == column.KindDecimal && encoding != decimalText:
		return c.appendDecimal(dst, value, want, encoding)
	case first == '"', encoding == "" && want.Kind != column.KindDate && !isTimestamp(want.Kind):
		return append(dst, value...), nil
	}
	n, err := strconv.ParseInt(string(value), 10, 64)
	switch {
	case err != nil, want.Kind == column.KindDecimal:
		return append(dst, value...), nil
	case encoding == "" && want.Kind == column.KindDate:
		encoding = "date"
	case encoding == "":
		if encoding, err = timestampEncoding(n); err != nil {
			return dst, err
		}
	}
	return logical.Temporals[timeEncodings[encoding]].Append(dst, n), nil
}

// The seconds of 1980 and 2200. In a coarser unit such a time would be after the year 9999, and in a finer one it would
// be within the first three months of 1970.
const firstPlainSecond, lastPlainSecond = 315_532_800, 7_258_118_400

const encodingsCure = "in the option encodings ('debezium-json.encodings' in SQL), or let Debezium include its schemas"

func timestampEncoding(n int64) (string, error) {
	seconds := n
	for _, encoding := range []string{"timestamp-millis", "timestamp-micros", "timestamp-nanos"} {
		seconds /= 1000
		if n == 0 || seconds >= firstPlainSecond && seconds < lastPlainSecond {
			return encoding, nil
		}
	}
	return "", fmt.Errorf("the unit of the timestamp %d is ambiguous: "+
		"give the field timestamp-millis, timestamp-micros or timestamp-nanos %s", n, encodingsCure)
}

// appendDecimal is for a string, which has the digits of a number or the Base64 of its unscaled value.
func (c *Columns) appendDecimal(dst, value []byte, want *column.Type, encoding string) ([]byte, error) {
	var unscaled []byte
	isBytes := json.Unmarshal(value, &unscaled) == nil && len(unscaled) > 0
	_, notNumber := strconv.ParseFloat(string(value[1:len(value)-1]), 64)
	switch {
	case isBytes && (notNumber != nil || encoding == decimalBytes):
		c.sawBytes.Store(true)
		return logical.AppendDecimal(dst, unscaled, want.Scale, false)
	case isBytes && c.sawBytes.Load():
		const text = "the decimal %s is ambiguous, because it is also Base64: give the field precise or string %s"
		return dst, fmt.Errorf(text, value, encodingsCure)
	case notNumber == nil:
		c.sawBytes.Store(false)
	}
	return append(dst, value...), nil
}
