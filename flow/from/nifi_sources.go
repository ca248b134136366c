package from

import (
	"cmp"
	"fmt"
	"path"
	"strings"
)

// source translates a source processor. at is the one whose relationships lead on. The text is empty
// if nothing of it can be translated.
func (n *nifi) source(p *processor, w *way) (text string, at *processor) {
	at, p.reached = p, true
	switch kind := p.family(); kind {
	case "TailFile":
		text = n.tail(p, w)
	case "ConsumeKafka", "ConsumeKafkaRecord", "GetKafka":
		text = n.topics(p, w)
	case "ListenHTTP":
		text = fmt.Sprintf("webhook: {address: %s, path: %s%s}", quoted("127.0.0.1:"+p.need("Listening Port")), quoted("/"+strings.Trim(p.text("contentListener", "Base Path"), "/")), w.messages(p))
		n.note(p.at, "%s listens only on 127.0.0.1: for other machines, add a certificate and a token or an HMAC key", p.name)
	case "GenerateFlowFile":
		return n.generate(p, w)
	case "HandleHttpRequest":
		text = n.handleRequests(p, w)
	case "ConsumeMQTT":
		text = n.consumeMQTT(p, w)
	case "GenerateTableFetch":
		return n.tableFetch(p, w)
	case "InvokeHTTP", "GetHTTP":
		text = n.poll(p, p, w)
	case "ExecuteSQL", "ExecuteSQLRecord":
		text = n.scheduledQuery(p, p, "", w)
	case "ExecuteProcess":
		text = strings.TrimSuffix(n.program(p), "}") + w.lines(p) + "}"
	case "QueryDatabaseTable", "QueryDatabaseTableRecord":
		text = n.table(p, p, w)
	case "ListenSyslog", "ListenTCP", "ListenUDP":
		protocol := strings.ToLower(strings.TrimPrefix(kind, "Listen"))
		if kind == "ListenSyslog" {
			protocol = strings.ToLower(p.text("UDP", "Protocol"))
		}
		text = fmt.Sprintf("lines: {address: %s, protocol: %s%s}", quoted("127.0.0.1:"+p.need("Port")), protocol, w.lines(p))
		n.note(p.at, "%s listens only on 127.0.0.1: for other machines, change the address and list their networks in from", p.name)
		if p.text("1", "Max Batch Size") == "1" {
			w.grouped = nil
		}
	default:
		return n.fileSource(p, w)
	}
	return text, at
}

// tail is a source that follows logs.
func (n *nifi) tail(p *processor, w *way) string {
	file := p.need("File to Tail")
	which := "path: " + quoted(file)
	if p.text("Single file", "tail-mode", "Tailing mode") != "Single file" {
		// An expression for files of all folders is one for their paths.
		below := p.text("false", "tailfile-recursive-lookup", "Recursive lookup") == "true" && strings.HasPrefix(file, ".*")
		if below {
			file = strings.TrimPrefix(file, ".*/")
		}
		folder, name := path.Split(file)
		var err error
		which, err = some(path.Join(cmp.Or(p.word("tail-base-directory", "Base Directory"), "/"), folder), name, below)
		if err != nil {
			p.fault("File to Tail", "%v", err)
		} else if expressive.MatchString(folder) || strings.Contains(folder, "*") {
			p.fault("File to Tail", "a regular expression can be translated only for the file's name, not for its folder")
		}
	}
	start, rolled := "", p.text("", "Rolling Filename Pattern")
	switch from := p.text("Beginning of File", "Initial Start Position"); {
	case from == "Current Time":
		start = ", start: end"
	case from != "Beginning of File" && rolled != "":
		p.fault("Initial Start Position", "%s cannot be translated: choose Beginning of File, then add the rotated files to the flow's path and set start: oldest", from)
	}
	if begins := p.expression("", "Line Start Pattern"); begins != "" {
		start += ", begins: " + quoted(begins)
	}
	return fmt.Sprintf("tail: {%s%s%s}", which, start, w.lines(p))
}

// topics is a source of Kafka.
func (n *nifi) topics(p *processor, w *way) string {
	topics := strings.Split(p.need("topic", "Topics", "Topic Name"), ",")
	start := ""
	switch reset := p.text("latest", "auto.offset.reset", "Auto Offset Reset"); reset {
	case "earliest", "smallest":
	case "latest", "largest":
		start = ", start: latest"
	default:
		p.fault("auto.offset.reset", "%s cannot be translated, because the group's offsets are not imported: choose earliest or latest", reset)
	}
	if p.text("names", "topic_type", "Topic Format") != "names" {
		p.fault("topic_type", "a pattern cannot be translated: name the topics")
	}
	n.records(p, w)
	return fmt.Sprintf("kafka: {topic: %s%s%s%s}", quotedList(topics), w.messages(p), start, n.connection(p))
}

// connection returns the setting that names the Kafka of a processor.
func (n *nifi) connection(p *processor) string {
	if p.kind == "GetKafka" {
		name := strings.ReplaceAll(named("zookeeper", p.need("ZooKeeper Connection String")), ".", "-")
		n.note(p.at, "%s names only ZooKeeper: name the brokers with --set connections.kafka.%s.bootstrap.servers=HOST:PORT", p.name, name)
		return ", connection: " + name
	}
	own := map[string]string{}
	at := p
	if s := p.service([]string{"Kafka3ConnectionService"}, "Kafka Connection Service"); s != nil {
		at = s
	}
	for name, keys := range map[string][]string{"bootstrap.servers": {"bootstrap.servers", "Known Brokers"}, "security.protocol": {"security.protocol"}, "sasl.mechanism": {"sasl.mechanism"}, "sasl.username": {"sasl.username"}} {
		if v := at.word(keys...); v != "" {
			own[name] = v
		}
	}
	if own["security.protocol"] == "PLAINTEXT" {
		delete(own, "security.protocol")
		delete(own, "sasl.mechanism")
	}
	if own["bootstrap.servers"] == "" {
		p.fault("bootstrap.servers", "it is missing")
	}
	if name := connection(own, n.servers, n.settings); name != "default" {
		return ", connection: " + name
	}
	return ""
}
