package wire

import (
	"fmt"
	"reflect"
	"strconv"
	"sync"

	"google.golang.org/protobuf/encoding/protowire"
)

type (
	// Empty is a message without fields.
	Empty struct{}
	// Ignored is the type of a field that cannot change a result. Unmarshal skips it.
	Ignored struct{}
	// Refused is the type of a field that Unmarshal refuses by name. See refusals.
	Refused struct{}
)

// An Extension is a google.protobuf.Any.
type Extension struct {
	TypeURL string `pb:"1"`
	Value   []byte `pb:"2"`
	Message any    // a pointer to one of extensions, which Unmarshal decodes from Value
}

// extensions has the messages that an Extension may contain, by their full names.
var extensions = map[string]reflect.Type{
	"delta.connect.DeltaRelation": reflect.TypeFor[DeltaRelation](),
	"delta.connect.DeltaCommand":  reflect.TypeFor[DeltaCommand](),
	"weir.connect.NextBatch":      reflect.TypeFor[NextBatch](),
}

// Kind returns the name of the last field that is set in a message, such as Join for a *Relation.
func Kind(message any) string {
	v := reflect.ValueOf(message).Elem()
	for i := v.NumField() - 1; i >= 0; i-- {
		if !v.Field(i).IsZero() {
			return v.Type().Field(i).Name
		}
	}
	return "an empty " + v.Type().Name()
}

var numbersByType sync.Map

// numbers returns the number of each field of a message, or 0 for one that is not encoded.
func numbers(t reflect.Type) []protowire.Number {
	if known, ok := numbersByType.Load(t); ok {
		return known.([]protowire.Number)
	}
	all := make([]protowire.Number, t.NumField())
	for i := range all {
		n, _ := strconv.Atoi(t.Field(i).Tag.Get("pb"))
		all[i] = protowire.Number(n)
	}
	numbersByType.Store(t, all)
	return all
}

// entryOf returns a new message for an entry of a map.
func entryOf(m reflect.Type) reflect.Value {
	return reflect.New(reflect.StructOf([]reflect.StructField{
		{Name: "Key", Type: m.Key(), Tag: `pb:"1"`}, {Name: "Value", Type: m.Elem(), Tag: `pb:"2"`},
	})).Elem()
}

// encodingOf returns the wire type of a single value.
func encodingOf(k reflect.Kind) protowire.Type {
	switch k {
	case reflect.Bool, reflect.Int32, reflect.Int64:
		return protowire.VarintType
	case reflect.Float32:
		return protowire.Fixed32Type
	case reflect.Float64:
		return protowire.Fixed64Type
	default:
		return protowire.BytesType
	}
}

func isRepeated(t reflect.Type) bool {
	return t.Kind() == reflect.Slice && t.Elem().Kind() != reflect.Uint8
}

// Codec is a codec for gRPC. It sends messages and receives a *[]byte, because gRPC would hide an error of Unmarshal.
type Codec struct{}

// Name is that of gRPC's own codec.
func (Codec) Name() string { return "proto" }

// Marshal encodes a pointer to a message.
func (Codec) Marshal(v any) ([]byte, error) { return Marshal(v), nil }

// Unmarshal passes on data, which gRPC has copied for it.
func (Codec) Unmarshal(data []byte, v any) error {
	to, ok := v.(*[]byte)
	if !ok {
		return fmt.Errorf("wire: cannot receive into a %T", v)
	}
	*to = data
	return nil
}
