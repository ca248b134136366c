package transcode

import (
	"context"
	"encoding/base64"
	"fmt"
	"maps"
	"strings"

	"github.com/bufbuild/protocompile"
	"google.golang.org/protobuf/proto"
	"google.golang.org/protobuf/reflect/protoreflect"
	"google.golang.org/protobuf/types/descriptorpb"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/internal/logical"
)

// implied are files that Confluent's registry lets a schema import without a reference, beside google/protobuf.
var implied = map[string]string{
	"confluent/type/decimal.proto": `syntax = "proto3"; package confluent.type; message Decimal { bytes value = 1; uint32 precision = 2; int32 scale = 3; }`,
	"google/type/date.proto":       `syntax = "proto3"; package google.type; message Date { int32 year = 1; int32 month = 2; int32 day = 3; }`,
	"google/type/timeofday.proto":  `syntax = "proto3"; package google.type; message TimeOfDay { int32 hours = 1; int32 minutes = 2; int32 seconds = 3; int32 nanos = 4; }`,
	"google/type/money.proto":      `syntax = "proto3"; package google.type; message Money { string currency_code = 1; int64 units = 2; int32 nanos = 3; }`,
	"google/type/latlng.proto":     `syntax = "proto3"; package google.type; message LatLng { double latitude = 1; double longitude = 2; }`,
	"confluent/meta.proto": `syntax = "proto3"; package confluent; import "google/protobuf/descriptor.proto";
		message Meta { string doc = 1; map<string, string> params = 2; repeated string tags = 3; }
		extend google.protobuf.FileOptions { Meta file_meta = 1088; }
		extend google.protobuf.MessageOptions { Meta message_meta = 1088; }
		extend google.protobuf.FieldOptions { Meta field_meta = 1088; }
		extend google.protobuf.EnumOptions { Meta enum_meta = 1088; }
		extend google.protobuf.EnumValueOptions { Meta enum_value_meta = 1088; }`,
}

// Protobuf returns the decoder of a message of a .proto file. index is its position, followed by those of nested
// messages. A file may also be a descriptor in Base64, as clients other than Java's register it.
func Protobuf(text string, references []Reference, index []int) (Decoder, error) {
	const root = "(schema)"
	files := maps.Clone(implied)
	files[root] = text
	for _, r := range references {
		files[r.Name] = r.Text
	}
	find := func(path string) (protocompile.SearchResult, error) {
		text, ok := files[path]
		if !ok {
			return protocompile.SearchResult{}, fmt.Errorf("%s is not among the references of the schema", path)
		}
		descriptor := new(descriptorpb.FileDescriptorProto)
		if raw, err := base64.StdEncoding.DecodeString(text); err == nil && proto.Unmarshal(raw, descriptor) == nil {
			descriptor.Name = &path
			setJSONNames(descriptor.MessageType)
			return protocompile.SearchResult{Proto: descriptor}, nil
		}
		return protocompile.SearchResult{Source: strings.NewReader(text)}, nil
	}
	compiler := protocompile.Compiler{Resolver: protocompile.WithStandardImports(protocompile.ResolverFunc(find))}
	compiled, err := compiler.Compile(context.Background(), root)
	if err != nil {
		return nil, err
	}
	var m protoreflect.MessageDescriptor
	within := compiled[0].Messages()
	for _, i := range index {
		m = nthMessage(within, i)
		if m == nil {
			break
		}
		within = m.Messages()
	}
	if m == nil {
		return nil, fmt.Errorf("the schema has no message at the position %v", index)
	}
	return &protobufDecoder{m, newEvent(string(m.FullName()), new(protobufTypes).message(m))}, nil
}

// setJSONNames gives fields the names that the compiler requires, and that Python's descriptors lack.
func setJSONNames(messages []*descriptorpb.DescriptorProto) {
	for _, m := range messages {
		for _, f := range m.Field {
			f.JsonName = f.Name
		}
		setJSONNames(m.NestedType)
	}
}

// nthMessage returns nil if there is no such message.
func nthMessage(all protoreflect.MessageDescriptors, i int) protoreflect.MessageDescriptor {
	if i < 0 || i >= all.Len() || all.Get(i).IsMapEntry() {
		return nil
	}
	return all.Get(i)
}

// A wellKnown is a kind of message that is not read as a struct.
type wellKnown uint8

const (
	plainMessage wellKnown = iota
	timestampMessage
	decimalMessage
	wrapperMessage
	jsonMessage
)

func wellKnownOf(m protoreflect.MessageDescriptor) wellKnown {
	has := func(number protoreflect.FieldNumber, kind protoreflect.Kind) bool {
		f := m.Fields().ByNumber(number)
		return f != nil && f.Kind() == kind && !f.IsList()
	}
	switch name := m.FullName(); {
	case name == "google.protobuf.Timestamp" && has(1, protoreflect.Int64Kind) && has(2, protoreflect.Int32Kind):
		return timestampMessage
	case name == "confluent.type.Decimal" && has(1, protoreflect.BytesKind) && has(3, protoreflect.Int32Kind):
		return decimalMessage
	case m.ParentFile().Path() == "google/protobuf/wrappers.proto" && m.Fields().Len() == 1 && m.Fields().Get(0).Message() == nil:
		return wrapperMessage
	case m.ParentFile().Path() == "google/protobuf/struct.proto":
		return jsonMessage
	}
	return plainMessage
}

type protobufTypes struct {
	logical.Expansion[protoreflect.FullName]
}

func (x *protobufTypes) message(m protoreflect.MessageDescriptor) *column.Type {
	switch wellKnownOf(m) {
	case timestampMessage:
		return column.Of(column.KindTimestamp)
	case decimalMessage:
		return column.Of(column.KindString)
	case wrapperMessage:
		return x.field(m.Fields().Get(0))
	case jsonMessage:
		return column.VariantType()
	default:
		return x.Record(m.FullName(), func() (fields []column.Field) {
			for i := range m.Fields().Len() {
				f := m.Fields().Get(i)
				fields = append(fields, column.Col(string(f.Name()), x.field(f)))
			}
			return fields
		})
	}
}

func (x *protobufTypes) field(f protoreflect.FieldDescriptor) *column.Type {
	switch {
	case f.IsMap():
		return column.MapOf(x.single(f.MapKey()), x.single(f.MapValue()))
	case f.IsList():
		return column.ListOf(x.single(f))
	}
	return x.single(f)
}

func (x *protobufTypes) single(f protoreflect.FieldDescriptor) *column.Type {
	switch f.Kind() {
	case protoreflect.MessageKind, protoreflect.GroupKind:
		return x.message(f.Message())
	case protoreflect.BoolKind:
		return column.Of(column.KindBoolean)
	case protoreflect.StringKind, protoreflect.EnumKind:
		return column.Of(column.KindString)
	case protoreflect.BytesKind:
		return column.Of(column.KindBinary)
	case protoreflect.FloatKind:
		return column.Of(column.KindFloat)
	case protoreflect.DoubleKind:
		return column.Of(column.KindDouble)
	case protoreflect.Int32Kind, protoreflect.Sint32Kind, protoreflect.Sfixed32Kind:
		return column.Of(column.KindInteger)
	case protoreflect.Uint64Kind, protoreflect.Fixed64Kind:
		return column.DecimalOf(20, 0)
	default:
		return column.Of(column.KindLong)
	}
}
