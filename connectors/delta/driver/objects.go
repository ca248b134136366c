package driver

import (
	"fmt"
	"reflect"
	"unsafe"

	"github.com/weirstream/weir/connectors/internal/located"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/deltalake"
	"github.com/weirstream/weir/formats/codec"
	"github.com/weirstream/weir/formats/jsoncodec"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// An objector makes rows that have all columns of a table: record.Rows, or JSON objects.
type objector struct {
	json  spi.Codec // nil: the rows are record.Rows
	shape located.Shape
	text  []byte
}

func newObjector(elem reflect.Type) (x *objector, err error) {
	x = &objector{shape: located.ShapeOf(elem)}
	if codec.IsRow(elem) {
		return x, nil
	}
	if x.shape.Elem != reflect.TypeFor[[]byte]() {
		return nil, fmt.Errorf("JSON objects are rows of []byte, not %v", x.shape.Elem)
	}
	x.json = jsoncodec.ForRows()
	return x, nil
}

// splitAt returns the split in the origins of the rows at a place.
func (r *reader) splitAt(at place) string {
	return fmt.Sprintf("%s@%d/%d", r.cfg.path, at.Version, at.File)
}

// addOrigins numbers rows that follow so many others in their split.
func addOrigins(rows []record.Row, split string, before int64) {
	origins := make([]record.Origin, len(rows))
	for i := range rows {
		origins[i] = record.Origin{Split: split, Offset: before + int64(i) + 1}
		rows[i].From = &origins[i]
	}
}

// objects is rows for a reader with an objector: n rows of a batch, of which the first is at a place.
func (r *reader) objects(b *deltalake.Batch, from, n int, at place, gone bool) (spi.Batch, error) {
	x, out := r.json, r.newBatch(n)
	base, size := out.Extend(n), out.Elem().Size()
	split := r.splitAt(at)
	if x.json == nil {
		rows, kind := unsafe.Slice((*record.Row)(base), n), dataflow.Insert
		if gone {
			kind = dataflow.Delete
		}
		dealt := r.deals(b, at)
		for i := range rows {
			rows[i].Batch, rows[i].At, rows[i].Change, rows[i].Excluded = b, int32(from+i), kind, dealt
		}
		if !spec.HasHook(r.env, spec.NoOriginsHook) {
			addOrigins(rows, split, at.Row)
		}
		return out, nil
	}
	for i := range n {
		var err error
		row := record.Row{Batch: b, At: int32(from + i)}
		if x.text, err = x.json.Append(x.text[:0], spi.Pointer(&row)); err != nil {
			return nil, err
		}
		p := unsafe.Add(base, uintptr(i)*size)
		*(*[]byte)(x.shape.Value(p)) = r.arena.Bytes(x.text)
		x.shape.Locate(p, split, at.Row+int64(i)+1)
	}
	return out, nil
}
