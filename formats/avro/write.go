package avro

import (
	"encoding/binary"
	"encoding/json"
	"errors"
	"fmt"
	"math"
	"math/big"
	"regexp"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/cell"
)

var validName = regexp.MustCompile(`^[A-Za-z_][A-Za-z0-9_]*$`)

type object = map[string]any

var primitives = map[column.Kind]any{
	column.KindBoolean: "boolean", column.KindByte: "int", column.KindShort: "int", column.KindInteger: "int", column.KindLong: "long",
	column.KindFloat: "float", column.KindDouble: "double", column.KindString: "string", column.KindBinary: "bytes",
	column.KindDate:         object{"type": "int", "logicalType": "date"},
	column.KindTimestamp:    object{"type": "long", "logicalType": "timestamp-micros"},
	column.KindTimestampNTZ: object{"type": "long", "logicalType": "local-timestamp-micros"},
}

// SchemaOf returns the schema of a record with some fields. All of them are nullable and default to null, so that adding
// or removing one is a compatible change.
func SchemaOf(name string, fields []column.Field) (string, error) {
	schema, err := ownLayout.schemaOf(name, column.StructOf(fields...))
	if err != nil {
		return "", err
	}
	text, err := json.Marshal(schema)
	return string(text), err
}

// A layout is a way to derive schemas from types.
type layout bool

const (
	ownLayout   layout = false // everything may be null, which is the first branch
	sparkLayout layout = true  // only what is nullable may be, which is the second branch; a decimal has a fixed size
)

// union returns the schema of a value that may be null.
func (l layout) union(name string, t *column.Type, nullable bool) (any, error) {
	schema, err := l.schemaOf(name, t)
	switch {
	case l == ownLayout:
		return []any{"null", schema}, err
	case nullable:
		return []any{schema, "null"}, err
	}
	return schema, err
}

func (l layout) schemaOf(name string, t *column.Type) (any, error) {
	switch {
	case t.IsVariant(), t.Key != nil && t.Key.Kind != column.KindString:
		return nil, fmt.Errorf("a %s cannot be written as Avro: cast it, or use to_json", t)
	case t.Kind == column.KindDecimal:
		schema := object{"type": "bytes", "logicalType": "decimal", "precision": t.Precision, "scale": t.Scale}
		if l == sparkLayout {
			bytes := math.Ceil((float64(t.Precision)*math.Log2(10) + 1) / 8) // with a sign bit
			schema["type"], schema["name"], schema["size"] = "fixed", name, bytes
		}
		return schema, nil
	case t.Primitive():
		return primitives[t.Kind], nil
	case t.Kind != column.KindStruct:
		elem, err := l.union(name, t.Elem, t.ContainsNull)
		if t.Kind == column.KindList {
			return object{"type": "array", "items": elem}, err
		}
		return object{"type": "map", "values": elem}, err
	}
	fields := []object{}
	for _, f := range t.Fields {
		if !validName.MatchString(f.Name) {
			return nil, fmt.Errorf("%q is not an Avro name: rename it, with only letters, digits and underscores", f.Name)
		}
		typ, err := l.union(name+"."+f.Name+"_record", f.Type, f.Nullable)
		if err != nil {
			return nil, fmt.Errorf("column %s: %w", f.Name, err)
		}
		field := object{"name": f.Name, "type": typ}
		if l == ownLayout {
			field["default"] = nil
		}
		fields = append(fields, field)
	}
	return object{"type": "record", "name": name, "fields": fields}, nil
}

// AppendField appends row i of a column as a field of SchemaOf.
func AppendField(dst []byte, v *column.Vector, i int) (_ []byte, err error) {
	if v.Null(i) {
		return append(dst, 0), nil
	}
	dst = binary.AppendVarint(dst, 1)
	switch v.Type.Kind {
	case column.KindBoolean:
		if v.Bools[i] {
			return append(dst, 1), nil
		}
		return append(dst, 0), nil
	case column.KindLong, column.KindTimestamp, column.KindTimestampNTZ:
		return binary.AppendVarint(dst, v.Longs[i]), nil
	case column.KindFloat:
		return appendFloat(dst, v.Floats[i]), nil
	case column.KindDouble:
		return appendDouble(dst, v.Doubles[i]), nil
	case column.KindString:
		return appendString(dst, v.Bytes(i))
	case column.KindBinary:
		return appendBytes(dst, v.Bytes(i)), nil
	case column.KindDecimal:
		n := v.Decimals[i].Big()
		return appendBytes(dst, twosComplement(n, n.BitLen()/8+1)), nil
	case column.KindStruct:
		for k := 0; k < len(v.Children) && err == nil; k++ {
			dst, err = AppendField(dst, v.Children[k], i)
		}
		return dst, err
	case column.KindList, column.KindMap:
		return appendBlock(dst, v, int(v.Offsets[i]), int(v.Offsets[i+1]))
	default:
		return binary.AppendVarint(dst, int64(v.Ints[i])), nil
	}
}

func appendBlock(dst []byte, v *column.Vector, from, to int) (_ []byte, err error) {
	if to > from {
		dst = binary.AppendVarint(dst, int64(to-from))
	}
	for k := from; k < to && err == nil; k++ {
		if v.Type.Kind == column.KindMap {
			dst, err = appendString(dst, v.Children[0].Bytes(k))
		}
		if err == nil {
			dst, err = AppendField(dst, v.Children[len(v.Children)-1], k)
		}
	}
	return append(dst, 0), err
}

func appendFloat(dst []byte, f float32) []byte {
	return binary.LittleEndian.AppendUint32(dst, math.Float32bits(f))
}

func appendDouble(dst []byte, f float64) []byte {
	return binary.LittleEndian.AppendUint64(dst, math.Float64bits(f))
}

func appendBytes(dst, b []byte) []byte {
	return append(binary.AppendVarint(dst, int64(len(b))), b...)
}

func appendString(dst, b []byte) ([]byte, error) {
	if !utf8.Valid(b) {
		return dst, errors.New(cell.NotUTF8(b))
	}
	return appendBytes(dst, b), nil
}

// twosComplement returns n in size bytes, and overwrites n.
func twosComplement(n *big.Int, size int) []byte {
	return n.Mod(n, new(big.Int).Lsh(big.NewInt(1), uint(8*size))).FillBytes(make([]byte, size))
}
