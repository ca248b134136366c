package driver

import (
	"bytes"
	"cmp"
	"context"
	"fmt"
	"reflect"
	"strings"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// rowShape says how a record becomes a row: as its value, or as a kafka.Message
// around the value.
type rowShape struct {
	elem  reflect.Type
	size  uintptr
	codec spi.Codec
	json  bool
	known *registered // codec, if it asks a schema registry
	value uintptr     // offset of the value in the row
	meta  *metaShape

	converter  *converter       // nil if the codec gets records as they are
	tombstones *tombstoneReader // nil without the spec.TombstoneHook

	// For rows that are spec.Records: the split of the last one.
	records   bool
	deletes   bool // a null value is a delete
	split     string
	topic     string
	partition int32

	incarnations map[topicID][]spec.Header // nil without the spec.IncarnationHook
}

// metaShape holds the offsets of a message's fields.
type metaShape struct {
	topic, partition, offset, timestamp, key, headers uintptr
	headerType                                        reflect.Type // a slice of struct{Key string; Value []byte}
}

// header has the layout of kafka.Header, which rowShapeOf verifies.
type header struct {
	Key   string
	Value []byte
}

func rowShapeOf(env spi.Env, props map[string]string) (s rowShape, err error) {
	s = rowShape{elem: env.Elem, size: env.Elem.Size(), codec: env.Value, json: env.Connector.Format == "json" || env.Connector.Format == "json-schema"}
	typ := env.Elem
	if s.records = typ == spec.RecordType; s.records {
		s.value, typ = unsafe.Offsetof(spec.Record{}.Value), reflect.TypeFor[[]byte]()
		s.deletes = spec.HasHook(env, spec.ChangesHook)
		if spec.HasHook(env, spec.IncarnationHook) {
			s.incarnations = map[topicID][]spec.Header{}
		}
	}
	if isMessage(env.Elem) {
		value, _ := env.Elem.FieldByName("Value")
		meta, err := metaOf(env.Elem)
		if err != nil {
			return s, err
		}
		c, err := formats.Codec(env.Connector.Format, value.Type)
		if err != nil {
			return s, fmt.Errorf("kafka source: the value of %v: %w", env.Elem, err)
		}
		s.codec, s.value, s.meta = c, value.Offset, meta
		typ = value.Type
	}
	if !s.json {
		if s.known, err = newRegistered(env.Connector.Format, props, typ); err != nil {
			return s, err
		}
	}
	if s.known != nil {
		s.codec = s.known
	}
	if s.codec == nil {
		return s, fmt.Errorf("kafka source: no format is set for rows of %v: use json, avro or raw", env.Elem)
	}
	return s, nil
}

// isMessage tells whether t is kafka.Message of some type. It goes by name, for
// the declaration package may be linked under a vendor's path.
func isMessage(t reflect.Type) bool {
	return t.Kind() == reflect.Struct && strings.HasPrefix(t.Name(), "Message[") && strings.HasSuffix(t.PkgPath(), "connectors/kafka")
}

func metaOf(t reflect.Type) (*metaShape, error) {
	m := new(metaShape)
	for _, f := range []struct {
		name string
		typ  reflect.Type
		at   *uintptr
	}{
		{"Topic", reflect.TypeFor[string](), &m.topic}, {"Partition", reflect.TypeFor[int32](), &m.partition}, {"Offset", reflect.TypeFor[int64](), &m.offset},
		{"Timestamp", reflect.TypeFor[time.Time](), &m.timestamp}, {"Key", reflect.TypeFor[[]byte](), &m.key}, {"Headers", nil, &m.headers},
	} {
		sf, ok := t.FieldByName(f.name)
		if !ok || f.typ != nil && sf.Type != f.typ {
			return nil, fmt.Errorf("kafka source: %v has no field %s that this worker knows: build job and worker from the same version of Weir", t, f.name)
		}
		*f.at = sf.Offset
		if f.name == "Headers" {
			m.headerType = sf.Type
			if sf.Type.Kind() != reflect.Slice || !sf.Type.Elem().ConvertibleTo(reflect.TypeFor[header]()) {
				return nil, fmt.Errorf("kafka source: the headers of %v are %v, which this worker does not know: build job and worker from the same version of Weir", t, sf.Type)
			}
		}
	}
	return m, nil
}

// learn fetches the schemas that fill needs for some records.
func (s *rowShape) learn(ctx context.Context, env spi.Env, clk clock.Clock, recs []*kgo.Record) {
	if s.known == nil && s.converter == nil {
		return
	}
	for _, rec := range recs {
		switch {
		case rec.Attrs.IsControl():
		case rec.Value == nil && s.tombstones != nil && s.tombstones.keys != nil:
			s.tombstones.keys.learn(ctx, env, clk, rec.Key)
		case s.known != nil:
			s.known.learn(ctx, env, clk, rec.Value)
		default:
			s.converter.learn(ctx, env, clk, rec)
		}
	}
}

// fill sets the zero row at p from rec. isJSON says that its value is JSON, whatever the format of the source is.
func (s *rowShape) fill(rec *kgo.Record, isJSON bool, p unsafe.Pointer, a *spi.Arena) error {
	if s.converter == nil {
		return s.decode(rec, p, a)
	}
	var c spec.Record
	if err := s.converter.convert(rec.Key, rec.Value, isJSON, &c, a); err != nil {
		return err
	}
	plain := *rec
	plain.Key, plain.Value = c.Key, c.Value
	if err := s.decode(&plain, p, a); err != nil || !s.records {
		return err
	}
	to := (*spec.Record)(p)
	if to.Headers != nil {
		c.Headers = append(to.Headers, c.Headers...)
	}
	to.Change, to.Headers = cmp.Or(to.Change, c.Change), c.Headers
	return nil
}

func (s *rowShape) decode(rec *kgo.Record, p unsafe.Pointer, a *spi.Arena) error {
	if s.meta != nil {
		s.meta.fill(rec, p, a)
	} else if s.records {
		s.describe(rec, (*spec.Record)(p), a)
	}
	if rec.Value == nil {
		return nil
	}
	value := rec.Value
	if s.json {
		if _, ok := schemaID(value); ok { // no JSON begins with a zero
			value = value[framing:]
		}
	}
	return s.codec.Decode(value, unsafe.Add(p, s.value), a)
}

// incarnationOf returns the headers that the records of a topic get beside their own, or nil. Records share them.
func (s *rowShape) incarnationOf(id topicID) []spec.Header {
	if s.incarnations != nil && s.incarnations[id] == nil {
		s.incarnations[id] = []spec.Header{{Key: spec.IncarnationHeader, Value: bytes.Clone(id[:4])}}
	}
	return s.incarnations[id]
}

// addHeaders appends headers to the spec.Record at p, without a copy if it has none.
func addHeaders(p unsafe.Pointer, headers []spec.Header) {
	to := (*spec.Record)(p)
	if len(to.Headers) > 0 {
		headers = append(to.Headers, headers...)
	}
	to.Headers = headers
}

// describe sets all of a spec.Record but its value.
func (s *rowShape) describe(rec *kgo.Record, to *spec.Record, a *spi.Arena) {
	if s.split == "" || rec.Partition != s.partition || rec.Topic != s.topic {
		s.split, s.topic, s.partition = splitID(rec.Topic, rec.Partition), rec.Topic, rec.Partition
	}
	to.Split, to.Offset, to.Time = s.split, rec.Offset, rec.Timestamp.UnixMicro()
	if rec.Value == nil && s.deletes {
		to.Change = dataflow.Delete
	}
	if rec.Key != nil {
		to.Key = a.Bytes(rec.Key)
	}
	for _, h := range rec.Headers {
		if h.Key == eventTimeHeader || strings.HasPrefix(h.Key, spec.SchemaHeader) { // Weir's, not the job's
			continue
		}
		header := spec.Header{Key: a.String([]byte(h.Key))}
		if h.Value != nil {
			header.Value = a.Bytes(h.Value)
		}
		to.Headers = append(to.Headers, header)
	}
}

func (m *metaShape) fill(rec *kgo.Record, p unsafe.Pointer, a *spi.Arena) {
	*(*string)(unsafe.Add(p, m.topic)) = rec.Topic
	*(*int32)(unsafe.Add(p, m.partition)) = rec.Partition
	*(*int64)(unsafe.Add(p, m.offset)) = rec.Offset
	*(*time.Time)(unsafe.Add(p, m.timestamp)) = rec.Timestamp.UTC()
	if rec.Key != nil {
		*(*[]byte)(unsafe.Add(p, m.key)) = a.Bytes(rec.Key)
	}
	n := len(rec.Headers)
	for i := range rec.Headers {
		if rec.Headers[i].Key == eventTimeHeader { // the sink's, not the job's
			n--
		}
	}
	if n == 0 {
		return
	}
	// The slice is made with its own type, then filled through the equal layout.
	hs := reflect.MakeSlice(m.headerType, n, n)
	reflect.NewAt(m.headerType, unsafe.Add(p, m.headers)).Elem().Set(hs)
	out, i := unsafe.Slice((*header)(hs.UnsafePointer()), n), -1
	for _, h := range rec.Headers {
		if h.Key == eventTimeHeader {
			continue
		}
		i++
		out[i].Key = a.String([]byte(h.Key))
		if h.Value != nil {
			out[i].Value = a.Bytes(h.Value)
		}
	}
}

// zero clears the row at p.
func (s *rowShape) zero(p unsafe.Pointer) { reflect.NewAt(s.elem, p).Elem().SetZero() }
