package from

import (
	"cmp"
	"fmt"
	"path"
	"strings"
)

// source reads a processor that brings something in. at is the one whose relationships lead on. The text is empty
// if nothing of it can be translated.
func (n *nifi) source(p *processor, w *way) (text string, at *processor) {
	at, p.reached = p, true
	switch kind := p.family(); kind {
	case "GetFile", "GetSFTP":
		text = n.files(p, ", after: delete", w, p)
	case "GetHDFS":
		text = n.objects(p, p, ", after: delete", w)
	case "ListFile", "ListSFTP", "ListS3", "ListHDFS":
		next, fetch := p.next("success"), "Fetch"+strings.NewReplacer("List", "", "S3", "S3Object").Replace(kind)
		if len(next) != 1 || next[0].kind != fetch {
			p.fault("", "it wants a %s behind it, and nothing else", fetch)
			p.foreign = true
			return "", p
		}
		at = next[0]
		n.onward(p, w)
		if kind == "ListS3" || kind == "ListHDFS" {
			return n.objects(p, at, "", w), at
		}
		text = n.files(p, n.fetch(p, at), w, at)
	case "TailFile":
		text = n.tail(p, w)
	case "ConsumeKafka", "ConsumeKafkaRecord":
		text = n.topics(p, w)
	case "ListenHTTP":
		text = fmt.Sprintf("webhook: {address: %s, path: %s%s}", quoted("127.0.0.1:"+p.need("Listening Port")), quoted("/"+strings.Trim(p.text("contentListener", "Base Path"), "/")), w.messages(p))
		n.note(p.at, "%s listens on this machine alone: other machines need a certificate, and a token or a key", p.name)
	case "GenerateFlowFile":
		return n.generate(p, w)
	case "InvokeHTTP":
		text = n.poll(p, p, w)
	case "ExecuteSQL", "ExecuteSQLRecord":
		text = n.scheduledQuery(p, p, "", w)
	case "ExecuteProcess":
		text = strings.TrimSuffix(n.program(p), "}") + w.lines(p) + "}"
	case "QueryDatabaseTable", "QueryDatabaseTableRecord":
		text = n.table(p, w)
	case "ListenSyslog", "ListenTCP", "ListenUDP":
		protocol := strings.ToLower(strings.TrimPrefix(kind, "Listen"))
		if kind == "ListenSyslog" {
			protocol = strings.ToLower(p.text("UDP", "Protocol"))
		}
		text = fmt.Sprintf("lines: {address: %s, protocol: %s%s}", quoted("127.0.0.1:"+p.need("Port")), protocol, w.lines(p))
		n.note(p.at, "%s listens on this machine alone: other machines need from, their networks", p.name)
		if p.text("1", "Max Batch Size") == "1" {
			w.grouped = nil
		}
	default:
		p.unlike()
	}
	return text, at
}

// fetch translates the processor that fetches the files of a listing, and returns what becomes of a file afterwards.
func (n *nifi) fetch(list, p *processor) (after string) {
	p.reached = true
	switch done := p.text("None", "Completion Strategy"); done {
	case "None":
		n.note(p.at, "%s keeps its files: unlike NiFi, a flow does not read a file again when it is overwritten", p.name)
	case "Delete File":
		after = ", after: delete"
	case "Move File":
		after = ", after: move, move_to: " + quoted(p.need("Move Destination Directory"))
	default:
		p.fault("Completion Strategy", "%s is not to be had", done)
	}
	if list.text("", "listing-strategy", "Listing Strategy") == "none" && after == "" {
		list.fault(list.has("listing-strategy", "Listing Strategy"), "without tracking NiFi reads the same files again and again, and a flow reads each once")
	}
	if p.kind != "FetchSFTP" {
		return after
	}
	for name, listed := range map[string]string{"Hostname": "${sftp.remote.host}", "Port": "${sftp.remote.port}", "Username": "${sftp.listing.user}"} {
		if own := p.text(listed, name); own != listed && own != list.text("22", name) {
			p.fault(name, "it differs from that of %s, and a flow lists and fetches with one account", list.name)
		}
	}
	p.seen("Private Key Path", "Host Key File") // those of the listing log in to the same account
	return after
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
	var topics []string
	for _, t := range strings.Split(p.need("topic", "Topics"), ",") {
		topics = append(topics, quoted(strings.TrimSpace(t)))
	}
	start := ""
	switch reset := p.text("latest", "auto.offset.reset"); reset {
	case "earliest":
	case "latest":
		start = ", start: latest"
	default:
		p.fault("auto.offset.reset", "%s cannot be translated, because the group's offsets are not imported: choose earliest or latest", reset)
	}
	if p.text("names", "topic_type", "Topic Format") != "names" {
		p.fault("topic_type", "name the topics: patterns are not to be had")
	}
	n.records(p, w)
	return fmt.Sprintf("kafka: {topic: [%s]%s%s%s}", strings.Join(topics, ", "), w.messages(p), start, n.connection(p))
}

// files reads those of a folder, here or on a server. They stay whole if nothing looks into them.
func (n *nifi) files(p *processor, after string, w *way, at *processor) string {
	filter, folder, login := p.expression(`[^\.].*`, "File Filter", "File Filter Regex"), "", ""
	far := strings.HasSuffix(p.kind, "SFTP")
	if far {
		folder, login = n.server(p, p.word("Remote Path"))
	} else {
		folder = p.need("Input Directory")
	}
	if filter == `[^\.].*` { // no hidden ones
		filter = ".*"
	}
	below := p.text(map[bool]string{true: "false", false: "true"}[far], "Recurse Subdirectories", "Search Recursively") == "true"
	which, err := some(folder, filter, below)
	if err != nil {
		p.fault(p.has("File Filter", "File Filter Regex"), "%v", err)
	}
	if only := p.text("", "Path Filter", "Path Filter Regex"); below && only != "" {
		p.fault(p.has("Path Filter", "Path Filter Regex"), "%s: all folders below are read, or none", only)
	}
	return fmt.Sprintf("files: {%s, watch: 10s%s%s%s}", which, n.content(p, at, w), after, login)
}

// connection returns the setting that names the Kafka of a processor.
func (n *nifi) connection(p *processor) string {
	own := map[string]string{}
	at := p
	if s := p.service([]string{"Kafka3ConnectionService"}, "Kafka Connection Service"); s != nil {
		at = s
	}
	for name, keys := range map[string][]string{"bootstrap.servers": {"bootstrap.servers"}, "security.protocol": {"security.protocol"}, "sasl.mechanism": {"sasl.mechanism"}, "sasl.username": {"sasl.username"}} {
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
