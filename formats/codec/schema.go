package codec

import (
	"strconv"

	"github.com/weirstream/weir/formats/internal/shape"
)

// schemaWriter writes the Avro schema of a shape. Named types are written out
// once and then referred to, which also ends recursion.
type schemaWriter struct {
	b       []byte
	written map[string]bool
	public  bool   // see Public
	places  places // of the field that is written
}

// schemaOf returns the schema as JSON without white space; the same type always
// gives the same text.
func schemaOf(s *shape.Shape, public bool) string {
	w := schemaWriter{written: map[string]bool{}, public: public}
	w.shape(s)
	return string(w.b)
}

// named writes a reference to name if it is known already; else it tells the
// caller to define it.
func (w *schemaWriter) named(name string) (known bool) {
	if w.written[name] {
		w.str(name)
		return true
	}
	w.written[name] = true
	return false
}

func (w *schemaWriter) str(s string)  { w.b = strconv.AppendQuote(w.b, s) }
func (w *schemaWriter) text(s string) { w.b = append(w.b, s...) }

func (w *schemaWriter) record(name string, fields func()) {
	if w.named(name) {
		return
	}
	w.text(`{"type":"record","name":`)
	w.str(name)
	w.text(`,"fields":[`)
	fields()
	w.text(`]}`)
}

func (w *schemaWriter) shape(s *shape.Shape) {
	if w.public && w.publish(s) {
		return
	}
	switch s.Kind {
	case shape.Bytes:
		w.text(`["null","bytes"]`)
	case shape.Fixed:
		w.fixed(s.Name, s.N)
	case shape.Uint64:
		w.fixed(shape.NameUint64, 8)
	case shape.Time:
		w.record(shape.NameTime, func() { w.text(`{"name":"seconds","type":"long"},{"name":"nanos","type":"int"}`) })
	case shape.Decimal:
		w.record(shape.NameDecimal, func() { w.text(`{"name":"unscaled","type":"bytes"},{"name":"scale","type":"int"}`) })
	case shape.Struct:
		w.record(s.Name, func() { w.fields(s.Fields) })
	case shape.Ptr:
		w.text(`["null",`)
		if s.Boxed {
			w.record(s.Name, func() { w.fields([]shape.Field{{Avro: "value", Shape: s.Elem}}) })
		} else {
			w.shape(s.Elem)
		}
		w.text(`]`)
	case shape.Slice:
		w.text(`["null",{"type":"array","items":`)
		w.shape(s.Elem)
		w.text(`}]`)
	case shape.Array:
		w.text(`{"type":"array","items":`)
		w.shape(s.Elem)
		w.text(`,"length":` + strconv.Itoa(s.N) + `}`)
	case shape.Map:
		w.text(`["null",{"type":"array","items":`)
		w.record(s.Name, func() { w.fields([]shape.Field{{Avro: "key", Shape: s.Key}, {Avro: "value", Shape: s.Elem}}) })
		w.text(`}]`)
	default:
		w.str(scalarName(s.Kind))
	}
}

func (w *schemaWriter) fixed(name string, size int) {
	if w.named(name) {
		return
	}
	w.text(`{"type":"fixed","name":`)
	w.str(name)
	w.text(`,"size":` + strconv.Itoa(size) + `}`)
}

func (w *schemaWriter) fields(fs []shape.Field) {
	for i, f := range fs {
		if i > 0 {
			w.text(`,`)
		}
		w.text(`{"name":`)
		w.str(f.Avro)
		w.text(`,"type":`)
		w.places = places{f.Prec, f.Scale}
		w.shape(f.Shape)
		// Defaults are for readers other than ours, which fills in zeros anyway.
		switch {
		case f.Shape.Nullable():
			w.text(`,"default":null`)
		case f.Shape.Kind == shape.String:
			w.text(`,"default":""`)
		case f.Shape.Kind == shape.Bool:
			w.text(`,"default":false`)
		case f.Shape.Kind <= shape.Float64 && (f.Shape.Kind != shape.Uint64 || w.public):
			w.text(`,"default":0`)
		}
		if f.Was != "" {
			w.text(`,"aliases":[`)
			w.str(f.Was)
			w.text(`]`)
		}
		w.text(`}`)
	}
}

// scalarName returns the Avro type of a scalar kind.
func scalarName(k shape.Kind) string {
	switch k {
	case shape.Bool:
		return "boolean"
	case shape.Int8, shape.Int16, shape.Int32, shape.Uint8, shape.Uint16:
		return "int"
	case shape.Int64, shape.Uint32:
		return "long"
	case shape.Float32:
		return "float"
	case shape.Float64:
		return "double"
	case shape.String:
		return "string"
	}
	return ""
}

// describe names a shape as schemas do, for people.
func describe(s *shape.Shape) string {
	switch s.Kind {
	case shape.Bytes:
		return "nullable bytes"
	case shape.Fixed:
		return "fixed(" + strconv.Itoa(s.N) + ")"
	case shape.Uint64:
		return "uint64"
	case shape.Time:
		return "time"
	case shape.Decimal:
		return "decimal"
	case shape.Struct:
		return "record " + s.Name
	case shape.Ptr:
		if s.Boxed {
			return "nullable box"
		}
		return "nullable " + describe(s.Elem)
	case shape.Slice:
		return "nullable array"
	case shape.Array:
		return "array of length " + strconv.Itoa(s.N)
	case shape.Map:
		return "map"
	}
	return scalarName(s.Kind)
}
