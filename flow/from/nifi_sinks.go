package from

import (
	"strings"
)

// sink translates a processor that writes or logs, and adds the steps that its sink needs. It returns "" if nothing of
// it can be translated.
func (n *nifi) sink(p *processor, w *way) string {
	switch p.family() {
	case "PublishKafka", "PublishKafkaRecord", "PutKafka":
		n.records(p, w)
		w.needJSON(p)
		return n.publish(p, w)
	case "PutElasticsearchHttp", "PutElasticsearchJson":
		w.needJSON(p)
		p.oneByOne(w)
		w.toRows(p, false)
		return n.search(p, w)
	case "PublishMQTT":
		return n.publishMQTT(p, w)
	case "InvokeHTTP", "PostHTTP":
		w.needJSON(p)
		return n.post(p, w)
	case "PutDatabaseRecord":
		return n.putRecords(p, w)
	case "PutSQL":
		return n.putSQL(p, w)
	case "LogAttribute", "LogMessage":
		p.own() // they only shape the log's text
		w.toLine()
		return "console: {}"
	case queueKind:
		return n.queue(p, w)
	}
	return n.put(p, n.destination(p, w), w)
}

// oneByOne refuses a sink that would send separately what NiFi sends as one message.
func (p *processor) oneByOne(w *way) {
	if w.unsplit != nil {
		p.fault("", "NiFi sends each FlowFile of %s as one message, and a flow sends each line: if that is what you want, put SplitText before this processor", w.unsplit.name)
	}
}

// publish is a sink of Kafka.
func (n *nifi) publish(p *processor, w *way) string {
	text := "kafka: {topic: " + quoted(p.required(w, "topic", "Topic Name")) + n.keyAndValue(p, w)
	if strings.HasPrefix(w.source, "kafka:") { // NiFi passes on no headers, and the key only as an attribute
		if w.passed[0].parses() || p.parses() || p.kind == "PutKafka" {
			text += ", inherit: none"
		} else {
			text += ", inherit: key"
		}
	}
	switch between := p.text("", "message-demarcator", "Message Demarcator"); {
	case between != "" && (between != "\n" || !w.byLine && w.unsplit == nil || w.bodies && w.unsplit == nil):
		p.fault(p.has("message-demarcator", "Message Demarcator"), "only a line break can be translated, and only for a source that reads lines")
	case between == "" && !p.parses():
		p.oneByOne(w)
	}
	return text + n.connection(p) + "}"
}

// keyAndValue returns the options that make the parts of a Kafka record.
func (n *nifi) keyAndValue(p *processor, w *way) string {
	name := p.has("kafka-key", "Kafka Key")
	key := p.word("message-key-field", "Message Key Field")
	switch {
	case key != "":
	case p.text("", name) != "":
		key = n.expression(p, name, w)
	case p.kind == "PutKafka": // it has no default key
	case w.attributes["kafka.key"] != "": // NiFi's default key
		key = w.attributes["kafka.key"]
	case w.left["kafka.key"] != nil:
		p.fault(name, "the attribute kafka.key has no counterpart: %v", w.left["kafka.key"])
	}
	switch {
	case w.text != "" && key != "":
		w.toLine(field{"key", key})
		return ", key: key, value: line"
	case w.text != "":
		w.toLine()
		return ", value: line"
	case key == "":
		return ""
	case !column.MatchString(fieldOf(key)):
		p.fault(name, "%s: a key is a field of the record", fieldOf(key))
		return ""
	}
	return ", key: " + fieldOf(key)
}
