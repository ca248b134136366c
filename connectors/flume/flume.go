// Package flume declares a source and a sink that exchange events with Apache Flume agents. The implementation is
// linked into the worker (package driver).
//
// Concurrency: declarations are values. Durability: none here; the source acknowledges events once they are in a
// write-ahead log of its node.
package flume

import (
	"bytes"
	"fmt"
	"strings"
	"time"

	"github.com/weirstream/weir/connectors/internal/declared"
	"github.com/weirstream/weir/connectors/internal/flumerpc"
	"github.com/weirstream/weir/stream"
)

// Kind is the name under which the implementations are linked.
const Kind = "flume"

// KafkaKind is that name for Flume events in a Kafka topic.
const KafkaKind = "flume_kafka"

// An Event is Flume's unit of data.
type Event struct {
	Headers map[string]string `json:"headers"`
	Body    []byte            `json:"body"`
}

// Encode returns an event as Flume's Kafka channel stores it.
func Encode(e Event) []byte { return flumerpc.AppendEvent(nil, e.Headers, e.Body) }

// Decode is the inverse of Encode. The event shares no memory with data.
func Decode(data []byte) (Event, error) {
	headers := map[string]string{}
	body, err := flumerpc.ReadEvent(data, func(name, value []byte) { headers[string(name)] = string(value) })
	if err != nil {
		return Event{}, err
	}
	return Event{headers, bytes.Clone(body)}, nil
}

// An Option changes a source or a sink.
type Option func(d *declared.Declaration)

// Events declares a source of the events that are sent to an address such as 127.0.0.1:4141. One subtask listens.
func Events(address string, options ...Option) stream.Source[Event] {
	return Bodies(address, stream.JSON[Event](), options...)
}

// Bodies is like Events, but decodes each body with stream.Text, stream.JSON or stream.Raw, and drops the headers.
func Bodies[T any](address string, bodies stream.Codec[T], options ...Option) stream.Source[T] {
	return declared.Source(declared.New("address", address, options), Kind, bodies)
}

// To declares a sink that sends rows to a Flume Avro source, at least once. An Event is sent as it is, and any other
// row becomes a JSON body.
func To(address string, options ...Option) stream.Sink {
	return declared.New("address", address, options).Sink(Kind)
}

func set(name, value string) Option { return func(d *declared.Declaration) { d.Options[name] = value } }

// Deflate compresses the connection. Both sides must agree. Option compression.
func Deflate() Option { return set("compression", "deflate") }

// HTTP lets a source accept the JSON requests of Flume's HTTP source instead of Avro RPC. Option protocol.
func HTTP() Option { return set("protocol", "http") }

// From lets a source accept only senders in these networks, such as 10.0.0.0/8. Option from.
func From(networks ...string) Option { return set("from", strings.Join(networks, ",")) }

// Certificate names the PEM files with which a source serves TLS, or a sink identifies itself. Options certificate and key.
func Certificate(certificate, key string) Option {
	return func(d *declared.Declaration) { d.Options["certificate"], d.Options["key"] = certificate, key }
}

// Clients lets a source require client certificates from the authorities in a PEM file. Option clients.
func Clients(authorities string) Option { return set("clients", authorities) }

// MaxRequestBytes limits the requests that a source accepts; 32 MiB by default. Option max_request_bytes.
func MaxRequestBytes(n int64) Option { return set("max_request_bytes", fmt.Sprint(n)) }

// TLS lets a sink connect with TLS. Option tls.
func TLS() Option { return set("tls", "true") }

// CAFile lets a sink trust the authorities in a PEM file instead of the system's. Option ca_file.
func CAFile(path string) Option { return set("ca_file", path) }

// Batch is the largest number of events that a sink sends at once; 100 by default. Option batch.
func Batch(events int) Option { return set("batch", fmt.Sprint(events)) }

// Timeout is how long a sink waits for a connection or an answer; 20 s by default. Option timeout.
func Timeout(d time.Duration) Option { return set("timeout", d.String()) }

// Quota bounds what waits in a source's log or a sink's outbox; 1 GiB by default. Option quota.
func Quota(bytes int64) Option { return set("quota", fmt.Sprint(bytes)) }

// BadRecords sets what happens to an event that cannot be decoded or sent; the job fails by default. Option bad_records.
func BadRecords(policy stream.BadRecords) Option { return set("bad_records", string(policy)) }
