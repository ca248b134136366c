package connect

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/sql/connect/wire"
)

// kafkaOptions takes the client's properties. Without any, a job uses the cluster's connection default.
func kafkaOptions(o ioOptions) jobOptions {
	all := jobOptions{"connector": "kafka", "format": "raw"}
	for key := range o {
		if name, ok := strings.CutPrefix(key, "kafka."); ok {
			all["properties."+name] = strings.TrimPrefix(o.take(key), "kafkashaded.")
		}
	}
	return all
}

func (r *request) kafkaStream(o ioOptions) (*streamSource, error) {
	topics, pattern := o.take("subscribe"), o.take("subscribePattern")
	if (topics == "") == (pattern == "") {
		return nil, wire.Errorf(wire.IllegalArgumentException, "", "set one of the options subscribe and subscribePattern")
	}
	s := &streamSource{
		description: "KafkaV2[Subscribe[" + topics + pattern + "]]",
		limits:      jobOptions{"max_records": r.limit(o, "maxOffsetsPerTrigger")},
		fields:      fixedFields(kafkaColumns),
		columns: "`key` BINARY METADATA FROM 'key_bytes', value BINARY, topic STRING METADATA, `partition` INT METADATA, " +
			"`offset` BIGINT METADATA, `timestamp` TIMESTAMP METADATA, timestampType AS 0",
		options: kafkaOptions(o), query: "TABLE records",
	}
	s.options["topic"], s.options["topic_pattern"], s.options["tombstones"] = topics, pattern, "nullify"
	if strings.EqualFold(o.take("failOnDataLoss"), "false") {
		s.options["properties.auto.offset.reset"] = "earliest"
	}
	headers, err := o.flag("includeHeaders")
	if headers {
		s.fields = append(s.fields, fixedFields(kafkaHeaders)...)
		s.columns += ", header_map MAP<STRING, BINARY> METADATA"
		s.query = "SELECT * EXCEPT (header_map), IF(size(header_map) > 0, map_entries(header_map), NULL) AS headers " +
			"FROM records"
	}
	return s, cmp.Or(err, setKafkaStart(s.options, o), o.refuseRest("a stream from Kafka"))
}

func setKafkaStart(to jobOptions, o ioOptions) error {
	start := strings.TrimSpace(cmp.Or(o.take("startingOffsets"), "latest"))
	if millis := o.take("startingTimestamp"); millis != "" {
		to["start"], to["start_timestamp"] = "timestamp", millis
		return nil
	}
	if word := strings.ToLower(start); word == "earliest" || word == "latest" {
		to["start"] = word
		return nil
	}
	var topics map[string]map[int]int64
	if json.Unmarshal([]byte(start), &topics) != nil || len(topics) == 0 {
		return wire.Errorf(wire.IllegalArgumentException, "",
			`startingOffsets is earliest, latest or offsets such as {"orders": {"0": 23}}, not %s`, start)
	}
	var all []string
	var others string // where the partitions without an offset start
	for topic, partitions := range topics {
		for partition, offset := range partitions {
			switch end := (map[int64]string{-1: "latest", -2: "earliest"})[offset]; {
			case end == "":
				all = append(all, fmt.Sprintf("%s/%d=%d", topic, partition, offset))
			case others != "" && others != end:
				return wire.Unsupported("both -1 and -2 in startingOffsets", "write the offsets in place of one of them")
			default:
				others = end
			}
		}
	}
	if all == nil {
		to["start"] = others
		return nil
	}
	slices.Sort(all)
	to["start"], to["start_offsets"], to["start_fallback"] = "specific", strings.Join(all, ","), others
	return nil
}

func (p *streamPlanner) writeKafkaSink(o ioOptions) error {
	fields, options := p.job.fields, kafkaOptions(o)
	options["topic"] = o.take("topic")
	options["key.format"], options["key.fields"], options["value.fields-include"] = "raw", "key", "EXCEPT_KEY"
	values := map[string]string{}
	for i, f := range fields {
		switch isBytes := f.Type.Kind == column.KindString || f.Type.Kind == column.KindBinary; {
		case f.Name == "headers", f.Name == "partition", f.Name == "topic" && options["topic"] == "":
			return wire.Unsupported("writing the column "+f.Name+" to Kafka", "select key and value, and set the option topic")
		case isBytes:
			values[f.Name] = "CAST(" + stagedColumn(i) + " AS BINARY)"
		case f.Name == "key", f.Name == "value":
			return wire.Analysisf("", "the column %s must be a string or binary for Kafka: cast it", f.Name)
		}
	}
	if values["value"] == "" || options["topic"] == "" {
		return wire.Analysisf("", "writing to Kafka needs a column named value, and the option topic")
	}
	p.job.sink = "KafkaTable[" + options["topic"] + "]"
	p.writef("CREATE TABLE sink (`key` BINARY, value BINARY NOT NULL, `timestamp` TIMESTAMP METADATA) WITH (%s)", options)
	p.writef("INSERT INTO sink SELECT %s, %s, %s FROM result", cmp.Or(values["key"], "NULL"), values["value"], rowTime)
	return nil
}
