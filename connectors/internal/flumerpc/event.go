// Package flumerpc speaks the protocol of Flume's Avro source and sink: Avro RPC in Netty's framing, with the calls
// append and appendBatch. It also has the Avro encoding of one event, which Flume stores in Kafka.
//
// The schema is fixed, so the few Avro types are read in place, and no length in the input causes an allocation.
//
// Concurrency: a Session or a Client belongs to one goroutine. Durability: none.
package flumerpc

import (
	"encoding/binary"
	"errors"
	"fmt"
	"maps"
	"slices"
)

// The limits of a request.
const (
	MaxEvents  = 100_000
	MaxHeaders = 10_000 // of one event
)

// AppendEvent appends an AvroFlumeEvent.
func AppendEvent(dst []byte, headers map[string]string, body []byte) []byte {
	if len(headers) > 0 {
		dst = binary.AppendVarint(dst, int64(len(headers)))
		for _, name := range slices.Sorted(maps.Keys(headers)) {
			dst = appendBytes(appendBytes(dst, name), headers[name])
		}
	}
	return appendBytes(append(dst, 0), body)
}

// ReadEvent decodes an AvroFlumeEvent, and calls header, unless it is nil, for each header. All slices are parts of src.
func ReadEvent(src []byte, header func(name, value []byte)) (body []byte, err error) {
	d := decoder{rest: src}
	body = d.event(header)
	if err := d.finish(); err != nil {
		return nil, fmt.Errorf("not an Avro-encoded Flume event: %w", err)
	}
	return body, nil
}

func appendBytes[T string | []byte](dst []byte, value T) []byte {
	return append(binary.AppendVarint(dst, int64(len(value))), value...)
}

var errTruncated = errors.New("the data ends within a value")

// A decoder reads Avro's binary encoding. After an error it returns zero values.
type decoder struct {
	rest []byte
	err  error
}

func (d *decoder) fail(err error) {
	if d.err == nil {
		d.rest, d.err = nil, err
	}
}

// finish returns the first error. Data that is left over is one.
func (d *decoder) finish() error {
	if len(d.rest) > 0 {
		return fmt.Errorf("%d bytes follow the last value", len(d.rest))
	}
	return d.err
}

func (d *decoder) long() int64 {
	value, n := binary.Varint(d.rest)
	if n <= 0 {
		d.fail(errTruncated)
		return 0
	}
	d.rest = d.rest[n:]
	return value
}

func (d *decoder) fixed(n int64) []byte {
	if n < 0 || n > int64(len(d.rest)) {
		d.fail(errTruncated)
		return nil
	}
	value := d.rest[:n:n]
	d.rest = d.rest[n:]
	return value
}

func (d *decoder) bytes() []byte { return d.fixed(d.long()) }

// flag reads a boolean, or which branch a union of null and another type has.
func (d *decoder) flag() bool { return d.long() != 0 }

// items reads the blocks of an array or a map.
func (d *decoder) items(what string, limit int64, item func()) {
	left := limit
	for n := d.long(); n != 0; n = d.long() {
		if n < 0 {
			n = -n
			d.long() // the size of the block
		}
		if n < 0 || n > left {
			d.fail(fmt.Errorf("there are more than %d %s", limit, what))
		}
		left -= n
		for ; n > 0 && d.err == nil; n-- {
			item()
		}
	}
}

// pairs reads a map of strings or bytes. visit may be nil.
func (d *decoder) pairs(visit func(name, value []byte)) {
	d.items("headers", MaxHeaders, func() {
		name, value := d.bytes(), d.bytes()
		if visit != nil {
			visit(name, value)
		}
	})
}

func (d *decoder) event(header func(name, value []byte)) (body []byte) {
	d.pairs(header)
	return d.bytes()
}
