package transcode

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"time"

	"google.golang.org/protobuf/encoding/protojson"
	"google.golang.org/protobuf/encoding/protowire"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/dynamicpb"

	"github.com/weirstream/weir/formats/internal/logical"
)

type protobufDecoder struct {
	message protoreflect.MessageDescriptor
	event   *Event
}

func (d *protobufDecoder) AppendJSON(dst, value []byte) ([]byte, *Event, error) {
	m := dynamicpb.NewMessage(d.message)
	if err := (proto.UnmarshalOptions{RecursionLimit: logical.MaxDepth}).Unmarshal(value, m); err != nil {
		return dst, nil, fmt.Errorf("it is not a %s: %w", d.event.Name, err)
	}
	dst, err := appendMessage(dst, m)
	return dst, d.event, err
}

func appendMessage(dst []byte, m protoreflect.Message) (_ []byte, err error) {
	if unknown := m.GetUnknown(); len(unknown) > 0 {
		number, _, _ := protowire.ConsumeTag(unknown)
		return dst, fmt.Errorf("%s has no field %d of that type, so the value was written with another schema", m.Descriptor().FullName(), number)
	}
	if len(dst) > logical.MaxOutput {
		return dst, logical.ErrLarge
	}
	fields := m.Descriptor().Fields()
	switch wellKnownOf(m.Descriptor()) {
	case timestampMessage:
		return logical.AppendTime(dst, time.Unix(m.Get(fields.ByNumber(1)).Int(), m.Get(fields.ByNumber(2)).Int()), time.RFC3339Nano), nil
	case decimalMessage:
		return logical.AppendDecimal(dst, m.Get(fields.ByNumber(1)).Bytes(), int(m.Get(fields.ByNumber(3)).Int()), true)
	case wrapperMessage:
		return appendField(dst, m, fields.Get(0))
	case jsonMessage:
		text, err := protojson.Marshal(m.Interface())
		return append(dst, text...), err
	case plainMessage:
	}
	dst = append(dst, '{')
	for i := range fields.Len() {
		f := fields.Get(i)
		dst, err = appendField(logical.AppendName(dst, string(f.Name())), m, f)
		if err != nil {
			return dst, fmt.Errorf("field %s: %w", f.Name(), err)
		}
	}
	return append(dst, '}'), nil
}

func appendField(dst []byte, m protoreflect.Message, f protoreflect.FieldDescriptor) (_ []byte, err error) {
	switch {
	case f.IsMap():
		return appendMap(dst, f.MapValue(), m.Get(f).Map())
	case f.IsList():
		dst = append(dst, '[')
		for i, list := 0, m.Get(f).List(); i < list.Len() && err == nil; i++ {
			dst, err = appendSingle(logical.AppendComma(dst), f, list.Get(i))
		}
		return append(dst, ']'), err
	case f.HasPresence() && !m.Has(f) && (!f.HasDefault() || f.ContainingOneof() != nil):
		return append(dst, "null"...), nil
	}
	return appendSingle(dst, f, m.Get(f))
}

// appendMap sorts the entries, so that a record that is read again gives the same row.
func appendMap(dst []byte, f protoreflect.FieldDescriptor, m protoreflect.Map) (_ []byte, err error) {
	entries := make(map[string]protoreflect.Value, m.Len())
	for key, value := range m.Range {
		entries[key.String()] = value
	}
	dst = append(dst, '{')
	for _, key := range slices.Sorted(maps.Keys(entries)) {
		dst, err = logical.AppendText(logical.AppendComma(dst), key)
		if err == nil {
			dst, err = appendSingle(append(dst, ':'), f, entries[key])
		}
		if err != nil {
			return dst, err
		}
	}
	return append(dst, '}'), nil
}

func appendSingle(dst []byte, f protoreflect.FieldDescriptor, v protoreflect.Value) ([]byte, error) {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return appendMessage(dst, v.Message())
	case protoreflect.BoolKind:
		return strconv.AppendBool(dst, v.Bool()), nil
	case protoreflect.StringKind:
		return logical.AppendText(dst, v.String())
	case protoreflect.EnumKind:
		if known := f.Enum().Values().ByNumber(v.Enum()); known != nil {
			return logical.AppendText(dst, string(known.Name()))
		}
		return logical.AppendText(dst, strconv.Itoa(int(v.Enum())))
	case protoreflect.BytesKind:
		return logical.AppendBytes(dst, v.Bytes()), nil
	case protoreflect.FloatKind:
		return logical.AppendFloat(dst, v.Float(), 32), nil
	case protoreflect.DoubleKind:
		return logical.AppendFloat(dst, v.Float(), 64), nil
	case protoreflect.Uint32Kind, protoreflect.Fixed32Kind, protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return strconv.AppendUint(dst, v.Uint(), 10), nil
	default:
		return strconv.AppendInt(dst, v.Int(), 10), nil
	}
}
