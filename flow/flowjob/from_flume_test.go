package flowjob_test

import (
	"strings"
	"testing"

	"github.com/weirstream/weir/flow/from"
)

// Each setting of the Avro, HDFS and Kafka components is translated into a valid flow, or refused by name.
func TestFlumeTiers(t *testing.T) {
	t.Setenv("TZ", "Europe/Berlin")
	const (
		agent = "a.sources = r;a.channels = c;a.sinks = k;C.type = memory;R.channels = c;K.channel = c;"

		avro   = "R.type = avro;R.bind = localhost;R.port = 4141;"
		spool  = "R.type = spooldir;R.spoolDir = /in;"
		topic  = "R.type = org.apache.flume.source.kafka.KafkaSource;R.kafka.bootstrap.servers = k:1;R.kafka.topics = a, b;"
		stamp  = "R.interceptors = i;I.type = timestamp;"
		shared = "C.type = org.apache.flume.channel.kafka.KafkaChannel;C.brokerList = k:1;"

		hdfs    = "K.type = hdfs;H.fileType = DataStream;H.path = hdfs://n:8020/logs/d=%Y%m%d/;"
		forward = "K.type = avro;K.hostname = next;K.port = 4141;"
		standby = "a.sinks = k l;a.sinks.l.type = logger;a.sinks.l.channel = c;a.sinkgroups = g;a.sinkgroups.g.sinks = k l;a.sinkgroups.g.processor.type = failover"
		kafka   = "K.type = org.apache.flume.sink.kafka.KafkaSink;K.brokerList = k:1;"
	)
	expand := strings.NewReplacer(";", "\n", "R.", "a.sources.r.", "I.", "a.sources.r.interceptors.i.", "C.", "a.channels.c.", "K.", "a.sinks.k.", "H.", "a.sinks.k.hdfs.")
	for _, tt := range [][2]string{
		{avro + hdfs, `{path: "hdfs://n:8020/logs", folder: "d=%Y%m%d", file_prefix: "FlumeData", time_column: value1, time_zone: "Europe/Berlin"`},
		{avro + hdfs, "target_file_size: 1024, max_file_rows: 10, roll_interval: 30s"},
		{avro + hdfs + "H.rollInterval = 0;H.rollSize = 0;H.rollCount = 0;H.idleTimeout = 9", "line_breaks: true, roll_interval: 9s"},
		{avro + hdfs + "H.path = /a b/%{host}/%D/5%", `path: "hdfs:///", folder: "a b/{value1}/%m/%d/%y/5%%"`},
		{avro + hdfs + "H.path = s3a://b/%{key};R.interceptors = i;I.type = static;I.preserveExisting = false;I.value = x/%Y", `"s3://b/", folder: "x/%%Y"`},
		{avro + hdfs + "H.timeZone = GMT+08:00;H.round = true;H.roundUnit = minute;H.roundValue = 10", `"Etc/GMT-8", time_round: 10m`},
		{avro + hdfs + "H.fileType = CompressedStream;H.codeC = GzipCodec", "compression: gzip"},
		{avro + hdfs + stamp + "I.preserveExisting = true", "coalesce(source_headers['timestamp'], cast(unix_millis(tick())"},
		{avro + hdfs + "a.sinks = k l;a.sinks.l.type = file_roll;a.sinks.l.sink.directory = /x;a.sinks.l.channel = c;" +
			"a.sinkgroups = g;a.sinkgroups.g.sinks = k l;a.sinkgroups.g.processor.type = failover", "max_file_rows: 10}, failover:"},
		{spool + hdfs + stamp, "time: clock"},
		{spool + hdfs, "!time escapes need the header timestamp"},
		{spool + hdfs + "R.fileHeader = true;H.path = /%{file}", "!is a whole path"},
		{avro + "K.type = hdfs;H.path = /x", "sequence_file: bytes, sequence_key: value1"},
		{avro + "K.type = hdfs;H.path = /x;H.codeC = gzip", "!compressed SequenceFile"},
		{avro + hdfs + "H.fileType = CompressedStream;H.codeC = lzop", `!codec "lzop"`},
		{avro + hdfs + "K.serializer = avro_event", "!serializer: avro_event"},
		{avro + hdfs + "H.path = logs", "!relative path"},
		{avro + hdfs + "H.path = maprfs:///x", "!file system maprfs"},
		{avro + hdfs + "H.path = s3n://id:hidden@b/x", "!without credentials"},
		{avro + hdfs + "H.path = /%c", "!escape %c"},
		{avro + hdfs + "H.filePrefix = {line}", "!remove braces"},
		{avro + hdfs + "H.rollSize = 1M", "!rollSize: 1M"},
		{avro + hdfs + "H.proxyUser = ann", "!proxyUser"},

		{avro + forward + "K.compression-type = deflate;K.batch-size = 7;K.ssl = true", "headers_from: source_headers, compression: deflate, batch: 7, tls: true"},
		{spool + forward + stamp, `time_headers: ["timestamp"]`},
		{avro + forward + "R.type = http", "protocol: http"},
		{avro + forward + "R.type = http;R.handler = x.Blob", "!only the JSONHandler"},
		{avro + forward + "R.ssl = true", "!Java keystores"},
		{avro + forward + "R.ipFilter = true", "!ipFilter"},
		{avro + forward + "K.ssl = true;K.trust-all-certs = true", "!always verifies"},
		{avro + "K.type = logger;R.interceptors = i;I.type = static;R.selector.type = multiplexing;R.selector.header = x;R.selector.mapping.y = c", "source_headers['x'] = 'y'"},
		{"R.type = seq;K.type = null", "blackhole"},

		{topic + hdfs, `topic: ["a", "b"], start: committed, start_fallback: latest, properties: {group.id: "flume"`},
		{topic + hdfs + stamp + "I.preserveExisting = true", "unix_millis(kafka_timestamp)"},
		{topic + forward + "R.kafka.topics.regex = a.*;R.useFlumeEventFormat = true", `flume_kafka: {topic_pattern: "a.*"`},
		{topic + kafka, "!set allowTopicOverride = false"},
		{avro + kafka, "or source_headers['topic'] = 'default-flume-topic', concat("},
		{avro + kafka + "R.interceptors = i;I.type = static;I.key = topic;I.value = t", "or source_headers['topic'] = 't', concat("},
		{spool + "K.type = logger;" + standby, "k cannot fail, so l gets no events"},
		{spool + forward + standby, "!l would discard the events of an outage"},
		{topic + kafka + "K.allowTopicOverride = false", "inherit: none, key: key"},
		{topic + hdfs + "R.kafka.bootstrap.servers =;R.zookeeperConnect = z", `connection: "a-r"`},
		{topic + shared + hdfs + "C.topic = b", "!each flow would read all"},
		{spool + shared + "a.sinks =;C.parseAsFlumeEvent = false", `c-topic: {kafka: {topic: "flume-channel", value: line}}`},
		{shared + hdfs + "a.sources =", `flume_kafka: {topic: "flume-channel", start: committed, start_fallback: earliest`},
		{spool + stamp + shared + hdfs + "C.parseAsFlumeEvent = false", "!time escapes need the header timestamp"},
	} {
		made, err := from.Flume("a.conf", []byte(expand.Replace(agent+tt[0])), "")
		expect(t, outcome(t, made, err), tt[1])
	}
}
