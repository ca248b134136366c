package driver

import (
	"maps"
	"reflect"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/flume"
	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/internal/taken"
	kafka "github.com/weirstream/weir/connectors/kafka/driver"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/objstore"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the Flume connector.
func Spec(stores objstore.Openers, logs *taken.Logs) spec.Spec {
	return spec.Spec{
		Name: flume.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "events that Flume agents and clients send by Avro RPC or HTTP", Options: sourceOptions, BadRecords: true,
				Guarantee: "a batch is acknowledged once it is on disk, and a sender that misses the answer sends it again",
			},
			Driver: Source{Logs: logs}, RecordTime: true, Ticks: true, Records: true,
			Metadata: append([]spec.Metadata{headersMetadata}, taken.Metadata...),
			Declare: func(in *spec.Input) {
				declareFormat(in)
				_, err := readSource(in.Options)
				in.Check("", err)
			},
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "events to the Avro source of a Flume agent", Options: sinkOptions, BadRecords: true,
				Guarantee: "a batch that the receiver did not acknowledge is sent again",
			},
			Driver: Sink{Stores: stores}, Remote: true,
			Declare: func(out *spec.Output) {
				declareEvents(out)
				_, err := readSink(out.Options)
				out.Check("", err)
			},
		},
	}
}

// KafkaSpec describes the connector for topics that hold Avro-encoded Flume events. It is the Kafka connector with
// another encoding of the values.
func KafkaSpec() spec.Spec {
	base := kafka.Spec()
	source, sink := *base.Source, *base.Sink

	source.Doc = "Flume events in a topic, as Flume's Kafka channel stores them"
	source.Driver, source.Deletes = kafkaSource{}, false
	source.Options = append(pick(source.Options, "topic", "topic_pattern", "connection", "start", "start_fallback",
		"start_timestamp", "start_offsets", "until_end", "max_record_bytes", "properties"), option.LineFormat)
	source.Metadata = []spec.Metadata{headersMetadata}
	for _, m := range base.Source.Metadata {
		if slices.Contains([]string{"key", "topic", "partition", "offset", "timestamp"}, m.Name) {
			source.Metadata = append(source.Metadata, m)
		}
	}
	source.Declare = func(in *spec.Input) {
		base.Source.Declare(in)
		declareFormat(in)
		in.Deletes, in.Identity, in.Options["tombstones"] = false, nil, "bad"
	}

	sink.Doc = "Flume events to a topic, as Flume's Kafka channel stores them"
	sink.Deletes, sink.KeyOption, sink.Inherits = false, "", nil
	sink.Options = append(pick(sink.Options, "topic", "connection", "key", "guarantee", "properties"), eventOptions...)
	sink.Declare = func(out *spec.Output) {
		values := out.Values
		out.Values, out.Envelopes = maps.Clone(values), false
		maps.DeleteFunc(out.Values, func(name string, _ []string) bool { return strings.HasPrefix(name, "headers") }) // they belong in the event
		base.Sink.Declare(out)
		out.Values = values
		declareEvents(out)
	}
	return spec.Spec{Name: flume.KafkaKind, Source: &source, Sink: &sink}
}

// pick returns the named options and the internal ones.
func pick(options []spec.Option, names ...string) []spec.Option {
	return slices.DeleteFunc(slices.Clone(options), func(o spec.Option) bool { return !o.Internal && !slices.Contains(names, o.Name) })
}

// declareEvents turns the eventOptions into the valueHook.
func declareEvents(out *spec.Output) {
	c := eventColumns{body: out.Column("body"), headerMap: -1, headers: map[string]int{}, timeHeaders: out.Values["time_headers"]}
	if out.Values.Has("headers_from") {
		c.headerMap = out.Column("headers_from")
		f := out.Schema.Fields[c.headerMap]
		if f.Type.Kind != column.KindMap || f.Type.Key.Kind != column.KindString || f.Type.Elem.Kind != column.KindString {
			out.Fail("headers_from", "headers_from needs a map<string, string>, and %s is a %s: declare it so, or cast it", f.Name, f.Type)
		}
	}
	for name, col := range out.Values.Entries("headers") {
		c.headers[name] = out.Schema.Index(col)
	}
	for _, ref := range out.Sink.Columns(out.Values) {
		t := out.Schema.Fields[out.Schema.Index(ref.Column)].Type
		if nested := t.Kind == column.KindMap || t.Kind == column.KindList || t.Kind == column.KindStruct; nested && !t.IsVariant() && ref.Option != "headers_from" {
			out.Fail(ref.Option, "%s needs text, and %s is a %s: convert it with to_json", ref.Option, ref.Column, t)
		}
	}
	out.Hooks = append(out.Hooks, spi.Hook{Name: valueHook, Elem: reflect.TypeFor[record.Row](), Bytes: c.appendEvent})
}

func declareFormat(in *spec.Input) {
	if in.Values.Text("format") != "json" && !in.ReadAsText() {
		in.Fail("", "the field line holds the body as a string: cast it in a step")
	}
}

var (
	compression = spec.Option{Name: "compression", Type: spec.Choice, Choices: []string{"none", "deflate"}, Default: "none",
		Doc: "Flume's `compression-type`. Both sides must agree."}
	certificateKey = spec.Option{Name: "key", Doc: "The PEM file of the certificate's key."}
)

var sourceOptions = []spec.Option{
	{Name: "address", Required: true, Dataset: spec.Address, Doc: "The host and port to listen on."},
	{Name: "protocol", Type: spec.Choice, Choices: []string{"avro", "http"}, Default: "avro", Doc: "Which of Flume's sources this one replaces."},
	option.LineFormat,
	compression,
	{Name: "from", Type: spec.List, Doc: "The networks or addresses that may send, such as `10.0.0.0/8`."},
	{Name: "certificate", Doc: "The PEM file of a TLS certificate on the listening node."},
	certificateKey,
	{Name: "clients", Doc: "A PEM file of the authorities from which senders need a certificate (mutual TLS)."},
	{Name: "max_request_bytes", Type: spec.Size, Min: 4 << 10, Default: "32MiB", Doc: "The largest batch, uncompressed. At most a quarter of `quota`."},
	{Name: "quota", Type: spec.Size, Min: 16 << 20, Default: "1GiB", Doc: "How much unprocessed data may be stored on the node's disk."},
	option.BadRecords,
}

// eventOptions say how a row becomes an event. declareEvents interprets them.
var eventOptions = []spec.Option{
	{Name: "body", Stored: spec.NotStored, Type: spec.Column, Required: true, Doc: "The column that holds the event's body. Null gives an empty body."},
	{Name: "headers_from", Stored: spec.NotStored, Type: spec.Column, Doc: "A `map<string, string>` column whose entries become headers."},
	{Name: "headers", Stored: spec.NotStored, Type: spec.ColumnMap, Doc: "Headers with the columns that hold their values, such as `{host: server}`. They override `headers_from`, unless they are null."},
	{Name: "time_headers", Stored: spec.NotStored, Type: spec.List, Doc: "Headers that are set to the time of writing, in milliseconds since 1970."},
}

var sinkOptions = slices.Concat([]spec.Option{
	{Name: "address", Required: true, Dataset: spec.Address, Doc: "The host and port of the receiver."},
}, eventOptions, []spec.Option{
	compression,
	{Name: "tls", Type: spec.Boolean, Default: "false", Doc: "Connects with TLS, and verifies the receiver's certificate and name."},
	{Name: "ca_file", Doc: "A PEM file of the authorities to trust instead of the system's."},
	{Name: "certificate", Doc: "The PEM file of a client certificate (mutual TLS)."},
	certificateKey,
	{Name: "timeout", Type: spec.Duration, Default: "20s", Doc: "How long to wait for a connection, and for each answer."},
}, option.Outbox(100))
