// Package transcode turns values that have a schema (Avro, Protobuf, JSON Schema) into JSON, and the schema into column
// types. Jobs then treat them like any JSON record: in steps, in tests, and as dead letters that can be read and replayed.
// It also writes rows as Avro, and reads and writes Avro container files.
//
// The JSON is what jsoncodec.RowReader reads into those types: bytes are Base64, times are RFC 3339, and decimals are exact
// numbers. docs/connectors/formats.md has the mapping.
//
// Concurrency: a Decoder is immutable. Durability: none.
package transcode

import (
	"encoding/base64"
	"errors"
	"fmt"
	"math"
	"strconv"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
	"github.com/weirstream/weir/formats/jsoncodec"
)

// Limits, because a few bytes of a schema or a value can stand for a huge one.
const (
	maxDepth  = 100      // of a value
	maxOutput = 64 << 20 // bytes of JSON for one value
	maxTypes  = 10_000   // records in the type of one schema; the others are variants
)

var (
	errDeep  = fmt.Errorf("the value is nested more than %d deep", maxDepth)
	errLarge = fmt.Errorf("the value has more than %d MiB as JSON", maxOutput>>20)
)

// A Decoder reads the values of one schema.
type Decoder interface {
	// AppendJSON appends a value as JSON, and returns the type that it has.
	AppendJSON(dst, value []byte) ([]byte, *Event, error)
}

// An Event is a type of values. A schema that is a union of records has several.
type Event struct {
	Name  string // of the record or the message, or the title of a JSON Schema
	Types []byte // of its fields, as record.Envelope.Types has them; nil if it has none
	After []byte // likewise for the row within a change event of Debezium
}

func newEvent(name string, t *column.Type) *Event {
	e := &Event{Name: name, Types: typesOf(t)}
	if e.Types == nil {
		return e
	}
	if i := column.FieldIndex(t.Fields, "after"); i >= 0 {
		e.After = typesOf(t.Fields[i].Type)
	}
	return e
}

func typesOf(t *column.Type) []byte {
	if t == nil || t.Kind != column.KindStruct || t.IsVariant() {
		return nil
	}
	text, _ := column.NewSchema(t.Fields...).MarshalJSON() // it fails only for invalid types
	return text
}

// A Reference is a schema that another one refers to by a name.
type Reference struct{ Name, Text string }

// An expansion makes the struct types of records, which are identified by a K.
type expansion[K comparable] struct {
	open  map[K]bool
	count int
}

// record returns a struct, or a variant for a record that is within itself or has no fields, as no struct can be.
func (x *expansion[K]) record(id K, fields func() []column.Field) *column.Type {
	x.count++
	if x.open[id] || x.count > maxTypes {
		return column.VariantType()
	}
	if x.open == nil {
		x.open = map[K]bool{}
	}
	x.open[id] = true
	defer delete(x.open, id)
	if all := fields(); len(all) > 0 {
		return column.StructOf(all...)
	}
	return column.VariantType()
}

// appendComma appends a comma unless the object or array is still empty.
func appendComma(dst []byte) []byte {
	if last := dst[len(dst)-1]; last == '{' || last == '[' {
		return dst
	}
	return append(dst, ',')
}

func appendName(dst []byte, name string) []byte {
	return append(jsoncodec.AppendString(appendComma(dst), name), ':')
}

func appendText(dst []byte, text string) ([]byte, error) {
	if !utf8.ValidString(text) {
		return dst, errors.New(cell.NotUTF8([]byte(text)))
	}
	return jsoncodec.AppendString(dst, text), nil
}

func appendBytes(dst, b []byte) []byte {
	return append(base64.StdEncoding.AppendEncode(append(dst, '"'), b), '"')
}

func appendFloat(dst []byte, f float64, bits int) []byte {
	switch {
	case math.IsNaN(f):
		return append(dst, `"NaN"`...)
	case math.IsInf(f, 1):
		return append(dst, `"Infinity"`...)
	case math.IsInf(f, -1):
		return append(dst, `"-Infinity"`...)
	case f == math.Trunc(f) && math.Abs(f) < 1e15: // with a point, so that nobody takes it for an integer
		return strconv.AppendFloat(dst, f, 'f', 1, bits)
	}
	return strconv.AppendFloat(dst, f, 'g', -1, bits)
}
