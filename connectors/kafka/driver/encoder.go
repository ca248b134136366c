package driver

import (
	"bytes"
	"errors"
	"fmt"
	"reflect"
	"slices"
	"strconv"
	"time"
	"unsafe"

	"github.com/twmb/franz-go/pkg/kbin"
	"github.com/twmb/franz-go/pkg/kgo"

	"github.com/weirstream/weir/connectors/internal/deletes"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/dataflow"
	"github.com/weirstream/weir/formats/codec"
	untyped "github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/stream/spi"
)

// An encoder makes records of rows, by the job's codec and hooks.
type encoder struct {
	env        spi.Env
	topic      string
	size       uintptr
	elem       reflect.Type
	codec      spi.Codec
	key        *spi.Hook
	value      *spi.Hook
	headers    *spi.Hook
	timestamp  *spi.Hook
	partition  *spi.Hook
	partitions int
	compacted  bool // null deletes what a key had
	needsKey   bool // the topic takes no record without a key
	gone       bool // the next row is one that deletes

	inheritKey, inheritHeaders bool // rows are record.Rows, whose envelopes have these

	maxBytes int    // of a batch, and so of a record
	maxName  string // the setting that says so

	oldest, newest int64 // timestamps that the topic lets live now
	restamped      int64 // rows that got the time of writing, since the writer looked
}

func newEncoder(env spi.Env, cfg *sinkConfig, partitions int) (encoder, error) {
	e := encoder{env: env, topic: cfg.topic, size: env.Elem.Size(), elem: env.Elem, codec: env.Value, partitions: partitions, compacted: cfg.compacted, needsKey: cfg.compacted}
	if e.codec == nil {
		return e, fmt.Errorf("kafka sink: no format is set for the values of topic %q: use json, avro or raw", cfg.topic)
	}
	for i := range env.Hooks {
		h := &env.Hooks[i]
		switch {
		case h.Elem != nil && h.Elem != env.Elem:
			return e, fmt.Errorf("kafka sink: hook %q is for rows of %v, the sink has %v", h.Name, h.Elem, env.Elem)
		case h.Name == "key" && h.Bytes != nil:
			e.key = h
		case h.Name == "value" && h.Bytes != nil:
			e.value = h
		case h.Name == "headers" && h.Pairs != nil:
			e.headers = h
		case h.Name == "timestamp" && h.Time != nil:
			e.timestamp = h
		case h.Name == "partition" && h.Int != nil:
			e.partition = h
		case h.Name == inheritKeyHook:
			e.inheritKey = true
		case h.Name == inheritHeadersHook:
			e.inheritHeaders = true
		case h.Wrap != nil:
		default:
			return e, fmt.Errorf("kafka sink: unknown hook %q: known are key, value, headers, timestamp and partition", h.Name)
		}
	}
	return e, nil
}

// A badRow is the error of a row that cannot be written, whoever tries.
type badRow struct{ error }

// encode fills r from the row at p, or returns a badRow. Its bytes are appended to the
// slab's buffer, which may move: what was cut from it before stays valid.
func (e *encoder) encode(r *kgo.Record, s *slab, p unsafe.Pointer, at int64) error {
	if e.key != nil {
		from := len(s.buf)
		s.buf = e.key.Bytes(s.buf, p)
		if len(s.buf) > from {
			r.Key = s.buf[from:len(s.buf):len(s.buf)]
		}
	}
	if from := envelope(p, e.inheritKey); from != nil {
		r.Key = s.keep(from.Key)
	} else if e.gone && r.Key == nil && codec.IsRow(e.elem) {
		return badRow{deletes.WithoutKey("key")}
	}
	if e.needsKey && len(r.Key) == 0 {
		return badRow{errors.New("its key is empty, and a compacted topic has no records without one")}
	}
	if !e.gone && e.value != nil {
		from := len(s.buf)
		s.buf = e.value.Bytes(s.buf, p)
		r.Value = s.buf[from:len(s.buf):len(s.buf)]
	} else if !e.gone {
		from := len(s.buf)
		buf, err := e.codec.Append(s.buf, p)
		if err != nil {
			return badRow{fmt.Errorf("it cannot be encoded: %w", err)}
		}
		s.buf = buf
		r.Value = buf[from:len(buf):len(buf)]
	}
	if e.timestamp != nil {
		at = e.timestamp.Time(p)
	}
	e.dress(r, s, p, at)
	if e.partition != nil {
		n := e.partition.Int(p, e.partitions)
		if n < 0 || n >= e.partitions {
			return fmt.Errorf("kafka sink: %s %d for topic %q, which has partitions 0..%d",
				option.Advice(e.elem, "the column of the option partition (null counts as -1) has", "the job's partition function returned"), n, e.topic, e.partitions-1)
		}
		r.Partition = int32(n)
	}
	if n := recordBytes(r); n > e.maxBytes {
		return badRow{fmt.Errorf("it has %d bytes as a record, more than %s %d", n, e.maxName, e.maxBytes)}
	}
	return nil
}

// envelope returns that of the record.Row at p if it is wanted, and otherwise nil.
func envelope(p unsafe.Pointer, wanted bool) *untyped.Envelope {
	if !wanted {
		return nil
	}
	return (*untyped.Row)(p).Envelope
}

// keep copies bytes into the slab, where they count towards its size. Null and empty stay what they are.
func (s *slab) keep(b []byte) []byte {
	if len(b) == 0 {
		return b
	}
	s.buf = append(s.buf, b...)
	return slices.Clip(s.buf[len(s.buf)-len(b):])
}

// refuse lets the sink's policy decide on row i of b, of which r is what came of it.
func (e *encoder) refuse(b spi.Batch, i int, r *kgo.Record, bad badRow) error {
	refusal := spi.Refusal{Sink: e.topic, Key: bytes.Clone(r.Key), Value: bytes.Clone(r.Value), Err: bad.error}
	if rows := deletes.Rows(b); deletes.At(rows, i) {
		refusal.Value = deletes.Text(rows[i])
	}
	if err := e.env.Refuse(b, i, refusal); err != nil {
		return fmt.Errorf("kafka sink: a row%s cannot be written to topic %q: %w", option.Of(e.elem), e.topic, err)
	}
	return nil
}

// recordBytes returns the size of a batch that holds nothing but r, before compression.
func recordBytes(r *kgo.Record) int {
	const batch = 65 // with the length before it
	n := 1 + 1 + 1 + kbin.VarintLen(int32(len(r.Key))) + len(r.Key) + kbin.VarintLen(int32(len(r.Value))) + len(r.Value) + kbin.VarintLen(int32(len(r.Headers)))
	for _, h := range r.Headers {
		n += kbin.VarintLen(int32(len(h.Key))) + len(h.Key) + kbin.VarintLen(int32(len(h.Value))) + len(h.Value)
	}
	return batch + kbin.VarintLen(int32(n)) + n
}

// eventTimeHeader holds the event time of a record in microseconds since 1970, as
// text. A topic's limits may keep it from being the record's timestamp.
const eventTimeHeader = "weir-event-time"

// yearOne is the zero time.Time, as microseconds: a row's time that was never set.
const yearOne = -62135596800_000_000

// dress sets the timestamp and the headers of r; at is the event time of its row.
func (e *encoder) dress(r *kgo.Record, s *slab, p unsafe.Pointer, at int64) {
	known := at > yearOne && at != 0 && at != dataflow.MaxTime
	switch {
	case known && at >= e.oldest && at <= e.newest:
		r.Timestamp = time.UnixMicro(at)
	case known:
		e.restamped++ // the client sets the time of writing
	}
	first := len(s.headers)
	if e.headers != nil {
		e.headers.Pairs(p, func(key string, value []byte) {
			if !known || key != eventTimeHeader { // one that was read and is passed on
				s.headers = append(s.headers, kgo.RecordHeader{Key: key, Value: append([]byte(nil), value...)})
			}
		})
	}
	if from := envelope(p, e.inheritHeaders); from != nil {
		for _, h := range from.Headers {
			s.headers = append(s.headers, kgo.RecordHeader{Key: h.Key, Value: s.keep(h.Value)})
		}
	}
	if known {
		from := len(s.buf)
		s.buf = strconv.AppendInt(s.buf, at, 10)
		s.headers = append(s.headers, kgo.RecordHeader{Key: eventTimeHeader, Value: s.buf[from:len(s.buf):len(s.buf)]})
	}
	r.Headers = s.headers[first:len(s.headers):len(s.headers)]
}

// eventTime returns the time that a record was written with: the sink's header goes
// before the timestamp.
func eventTime(rec *kgo.Record) int64 {
	for i := len(rec.Headers) - 1; i >= 0; i-- {
		if h := &rec.Headers[i]; h.Key == eventTimeHeader {
			if at, err := strconv.ParseInt(string(h.Value), 10, 64); err == nil {
				return at
			}
		}
	}
	return rec.Timestamp.UnixMicro()
}
