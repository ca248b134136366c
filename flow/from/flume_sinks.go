package from

import (
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

var sinkTypes = map[string]string{
	"org.apache.flume.sink.kafka.kafkasink": "org.apache.flume.sink.kafka.KafkaSink",
	"file_roll":                             "file_roll", "org.apache.flume.sink.rollingfilesink": "file_roll",
	"logger": "logger", "org.apache.flume.sink.loggersink": "logger",
	"hdfs": "hdfs", "org.apache.flume.sink.hdfs.hdfseventsink": "hdfs",
	"avro": "avro", "org.apache.flume.sink.avrosink": "avro",
	"null": "null", "org.apache.flume.sink.nullsink": "null",
}

var channelTypes = map[string]string{
	"memory": "memory", "org.apache.flume.channel.memorychannel": "memory",
	"file": "file", "org.apache.flume.channel.file.filechannel": "file",
	strings.ToLower(kafkaChannelType): kafkaChannelType,
}

var processorTypes = map[string]string{"default": "default", "failover": "failover", "load_balance": "load_balance"}

// An outlet is a sink, perhaps with others that stand in for it.
type outlet struct {
	name, text string
	checks     []string // steps that stop the flow at an event which the sink would write to the wrong place
}

// sinks returns the sinks of a source's channels as YAML, and adds the steps that they need.
func (f *flume) sinks(x *part, e *events) string {
	channels := strings.Fields(x.text("channels", ""))
	if len(channels) == 0 {
		x.fault("channels", "it is missing: name the channels of the source")
		return ""
	}
	by := map[string][]outlet{}
	needs := map[string]string{} // columns
	for _, c := range channels {
		if k := f.kafkaChannel(c); k != nil {
			by[c] = []outlet{{name: named(c, "topic"), text: k.producer(k.topic, k.whole, e, needs)}}
			continue
		}
		f.channel(c)
		if by[c] = f.outlets(c, e, needs); len(by[c]) == 0 {
			x.fault("channels", "the channel %s has no sink", c)
		}
	}
	return f.connect(x, e, channels, by, needs)
}

// connect returns the outlets of some channels as YAML, and adds the steps that make their columns and choose among them.
func (f *flume) connect(x *part, e *events, channels []string, by map[string][]outlet, needs map[string]string) string {
	if len(needs) > 0 || e.received || e.fromKafka {
		columns := "line: line"
		for _, name := range slices.Sorted(maps.Keys(needs)) {
			columns += ", " + name + ": " + quoted(needs[name])
		}
		if needs["headers"] == "" { // a selector may want them
			columns += e.kept()
		} else {
			columns += e.carried()
		}
		e.steps = append(e.steps, "select: {"+columns+"}")
		for name := range e.headers {
			if needs["headers"] != "" && e.headers[name] != now {
				e.headers[name] = "element_at(headers, " + literal(name) + ")"
			}
		}
	}
	if step := routeStep(channels, by, x.selector(e, channels)); step != "" {
		e.steps = append(e.steps, step)
	}
	var text strings.Builder
	for _, c := range channels {
		for _, o := range by[c] {
			if len(o.checks) > 0 {
				o.text += ", steps: [{" + strings.Join(slices.Compact(o.checks), "}, {") + "}]"
			}
			fmt.Fprintf(&text, "  %s: {%s}\n", o.name, o.text)
		}
	}
	return text.String()
}

// channel reads a channel, of which nothing is left: rows that wait are on the disk.
func (f *flume) channel(name string) {
	c := f.part("channels."+name, channelTypes)
	if c.kind == "" {
		return
	}
	c.idle("rows wait on the disk, up to --buffer", "capacity", "transactionCapacity", "byteCapacity", "byteCapacityBufferPercentage", "keep-alive", "checkpointDir", "dataDirs", "backupCheckpointDir", "useDualCheckpoints",
		"checkpointInterval", "maxFileSize", "minimumRequiredSpace", "use-log-replay-v1", "use-fast-replay", "checkpointOnClose", "fsyncPerTransaction", "fsyncInterval", "compressBackupCheckpoint")
	if c.text("encryption.activeKey", "") != "" {
		c.fault("encryption.activeKey", "give weir agent --buffer-key instead, which encrypts what waits on the disk")
	}
	c.end()
}

// outlets returns what takes the events of a channel.
func (f *flume) outlets(channel string, e *events, needs map[string]string) (all []outlet) {
	grouped := map[string]bool{}
	on := func(sink string) bool { return f.reads(sink, channel) }
	for _, g := range f.list("sinkgroups") {
		members := f.list("sinkgroups." + g + ".sinks")
		if !slices.ContainsFunc(members, on) {
			continue
		}
		p := f.part("sinkgroups."+g+".processor", processorTypes)
		priority := p.below("priority.")
		p.idle("a sink that refuses rows is asked again after 1 s to 1 min", "maxpenalty", "backoff", "selector.maxTimeOut")
		p.idle("each event goes where its checksum says", "selector")
		p.end()
		if p.kind != "failover" {
			continue
		}
		if slices.ContainsFunc(members, func(s string) bool { return !on(s) }) {
			p.fault("type", "the sinks of a failover group must all read the channel %s", channel)
		}
		slices.SortStableFunc(members, func(a, b string) int { return number(priority[b]) - number(priority[a]) })
		for _, s := range members {
			grouped[s] = true
		}
		all = append(all, f.failover(p, members, e, needs))
	}
	for _, s := range f.list("sinks") {
		if !on(s) || grouped[s] {
			continue
		}
		o := f.sink(s, e, needs, false)
		if i := slices.IndexFunc(all, func(p outlet) bool { return p.text == o.text }); i < 0 {
			all = append(all, o)
		} else {
			f.note(f.all["sinks."+s+".channel"].line, "%s.sinks.%s does the same as %s: one does for both", f.agent, s, all[i].name)
		}
	}
	return all
}

// failover returns the sinks of a group as one, in which each stands in for the one before it.
func (f *flume) failover(processor *part, members []string, e *events, needs map[string]string) outlet {
	infallible := func(o outlet) bool { return o.text == "console: {}" || o.text == "blackhole: {}" }
	group, closing := f.sink(members[0], e, needs, len(members) > 1), ""
	for _, name := range members[1:] {
		switch o := f.sink(name, e, needs, true); {
		case infallible(group):
			f.note(processor.line, "%s cannot fail, so %s gets no events and is left out", members[0], name)
		case infallible(o):
			processor.fault("type", "%s would discard the events of an outage: remove it, and they wait on the disk", name)
		default:
			group.text, group.checks, closing = group.text+", failover: {"+o.text, append(group.checks, o.checks...), closing+"}"
		}
	}
	group.text += closing
	return group
}

func (f *flume) reads(sink, channel string) bool {
	p := f.all["sinks."+sink+".channel"]
	return p != nil && p.value == channel
}

func number(text string) (n int) {
	_, _ = fmt.Sscan(text, &n) // what is no number has no priority
	return n
}

func (f *flume) sink(name string, e *events, needs map[string]string, failover bool) outlet {
	x := f.part("sinks."+name, sinkTypes)
	x.text("channel", "")
	o := outlet{name: named(name)}
	if slices.ContainsFunc(f.keys, func(key string) bool {
		return strings.HasPrefix(key, "sources.") && strings.HasSuffix(key, ".filegroups."+name) || key == "sources."+name+".type" && f.all["sources."+name+".filegroups"] == nil
	}) {
		o.name += "-sink" // a flow has each name once
	}
	switch x.kind {
	case "":
	case "hdfs":
		o.text = x.hdfsSink(e, needs, failover)
		x.end()
	case "avro":
		o.text = x.avroSink(e, needs)
		x.end()
	case "null":
		o.text = "blackhole: {}"
		x.idle("events are discarded as they come", "batchSize", "logEveryNEvents")
		x.end()
	case "file_roll":
		o.text = "files: {path: " + quoted(x.text("sink.directory", "")) + ", format: text, column: line, line_breaks: true}"
		x.only("sink.serializer", "TEXT", "each event is a line")
		x.only("sink.serializer.appendNewline", "true", "each event is a line")
		x.idle("a file appears with each checkpoint", "sink.rollInterval", "sink.batchSize", "sink.pathManager", "sink.pathManager.prefix", "sink.pathManager.extension")
		x.end()
	case "logger":
		o.text = "console: {}"
		if shown := e.shown(); shown != "" {
			needs["headers"] = shown
		}
		x.idle("rows are printed whole", "maxBytesToLog")
		x.end()
	default:
		o.text, o.checks = x.kafka(e, needs)
		x.end()
	}
	return o
}

var ofHeader = regexp.MustCompile(`%\{[^}]*\}`)

const oneTopic = ": a sink writes to one topic. Where there are few, let selector.type = multiplexing lead to a sink for each"

// topicOverride applies the header with which an event names its own topic. If the import cannot know whether events
// arrive with that header, it also returns the header's expression.
func (x *part) topicOverride(e *events, configured string) (topic, received string) {
	header := x.text("topicHeader", "topic")
	value, ok := e.header(header)
	if strings.EqualFold(x.text("allowTopicOverride", "true"), "false") || !ok {
		return configured, ""
	}
	if value == receivedHeader(header) {
		return configured, value
	}
	if fallback, ok := strings.CutPrefix(value, "coalesce("+receivedHeader(header)+", "); ok {
		value, received = strings.TrimSuffix(fallback, ")"), receivedHeader(header)
	}
	topic, fixed := constant(value)
	if !fixed && e.fromKafka {
		x.fault("allowTopicOverride", "the source's header %s would override the topic, and a sink writes to one topic: set allowTopicOverride = false", header)
	} else if !fixed {
		x.fault("type", "the header %s has another topic for each event%s", header, oneTopic)
	}
	return topic, received
}

// kafka returns a Kafka sink, and the steps that check its events.
func (x *part) kafka(e *events, needs map[string]string) (text string, checks []string) {
	topic, received := x.topicOverride(e, x.text("kafka.topic", x.text("topic", "default-flume-topic")))
	topic = ofHeader.ReplaceAllStringFunc(topic, func(ref string) string {
		if value, ok := constant(e.headers[ref[2:len(ref)-1]]); ok {
			return value
		}
		return ref
	})
	switch {
	case ofHeader.MatchString(topic):
		x.fault("kafka.topic", "%s is another topic for each event%s", topic, oneTopic)
	case strings.Contains(topic, "%"):
		x.fault("kafka.topic", "%s is another topic from time to time: a sink writes to one", topic)
	}
	for name := range x.below("header.") {
		x.fault("header."+name, "records get no headers of events")
	}
	if p := x.f.all[x.at+"timestampHeader"]; p != nil {
		if value, ok := e.header(p.value); ok && value != now {
			x.fault("timestampHeader", "records get the time of writing, not that of the header %s", p.value)
		}
	}
	x.idle("records have the time of writing", "timestampHeader")
	x.idle("rows travel in batches of their own", "kafka.flumeBatchSize", "flumeBatchSize", "batchSize")
	if received != "" {
		const cure = "set allowTopicOverride = false to ignore the header, or multiplex on it to a sink for each topic"
		x.f.note(x.line, "an event whose header names another topic than %s stops the flow: %s", topic, cure)
		const check = "assert_true(%s is null or %[1]s = %s, concat('an event names the topic ', %[1]s, ': %[3]s')) is null"
		checks = []string{"where: " + quoted(fmt.Sprintf(check, received, literal(topic), cure))}
	}
	return x.producer(topic, x.is("useFlumeEventFormat"), e, needs), checks
}
