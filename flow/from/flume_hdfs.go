package from

import (
	"cmp"
	"fmt"
	"math"
	"net/url"
	"os"
	"path"
	"regexp"
	"strings"
	"time"
)

// hdfsSink translates an hdfs sink. In a failover group, a sink cannot keep files open over checkpoints.
func (x *part) hdfsSink(e *events, needs map[string]string, failover bool) string {
	t := &pathTemplate{x: x, e: e, needs: needs}
	base, folder := x.hdfsPath()
	text := "files: {path: " + quoted(base)
	if folder = strings.Trim(path.Clean("/"+t.translate("hdfs.path", folder)), "/"); folder != "" {
		text += ", folder: " + quoted(folder)
	}
	prefix := t.translate("hdfs.filePrefix", x.text("hdfs.filePrefix", "FlumeData"))
	if strings.Contains(prefix, "/") {
		x.fault("hdfs.filePrefix", "it contains a folder: move that to hdfs.path")
	}
	text += ", file_prefix: " + quoted(prefix)
	if suffix := x.text("hdfs.fileSuffix", ""); suffix != "" {
		text += ", file_suffix: " + quoted(suffix)
	}
	text += t.timeOptions() + x.hdfsFormat(e, needs) + x.rolling(failover)
	for _, name := range []string{"hdfs.kerberosPrincipal", "hdfs.kerberosKeytab", "hdfs.proxyUser"} {
		if x.text(name, "") != "" {
			x.fault(name, "all sinks write as the user of the process: remove this setting, and name that user's keytab in KRB5_CLIENT_KTNAME")
		}
	}
	x.idle("files appear only when they are complete", "hdfs.inUsePrefix", "hdfs.inUseSuffix", "hdfs.emptyInUseSuffix")
	x.idle("files are written with checkpoints, and retried until they succeed", "hdfs.batchSize", "hdfs.txnEventMax", "hdfs.maxOpenFiles", "hdfs.minBlockReplicas",
		"hdfs.callTimeout", "hdfs.threadsPoolSize", "hdfs.rollTimerPoolSize", "hdfs.closeTries", "hdfs.retryInterval", "hdfs.useRawLocalFileSystem")
	return text + "}"
}

var (
	hadoopURL    = regexp.MustCompile(`(?s)^(?:([A-Za-z][A-Za-z0-9+.-]*):)?(?://([^/]*))?(.*)$`)
	storeSchemes = map[string]string{"": "hdfs", "hdfs": "hdfs", "s3": "s3", "s3a": "s3", "s3n": "s3", "gs": "gs"}
)

// hdfsPath cuts hdfs.path before the first folder that has an escape, or that a URL cannot hold as it is.
func (x *part) hdfsPath() (base, folder string) {
	m := hadoopURL.FindStringSubmatch(x.required("hdfs.path"))
	scheme, host, dir := strings.ToLower(m[1]), m[2], path.Clean("/"+m[3])
	if i := strings.IndexAny(dir, "%?# "); i >= 0 {
		i = strings.LastIndex(dir[:i], "/")
		dir, folder = cmp.Or(dir[:i], "/"), dir[i+1:]
	}
	_, err := url.Parse("//" + host)
	switch {
	case m[0] == "":
	case host == "" && !strings.HasPrefix(m[3], "/"):
		x.fault("hdfs.path", "a relative path depends on Flume's user: write the absolute path")
	case scheme == "file":
		return dir, folder
	case storeSchemes[scheme] == "":
		x.fault("hdfs.path", "the file system %s is not supported: use hdfs, file, s3a or gs", scheme)
	case err != nil || strings.ContainsAny(host, "@%?#"):
		x.fault("hdfs.path", "want a fixed host or bucket, without credentials")
	case host == "":
		x.f.note(x.lineOf("hdfs.path"), "%s.%shdfs.path names no NameNode: set HADOOP_CONF_DIR, whose fs.defaultFS must be an hdfs:// URL", x.f.agent, x.at)
	}
	return storeSchemes[scheme] + "://" + host + dir, folder
}

func (x *part) sequenceFile(e *events, needs map[string]string) string {
	values := map[string]string{"Writable": "bytes", "Text": "text"}[x.text("hdfs.writeFormat", "Writable")]
	if values == "" {
		x.fault("hdfs.writeFormat", "only Writable and Text can be translated")
	}
	if x.text("hdfs.codeC", "") != "" {
		x.fault("hdfs.codeC", "a compressed SequenceFile is not supported: remove the codec, or set hdfs.fileType = CompressedStream")
	}
	x.idle("it does not apply to a SequenceFile", "serializer", "serializer.appendNewline")
	text := ", format: text, column: line, sequence_file: " + values
	if value, ok := e.written(x, "timestamp"); ok && value != now {
		text += ", sequence_key: " + sinkColumn(needs, value)
	}
	return text
}

func (x *part) hdfsFormat(e *events, needs map[string]string) string {
	text := ", format: text, column: line, line_breaks: true"
	codec := x.text("hdfs.codeC", "")
	switch kind := x.text("hdfs.fileType", "SequenceFile"); strings.ToLower(kind) {
	case "datastream":
		if codec != "" {
			x.fault("hdfs.codeC", "a DataStream is not compressed: set hdfs.fileType = CompressedStream")
		}
	case "compressedstream":
		short := strings.TrimSuffix(strings.TrimPrefix(strings.ToLower(codec), "org.apache.hadoop.io.compress."), "codec")
		compression := map[string]string{"gzip": "gzip", "zstandard": "zstd"}[short]
		if compression == "" {
			x.fault("hdfs.codeC", "the codec %q is not supported: use gzip or zstandard", codec)
		}
		text += ", compression: " + compression
	case "sequencefile":
		return x.sequenceFile(e, needs)
	default:
		x.fault("hdfs.fileType", "%s is no file type: want SequenceFile, DataStream or CompressedStream", kind)
	}
	x.only("serializer", "TEXT", "each event is a line")
	x.only("serializer.appendNewline", "true", "each event is a line")
	x.idle("it applies only to a SequenceFile", "hdfs.writeFormat")
	return text
}

func (x *part) rolling(failover bool) (text string) {
	if n := x.integer("hdfs.rollSize", 1024, 0, math.MaxInt64); n > 0 {
		text += fmt.Sprint(", target_file_size: ", n)
	}
	if n := x.integer("hdfs.rollCount", 10, 0, math.MaxInt64); n > 0 {
		text += fmt.Sprint(", max_file_rows: ", n)
	}
	interval, idle := x.integer("hdfs.rollInterval", 30, 0, math.MaxInt32), x.integer("hdfs.idleTimeout", 0, 0, math.MaxInt32)
	note := func(name, effect string) { x.f.note(x.lineOf(name), "%s.%s%s: %s", x.f.agent, x.at, name, effect) }
	switch {
	case failover:
		note("hdfs.rollInterval", "in a failover group, every checkpoint closes the files")
		return text
	case interval == 0 && idle > 0:
		interval = idle
		note("hdfs.idleTimeout", "a file is closed at this age, whether or not it is idle")
	case interval == 0:
		interval = 3600
		note("hdfs.rollInterval", "a file is closed after an hour at the latest, because it is not visible before")
	case idle > 0:
		note("hdfs.idleTimeout", "an idle file stays open until hdfs.rollInterval has passed")
	}
	return text + fmt.Sprintf(", roll_interval: %ds", interval)
}

// A pathTemplate turns the escapes of one hdfs sink into those of a files sink.
type pathTemplate struct {
	x     *part
	e     *events
	needs map[string]string
	timed string // a setting with a time escape
	exact bool   // there is a %t, which Flume does not round
}

var pathToken = regexp.MustCompile(`%[\w%]|%\{[\w.-]+\}|%\[\w+\]|[%{}]`)

func (t *pathTemplate) translate(setting, text string) string {
	plain := func(text string) string {
		if strings.ContainsAny(text, "{}") || strings.Contains("/"+text+"/", "/../") {
			t.x.fault(setting, "%q cannot be part of a path: remove braces and ..", text)
		}
		return strings.ReplaceAll(text, "%", "%%")
	}
	return pathToken.ReplaceAllStringFunc(text, func(token string) string {
		switch {
		case len(token) == 1 || token == "%%":
			return plain(token[:1])
		case token[1] == '[':
			return plain(t.host(setting, token))
		case token[1] == '{':
			value, ok := t.e.written(t.x, token[2:len(token)-1])
			if !ok {
				t.x.f.note(t.x.lineOf(setting), "%s is empty, because no event has that header", token)
				return ""
			}
			if fixed, ok := constant(value); ok {
				return plain(fixed)
			}
			return t.column(setting, token, value)
		case token == "%D":
			token = "%m/%d/%y"
		case !strings.Contains("YymndejHkIlMSpaAbBzst", token[1:]):
			t.x.fault(setting, "the escape %s is not supported: compose the time of others, such as %%Y-%%m-%%d", token)
		}
		t.timed, t.exact = setting, t.exact || token == "%t"
		return token
	})
}

func (t *pathTemplate) column(setting, token, value string) string {
	switch {
	case value == now:
		t.x.fault(setting, "%s is the time of the timestamp interceptor: use %%t", token)
	case token == "%{"+t.e.pathHeader+"}":
		t.x.fault(setting, "%s is a whole path, and a header cannot add folders: use basenameHeader, or a header for each file group", token)
	}
	t.x.f.note(t.x.lineOf(setting), "%s: a missing or empty header becomes null or __HIVE_DEFAULT_PARTITION__, and characters such as / and : are percent-escaped", token)
	return "{" + sinkColumn(t.needs, value) + "}"
}

func (t *pathTemplate) host(setting, token string) (name string) {
	var err error
	switch strings.ToLower(token) {
	case "%[localhost]":
		name, err = os.Hostname()
	case "%[ip]":
		name, err = localHost(true)
	case "%[fqdn]":
		name, err = localHost(false)
	default:
		t.x.fault(setting, "%s is no escape: want %%[localhost], %%[IP] or %%[FQDN]", token)
	}
	if err != nil {
		t.x.fault(setting, "this machine has no name: %v", err)
	}
	return name
}

// timeOptions says which time the translated escapes show.
func (t *pathTemplate) timeOptions() string {
	x := t.x
	if t.timed == "" {
		x.idle("the path has no time escape", "hdfs.useLocalTimeStamp", "hdfs.timeZone", "hdfs.round", "hdfs.roundUnit", "hdfs.roundValue")
		return ""
	}
	text := ", time: clock"
	if !x.is("hdfs.useLocalTimeStamp") {
		switch value, ok := t.e.written(x, "timestamp"); {
		case t.e.unconnected || value == now:
		case ok:
			text = ", time_column: " + sinkColumn(t.needs, value)
		default:
			x.fault(t.timed, "time escapes need the header timestamp: add a timestamp interceptor, or set hdfs.useLocalTimeStamp = true")
		}
	}
	return text + ", time_zone: " + quoted(x.timeZone()) + t.rounding()
}

var wholeHours = regexp.MustCompile(`^GMT([+-])0?(\d\d??)(?::?00)?$`)

func (x *part) timeZone() string {
	zone := x.text("hdfs.timeZone", cmp.Or(localZone(), "UTC"))
	if m := wholeHours.FindStringSubmatch(zone); m != nil {
		zone = "Etc/GMT" + map[string]string{"+": "-", "-": "+"}[m[1]] + m[2] // these zones have the opposite sign
	}
	if _, err := time.LoadLocation(zone); err != nil {
		x.fault("hdfs.timeZone", "%s is not known: want a name such as Europe/Berlin", zone)
	}
	return zone
}

func (t *pathTemplate) rounding() string {
	x := t.x
	if !x.is("hdfs.round") {
		x.idle("hdfs.round is not true", "hdfs.roundUnit", "hdfs.roundValue")
		return ""
	}
	unit := strings.ToLower(x.text("hdfs.roundUnit", "second"))
	limit := map[string]int64{"second": 60, "minute": 60, "hour": 24}[unit]
	if limit == 0 {
		x.f.note(x.lineOf("hdfs.roundUnit"), "%s is not second, minute or hour: as in Flume, times are not rounded", unit)
		x.text("hdfs.roundValue", "")
		return ""
	}
	if t.exact {
		x.fault("hdfs.round", "Flume does not round %%t, but a flow rounds all escapes: leave one of the two out")
	}
	return fmt.Sprintf(", time_round: %d%c", x.integer("hdfs.roundValue", 1, 1, limit), unit[0])
}
