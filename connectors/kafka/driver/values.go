package driver

import (
	"errors"
	"fmt"
	"reflect"
	"unsafe"

	"github.com/twmb/franz-go/pkg/sr"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/protocodec"
	"github.com/weirstream/weir/formats/protofile"
	"github.com/weirstream/weir/formats/transcode"
	"github.com/weirstream/weir/stream/spi"
)

// values are how rows of a type are written and read behind a schema registry.
type values interface {
	spi.Codec
	Elem() reflect.Type
	Name() string
	// definition is what the registry gets.
	definition() sr.Schema
	// reader returns what reads values of another schema, which refers to others, each behind
	// those that it refers to itself.
	reader(s sr.Schema, others []transcode.Reference, mark []byte) (decoder, error)
}

type decoder interface {
	Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error
}

func valuesOf(format string, t reflect.Type) (values, error) {
	switch format {
	case "avro":
		typ, err := codec.Public(t)
		return avroValues{typ}, err
	case "protobuf":
		typ, err := protocodec.New(t)
		if err == nil { // the registry gets this definition, so its names must be valid too
			_, err = protofile.Message(typ.Text(), nil, []int{0})
		}
		return protobufValues{typ}, err
	}
	typ, err := codec.Of(t)
	if err != nil {
		return nil, err
	}
	v := jsonValues{typ: typ}
	if v.Codec, err = jsoncodec.New(t); err != nil {
		return nil, err
	}
	v.schema, err = jsoncodec.Schema(t)
	return v, err
}

type avroValues struct{ *codec.Type }

func (v avroValues) definition() sr.Schema { return sr.Schema{Schema: v.Schema(), Type: sr.TypeAvro} }

func (v avroValues) reader(s sr.Schema, others []transcode.Reference, _ []byte) (decoder, error) {
	dec, err := v.Resolve(s.Schema, definitionOf(s.Schema, others).References...)
	if err != nil {
		return nil, fmt.Errorf("%w (a field that may be null is read into a pointer)", err)
	}
	if dec.SkipsAll() {
		return nil, errors.New("it has none of the row's fields, so every row would be empty: fields are matched by name")
	}
	return dec, nil
}

// protobufValues have the indexes of their message behind the id: how many there are, and each,
// as zigzag varints; a single 0 stands for the first message.
type protobufValues struct{ *protocodec.Codec }

func (v protobufValues) definition() sr.Schema {
	return sr.Schema{Schema: v.Text(), Type: sr.TypeProtobuf}
}

// deepest is how many messages may lie within each other.
const deepest = 32

// indexLength returns how many bytes the indexes take, or -1 if they are damaged.
func indexLength(value []byte) int {
	if len(value) > 0 && value[0] == 0 {
		return 1
	}
	_, rest, err := new(sr.ConfluentHeader).DecodeIndex(value, deepest)
	if err != nil {
		return -1
	}
	return len(value) - len(rest)
}

// Append implements spi.Codec: rows are the first message of their definition.
func (v protobufValues) Append(dst []byte, p unsafe.Pointer) ([]byte, error) {
	return v.Codec.Append(append(dst, 0), p)
}

func (v protobufValues) reader(s sr.Schema, others []transcode.Reference, mark []byte) (decoder, error) {
	index, _, err := new(sr.ConfluentHeader).DecodeIndex(mark, deepest)
	if err != nil {
		return nil, err
	}
	imports := map[string]string{}
	for _, o := range others {
		imports[o.Name] = o.Text
	}
	message, err := protofile.Message(s.Schema, imports, index)
	if err != nil {
		return nil, err
	}
	dec, err := v.Resolve(message)
	if err != nil {
		return nil, err
	}
	return dec, nil
}

// jsonValues are written behind the id of a JSON Schema. A source needs none to read them.
type jsonValues struct {
	spi.Codec
	typ    *codec.Type
	schema string
}

func (v jsonValues) Elem() reflect.Type    { return v.typ.Elem() }
func (v jsonValues) Name() string          { return v.typ.Name() }
func (v jsonValues) definition() sr.Schema { return sr.Schema{Schema: v.schema, Type: sr.TypeJSON} }

func (jsonValues) reader(sr.Schema, []transcode.Reference, []byte) (decoder, error) {
	return nil, errors.New("JSON is read without its schema")
}
