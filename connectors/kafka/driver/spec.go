package driver

import (
	"cmp"
	"maps"
	"reflect"
	"slices"
	"strconv"
	"strings"

	"github.com/weirstream/weir/connectors/internal/option"
	"github.com/weirstream/weir/connectors/kafka"
	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/avro"
	"github.com/weirstream/weir/formats/debezium"
	untyped "github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/clock"
	"github.com/weirstream/weir/stream/spi"
)

// Spec describes the Kafka connector.
func Spec() spec.Spec {
	return spec.Spec{
		Name: kafka.Kind,
		Source: &spec.Source{
			Endpoint: spec.Endpoint{
				Doc: "records of a topic", Options: sourceOptions, BadRecords: true, Codec: spec.CodecWithin(kafka.ValueField),
				ExactlyOnce: true, Guarantee: "checkpoints hold the offsets",
			},
			Driver: Source{}, Declare: declareSource, Metadata: metadata,
			Bounded: true, Replayable: true, CatchesUp: true,
			Keyed: true, Deletes: true, RecordTime: true, Records: true,
			Preview: &spec.Preview{Doc: "the newest records of the topic", Adapt: adaptForPreview, Newest: true},
		},
		Sink: &spec.Sink{
			Endpoint: spec.Endpoint{
				Doc: "a topic, one JSON object per record, exactly once", Options: sinkOptions, BadRecords: true,
				ExactlyOnce: true, Guarantee: "rows are in transactions, which end with their checkpoint: readers need isolation.level=read_committed",
			},
			Deletes: true, Log: true, KeyOption: "key", Inherits: inherits, TypedWith: writesAvro,
			Driver: Sink{Producers: new(Producers)}, Declare: declareSink, Remote: true,
			WhenBuffered: map[string]string{"buffer_bytes": "2MiB"}, // what waits does so on the disk
		},
	}
}

var (
	clientProperties = spec.Option{Name: "properties", Type: spec.Map, Secret: true, Doc: "Kafka's own client properties, which override those of the connection."}
	startupTimeout   = spec.Option{Name: "startup_timeout", Type: spec.Duration, Default: "10s", Doc: "How long to wait for brokers and topics at the start."}
)

var schemaFormats = slices.Sorted(maps.Keys(schemaTypes))

var sourceOptions = []spec.Option{
	{Name: "topic", Stored: "topics", Type: spec.List, Required: true, Unless: "topic_pattern", Dataset: spec.Topic, Doc: "A topic or a list of topics."},
	{Name: "topic_pattern", Type: spec.Regexp, Dataset: spec.TopicPattern, Doc: "Reads all topics whose whole name matches, in place of `topic`."},
	{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: append([]string{"json", "text"}, schemaFormats...), Default: "json",
		Doc: "The [format](formats.md) of values. `text` makes each the field `line`."},
	{Name: "value_format", Type: spec.Choice, Choices: schemaFormats, Internal: true},
	{Name: "key_format", Type: spec.Choice, Choices: schemaFormats, Doc: "Reads keys with their schemas from the registry, and makes them JSON."},
	{Name: "schema", Doc: "The text of the schema, for values that were written without a registry."},
	option.ReaderSchema,
	{Name: "envelope", Type: spec.Choice, Choices: []string{"debezium"}, Doc: "Reads [change events](formats.md#debezium) as inserts, updates and deletes of their rows."},
	{Name: "primary_key", Stored: spec.NotStored, Type: spec.List,
		Doc: "With `envelope`: the declared fields by which a [TRUNCATE](formats.md#truncate) deletes all rows."},
	{Name: "encodings", Stored: spec.NotStored, Type: spec.Map,
		Doc: "With `envelope`: the [encodings](formats.md#json-without-a-schema) of fields, such as `{at: time-micros}`."},
	option.Connection,
	{Name: "start", Type: spec.Choice, Choices: []string{"earliest", "latest", "committed", "timestamp", "specific"}, Default: "earliest", Doc: "Where a new job starts."},
	{Name: "start_fallback", Type: spec.Choice, Choices: []string{"earliest", "latest", "fail"}, Default: "earliest", Doc: "For `committed`, where the group has no offset."},
	{Name: "start_timestamp", Type: spec.Time, Doc: "For `start: timestamp`: the time of the first record."},
	{Name: "start_offsets", Type: spec.List, Doc: "For `start: specific`: the first offsets, such as `[orders/0=120, orders/1=97]`."},
	{Name: "until_end", Stored: spec.NotStored, Type: spec.Boolean, Default: "false", Doc: "Finishes at the offsets that the topic had at the start, like `end: latest`."},
	{Name: "end", Type: spec.Choice, Choices: []string{"never", "latest", "timestamp", "specific"}, Default: "never", Doc: "Where the source finishes."},
	{Name: "end_timestamp", Type: spec.Time, Doc: "For `end: timestamp`: the time before which reading ends."},
	{Name: "end_offsets", Type: spec.List, Doc: "For `end: specific`: the offsets before which reading ends."},
	{Name: "discovery_interval", Type: spec.Duration, AllowZero: true, Default: defaultDiscovery.String(), Doc: "The longest time between searches for new partitions. `0s` means never."},
	{Name: "commit_offsets", Type: spec.Boolean, Default: "true", Doc: "Commits the offsets of each checkpoint to the consumer group."},
	{Name: "tombstones", Type: spec.Choice, Choices: []string{"bad", "drop", "emit", "nullify"},
		Doc: "Makes a null value a bad record, dropped or an empty record, and not a delete. `nullify` is `emit` with a null for SQL's format `raw`."},
	{Name: "null_keys", Type: spec.Choice, Choices: []string{"allow", "bad"}, Default: "allow", Doc: "Whether a record without a key is a bad record."},
	{Name: "max_record_bytes", Type: spec.Size, Min: 1, Default: "16MiB", Doc: "A larger record is a bad record."},
	{Name: "max_records", Type: spec.Integer, Min: 1,
		Doc: "The most records that a subtask reads between two checkpoints."},
	{Name: "buffer_bytes", Type: spec.Size, Min: 1 << 10, Default: "32MiB", Doc: "How much a subtask fetches ahead."},
	{Name: "newest", Type: spec.Integer, Min: 1, Internal: true}, // of a preview: it starts about so many records before the end
	{Name: sinceOption, Type: spec.Time, Internal: true},
	{Name: sinceReadOption, Internal: true},
	{Name: sinceLateOption, Type: spec.Integer, Internal: true},
	{Name: spec.ExpectOption, Internal: true},
	startupTimeout,
	clientProperties,
	option.BadRecords,
}

func adaptForPreview(options map[string]string, records int) error {
	for _, name := range []string{"start", "start_timestamp", "start_offsets", "end_timestamp", "end_offsets"} {
		delete(options, name)
	}
	options["newest"], options["end"], options["commit_offsets"], options["startup_timeout"] = strconv.Itoa(records), "latest", "false", "3s"
	return nil
}

// checkTopic applies the rule of the Go declarations for the name of a topic.
func checkTopic(name string) error { return kafka.To(name).Err }

func declareSource(in *spec.Input) {
	option.DeclareBody(in)
	in.Deletes = !in.Values.Has("tombstones")
	in.NullValues = in.Values.Text("tombstones") == "nullify"
	declareFormats(in)
	if in.NullValues && in.Avro {
		in.Fail("tombstones", "nullify does not work with Avro: use emit")
	}
	for col, name := range in.Values.Entries(spec.MetadataOption) {
		if slices.Contains([]string{"key", "key_bytes", "topic"}, name) {
			in.Identity = append(in.Identity, col)
		}
	}
	for _, topic := range in.Values["topic"] {
		in.Check("topic", checkTopic(topic))
	}
	if in.Values.Has("topic") && in.Values.Has("topic_pattern") {
		in.Fail("topic_pattern", "topic and topic_pattern exclude each other")
	}
	if in.Values.Is("until_end") {
		if in.Values.Has("end") {
			in.Fail("until_end", "until_end and end exclude each other")
		}
		in.Options["end"] = "latest"
	}
}

func declareFormats(in *spec.Input) {
	f := recordFormats{value: in.Values.Text("format"), schema: in.Values.Text("schema")}
	in.Described = slices.Contains(schemaFormats, f.value)
	if in.Described {
		in.Options["value_format"] = f.value
	}
	if in.Values.Has("schema") && !in.Described {
		in.Fail("schema", "schema needs one of the formats %s", strings.Join(schemaFormats, ", "))
	} else if in.Values.Has("schema") {
		_, err := f.compileGiven()
		in.Check("schema", err)
	}
	in.Avro = f.value == "avro" || in.Values.Text("key_format") == "avro"
	switch reader := in.Values.Text("reader_schema"); {
	case reader == "":
	case f.value != "avro":
		in.Fail("reader_schema", "reader_schema needs format: avro")
	case reader != latestSchema:
		in.Check("reader_schema", avro.Check(reader))
	case f.schema != "" || len(in.Values["topic"]) != 1:
		in.Check("reader_schema", errLatestSchema)
	}
	declareEnvelope(in)
}

func declareEnvelope(in *spec.Input) {
	in.Debezium, in.PrimaryKey = in.Values.Has("envelope"), in.Values["primary_key"]
	in.Encodings = maps.Collect(in.Values.Entries("encodings"))
	if !in.Debezium {
		if len(in.PrimaryKey)+len(in.Encodings) > 0 {
			in.Fail("", "primary_key and encodings need envelope: debezium; in SQL, use PRIMARY KEY and the format's option")
		}
		return
	}
	for _, name := range in.PrimaryKey {
		if i := column.FieldIndex(in.Fields, name); i < 0 || !in.Fields[i].Type.Primitive() {
			in.Fail("primary_key", "primary_key needs the type of %s: declare it, such as fields: {%[1]s: long}", name)
		}
	}
	for name, encoding := range in.Values.Entries("encodings") {
		in.Check("encodings."+name, debezium.CheckEncoding(in.Fields, name, encoding))
	}
	in.Described, in.ChangeFields = true, []string{untyped.KindField}
	if in.Values.Text("format") == "text" || in.Values.Has("tombstones") {
		in.Fail("envelope", "change events have fields, and their own deletes: leave out format: text and tombstones")
	}
}

var metadata = append([]spec.Metadata{
	{Name: "key", Type: column.Of(column.KindString), Doc: "The key of the record, as text.", Append: appendKey},
	{Name: "key_bytes", Type: column.Of(column.KindBinary), Doc: "The key of the record, as bytes.", Append: appendKey},
	{Name: "headers", Type: column.VariantType(), Doc: "The headers, as an object of texts. Of equal names the last one counts.", Append: appendHeaders},
	{Name: "topic", Type: column.Of(column.KindString), Doc: "The topic.", Append: func(to *column.Vector, r *spec.Record) {
		topic, _, _ := parseSplit(r.Split)
		to.AppendString(topic)
	}},
	{Name: "partition", Type: column.Of(column.KindInteger), Doc: "The partition.", Append: func(to *column.Vector, r *spec.Record) {
		_, partition, _ := parseSplit(r.Split)
		to.AppendInt(partition)
	}},
	spec.OffsetMetadata("offset", "The offset in the partition."),
	spec.TimeMetadata(spec.Timestamp, "The timestamp of the record."),
	{Name: "arrival_time", Type: column.Of(column.KindTimestamp), Doc: "When the job read the record.", Append: func(to *column.Vector, _ *spec.Record) {
		to.AppendLong(clock.Wall().Now().UnixMicro())
	}},
	{Name: "value", Type: column.Of(column.KindString), Doc: "The whole value as text. For a format with a schema, it is JSON.",
		Append: appendValue},
	{Name: "header_map", Type: column.MapOf(column.Of(column.KindString), column.Of(column.KindBinary)),
		Doc: "The headers with their exact bytes. Of equal names the last one counts.", Append: appendHeaderMap},
	headerMetadata("schema_name", schemaNameHeader, "The full name of the Avro record or Protobuf message, or the title of the JSON Schema."),
	{Name: "schema_id", Type: column.Of(column.KindLong), Doc: "The ID of the value's schema in the registry.", Append: func(to *column.Vector, r *spec.Record) {
		if id, err := strconv.ParseInt(string(r.Header(schemaIDHeader)), 10, 64); err == nil {
			to.AppendLong(id)
		} else {
			to.AppendNull()
		}
	}},
	headerMetadata(spec.ChangeSource, spec.ChangeSourceHeader,
		"With `envelope`: the event's `source` as JSON, which names the table and the log position."),
}, spec.DebeziumMetadata()...)

func headerMetadata(name, header, doc string) spec.Metadata {
	return spec.Metadata{Name: name, Type: column.Of(column.KindString), Doc: doc, Append: func(to *column.Vector, r *spec.Record) {
		appendNullable(to, r.Header(header))
	}}
}

func appendHeaderMap(to *column.Vector, r *spec.Record) {
	last := map[string][]byte{}
	for _, h := range r.MessageHeaders() {
		last[h.Key] = h.Value
	}
	for _, name := range slices.Sorted(maps.Keys(last)) {
		to.Children[0].AppendString(name)
		appendNullable(to.Children[1], last[name])
	}
	to.AppendElements()
}

func appendValue(to *column.Vector, r *spec.Record) {
	if text := r.Header(jsonHeader); text != nil {
		to.AppendBytes(text)
	} else {
		appendNullable(to, r.Value)
	}
}

func appendKey(to *column.Vector, r *spec.Record) { appendNullable(to, r.Key) }

func appendNullable(to *column.Vector, value []byte) {
	if value == nil {
		to.AppendNull()
	} else {
		to.AppendBytes(value)
	}
}

func appendHeaders(to *column.Vector, r *spec.Record) {
	object := make(map[string]any, len(r.Headers))
	for _, h := range r.MessageHeaders() {
		var value any
		if h.Value != nil {
			value = strings.ToValidUTF8(string(h.Value), "\ufffd")
		}
		object[strings.ToValidUTF8(h.Key, "\ufffd")] = value
	}
	if v, err := column.VariantOf(object); err == nil {
		to.AppendVariant(v)
	} else {
		to.AppendNull()
	}
}

var sinkOptions = []spec.Option{
	{Name: "topic", Required: true, Dataset: spec.Topic, Doc: "The topic."},
	option.Connection,
	{Name: "key", Stored: spec.NotStored, Type: spec.Column, Doc: "The column whose value becomes the record key."},
	{Name: "value", Stored: spec.NotStored, Type: spec.Column, Doc: "The column whose text becomes the record value, in place of the row as JSON."},
	{Name: "format", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"json", "avro"}, Default: "json", Doc: "`avro` [registers a schema](formats.md#writing-avro) for the columns."},
	{Name: "value_columns", Stored: spec.NotStored, Type: spec.Columns, Doc: "With `avro`: the columns that values have, if not all."},
	{Name: givenSchemaOption, Doc: "With `avro`: the text of the schema that is written, in place of that of the columns."},
	{Name: avroColumnsOption, Internal: true},
	{Name: "headers", Stored: spec.NotStored, Type: spec.ColumnMap, Doc: "Headers with the columns that hold their values, such as `{trace-id: trace}`."},
	{Name: "inherit", Stored: spec.NotStored, Type: spec.Choice, Choices: []string{"all", "key", "headers", "none"}, Default: "all",
		Doc: "What is kept of a Kafka source's record, unless `key` or `headers` replaces it."},
	spec.ChangesOption,
	{Name: "timestamp", Stored: spec.NotStored, Type: spec.Column, Doc: "The timestamp column that replaces the event time as the record timestamp."},
	{Name: "partition", Stored: spec.NotStored, Type: spec.Column, Doc: "The integer column that holds the partition, counted from 0."},
	{Name: "partitioner", Type: spec.Choice, Choices: []string{"default", "round_robin"}, Default: "default", Doc: "`default` hashes keys as Kafka's producer does."},
	{Name: "compacted", Type: spec.Boolean, Default: "false", Doc: "For a compacted topic: a row with an empty `key` is a bad record."},
	{Name: "guarantee", Type: spec.Choice, Choices: []string{exactlyOnce, atLeastOnce, noGuarantee}, Default: exactlyOnce, Doc: "The delivery guarantee."},
	{Name: "transactional_id_prefix", Doc: "The prefix of the transactional IDs, in place of `JOB/OPERATOR`."},
	{Name: "transactional_ids", Type: spec.Integer, Min: 2, Default: "5", Doc: "How many transactional IDs a subtask starts with."},
	{Name: "commit_markers", Type: spec.Boolean, Default: "true", Internal: true},
	{Name: "buffer_bytes", Type: spec.Size, Min: 1 << 10, Doc: "How much a subtask sends ahead of the acknowledgements: `buffer.memory`, or 32MiB."},
	startupTimeout,
	clientProperties,
	option.BadRecords,
}

func inherits(v spec.Values) (key, headers bool) {
	what := cmp.Or(v.Text("inherit"), "all")
	return !v.Has("key") && (what == "all" || what == "key"), !v.Has("headers") && (what == "all" || what == "headers")
}

// The hooks without functions by which a sink writes the key and the headers of a row's record.Envelope.
const (
	inheritKeyHook     = "inherit key"
	inheritHeadersHook = "inherit headers"
)

// declareSink turns the options that name columns into the hooks for which a Go job gives functions.
func declareSink(out *spec.Output) {
	v := out.Values
	out.Check("topic", checkTopic(v.Text("topic")))
	declareAvroSink(out)
	key, headers := inherits(v)
	if key = key && out.Envelopes; key {
		out.Hooks = append(out.Hooks, spi.Hook{Name: inheritKeyHook, Elem: reflect.TypeFor[untyped.Row]()})
	}
	if headers && out.Envelopes {
		out.Hooks = append(out.Hooks, spi.Hook{Name: inheritHeadersHook, Elem: reflect.TypeFor[untyped.Row]()})
	}
	if v.Is("compacted") && (!v.Has("key") && !key || v.Has("partition") || out.Options["partitioner"] != "") {
		out.Fail("compacted", "a compacted topic has one record for each key, in the key's partition: give key, and neither partition nor partitioner")
	}
	if v.Has("partition") && out.Options["partitioner"] != "" {
		out.Fail("partition", "partition and partitioner exclude each other")
	}
	if guarantee := out.Options["guarantee"]; guarantee != "" {
		out.ExactlyOnce, out.Guarantee = false, "rows are written outside transactions, because of guarantee: "+guarantee
	}
	add := func(name string, h spi.Hook) {
		if v.Has(name) {
			h.Name, h.Elem = name, reflect.TypeFor[untyped.Row]()
			out.Hooks = append(out.Hooks, h)
		}
	}
	add("key", spi.Hook{Bytes: textOf(out.Column("key"))})
	add("value", spi.Hook{Bytes: textOf(out.Column("value"))})
	add("headers", spi.Hook{Pairs: headersOf(out)})
	timestamp := numberOf(out, "timestamp", 0, column.KindTimestamp)
	add("timestamp", spi.Hook{Time: timestamp})
	partition := numberOf(out, "partition", -1, column.KindLong, column.KindInteger, column.KindShort, column.KindByte)
	add("partition", spi.Hook{Int: func(p spi.Pointer, _ int) int { return int(partition(p)) }})
}

// textOf returns a function that appends the text of a column, and nothing for null.
func textOf(col int) func(dst []byte, p spi.Pointer) []byte {
	return func(dst []byte, p spi.Pointer) []byte {
		r := (*untyped.Row)(p)
		if v := r.Batch.Columns[col]; v.Type.Kind == column.KindString && !v.Null(int(r.At)) {
			return append(dst, v.Bytes(int(r.At))...)
		}
		if v := r.Value(col); v.Kind != column.NullScalar {
			return append(dst, v.Text()...)
		}
		return dst
	}
}

// headersOf returns a function that yields the headers of a row. A null column gives no header.
func headersOf(out *spec.Output) func(p spi.Pointer, yield func(string, []byte)) {
	var names []string
	var cols []int
	for name, col := range out.Values.Entries("headers") {
		names, cols = append(names, name), append(cols, out.Schema.Index(col))
	}
	return func(p spi.Pointer, yield func(string, []byte)) {
		for i, col := range cols {
			if v := (*untyped.Row)(p).Value(col); v.Kind != column.NullScalar {
				yield(names[i], []byte(v.Text()))
			}
		}
	}
}

// numberOf returns a function that reads the column of an option, which must be of one of the kinds.
func numberOf(out *spec.Output, name string, null int64, kinds ...column.Kind) func(p spi.Pointer) int64 {
	col := out.Column(name)
	if out.Values.Has(name) && !slices.Contains(kinds, out.Schema.Fields[col].Type.Kind) {
		out.Fail(name, "%s names a column of type %s, and %s is a %s: declare it so, or cast it", name, column.Of(kinds[0]), out.Values.Text(name), out.Schema.Fields[col].Type)
	}
	return func(p spi.Pointer) int64 {
		if v := (*untyped.Row)(p).Value(col); v.Kind != column.NullScalar {
			return v.Int
		}
		return null
	}
}

func writesAvro(v spec.Values) bool { return v.Text("format") == "avro" }

func declareAvroSink(out *spec.Output) {
	v := out.Values
	if !writesAvro(v) {
		for _, name := range []string{"value_columns", givenSchemaOption} {
			if v.Has(name) {
				out.Fail(name, "%s needs format: avro", name)
			}
		}
		return
	}
	if v.Has("value") {
		out.Fail("value", "value writes the text of one column, and format: avro writes a record: leave one of them out")
	}
	schema := new(column.Schema)
	for _, f := range out.Schema.Fields {
		if !v.Has("value_columns") || column.ContainsFold(v["value_columns"], f.Name) {
			schema.Fields = append(schema.Fields, column.Col(f.Name, f.Type))
		}
	}
	own, err := avro.SchemaOf(rowRecordName, schema.Fields)
	out.Check("format", err)
	if err == nil && v.Has(givenSchemaOption) {
		_, err := avro.NewFitter(own, avro.Definition{Text: v.Text(givenSchemaOption)}, false)
		out.Check(givenSchemaOption, err)
	}
	text, err := schema.MarshalJSON()
	out.Check("format", err)
	out.Options[avroColumnsOption] = string(text)
}
