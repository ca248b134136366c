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
type outlet struct{ name, text string }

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
			by[c] = []outlet{{named(c, "topic"), k.producer(k.topic, k.whole, e, needs)}}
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
	conditions := f.selector(x, e, channels, by)
	var text strings.Builder
	var routes []string
	for _, c := range channels {
		for i, o := range by[c] {
			fmt.Fprintf(&text, "  %s: {%s}\n", o.name, o.text)
			switch n := len(by[c]); {
			case conditions != nil:
				routes = append(routes, o.name+": "+quoted(conditions[c]))
			case n > 1 && len(channels) > 1:
				x.fault("channels", "%s shares its events out to several sinks, and others get all of them: give the source one channel, or the channel one sink", c)
			case n > 1 && i == n-1:
				routes = append(routes, o.name+": otherwise")
			case n > 1:
				routes = append(routes, o.name+": "+quoted(fmt.Sprintf("crc32(line) %% %d = %d", n, i)))
			}
		}
	}
	if conditions != nil { // the rest comes last
		slices.SortStableFunc(routes, func(a, b string) int {
			return map[bool]int{true: 1}[strings.HasSuffix(a, `"otherwise"`)] - map[bool]int{true: 1}[strings.HasSuffix(b, `"otherwise"`)]
		})
	}
	if len(routes) > 0 {
		e.steps = append(e.steps, "route: {"+strings.Join(routes, ", ")+"}")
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

// selector returns the condition for each channel, nil where all get all events.
func (f *flume) selector(x *part, e *events, channels []string, by map[string][]outlet) map[string]string {
	switch kind := x.text("selector.type", "replicating"); kind {
	case "replicating":
		x.idle("every channel gets every event", "selector.optional")
		return nil
	case "multiplexing":
	default:
		x.fault("selector.type", "%s is not to be had, only replicating and multiplexing", kind)
		return nil
	}
	header := x.text("selector.header", "flume.selector.header")
	value, ok := e.header(header)
	if !ok || value == now {
		x.fault("selector.header", "no interceptor makes the header %s", header)
		return nil
	}
	rest := x.text("selector.default", "")
	if rest != "" && !slices.Contains(channels, rest) {
		x.fault("selector.default", "%s: want one channel of the source", rest)
	}
	for key := range x.below("selector.optional.") {
		x.fault("selector.optional."+key, "optional channels cannot be translated: a flow sends each event to one sink here")
	}
	conditions := map[string]string{}
	mapping := x.below("selector.mapping.")
	for _, key := range slices.Sorted(maps.Keys(mapping)) {
		to := mapping[key]
		if !slices.Contains(channels, to) || len(by[to]) > 1 {
			x.fault("selector.mapping."+key, "%s: want one channel of the source that has one sink", to)
			continue
		}
		if conditions[to] != "" {
			conditions[to] += " or "
		}
		conditions[to] += value + " = " + literal(key)
	}
	if rest == "" { // others go nowhere
		var all []string
		for _, c := range slices.Sorted(maps.Keys(conditions)) {
			all = append(all, conditions[c])
		}
		e.steps = append(e.steps, "where: "+quoted(strings.Join(all, " or ")))
		for _, c := range slices.Backward(channels) {
			if conditions[c] != "" {
				rest = c
				break
			}
		}
	}
	conditions[rest] = "otherwise"
	for _, c := range channels {
		if conditions[c] == "" {
			x.fault("channels", "the selector sends nothing to %s", c)
		}
	}
	return conditions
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
		var group outlet
		for i, s := range members { // each stands in for the one before it
			o := f.sink(s, e, needs, len(members) > 1)
			if grouped[s] = true; i == 0 {
				group = o
			} else {
				group.text += ", failover: {" + o.text
			}
		}
		group.text += strings.Repeat("}", len(members)-1)
		all = append(all, group)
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
		o.text = "files: {path: " + quoted(x.text("sink.directory", "")) + ", format: text}"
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
		o.text = x.kafka(e, needs)
		x.end()
	}
	return o
}

var ofHeader = regexp.MustCompile(`%\{[^}]*\}`)

const oneTopic = ": a sink writes to one topic. Where there are few, let selector.type = multiplexing lead to a sink for each"

func (x *part) kafka(e *events, needs map[string]string) string {
	topic := x.text("kafka.topic", x.text("topic", "default-flume-topic"))
	if header := x.text("topicHeader", "topic"); !strings.EqualFold(x.text("allowTopicOverride", "true"), "false") {
		value, ok := e.header(header)
		if _, fixed := constant(value); ok && !fixed && (e.received || e.fromKafka) {
			x.fault("allowTopicOverride", "the source's header %s would override the topic, and a sink writes to one topic: set allowTopicOverride = false", header)
		} else if ok {
			if topic, ok = constant(value); !ok {
				x.fault("type", "the header %s has another topic for each event%s", header, oneTopic)
			}
		}
	}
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
	return x.producer(topic, x.is("useFlumeEventFormat"), e, needs)
}
