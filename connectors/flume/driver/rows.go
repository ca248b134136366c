package driver

import (
	"reflect"
	"slices"
	"strconv"
	"strings"
	"unsafe"

	"github.com/weirstream/weir/connectors/flume"
	"github.com/weirstream/weir/connectors/internal/flumerpc"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

var eventType = reflect.TypeFor[flume.Event]()

// An eventDecoder is the codec of a source whose records are encoded events. The inner codec decodes their bodies.
type eventDecoder struct {
	spi.Codec
	row reflect.Type
}

func (c eventDecoder) Decode(src []byte, p unsafe.Pointer, a *spi.Arena) (err error) {
	var header func(name, value []byte)
	switch c.row {
	case eventType:
		*(*flume.Event)(p), err = flume.Decode(src)
		return err
	case spec.RecordType: // p points at the record's Value
		r := (*spec.Record)(unsafe.Add(p, -int(unsafe.Offsetof(spec.Record{}.Value))))
		r.Headers = nil
		header = func(name, value []byte) {
			r.Headers = append(r.Headers, spec.Header{Key: a.String(name), Value: a.Bytes(value)})
		}
	}
	body, err := flumerpc.ReadEvent(src, header)
	if err != nil {
		return err
	}
	return c.Codec.Decode(body, p, a)
}

var headersMetadata = spec.Metadata{
	Name: "headers", Type: column.MapOf(column.Of(column.KindString), column.Of(column.KindString)), Doc: "The headers of the event.",
	Append: func(to *column.Vector, r *spec.Record) {
		byName := func(a, b spec.Header) int { return strings.Compare(a.Key, b.Key) }
		headers := slices.SortedStableFunc(slices.Values(r.Headers), byName)
		for i, h := range headers {
			if i+1 == len(headers) || headers[i+1].Key != h.Key { // of equal names the last one counts
				to.Children[0].AppendString(h.Key)
				to.Children[1].AppendBytes(h.Value)
			}
		}
		to.AppendElements()
	},
}

// valueHook is the hook that encodes a row as an event. The Kafka sink knows it by the same name.
const valueHook = "value"

// eventColumns say where a row has the parts of its event.
type eventColumns struct {
	body, headerMap int // the latter may be -1
	headers         map[string]int
	timeHeaders     []string
}

func (c eventColumns) appendEvent(dst []byte, p spi.Pointer) []byte {
	r, headers := (*record.Row)(p), map[string]string{}
	if c.headerMap >= 0 && !r.Batch.Columns[c.headerMap].Null(int(r.At)) {
		m := r.Batch.Columns[c.headerMap]
		for i := int(m.Offsets[r.At]); i < int(m.Offsets[r.At+1]); i++ {
			if !m.Children[1].Null(i) {
				headers[m.Children[0].StringAt(i)] = m.Children[1].StringAt(i)
			}
		}
	}
	for name, col := range c.headers {
		if value, ok := bytesAt(r, col); ok {
			headers[name] = string(value)
		}
	}
	for _, name := range c.timeHeaders {
		headers[name] = strconv.FormatInt(clock.Wall().Now().UnixMilli(), 10)
	}
	body, _ := bytesAt(r, c.body)
	return flumerpc.AppendEvent(dst, headers, body)
}

// bytesAt returns a string or binary value as it is and any other as text, or false for null.
func bytesAt(r *record.Row, col int) ([]byte, bool) {
	v := r.Batch.Columns[col]
	if (v.Type.Kind == column.KindString || v.Type.Kind == column.KindBinary) && !v.Null(int(r.At)) {
		return v.Bytes(int(r.At)), true
	}
	value := r.Value(col)
	if value.Kind == column.NullScalar {
		return nil, false
	}
	return []byte(value.Text()), true
}
