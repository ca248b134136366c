package dialect

import (
	"errors"
	"fmt"
	"slices"

	"github.com/weirstream/weir/deltalake/column"
)

// An AvroCodec converts between vectors and Avro's binary encoding.
type AvroCodec interface {
	// Type returns the type that holds the values of a schema.
	Type(schema string) (*column.Type, error)
	// Reader returns a function that appends one decoded value to a vector of that type, or nothing if it fails.
	Reader(schema string, to *column.Vector) (func(data []byte) error, error)
	// Writer returns a function that encodes one value of a vector. Its result is valid until the next call.
	Writer(schema string, of *column.Type) (func(v *column.Vector, row int) ([]byte, error), error)
}

// Avro is set by package formats/avro, which lies in a higher layer. It is nil in a program without that package.
var Avro AvroCodec

func avroFunctions() []*function {
	return []*function{{
		names: "from_avro", args: "avro binary, schema string, [options map]", result: "type of the schema",
		label: showing(1), example: `from_avro(x'0e', '"long"')`,
		doc: "Decodes a value of Avro to the types of the format avro. The default mode is FAILFAST.",
		bind: func(c *call) value {
			t, err := c.avro().Type(c.word(1))
			c.check(c.args[1].at, InvalidConstant, err)
			return apply(c.name, t, c.withAvroSchema(t)...)
		},
		kernel: ofRecordBatches(1, fromAvro),
	}, {
		names: "to_avro", args: "x any, schema string", returns: binary, label: showing(1),
		doc: "Encodes a value by a schema of Avro.", example: `hex(to_avro(7, '"long"'))`,
		bind: func(c *call) value {
			_, err := c.avro().Writer(c.word(1), c.args[0].t)
			c.check(c.args[1].at, TypeMismatch, err)
			return apply(c.name, binary, c.withAvroSchema(c.args[0].t)...)
		},
		kernel: ofRecordBatches(1, toAvro),
	}}
}

func (c *call) avro() AvroCodec {
	if Avro == nil {
		c.check(c.x, InvalidConstant, errors.New("this program does not link the package formats/avro"))
	}
	return Avro
}

// withAvroSchema is withOptions that passes the schema as one more option.
func (c *call) withAvroSchema(t *column.Type) []value {
	return slices.Insert(c.withOptions(2, t), 1, textLiteral("schema"))
}

func fromAvro(out *column.Vector, _ int, o recordOptions) recordFunc {
	read, invalid := Avro.Reader(o["schema"], out)
	return func(out *column.Vector, c cell, o recordOptions) error {
		if invalid != nil {
			return invalid
		}
		switch err := read(c.v.Bytes(c.i)); {
		case err == nil:
		case !o.is("mode", "PERMISSIVE"):
			return fmt.Errorf("a value does not have the Avro schema: %w; with the mode PERMISSIVE it becomes null", err)
		case out.Type.Kind == column.KindStruct: // Spark gives a struct of nulls
			for _, field := range out.Children {
				field.AppendNull()
			}
			out.AppendElements()
		default:
			out.AppendNull()
		}
		return nil
	}
}

func toAvro(_ *column.Vector, _ int, o recordOptions) recordFunc {
	var write func(*column.Vector, int) ([]byte, error)
	return func(out *column.Vector, c cell, _ recordOptions) (err error) {
		if write == nil {
			if write, err = Avro.Writer(o["schema"], c.v.Type); err != nil {
				return err
			}
		}
		data, err := write(c.v, c.i)
		out.AppendBytes(data)
		return err
	}
}
