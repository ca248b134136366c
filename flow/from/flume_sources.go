package from

import (
	"fmt"
	"maps"
	"math"
	"net"
	"os"
	"path"
	"slices"
	"strings"
	"time"
)

var sourceTypes = map[string]string{
	"taildir": "taildir", "org.apache.flume.source.taildir.taildirsource": "taildir",
	"spooldir": "spooldir", "org.apache.flume.source.spooldirectorysource": "spooldir",
	"exec": "exec", "org.apache.flume.source.execsource": "exec",
	"syslogtcp": "syslogtcp", "org.apache.flume.source.syslogtcpsource": "syslogtcp",
	"multiport_syslogtcp": "multiport_syslogtcp", "org.apache.flume.source.multiportsyslogtcpsource": "multiport_syslogtcp",
	"syslogudp": "syslogudp", "org.apache.flume.source.syslogudpsource": "syslogudp",
	"netcat": "netcat", "org.apache.flume.source.netcatsource": "netcat",
	"netcatudp": "netcatudp", "org.apache.flume.source.netcatudpsource": "netcatudp",
	"avro": "avro", "org.apache.flume.source.avrosource": "avro",
	"http": "http", "org.apache.flume.source.http.httpsource": "http",
	"seq": "seq", "org.apache.flume.source.sequencegeneratorsource": "seq",
	strings.ToLower(kafkaSourceType): kafkaSourceType,
}

// syslogHead is what stands before the text of a syslog message, an old or a new one. Each has a group for the host.
const (
	syslogHead = `^<\d{1,3}>\d?\s?(?:[A-Z][a-z]{2}\s{1,2}\d{1,2}\s\d\d:\d\d:\d\d\s` + syslogHost + `|` +
		`(?:\d{4}-\d\d-\d\dT\d\d:\d\d:\d\d(?:\.\d{1,6})?(?:[+-]\d\d:\d\d|Z)?|-)\s(?:` + syslogHost + `|-))\s`
	syslogHost = `(\w[\w.@-]*)`
)

// A feed is what one flow reads, and the headers that its events have as expressions.
type feed struct {
	name    string
	sources []string // YAML, each with its name
	first   string   // step that makes the line; "": it is there
	headers map[string]string

	always      []string // headers that every event has, although they are not constant
	pathHeader  string   // that holds the path of a file
	received    bool     // events arrive with headers of their own, in receivedColumn
	ticks       bool     // the source knows when each event arrived
	fromKafka   bool
	unconnected bool // it stands in for the source of a sink that has none
}

// source makes the flows of a source: one, or one for each set of headers that its files get.
func (f *flume) source(name string) (flows []Flow) {
	x := f.part("sources."+name, sourceTypes)
	if x.kind == "" {
		return nil
	}
	var feeds []feed
	base := feed{name: named(f.agent, name), headers: map[string]string{}}
	base.ticks = !slices.Contains([]string{"taildir", "spooldir", "seq", kafkaSourceType}, x.kind)
	one := func(text string) { feeds = append(feeds, base.with(name, text)) }
	switch x.kind {
	case "avro", "http":
		base.received = true
		one(x.listener())
	case kafkaSourceType:
		feeds = append(feeds, x.kafkaSource(name, base))
	case "seq":
		last := x.integer("totalEvents", math.MaxInt64, 1, math.MaxInt64) - 1
		one(fmt.Sprintf("datagen: {fields: {line: string}, generate: {line.kind: sequence, line.start: 0, line.end: %d}}", last))
	case "taildir":
		feeds = x.taildir(base)
	case "spooldir":
		one(x.spooldir())
		x.fileHeader(&feeds[0], "fileHeader", "file", `^\S+ (.*):\d+$`)
		x.fileHeader(&feeds[0], "basenameHeader", "basename", `([^/]*):\d+$`)
	case "exec":
		one(x.exec())
	case "syslogtcp", "multiport_syslogtcp", "syslogudp":
		// Flume takes all lines, also those that are no messages: their facility and severity are 0.
		priority := "regexp_extract(cast(raw as string), " + literal(`^<(\d{1,3})>`) + ", 1)"
		number := "cast(concat('0', " + priority + ") as int)"
		head := syslogHead
		if x.kind == "multiport_syslogtcp" {
			head = strings.ReplaceAll(head, syslogHost, `(\S+)`)
		}
		host := "regexp_extract(cast(raw as string), " + literal(head) + ", %d)"
		base.headers = map[string]string{
			"host":     "nullif(concat(" + fmt.Sprintf(host, 1) + ", " + fmt.Sprintf(host, 2) + "), '')",
			"Facility": "cast(floor(" + number + " / 8) as string)", "Severity": "cast(" + number + " % 8 as string)",
			"timestamp": "cast(unix_millis(cast(optional(time) as timestamp)) as string)",
		}
		for header, pattern := range map[string]string{"Priority": `^<(\d{1,3})>`, "Version": `^<\d{1,3}>(\d)\s`} {
			if x.kind != "multiport_syslogtcp" {
				header = strings.ToLower(header)
			}
			base.headers[header] = "nullif(regexp_extract(cast(raw as string), " + literal(pattern) + ", 1), '')"
		}
		base.first = "cast(raw as string)"
		if keep := strings.ToLower(x.text("keepFields", "none")); keep == "none" || keep == "false" {
			base.first = "regexp_replace(cast(raw as string), " + literal(head) + ", '')"
		} else if keep != "all" && keep != "true" {
			x.fault("keepFields", "%s is not to be had, only none and all", keep)
		}
		if at := x.text("clientIPHeader", ""); at != "" {
			base.headers[at] = "cast(sender as string)"
		}
		ports := []string{x.text("port", "")}
		if x.kind == "multiport_syslogtcp" {
			ports = strings.Fields(x.text("ports", ""))
		}
		feeds = x.syslog(name, base, ports)
		x.idle("messages are taken up to 1 MiB over TCP and 64 KiB over UDP", "eventSize")
		x.idle("names of senders are not looked up: clientIPHeader has their address", "clientHostnameHeader")
		x.idle("weir needs no threads for it", "numProcessors", "readBufferSize", "readBufferBytes")
		for name := range x.below("format.") {
			x.fault("format."+name, "custom syslog formats cannot be translated: use a lines source with match in a flow")
		}
		x.only("charset.default", "UTF-8", "messages are passed on as they are")
		for _, port := range ports {
			x.only("charset.port."+port, "UTF-8", "messages are passed on as they are")
		}
		x.only("ssl", "false", "a flow's source syslog takes TLS with certificate and key, files in PEM")
		x.idle("it belongs to ssl", "keystore", "keystore-password", "keystore-type", "exclude-protocols", "include-protocols", "exclude-cipher-suites", "include-cipher-suites")
	case "netcat", "netcatudp":
		protocol := map[string]string{"netcat": "tcp", "netcatudp": "udp"}[x.kind]
		if x.text("bind", "") == "" {
			x.fault("bind", "it is missing: name the address, such as localhost")
		}
		text := fmt.Sprintf("lines: {%s, protocol: %s", x.door("bind", x.text("port", "")), protocol)
		if protocol == "tcp" && !strings.EqualFold(x.text("ack-every-event", "true"), "false") {
			text += ", acknowledge: true"
		}
		one(text + "}")
		x.only("encoding", "utf-8", "lines are passed on as they are")
		x.idle("lines are taken up to 1 MiB", "max-line-length")
		if header := x.text("remoteAddress", ""); header == "key" || header == "topic" { // other uses of it are refused there
			x.fault("remoteAddress", "events do not have their sender in a header")
		}
		if x.text("remoteAddressHeader", "") != "" {
			x.fault("remoteAddressHeader", "events do not have their sender in a header")
		}
	}
	x.idle("rows travel in batches of their own", "batchSize", "batchTimeout", "bufferMaxLines", "bufferMaxLineLength", "maxBatchCount")
	if len(feeds) == 0 { // what follows may have faults, too
		feeds = append(feeds, base)
	}
	interceptors := strings.Fields(x.text("interceptors", ""))
	for _, feed := range feeds {
		e := eventsOf(feed)
		if feed.first != "" {
			e.steps = append(e.steps, "select: {line: "+quoted(feed.first)+e.kept()+"}")
		}
		for _, i := range interceptors {
			e.intercept(f.part(x.at+"interceptors."+i, interceptorTypes))
		}
		flows = append(flows, f.flow("source "+name, e, f.sinks(x, e)))
	}
	x.end()
	return flows
}

// flow writes the flow of a source or a channel.
func (f *flume) flow(of string, e *events, sinks string) Flow {
	e.tidy()
	name := f.flowName(e.name)
	var b strings.Builder
	fmt.Fprintf(&b, "# made of %s, %s of the agent %s\nflow: %s\ndialect: spark\nsources:\n",
		path.Base(f.file), of, f.agent, name)
	for _, s := range e.sources {
		fmt.Fprintf(&b, "  %s\n", s)
	}
	if len(e.steps) > 0 {
		b.WriteString("steps:\n")
	}
	for _, s := range e.steps {
		fmt.Fprintf(&b, "  - %s\n", s)
	}
	fmt.Fprintf(&b, "sinks:\n%s", sinks)
	return Flow{name, []byte(b.String())}
}

func (d feed) with(name, text string) feed {
	d.sources = append(slices.Clone(d.sources), named(name)+": {"+text+"}")
	d.headers = maps.Clone(d.headers)
	return d
}

// door is where a source listens, and for whom: for all who reach it, as with Flume.
func (x *part) door(host, port string) string {
	at := x.text(host, "0.0.0.0")
	if port == "" {
		x.fault("port", "it is missing")
	}
	if at == "localhost" {
		at = "127.0.0.1"
	}
	text := "address: " + quoted(net.JoinHostPort(at, port))
	if ip := net.ParseIP(at); ip == nil || !ip.IsLoopback() {
		x.f.note(x.lineOf(host), "%s.%s%s = %s: all machines that reach it can send; from, in a flow, names networks", x.f.agent, x.at, host, at)
		text += `, from: ["0.0.0.0/0", "::/0"]`
	}
	return text
}

// syslog makes a feed for each set of headers that ports have.
func (x *part) syslog(name string, base feed, ports []string) (feeds []feed) {
	if len(ports) == 0 {
		x.fault("ports", "it is missing: name the ports")
	}
	header, zone := x.text("portHeader", ""), ""
	if local, err := time.LoadLocation(localZone()); err == nil && !strings.HasSuffix(local.String(), "UTC") {
		zone = ", zone: " + quoted(local.String())
	}
	for _, port := range ports {
		d := base
		if header != "" {
			d.headers = maps.Clone(base.headers)
			d.headers[header] = literal(port)
		}
		source := name
		if len(ports) > 1 {
			source = named(name, port)
		}
		d = d.with(source, fmt.Sprintf("syslog: {%s, protocol: %s, any: true%s}", x.door("host", port), x.kind[len(x.kind)-len("tcp"):], zone))
		feeds = joined(feeds, d, port)
	}
	return feeds
}

// joined adds a feed, or its source to the one whose events have the same headers.
func joined(feeds []feed, d feed, as string) []feed {
	if i := slices.IndexFunc(feeds, func(o feed) bool { return maps.Equal(o.headers, d.headers) }); i >= 0 {
		feeds[i].sources = append(feeds[i].sources, d.sources...)
		return feeds
	}
	if len(feeds) > 0 {
		d.name = named(d.name, as)
	}
	return append(feeds, d)
}

// taildir makes a feed for each set of headers that groups of files have.
func (x *part) taildir(base feed) (feeds []feed) {
	groups := strings.Fields(x.text("filegroups", ""))
	if len(groups) == 0 {
		x.fault("filegroups", "it is missing: name the groups of files")
		x.below("filegroups.") // they have no fault of their own
		x.below("headers.")
	}
	start := ", start: oldest" // Flume knows no parts of a log: it reads all files
	if strings.EqualFold(x.text("skipToEnd", "false"), "true") {
		start = ", start: end"
	}
	for _, g := range groups {
		at := x.text("filegroups."+g, "")
		if at == "" {
			x.fault("filegroups."+g, "it is missing: say which files are in the group")
			continue
		}
		folder, name := path.Split(at)
		which, err := some(folder, name, false)
		if err != nil {
			x.fault("filegroups."+g, "%v", err)
		}
		d := base
		d.headers = map[string]string{}
		for key, value := range x.below("headers." + g + ".") {
			d.headers[key] = literal(value)
		}
		x.fileHeader(&d, "fileHeader", "file", `^\S+ (.*):\d+$`)
		d = d.with(g, fmt.Sprintf("tail: {%s, empty: keep%s}", which, start))
		feeds = joined(feeds, d, g)
	}
	x.only("byteOffsetHeader", "false", "events have no place in a header")
	x.idle("weir keeps its places in its own folder, and begins anew there", "positionFile")
	x.idle("weir looks after files by itself", "idleTimeout", "writePosInterval", "cachePatternMatching", "maxBackoffSleep", "backoffSleepIncrement")
	return feeds
}

// fileHeader makes the header that a switch asks for, which is a part of where the line was read.
func (x *part) fileHeader(d *feed, name, key, expression string) {
	key = x.text(name+"Key", key)
	if strings.EqualFold(x.text(name, "false"), "true") {
		d.headers[key], d.first = "regexp_extract(origin(), "+literal(expression)+", 1)", "line"
		if name == "fileHeader" {
			d.pathHeader = key
		}
	}
}

func (x *part) spooldir() string {
	dir := x.text("spoolDir", "")
	if dir == "" {
		x.fault("spoolDir", "it is missing: name the folder")
	}
	which, err := some(dir, x.text("includePattern", "^.*$"), strings.EqualFold(x.text("recursiveDirectorySearch", "false"), "true"))
	if err != nil {
		x.fault("includePattern", "%v", err)
	}
	if ignored := x.text("ignorePattern", "^$"); ignored != "^$" {
		which += ", except: " + quoted(ignored)
		if err := expressed(ignored); err != nil {
			x.fault("ignorePattern", "%v", err)
		}
	}
	after, suffix := "after: rename", x.text("fileSuffix", ".COMPLETED") // files that have it were read, whatever becomes of others
	switch strings.ToLower(x.text("deletePolicy", "never")) {
	case "never":
	case "immediate":
		after = "after: delete"
	default:
		x.fault("deletePolicy", "it is never or immediate")
	}
	x.only("trackingPolicy", "rename", "files that were read get another name")
	x.only("deserializer", "LINE", "each line is an event")
	x.only("inputCharset", "UTF-8", "lines are passed on as they are")
	x.only("deserializer.outputCharset", "UTF-8", "lines are passed on as they are")
	x.idle("lines are passed on as they are", "decodeErrorPolicy")
	x.idle("a line is one event, however long it is", "deserializer.maxLineLength")
	x.idle("files are read as they come, and what was read of them is known from checkpoints", "consumeOrder", "trackerDir", "pollDelay", "maxBackoff")
	return fmt.Sprintf("files: {%s, format: text, exact: true, watch: 500ms, %s, suffix: %s}", which, after, quoted(suffix))
}

func (x *part) exec() string {
	command, shell := x.text("command", ""), strings.Fields(x.text("shell", ""))
	if command == "" {
		x.fault("command", "it is missing")
	}
	args := append(shell, command)
	if len(shell) == 0 {
		args = strings.Fields(command)
	}
	for i := range args {
		args[i] = quoted(args[i])
	}
	x.idle("what the command prints there is in the log when it fails", "logStdErr")
	again := ""
	if strings.EqualFold(x.text("restart", "false"), "true") {
		again = fmt.Sprintf(", every: %ds", max(1, number(x.text("restartThrottle", "10000"))/1000))
	}
	x.idle("a command that fails is started again", "restartThrottle")
	x.only("charset", "UTF-8", "lines are passed on as they are")
	dir, err := os.Getwd()
	if err != nil {
		dir = "/"
	}
	return fmt.Sprintf("exec: {command: [%s], folder: %s%s}", strings.Join(args, ", "), quoted(dir), again)
}
