package spec

import (
	"encoding/json"
	"reflect"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// A Decoding tells the driver of a source with Source.Decodes what a job makes of its text. It travels in a hook,
// because the graphs that older versions stored cannot gain options.
type Decoding struct {
	Fields []column.Field // that the user declared
	Zone   string         // of times that name none; "" for UTC

	JSON    bool // the records are read as JSON
	Objects bool // they must be objects, so an array stands for its elements

	// CSV is the format of a SQL table whose records the driver makes into rows with the columns Fields.
	CSV *record.Format
}

const decodingHook = "decoding"

// SkippedMetric counts the records that a source skips because its format says so.
const SkippedMetric = "unparsed_records_total"

// Hook returns the hook for a source with rows of a type.
func (d Decoding) Hook(elem reflect.Type) (spi.Hook, error) { return valueHook(decodingHook, elem, d) }

// valueHook returns a hook that carries a value, which readValueHook reads.
func valueHook(name string, elem reflect.Type, value any) (spi.Hook, error) {
	text, err := json.Marshal(value)
	bytes := func(dst []byte, _ spi.Pointer) []byte { return append(dst, text...) }
	return spi.Hook{Name: name, Elem: elem, Bytes: bytes}, err
}

// DecodingOf returns the Decoding of a source. That of a Go job is zero.
func DecodingOf(env spi.Env) (d Decoding, err error) {
	err = readValueHook(env, decodingHook, &d)
	return d, err
}

func readValueHook(env spi.Env, name string, to any) error {
	for _, h := range env.Hooks {
		if h.Name == name {
			return json.Unmarshal(h.Bytes(nil, nil), to)
		}
	}
	return nil
}
