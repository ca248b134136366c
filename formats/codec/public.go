package codec

import (
	"fmt"
	"math"
	"reflect"
	"time"
	"unsafe"

	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/internal/shape"
)

// Public compiles t to the Avro that programs of others expect where they meet it, as behind
// a schema registry: like Of, but
//
//	time.Time      long with the logical type timestamp-micros
//	Decimal        bytes with the logical type decimal(p,s), of its tag or 38,18
//	uint, uint64   long, which is refused for larger values
//	map[string]V   union of null and map
//
// A value comes back as exactly as these types can hold it.
func Public(t reflect.Type) (*Type, error) { return compile(t, true) }

// places are those of a decimal by its field's tag; zero if it has none.
type places struct{ prec, scale int }

func (d places) or() places {
	if d.prec == 0 {
		return places{shape.DefaultPrecision, shape.DefaultScale}
	}
	return d
}

// What a public encoder writes in another way than Of's.
const (
	pubTime shape.Kind = shape.Map + 1 + iota
	pubDecimal
	pubUint64
)

// publish makes op write s as Public says.
func (o *encOp) publish(s *shape.Shape, d places) {
	switch s.Kind {
	case shape.Time:
		o.code = pubTime
	case shape.Decimal:
		o.code, o.places = pubDecimal, d.or()
	case shape.Uint64:
		o.code = pubUint64
	}
}

// public appends what Of's encoder does not know.
func (o *encOp) public(dst []byte, f unsafe.Pointer) ([]byte, error) {
	switch o.code {
	case pubTime:
		t := *(*time.Time)(f)
		if y := t.Year(); y < -290000 || y > 290000 {
			return nil, fmt.Errorf("codec: %s: the year %d is too far away for microseconds since 1970", o.path, y)
		}
		return appendLong(dst, t.UnixMicro()), nil
	case pubUint64:
		v := *(*uint64)(f)
		if v > math.MaxInt64 {
			return nil, fmt.Errorf("codec: %s: %d does not fit Avro's long", o.path, v)
		}
		return appendLong(dst, int64(v)), nil
	}
	v := *(*dataflow.Decimal)(f)
	d, err := v.Rescale(o.places.scale)
	if err != nil || d.Precision() > o.places.prec {
		return nil, fmt.Errorf("codec: %s: %s does not fit decimal(%d,%d): give the field another tag, or round it", o.path, v, o.places.prec, o.places.scale)
	}
	b := d.Unscaled()
	return append(appendLong(dst, int64(len(b))), b...), nil
}

// publish writes the schema of s if Public has one of its own for it.
func (w *schemaWriter) publish(s *shape.Shape) bool {
	switch {
	case s.Kind == shape.Time:
		w.text(`{"type":"long","logicalType":"timestamp-micros"}`)
	case s.Kind == shape.Uint64:
		w.text(`"long"`)
	case s.Kind == shape.Decimal:
		d := w.places.or()
		w.text(fmt.Sprintf(`{"type":"bytes","logicalType":"decimal","precision":%d,"scale":%d}`, d.prec, d.scale))
	case s.Kind == shape.Map && s.Key.Kind == shape.String:
		w.text(`["null",{"type":"map","values":`)
		w.shape(s.Elem)
		w.text(`}]`)
	default:
		return false
	}
	return true
}
