package pipeline

import (
	"slices"
	"strings"

	"github.com/weirstream/weir/internal/syntax"
)

// topicTable has the columns of read_kafka.
const topicTable = "CREATE TABLE t (`key` BINARY METADATA FROM 'key_bytes', `value` BINARY, topic STRING METADATA, " +
	"`partition` INT METADATA, `offset` BIGINT METADATA, `timestamp` TIMESTAMP METADATA) " +
	"WITH ('connector' = 'kafka', 'format' = 'raw', 'tombstones' = 'emit')"

// kafkaTuning are the options that do not change which records are read.
var kafkaTuning = strings.Fields(`maxoffsetspertrigger minoffsetspertrigger maxtriggerdelay minpartitions groupidprefix
	kafkaconsumer.polltimeoutms fetchoffset.numretries fetchoffset.retryintervalms`)

func readsKafka(n syntax.Node) bool {
	t, ok := n.(*syntax.TableFunc)
	return ok && key(t.Call.Name) == "read_kafka"
}

// declareTopic adds the table for a read_kafka and returns its name, or returns the call if that has an error.
func (d *declarer) declareTopic(call *syntax.TableFunc, name string) syntax.Table {
	options, err := d.kafkaOptions(call.Call)
	if err != nil {
		d.Errors = append(d.Errors, err)
	}
	if d.errorIn(call) != nil {
		return call
	}
	statement, _ := syntax.Parse(topicTable, syntax.Spark) // a constant
	table := statement.(*syntax.DeclareTable)
	table.Table, table.Options = syntax.NewName(name), append(table.Options, options...)
	d.add(table, call.Span)
	return &syntax.TableName{Span: call.Span, Name: syntax.Name{{Span: call.Span, Name: name}}, Alias: call.Alias}
}

// kafkaOptions returns the arguments of read_kafka as options of the connector kafka.
func (s *Script) kafkaOptions(call *syntax.Call) (all []*syntax.Option, err *syntax.Error) {
	args, err := arguments(call)
	if err != nil {
		return nil, err
	}
	set := func(key, value string) { all = append(all, &syntax.Option{Key: key, Value: value}) }
	for _, a := range args {
		switch name, lower := a.key(), strings.ToLower(a.value); {
		case s.errorIn(a.at) != nil: // its value is not known
		case name == "bootstrapservers":
			set("properties.bootstrap.servers", a.value)
		case name == "subscribe":
			set("topic", a.value)
		case name == "subscribepattern":
			set("topic_pattern", a.value)
		case name == "startingoffsets" && (lower == "earliest" || lower == "latest"):
			set("start", lower)
		case name == "startingtimestamp":
			set("start", "timestamp")
			set("start_timestamp", a.value)
		case name == "endingoffsets" && lower == "latest": // a view is always refreshed up to there
		case strings.HasPrefix(name, "kafka."):
			set("properties"+strings.TrimPrefix(name, "kafka"), strings.TrimPrefix(a.value, "kafkashaded."))
		case name == "failondataloss":
			if lower != "true" {
				s.note(a.at, "lost records fail the job despite %s: to continue, set `kafka.auto.offset.reset`", a.name)
			}
		case slices.Contains(kafkaTuning, name):
			s.note(a.at, "the option %s is ignored", a.name)
		default:
			return nil, errorAt(a.at.Pos().From, syntax.Refused,
				"read_kafka does not support this argument: remove it, or declare a table with the connector kafka")
		}
	}
	if !slices.ContainsFunc(args, func(a argument) bool { return strings.HasPrefix(a.key(), "starting") }) {
		s.note(call, "read_kafka starts at the earliest offsets: to skip old records, add startingOffsets => 'latest'")
	}
	return all, nil
}
