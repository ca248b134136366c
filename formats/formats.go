package formats

import (
	"fmt"
	"reflect"

	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/csvcodec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/protocodec"
	"github.com/weirstream/weir/stream/spi"
)

// Codec returns the codec of a connector's format for rows of type t:
//
//	json      one JSON value per record (jsoncodec)
//	csv       a line of comma-separated values in the order of the fields (csvcodec)
//	avro      Avro binary by the schema of t, without a header (codec)
//	protobuf  a Protobuf message (protocodec)
//	raw       the record's bytes as they are; t is a string or []byte
func Codec(name string, t reflect.Type) (spi.Codec, error) {
	if codec.IsRow(t) {
		switch name {
		case "json":
			return jsoncodec.ForRows(), nil
		case "raw":
			return rowText{}, nil
		}
		return nil, fmt.Errorf("codec: rows of a flow are written as json, not as %s", name)
	}
	switch name {
	case "json", "json-schema":
		return jsoncodec.New(t)
	case "avro":
		c, err := codec.Of(t)
		if err != nil {
			return nil, err // not c: a nil *Type is no nil Codec
		}
		return c, nil
	case "protobuf":
		c, err := protocodec.New(t)
		if err != nil {
			return nil, err
		}
		return c, nil
	case "csv":
		c, err := csvcodec.New(t)
		if err != nil {
			return nil, err
		}
		return c, nil
	case "raw":
		return NewRaw(t)
	}
	return nil, fmt.Errorf("codec: unknown format %q: the formats are avro, csv, json, protobuf and raw", name)
}
