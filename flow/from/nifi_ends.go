package from

import (
	"cmp"
	"fmt"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

// source reads a processor that brings something in. at is the one whose relationships lead on.
func (n *nifi) source(p *processor, w *way) (text string, at *processor) {
	before := len(n.faults)
	at, p.reached = p, true
	switch kind := p.family(); kind {
	case "GetFile", "GetSFTP":
		text = n.files(p, ", after: delete", w, p)
	case "ListFile", "ListSFTP":
		next, fetch := p.next("success"), "Fetch"+strings.TrimPrefix(kind, "List")
		if len(next) != 1 || next[0].kind != fetch {
			p.fault("", "it wants a %s behind it, and nothing else", fetch)
			return "", nil
		}
		at = next[0]
		n.onward(p, w)
		text = n.files(p, n.fetch(p, at), w, at)
	case "TailFile":
		text = n.tail(p, w)
	case "ConsumeKafka", "ConsumeKafkaRecord":
		text = n.topics(p, w)
	case "ListenHTTP":
		text = fmt.Sprintf("webhook: {address: %s, path: %s%s}", quoted("127.0.0.1:"+p.need("Listening Port")), quoted("/"+strings.Trim(p.text("contentListener", "Base Path"), "/")), w.any(p))
		n.note(p.at, "%s listens on this machine alone: other machines need a certificate, and a token or a key", p.name)
	case "GenerateFlowFile": // the clock of one that asks
		p.own() // a GET request has no content, and attributes are refused where they are used
		next := p.next("success")
		if len(next) != 1 || next[0].kind != "InvokeHTTP" {
			p.fault("", "it makes nothing here but the times at which InvokeHTTP asks")
			return "", p
		}
		at = next[0]
		n.onward(p, w)
		text, w.asks = n.asks(at, p), true
	case "InvokeHTTP":
		text, w.asks = n.asks(p, p), true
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
		w.single = p.text("1", "Max Batch Size") == "1"
	default:
		p.reached = false // its properties are of no interest
		if known(p.kind) {
			p.fault("", "weir has no source like %s", p.kind)
		} else {
			p.unlike()
		}
	}
	if len(n.faults) > before && at == p && len(p.out) == 0 {
		return "", nil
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

// any returns the setting of a source that takes records of any content, if nothing looks into them.
func (w *way) any(p *processor) string {
	if p.family() == "ConsumeKafkaRecord" || p.props["Record Reader"] != nil || !blind(p) {
		return ""
	}
	w.line, w.bodies = true, true
	p.n.note(p.at, "%s: records go on as they came, whatever they are; a file gets many of them, each with a line end behind it", p.name)
	return ", format: text"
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
	for _, to := range p.consumers() {
		if to.family() == "PublishKafka" && to.props[to.has("kafka-key", "Kafka Key")] == nil {
			n.note(to.at, "%s writes records without a key, while NiFi passes on the keys that %s read: if they have keys, set key in the flow's sink", to.name, p.name)
		}
	}
	return fmt.Sprintf("kafka: {topic: [%s]%s%s%s}", strings.Join(topics, ", "), w.any(p), start, n.connection(p))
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

// content decides whether files are copied whole, read as text or read as JSON, and returns the setting for it.
func (n *nifi) content(p, at *processor, w *way) string {
	all := at.consumers()
	puts := func(x *processor) bool { return x.kind == "PutFile" || x.kind == "PutSFTP" }
	touches := func(x *processor) bool {
		return !puts(x) && !x.logs() && x.kind != "UpdateAttribute" && x.kind != "RouteOnAttribute"
	}
	if slices.ContainsFunc(all, puts) && !slices.ContainsFunc(all, touches) {
		w.whole = true
		return ", as: whole"
	}
	if w.lines(at) != "" {
		n.note(p.at, "%s: each line of a file is a record: a document of several lines stops the flow, unless errors has a place for them", p.name)
		w.errors = "fail" // NiFi could read what would be dropped
		return ""
	}
	w.unsplit = p
	return ", format: text"
}

// asks is a source that reads an address.
func (n *nifi) asks(p, timer *processor) string {
	p.reached = true
	if m := p.text("GET", "HTTP Method"); m != "GET" {
		p.fault("HTTP Method", "%s brings nothing in: only GET does", m)
	}
	n.web(p)
	return fmt.Sprintf("http: {url: %s, every: %s}", quoted(p.need("HTTP URL", "Remote URL")), n.span(timer))
}

func (n *nifi) web(p *processor) {
	p.seen("Request Password", "Basic Authentication Password")
	for _, name := range []string{"Request Username", "Basic Authentication Username", "Request OAuth2 Access Token Provider", "oauth2-access-token-provider"} {
		if p.text("", name) != "" {
			p.fault(name, "definitions have no passwords: leave it out, and add user and password, or oauth2, to the flow")
		}
	}
}

var period = regexp.MustCompile(`^(\d+(?:\.\d+)?)\s*([a-z]+)$`)

// timeUnits lists NiFi's names for each unit of time.
var timeUnits = map[time.Duration]string{
	time.Nanosecond: "ns nano nanos nanosecond nanoseconds", time.Millisecond: "ms milli millis millisecond milliseconds",
	time.Second: "s sec secs second seconds", time.Minute: "m min mins minute minutes", time.Hour: "h hr hrs hour hours",
	24 * time.Hour: "d day days", 7 * 24 * time.Hour: "w wk wks week weeks",
}

// parsePeriod reads a duration as NiFi writes it.
func parsePeriod(text string) (time.Duration, bool) {
	m := period.FindStringSubmatch(strings.ToLower(strings.TrimSpace(text)))
	if m == nil {
		return 0, false
	}
	count, err := strconv.ParseFloat(m[1], 64)
	for unit, names := range timeUnits {
		if slices.Contains(strings.Fields(names), m[2]) {
			return time.Duration(count * float64(unit)), err == nil && count*float64(unit) < math.MaxInt64
		}
	}
	return 0, false
}

// span returns the schedule of a processor as the polling interval of a source.
func (n *nifi) span(p *processor) string {
	p.polled = true
	every, ok := parsePeriod(p.every)
	switch {
	case p.cron: // checkSchedule refuses it
	case !ok:
		p.fault("", "it runs %q: want a time such as 10 sec", p.every)
	case every < time.Second:
		n.note(p.at, "%s runs every %s: a flow polls at most once a second", p.name, p.every)
	case every%time.Hour == 0:
		return fmt.Sprintf("%dh", every/time.Hour)
	case every%time.Minute == 0:
		return fmt.Sprintf("%dm", every/time.Minute)
	default:
		return strconv.FormatFloat(every.Seconds(), 'f', -1, 64) + "s"
	}
	return "1s"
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

// sink reads a processor that writes; its text is empty for others.
func (n *nifi) sink(p *processor, w *way) (o outlet) {
	o.name = cmp.Or(named(p.name), p.family())
	avro := w.avro
	switch p.family() {
	case "PublishKafka", "PublishKafkaRecord":
		branch := *w
		n.records(p, &branch)
		o.text, avro = n.publish(p, w), branch.avro
	case "PutElasticsearchHttp", "PutElasticsearchJson":
		o.text = n.search(p, w)
		p.oneByOne(w)
	case "PutFile", "PutSFTP":
		o.text = n.put(p, w)
	case "InvokeHTTP":
		if m := p.text("GET", "HTTP Method"); m != "POST" {
			p.fault("HTTP Method", "%s: records go to a server by POST", m)
		} else if w.line {
			p.fault("", "a flow posts JSON objects, and nothing before this processor reads its input as JSON")
		}
		n.web(p)
		p.oneByOne(w)
		o.text = "http: {url: " + quoted(p.need("HTTP URL", "Remote URL")) + ", batch: 1}"
	case "LogAttribute", "LogMessage":
		p.own() // they only shape the log's text
		o.text, avro = "console: {}", nil
	default:
		return outlet{}
	}
	if avro != nil {
		p.fault("", "it gets Avro from %s, and a flow writes JSON: use QueryDatabaseTableRecord with a JSON writer", avro.name)
	}
	p.reached = true
	return o
}

// oneByOne refuses a sink that would send separately what NiFi sends as one message.
func (p *processor) oneByOne(w *way) {
	if w.unsplit != nil {
		p.fault("", "NiFi sends each FlowFile of %s as one message, and a flow sends each line: if that is what you want, put SplitText before this processor", w.unsplit.name)
	}
}

// publish is a sink of Kafka.
func (n *nifi) publish(p *processor, w *way) string {
	text := "kafka: {topic: " + quoted(p.need("topic", "Topic Name"))
	name := p.has("kafka-key", "Kafka Key")
	key := p.word("message-key-field", "Message Key Field")
	if attribute, set := w.attributes["kafka.key"]; key == "" && p.text("", name) != "" {
		key = fieldOf(n.expression(p, name, w))
	} else if key == "" && (set || w.left["kafka.key"] != nil) { // NiFi's default key
		key = cmp.Or(fieldOf(attribute), "kafka.key")
	}
	if key != "" && !column.MatchString(key) {
		p.fault(name, "%s: a key is a field of the record", key)
	}
	if key != "" {
		text += ", key: " + key
	}
	if w.line {
		text += ", value: line"
	}
	switch between := p.text("", "message-demarcator", "Message Demarcator"); {
	case between != "" && (between != "\n" || !w.byLine && w.unsplit == nil):
		p.fault(p.has("message-demarcator", "Message Demarcator"), "only a line break can be translated, and only for a source that reads lines")
	case between == "" && !p.parses():
		p.oneByOne(w)
	}
	return text + n.connection(p) + "}"
}

// put is a sink of files.
func (n *nifi) put(p *processor, w *way) string {
	folder, login := "", ""
	if p.kind == "PutSFTP" {
		folder, login = n.server(p, p.word("Remote Path"))
	} else {
		folder = p.need("Directory")
	}
	text := "files: {path: " + quoted(folder) + login
	if w.whole {
		text += ", as: whole"
		if conflict := strings.ToLower(p.text("", "Conflict Resolution Strategy", "Conflict Resolution")); conflict == "replace" || conflict == "ignore" {
			n.note(p.at, "%s: a flow does not %s a file whose name is taken: it keeps both, and adds a number to the new one", p.name, conflict)
		}
	} else if w.line {
		text += ", format: text"
	}
	if w.unsplit != nil && !strings.HasPrefix(w.unsplit.kind, "Merge") {
		p.fault("", "NiFi writes the files of %s whole, and this flow reads them as lines: copy them in a flow of their own, or put SplitText before this processor", w.unsplit.name)
	}
	if w.bodies {
		text += ", line_breaks: true"
	}
	return text + "}"
}

// has returns the name under which a property is given.
func (p *processor) has(names ...string) string {
	for _, name := range names {
		if p.props[name] != nil {
			return name
		}
	}
	return names[0]
}
