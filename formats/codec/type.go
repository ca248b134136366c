package codec

import (
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/formats/internal/shape"
	"github.com/weirstream/weir/stream/spi"
)

// A Type is a Go type compiled to Avro. It is a spi.Codec of values written with
// its own schema, without a schema number; StateCodec adds that. Safe for
// concurrent use.
type Type struct {
	shape  *shape.Shape
	schema string
	name   string
	enc    *encoder
	dec    *Decoder

	columns *columnPlan // of a type from Of
}

var _ spi.Codec = (*Type)(nil)

// Of compiles t. The error names every part of t that could not come back
// exactly, with its cure.
func Of(t reflect.Type) (*Type, error) {
	return compile(t, false)
}

func compile(t reflect.Type, public bool) (*Type, error) {
	s, err := shape.Of(t)
	if err != nil {
		return nil, err
	}
	c := &Type{shape: s, schema: schemaOf(s, public), name: shape.TypeName(t)}
	c.enc = encCompiler{map[encShape]*encoder{}, public}.encoder(s, places{}, c.name)
	if c.dec, err = c.Resolve(c.schema); err != nil {
		return nil, err
	}
	if !public {
		c.columns = planColumns(c.enc, c.dec.prog)
	}
	return c, nil
}

// Elem returns the compiled type.
func (t *Type) Elem() reflect.Type { return t.shape.Type }

// Shape returns the layout of the compiled type, for the codecs of other formats.
func (t *Type) Shape() *shape.Shape { return t.shape }

// Schema returns the Avro schema of t.
func (t *Type) Schema() string { return t.schema }

// Name returns the name of t in its schema, "" if that is no record.
func (t *Type) Name() string { return t.shape.Name }

// Append appends the value at p.
func (t *Type) Append(dst []byte, p unsafe.Pointer) ([]byte, error) { return t.enc.run(dst, p, 0) }

// Decode is as spi.Codec says.
func (t *Type) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) error {
	return t.dec.Decode(src, p, a)
}

// Resolve returns the decoder of values that were written with another Avro
// schema, which may refer to types that the others define, each to those before it. The error names each field that cannot change so, with its old and its
// new type.
func (t *Type) Resolve(writerSchema string, others ...string) (*Decoder, error) {
	w, err := parseSchema(writerSchema, others...)
	if err != nil {
		return nil, err
	}
	return resolve(t.shape, w, t.name)
}
