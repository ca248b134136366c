package from

import (
	"fmt"
	"maps"
	"net"
	"os"
	"regexp"
	"slices"
	"strings"
)

var interceptorTypes = map[string]string{
	"timestamp": "timestamp", "org.apache.flume.interceptor.timestampinterceptor": "timestamp",
	"host": "host", "org.apache.flume.interceptor.hostinterceptor": "host",
	"static": "static", "org.apache.flume.interceptor.staticinterceptor": "static",
	"regex_filter": "regex_filter", "org.apache.flume.interceptor.regexfilteringinterceptor": "regex_filter",
	"regex_extractor": "regex_extractor", "org.apache.flume.interceptor.regexextractorinterceptor": "regex_extractor",
	"search_replace": "search_replace", "org.apache.flume.interceptor.searchandreplaceinterceptor": "search_replace",
}

// now is the header that the interceptor timestamp makes: no expression tells the time.
const now = "\x00now"

// events are what passes interceptors: lines, and headers that are expressions until a sink wants them.
type events struct {
	feed
	steps []string
	made  []string        // columns of headers, in order
	orNow map[string]bool // headers that are the current time where their expression is null
}

func eventsOf(d feed) *events { return &events{feed: d, orNow: map[string]bool{}} }

// tidy leaves out the columns that nothing uses.
func (e *events) tidy() {
	for i, text := range slices.Backward(e.made) {
		if all := strings.Join(e.steps, " "); strings.Count(all, fmt.Sprintf("header%d", i+1)) > 1 {
			continue
		}
		for s := range e.steps {
			e.steps[s] = strings.Replace(e.steps[s], text, "", 1)
		}
	}
	e.steps = slices.DeleteFunc(e.steps, func(s string) bool { return s == `select: {line: "line"}` })
}

// constant returns the text of a header that is the same for all events.
func constant(expression string) (string, bool) {
	if !strings.HasPrefix(expression, "'") || strings.Contains(strings.TrimSuffix(expression[1:], "'"), "'") && !strings.Contains(expression, `\'`) {
		return "", false
	}
	return strings.NewReplacer(`\\`, `\`, `\'`, `'`).Replace(strings.TrimSuffix(expression[1:], "'")), true
}

// kept makes columns of the headers that depend on the line or its record, beside a line that is made anew.
func (e *events) kept() string {
	text := e.carried()
	for _, name := range slices.Sorted(maps.Keys(e.headers)) {
		if _, ok := constant(e.headers[name]); ok || e.headers[name] == now {
			continue
		}
		column := fmt.Sprint("header", len(e.made)+1)
		e.made = append(e.made, ", "+column+": "+quoted(e.headers[name]))
		text += e.made[len(e.made)-1]
		e.headers[name] = column
	}
	return text
}

// shown makes an object of the headers, "" without.
func (e *events) shown() string {
	var all []string
	for _, name := range slices.Sorted(maps.Keys(e.headers)) {
		if e.headers[name] != now {
			all = append(all, literal(name)+", "+e.headers[name])
		}
	}
	if len(all) == 0 {
		return ""
	}
	return "map(" + strings.Join(all, ", ") + ")"
}

func (e *events) intercept(x *part) {
	set := func(name, value, preserve string) {
		keeps := strings.EqualFold(x.text("preserveExisting", preserve), "true")
		old, ok := e.header(name)
		_, fixed := constant(old)
		switch {
		case !ok || !keeps:
			e.headers[name], e.orNow[name] = value, false
		case fixed || old == now || e.orNow[name] || slices.Contains(e.always, name): // all events have the header
		case value == now:
			e.headers[name], e.orNow[name] = old, true
		default:
			e.headers[name] = "coalesce(" + old + ", " + value + ")"
		}
	}
	switch x.kind {
	case "":
		return
	case "timestamp":
		set(x.text("headerName", x.text("header", "timestamp")), now, "false")
	case "host":
		name, err := localHost(strings.EqualFold(x.text("useIP", "true"), "true"))
		if err != nil {
			x.fault("type", "this machine has no name: %v", err)
		}
		set(x.text("hostHeader", "host"), literal(name), "false")
	case "static":
		set(x.text("key", "key"), literal(x.text("value", "value")), "true")
	case "regex_filter":
		condition := "regexp_like(line, " + literal(x.expression("regex", ".*")) + ")"
		if strings.EqualFold(x.text("excludeEvents", "false"), "true") {
			condition = "not " + condition
		}
		e.steps = append(e.steps, "where: "+quoted(condition))
	case "regex_extractor":
		regex := x.expression("regex", "")
		serializers := strings.Fields(x.text("serializers", ""))
		if compiled, err := regexp.Compile(regex); err == nil && regex != "" && compiled.NumSubexp() < len(serializers) {
			x.fault("serializers", "the regular expression has only %d groups: remove the serializers that have none", compiled.NumSubexp())
		}
		for i, s := range serializers {
			text := fmt.Sprintf("nullif(regexp_extract(line, %s, %d), '')", literal(regex), i+1)
			switch kind := x.text("serializers."+s+".type", "default"); {
			case strings.HasSuffix(kind, "RegexExtractorInterceptorMillisSerializer"):
				text = milliseconds(text, x.text("serializers."+s+".pattern", ""))
			case kind != "default" && !strings.HasSuffix(kind, "RegexExtractorInterceptorPassThroughSerializer"):
				x.fault("serializers."+s+".type", "%s is not to be had: headers have what the group matches", kind)
			}
			if name := x.text("serializers."+s+".name", ""); name == "" {
				x.fault("serializers."+s+".name", "it is missing")
			} else if old, ok := e.header(name); ok && old != now { // it stays where the expression does not match
				e.headers[name] = "coalesce(" + text + ", " + old + ")"
			} else {
				e.headers[name], e.orNow[name] = text, old == now
			}
		}
	case "search_replace":
		line := fmt.Sprintf("regexp_replace(line, %s, %s)", literal(x.expression("searchPattern", "")), literal(x.text("replaceString", "")))
		e.steps = append(e.steps, "select: {line: "+quoted(line)+e.kept()+"}")
		x.only("charset", "UTF-8", "lines are passed on as they are")
	}
	x.end()
}

// localHost returns this machine's address, or the name by which others know it.
func localHost(address bool) (string, error) {
	name, err := os.Hostname()
	if err != nil {
		return "", err
	}
	if all, err := net.LookupHost(name); err == nil && len(all) > 0 {
		name = all[0]
	}
	if !address {
		if all, err := net.LookupAddr(name); err == nil && len(all) > 0 {
			name = strings.TrimSuffix(all[0], ".")
		}
	}
	return name, nil
}

// localZone returns the name of this machine's time zone, or "".
func localZone() string {
	zone := os.Getenv("TZ")
	if link, err := os.Readlink("/etc/localtime"); err == nil && zone == "" {
		_, zone, _ = strings.Cut(link, "zoneinfo/")
	}
	return zone
}

// milliseconds makes a number of a time that a pattern describes, in the zone of this machine.
func milliseconds(text, pattern string) string {
	text = "to_timestamp(" + text + ", " + literal(pattern) + ")"
	if zone := localZone(); zone != "" {
		text = "to_utc_timestamp(" + text + ", " + literal(zone) + ")"
	}
	return "cast(unix_millis(" + text + ") as string)"
}
