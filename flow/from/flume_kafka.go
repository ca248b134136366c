package from

import (
	"cmp"
	"fmt"
	"maps"
	"regexp"
	"slices"
	"strings"
)

const (
	kafkaSourceType  = "org.apache.flume.source.kafka.KafkaSource"
	kafkaChannelType = "org.apache.flume.channel.kafka.KafkaChannel"
)

// kafkaSource translates a Kafka source, with the headers that Flume gives its events.
func (x *part) kafkaSource(name string, d feed) feed {
	topics := commaList(x.text("kafka.topics", x.text("topic", "")))
	pattern := x.text("kafka.topics.regex", "")
	if pattern != "" {
		topics = []string{x.expression("kafka.topics.regex", "")}
	} else if len(topics) == 0 {
		x.fault("kafka.topics", "it is missing: name the topics")
	}
	for i := range topics {
		topics[i] = quoted(topics[i])
	}
	which := "topic: [" + strings.Join(topics, ", ") + "]"
	if pattern != "" {
		which = "topic_pattern: " + topics[0]
	}
	d.received = x.is("useFlumeEventFormat")
	d.headers = map[string]string{
		"timestamp": "cast(unix_millis(kafka_timestamp) as string)", "partition": "cast(kafka_partition as string)", "offset": "cast(kafka_offset as string)",
	}
	if header := x.text("topicHeader", "topic"); strings.EqualFold(x.text("setTopicHeader", "true"), "true") {
		d.headers[header] = "kafka_topic"
	}
	d.always = slices.Collect(maps.Keys(d.headers))
	if d.received {
		for header, value := range d.headers {
			d.headers[header] = "coalesce(" + receivedHeader(header) + ", " + value + ")"
		}
	}
	for header := range x.below("header.") {
		x.fault("header."+header, "Kafka headers cannot be translated: read them in a flow, with the metadata headers")
	}
	x.idle("records are read as they arrive", "batchDurationMillis", "backoffSleepIncrement", "maxBackoffSleep")
	return x.consumer(name, d, which+x.consumerGroup(topics, "latest"), "topic", "partition", "offset", "timestamp")
}

// consumer adds a source to a feed, which reads a topic with these options and has this metadata beside the key.
func (x *part) consumer(name string, d feed, options string, metadata ...string) feed {
	for property, usual := range map[string]string{"key.deserializer": ".StringDeserializer", "value.deserializer": ".ByteArrayDeserializer"} {
		if !strings.HasSuffix(x.text("kafka.consumer."+property, usual), usual) {
			x.fault("kafka.consumer."+property, "only %s can be translated", usual[1:])
		}
	}
	idle := []string{"enable.auto.commit", "auto.commit.interval.ms", "session.timeout.ms", "heartbeat.interval.ms", "max.poll.interval.ms", "partition.assignment.strategy", "timeout.ms"}
	for _, property := range idle {
		x.idle("the flow reads all partitions itself, and commits offsets with each checkpoint", "kafka.consumer."+property)
	}
	x.idle("offsets are not read from ZooKeeper", "migrateZookeeperOffsets")
	if x.text("zookeeperConnect", "") != "" {
		x.f.note(x.lineOf("zookeeperConnect"), "offsets are not read from ZooKeeper, where Flume 1.6 keeps them: after that version, set the group's offsets in Kafka first")
	}
	options += x.kafkaConnection("kafka.consumer.", append(idle, "key.deserializer", "value.deserializer", "group.id", "auto.offset.reset")...)
	options += ", metadata: {kafka_key: key"
	for _, m := range metadata {
		options += ", kafka_" + m + ": " + m
	}
	d.fromKafka = true
	if d.received {
		d.headers["key"] = "coalesce(kafka_key, " + receivedHeader("key") + ")"
		return d.with(name, "flume_kafka: {"+options+", "+receivedColumn+": headers}}")
	}
	d.headers["key"] = "kafka_key"
	return d.with(name, "kafka: {"+options+"}, format: text, tombstones: emit}")
}

// consumerGroup returns the options by which a source continues where Flume stopped.
func (x *part) consumerGroup(topics []string, reset string) string {
	group := x.text("kafka.consumer.group.id", x.text("groupId", "flume"))
	reset = x.text("kafka.consumer.auto.offset.reset", reset)
	fallback := map[string]string{"earliest": "earliest", "latest": "latest", "none": "fail"}[reset]
	if fallback == "" {
		x.fault("kafka.consumer.auto.offset.reset", "want earliest, latest or none")
	}
	for _, topic := range topics {
		id := [3]string{cmp.Or(x.brokers(), x.text("zookeeperConnect", "")), group, topic}
		if other := x.f.consumers[id]; other != "" && other != x.at {
			x.fault("type", "it shares the topic %s with %s in the consumer group %s, but each flow would read all of it: keep one of them", topic, strings.TrimSuffix(other, "."), group)
		}
		x.f.consumers[id] = x.at
	}
	x.f.note(x.line, "the flow starts at the offsets of the consumer group %s and reads all partitions: stop every other agent of that group", group)
	return fmt.Sprintf(", start: committed, start_fallback: %s, properties: {group.id: %s, auto.offset.reset: %s}", fallback, quoted(group), reset)
}

func commaList(text string) []string { return strings.Fields(strings.ReplaceAll(text, ",", " ")) }

func (x *part) brokers() string {
	return strings.Join(commaList(x.text("kafka.bootstrap.servers", x.text("brokerList", ""))), ",")
}

var loggedIn = regexp.MustCompile(`(username|password)="([^"]*)"`)

// kafkaConnection makes a connection of the client properties below a prefix, and returns the option that names it.
func (x *part) kafkaConnection(prefix string, except ...string) string {
	own := map[string]string{}
	for name, value := range x.below(prefix) {
		if name == "sasl.jaas.config" && loggedIn.MatchString(value) {
			for _, m := range loggedIn.FindAllStringSubmatch(value, -1) {
				own["sasl."+m[1]] = m[2]
			}
		} else if !slices.Contains(except, name) {
			own[name] = value
		}
	}
	switch zookeeper := x.f.all[x.at+"zookeeperConnect"]; {
	case x.brokers() != "":
		own["bootstrap.servers"] = x.brokers()
	case zookeeper != nil && x.kind == kafkaSourceType:
		// Never the default connection: its brokers may be another cluster with a topic of the same name.
		name := strings.ReplaceAll(named(x.f.agent, strings.TrimPrefix(x.at, "sources.")), ".", "-")
		for property, value := range own {
			x.f.settings["connections.kafka."+name+"."+property] = value
		}
		x.f.note(zookeeper.line, "brokers are not looked up in ZooKeeper: the flow starts only with --set connections.kafka.%s.bootstrap.servers=HOST:PORT", name)
		return ", connection: " + quoted(name)
	default:
		x.fault("kafka.bootstrap.servers", "it is missing")
	}
	if name := connection(own, x.f.servers, x.f.settings); name != "default" {
		return ", connection: " + name
	}
	return ""
}

// producer returns a sink that writes bodies or whole events to a topic.
func (x *part) producer(topic string, whole bool, e *events, needs map[string]string) string {
	text := "kafka: {topic: " + quoted(topic) + ", value: line"
	if whole {
		text = "flume_kafka: {topic: " + quoted(topic) + ", " + x.wholeEvents(e, needs)
	} else if e.fromKafka {
		text += ", inherit: none"
	}
	if key, ok := e.header("key"); key == now {
		x.fault("type", "the header key is a timestamp, and a flow cannot use the time as a key")
	} else if ok {
		needs["key"] = key
		text += ", key: key"
	}
	for _, name := range []string{"defaultPartitionId", "partitionIdHeader"} {
		if x.text(name, "") != "" {
			x.fault(name, "records go to partitions by their key")
		}
	}
	for name, usual := range map[string]string{"kafka.producer.key.serializer": "StringSerializer", "kafka.producer.value.serializer": "ByteArraySerializer"} {
		if p := x.f.all[x.at+name]; p != nil && !strings.HasSuffix(p.value, "."+usual) {
			x.fault(name, "only %s can be translated", usual)
		}
	}
	x.idle("rows are there exactly once, for which all replicas acknowledge them", "kafka.producer.acks", "requiredAcks")
	x.idle("keys are text and values bytes", "kafka.producer.key.serializer", "kafka.producer.value.serializer", "serializer.class", "key.serializer.class")
	return text + x.kafkaConnection("kafka.producer.", "acks", "key.serializer", "value.serializer") + "}"
}

// A topicChannel is a Kafka channel. Others may read and write its topic, so that stays: it is a sink of each source's
// flow, and the source of a further flow with the channel's sinks.
type topicChannel struct {
	*part
	topic string
	whole bool // records are Avro-encoded events
}

// kafkaChannel returns nil for a channel of another type.
func (f *flume) kafkaChannel(name string) *topicChannel {
	if p := f.all["channels."+name+".type"]; p == nil || !strings.EqualFold(p.value, kafkaChannelType) {
		return nil
	}
	x := f.part("channels."+name, channelTypes)
	return &topicChannel{x, x.text("kafka.topic", x.text("topic", "flume-channel")), strings.EqualFold(x.text("parseAsFlumeEvent", "true"), "true")}
}

// channelFlows makes a flow of each Kafka channel that has sinks. It is called after all sources were translated.
func (f *flume) channelFlows() (flows []Flow) {
	for _, name := range f.list("channels") {
		c := f.kafkaChannel(name)
		if c == nil {
			continue
		}
		if slices.ContainsFunc(f.list("sinks"), func(sink string) bool { return f.reads(sink, name) }) {
			reset := "earliest"
			if !strings.EqualFold(c.text("readSmallestOffset", "true"), "true") {
				reset = "latest"
			}
			d := feed{name: named(f.agent, name), headers: map[string]string{}, received: c.whole}
			d = c.consumer(name+"-topic", d, "topic: "+quoted(c.topic)+c.consumerGroup([]string{quoted(c.topic)}, reset))
			e, needs := eventsOf(d), map[string]string{}
			sinks := f.connect(c.part, e, []string{name}, map[string][]outlet{name: f.outlets(name, e, needs)}, needs)
			flows = append(flows, f.flow("channel "+name, e, sinks))
		}
		c.idle("the topic holds the events", "capacity", "transactionCapacity", "kafka.pollTimeout", "pollTimeout", "timeout")
		for _, key := range f.keys {
			setting, ok := strings.CutPrefix(key, c.at)
			if ok && (strings.HasPrefix(setting, "kafka.consumer.") || strings.HasPrefix(setting, "kafka.producer.")) {
				c.idle("the agent does not use this side of the channel", setting)
			}
		}
		c.idle("the agent does not use this side of the channel", "zookeeperConnect", "migrateZookeeperOffsets", "groupId", "readSmallestOffset", "defaultPartitionId", "partitionIdHeader")
		c.brokers() // known even if the channel is not used
		c.end()
	}
	return flows
}
