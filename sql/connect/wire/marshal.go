package wire

import (
	"math"
	"reflect"
	"slices"
	"strings"

	"google.golang.org/protobuf/encoding/protowire"
)

// Marshal encodes a pointer to a message. Equal messages give equal bytes.
func Marshal(message any) []byte { return appendFields(nil, reflect.ValueOf(message).Elem()) }

func appendFields(b []byte, message reflect.Value) []byte {
	for i, n := range numbers(message.Type()) {
		switch v := message.Field(i); {
		case n == 0 || v.IsZero():
		case isRepeated(v.Type()):
			for k := range v.Len() {
				b = appendValue(b, n, v.Index(k))
			}
		case v.Kind() == reflect.Map:
			entry, keys := entryOf(v.Type()), v.MapKeys()
			slices.SortFunc(keys, func(a, b reflect.Value) int { return strings.Compare(a.String(), b.String()) })
			for _, key := range keys {
				entry.Field(0).Set(key)
				entry.Field(1).Set(v.MapIndex(key))
				b = appendValue(b, n, entry)
			}
		default:
			b = appendValue(b, n, v)
		}
	}
	return b
}

func appendValue(b []byte, n protowire.Number, v reflect.Value) []byte {
	v = reflect.Indirect(v)
	b = protowire.AppendTag(b, n, encodingOf(v.Kind()))
	switch v.Kind() {
	case reflect.Bool:
		return protowire.AppendVarint(b, protowire.EncodeBool(v.Bool()))
	case reflect.Int32, reflect.Int64:
		return protowire.AppendVarint(b, uint64(v.Int()))
	case reflect.Float32:
		return protowire.AppendFixed32(b, math.Float32bits(float32(v.Float())))
	case reflect.Float64:
		return protowire.AppendFixed64(b, math.Float64bits(v.Float()))
	case reflect.String: // a client rejects the whole message for one invalid byte
		return protowire.AppendString(b, strings.ToValidUTF8(v.String(), "\uFFFD"))
	case reflect.Slice:
		return protowire.AppendBytes(b, v.Bytes())
	default:
		start := len(b)
		b = appendFields(b, v)
		return slices.Insert(b, start, protowire.AppendVarint(nil, uint64(len(b)-start))...)
	}
}
