package streaming

import (
	"errors"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"

	"github.com/weirstream/weir/connectors/spec"
	"github.com/weirstream/weir/internal/syntax"
)

// A flavor is a connector as Flink knows it. Its tables also take the options of Weir's connector.
type flavor struct {
	connector string
	renames   []rename
	tuning    []string // prefixes of options that do not change a result
	formatted bool     // its records have one of Flink's formats
	upserts   bool     // a record replaces or deletes the row of its key
	captures  bool     // it is one of Flink CDC's, which only read
}

// A rename is an option of Flink's that a Spec has under another name.
type rename struct {
	from, to string
	sink     bool
	convert  func(value string, v values) (string, error) // nil keeps the value; "" leaves the option out
}

// oneOf returns a conversion by pairs of Flink's value and the Spec's.
func oneOf(pairs ...string) func(string, values) (string, error) {
	return func(value string, _ values) (string, error) {
		var all []string
		for pair := range slices.Chunk(pairs, 2) {
			if all = append(all, pair[0]); strings.EqualFold(pair[0], value) {
				return pair[1], nil
			}
		}
		return "", fmt.Errorf("want one of %s", strings.Join(all, ", "))
	}
}

var partitionOffset = regexp.MustCompile(`^\s*partition:\s*(\d+)\s*,\s*offset:\s*(\d+)\s*$`)

func specificOffsets(value string, v values) (string, error) {
	var all []string
	for part := range strings.SplitSeq(value, ";") {
		m := partitionOffset.FindStringSubmatch(part)
		if m == nil || len(v.Values["topic"]) != 1 {
			return "", errors.New("want partition:0,offset:42;partition:1,offset:300, for a table with one topic")
		}
		all = append(all, v.Text("topic")+"/"+m[1]+"="+m[2])
	}
	return strings.Join(all, ","), nil
}

var (
	guarantees = oneOf("exactly-once", "exactly_once", "at-least-once", "at_least_once", "none", "none")

	kafkaRenames = []rename{
		{from: "topic-pattern", to: "topic_pattern"},
		{from: "scan.startup.mode", to: "start", convert: oneOf("earliest-offset", "earliest", "latest-offset", "latest",
			"group-offsets", "committed", "timestamp", "timestamp", "specific-offsets", "specific")},
		{from: "scan.startup.timestamp-millis", to: "start_timestamp"},
		{from: "scan.startup.specific-offsets", to: "start_offsets", convert: specificOffsets},
		{from: "scan.bounded.mode", to: "end", convert: oneOf("unbounded", "never", "latest-offset", "latest",
			"timestamp", "timestamp", "specific-offsets", "specific")},
		{from: "scan.bounded.timestamp-millis", to: "end_timestamp"},
		{from: "scan.bounded.specific-offsets", to: "end_offsets", convert: specificOffsets},
		{from: "scan.topic-partition-discovery.interval", to: "discovery_interval"},
		{from: "sink.partitioner", to: "partitioner", sink: true, convert: oneOf("default", "", "round-robin", "round_robin", "fixed", "")},
		{from: "sink.delivery-guarantee", to: "guarantee", sink: true, convert: guarantees},
		{from: "sink.semantic", to: "guarantee", sink: true, convert: guarantees},
		{from: "sink.transactional-id-prefix", to: "transactional_id_prefix", sink: true},
	}
	kafkaTuning = []string{"sink.buffer-flush.", "sink.transaction-naming-strategy", "properties.zookeeper.",
		"properties.auto.commit.interval.ms", "properties.session.timeout.ms", "properties.heartbeat.interval.ms",
		"properties.max.poll.interval.ms", "properties.allow.auto.create.topics", "properties.retries",
		"properties.max.block.ms", "properties.default.api.timeout.ms", "properties.reconnect.backoff.",
		"properties.receive.buffer.bytes", "properties.send.buffer.bytes", "properties.client.dns.lookup",
		"properties.partition.discovery.", "properties.flink.partition-discovery.",
		"properties.acks", "properties.key.deserializer", "properties.value.deserializer"}

	// The client properties that only a consumer or only a producer takes. A table that is read and written has both.
	consumerProperties = regexp.MustCompile(`^properties\.(group\.id|auto\.offset\.reset|isolation\.level|enable\.auto\.commit|max\.poll\.|fetch\.|max\.partition\.fetch|check\.crcs|client\.rack)`)
	producerProperties = regexp.MustCompile(`^properties\.(enable\.idempotence|linger\.ms|batch\.size|max\.request\.size|` +
		`buffer\.memory|compression\.type|delivery\.timeout|max\.in\.flight|transaction\.timeout|` +
		`auto\.register\.schemas|use\.latest\.version|value\.subject\.name)`)
)

var flavors = map[string]flavor{
	"kafka":        {connector: "kafka", renames: kafkaRenames, tuning: kafkaTuning, formatted: true},
	"upsert-kafka": {connector: "kafka", renames: kafkaRenames, tuning: kafkaTuning, formatted: true, upserts: true},
	"filesystem": {
		connector: "files", formatted: true, renames: []rename{
			{from: "source.monitor-interval", to: "watch"},
			{from: "parquet.compression", to: "compression", sink: true, convert: oneOf("snappy", "snappy", "zstd", "zstd", "uncompressed", "none")},
		},
		tuning: []string{"sink.shuffle-by-partition.", "auto-compaction", "compaction.",
			"source.report-statistics", "parquet.block.size", "parquet.page.size", "parquet.enable.dictionary"},
	},
	"jdbc":         {tuning: jdbcTuning}, // its URL decides
	"postgres-cdc": {connector: "postgres", tuning: cdcTuning, captures: true},
	"mysql-cdc":    {connector: "mysql", tuning: cdcTuning, captures: true},

	"opensearch": searchFlavor, "opensearch-2": searchFlavor, "elasticsearch": searchFlavor,
	"elasticsearch-6": searchFlavor, "elasticsearch-7": searchFlavor, "elasticsearch-8": searchFlavor,

	"datagen": {connector: "datagen", renames: []rename{{from: "rows-per-second", to: "rows_per_second"}, {from: "number-of-rows", to: "number_of_rows"}}},
	"print": {connector: "console", renames: []rename{
		{from: "print-identifier", to: "prefix", sink: true}, {from: "standard-error", to: "standard_error", sink: true},
	}},
}

// commonTuning are the prefixes of options that any table of Flink's may have, and that do not change a result.
var commonTuning = []string{"scan.parallelism", "sink.parallelism", "scan.watermark.emit.strategy", "scan.watermark.alignment.",
	"lookup.cache.max-rows", "lookup.max-retries", "lookup.async", "source.parallelism"}

// chooseConnector finds the connector that a declaration names.
func (c *compiler) chooseConnector(t *table) {
	o := optionOf(t.Syntax.Options, "connector")
	if o == nil {
		c.fail(t.at, BadOption, "the table %s needs a connector: add WITH ('connector' = 'kafka', ..)", t.Name)
	}
	t.connector, t.flavor = o.Value, flavor{connector: o.Value}
	if f, ok := flavors[o.Value]; ok {
		t.flavor = f
	}
	if t.connector == "jdbc" {
		t.flavor.connector = c.jdbcConnector(t)
	}
	t.source, t.sink = c.Connectors.Source(t.flavor.connector), c.Connectors.Sink(t.flavor.connector)
	if t.flavor.captures {
		t.sink, t.Syntax.Columns = nil, withSourceNames(t.Syntax)
	}
	if t.source != nil || t.sink != nil {
		return
	}
	if o.Value == "faker" {
		c.stop(errorAt(o.ValueAt, BadOption, "the connector 'faker' is not supported: use 'datagen'"))
	}
	known := slices.Collect(maps.Keys(flavors))
	for _, s := range c.Connectors.Sources() {
		known = append(known, s.Name)
	}
	for _, s := range c.Connectors.Sinks() {
		known = append(known, s.Name)
	}
	slices.Sort(known)
	c.stop(errorAt(o.ValueAt, BadOption, "there is no connector '%s': %s", o.Value, suggestion(o.Value, known)))
}

// An endpoint is a table as a source or as a sink, with its options read.
type endpoint struct {
	*optionSet
	values
	formats
	clock  clockOptions
	lookup lookupOptions

	documentTimes string // the standard in which Flink's search connectors write timestamps; empty for other connectors
	serverZone    string // of a mysql-cdc table; empty for UTC
}

// move takes an option that the Spec has under another name.
func (e *endpoint) move(from, to string) {
	if o := e.take(from); o != nil {
		e.set(e.values, to, o, e.valueOf(spec.Option{}, o)...)
	}
}

// endpoint reads the options of a table for one direction. Those of hints replace those of the declaration.
func (c *compiler) endpoint(t *table, hints []*syntax.Option, sink bool) *endpoint {
	all := overwritten(t.Syntax.Options, hints)
	e := &endpoint{optionSet: newOptionSet(t.at, "the connector "+t.connector, all), values: newValues()}
	e.take("connector")
	e.ignore(slices.Concat(commonTuning, t.flavor.tuning)...)
	e.readClock(c.settings.idle)
	e.readLookup(t)
	if t.flavor.formatted {
		e.plainDebezium = c.scope.Rules().PlainDebezium
		e.readFormats(t, sink)
	}
	var own, other []spec.Option
	if t.source != nil {
		own = t.source.Endpoint.Offered() // metadata comes from columns
	}
	if t.sink != nil {
		other = t.sink.Offered()
	}
	if sink {
		own, other = other, own
	}
	e.translate(t, sink)
	e.native("", own, other, e.values)
	for _, r := range t.flavor.renames {
		o := e.take(r.from)
		known, offered := optionAt(own, r.to)
		if o == nil || r.sink != sink || !offered {
			continue
		}
		converted := *o
		if r.convert != nil {
			var err error
			converted.Value, err = r.convert(o.Value, e.values)
			e.reject(o, err)
		}
		if converted.Value != "" {
			e.set(e.values, r.to, o, e.valueOf(known, &converted)...)
		}
	}
	c.job.Warnings = append(c.job.Warnings, e.warnings...)
	return e
}

// translate takes the options of Flink's that are more than a rename.
func (e *endpoint) translate(t *table, sink bool) {
	if t.flavor.connector == searchFlavor.connector {
		e.translateSearch(t)
	}
	switch t.connector {
	case "jdbc":
		e.translateJDBC(t, sink)
	case "postgres-cdc", "mysql-cdc":
		e.translateCDC(t)
	case "kafka", "upsert-kafka":
		if o := optionOf(e.unread, "properties.enable.auto.commit"); o != nil && o.Value == "true" {
			e.ignore(o.Key) // offsets are committed with checkpoints, as in Flink
		}
		foreign := producerProperties
		if sink {
			foreign = consumerProperties
		}
		e.takeAll(func(o *syntax.Option) bool { return foreign.MatchString(o.Key) })
	case "filesystem":
		for _, o := range e.takeAll(hasPrefix("sink.rolling-policy.")) {
			e.warn(o, "the option '%s' is ignored: use 'roll_interval' and 'target_file_size'", o.Key)
		}
		e.translateCommit(t, sink)
		e.choice("parquet.utc-timezone", "true")
		if o := e.take("path"); o != nil {
			path, _ := strings.CutPrefix(o.Value, "file://")
			e.set(e.values, "path", o, e.valueOf(spec.Option{}, &syntax.Option{Span: o.Span, Key: o.Key, Value: path})...)
		}
	case "print":
		e.set(e.values, "format", nil, "changes")
	case "datagen":
		for _, o := range e.takeAll(func(o *syntax.Option) bool { return strings.HasPrefix(o.Key, "fields.") }) {
			known := spec.Option{}
			if strings.HasSuffix(o.Key, ".max-past") {
				known.Type = spec.Duration
			}
			e.set(e.values, "generate"+strings.TrimPrefix(o.Key, "fields"), o, e.valueOf(known, o)...)
		}
	}
}

// overwritten returns some options, without those whose keys others have, followed by the others.
func overwritten(base, others []*syntax.Option) []*syntax.Option {
	kept := slices.DeleteFunc(slices.Clone(base), func(o *syntax.Option) bool {
		return slices.ContainsFunc(others, func(other *syntax.Option) bool { return other.Key == o.Key })
	})
	return append(kept, others...)
}

// hintOptions returns the options of the hints after the name of a table.
func (c *compiler) hintOptions(t *table, hints []*syntax.Hint) (all []*syntax.Option) {
	for _, h := range hints {
		if !strings.EqualFold(h.Name.Name, "OPTIONS") {
			c.refuse(h, "the hint %s is not supported after a table: only OPTIONS is", h.Name.Name)
		}
		for _, o := range h.Args {
			if o.Key == "" || o.Key == "connector" {
				c.fail(o, BadOption, "OPTIONS takes 'key' = 'value' for the options of %s, other than its connector", t.Name)
			}
			all = append(all, c.resolved(o))
		}
	}
	return all
}
