package from

import (
	"fmt"
	"math"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
)

var dataSize = regexp.MustCompile(`^(\d+)\s*([KMG]?)B$`)

// generate translates GenerateFlowFile. If it only triggers a query or a GET request, that becomes the source.
func (n *nifi) generate(p *processor, w *way) (source string, at *processor) {
	custom := p.has("generate-ff-custom-text", "Custom Text")
	text, size, batch := p.text("", custom), p.text("0B", "File Size"), p.count(1, "Batch Size")
	binary, unique := p.text("Text", "Data Format") != "Text", p.text("false", "Unique FlowFiles") == "true"
	if kind := p.word("mime-type", "Mime Type"); kind != "" {
		w.attributes["mime.type"] = sqlText(kind)
	}
	n.setAttributes(p, w)
	next := p.next("success")
	if len(next) == 1 && batch == 1 {
		switch to := next[0]; {
		case to.kind == "InvokeHTTP" && to.method() == "GET":
			n.onward(p, w)
			return n.poll(to, p, w), to
		case strings.HasPrefix(to.kind, "ExecuteSQL") && known(to.kind):
			n.onward(p, w)
			return n.scheduledQuery(to, p, text, w), to
		}
	}
	w.text, w.bodies = "line", !oneLine(text)
	source = "timer: {every: " + n.span(p)
	switch m := dataSize.FindStringSubmatch(strings.ToUpper(strings.TrimSpace(size))); {
	case text != "" && !binary && !unique:
		p.word(custom) // refuses the Expression Language
		source += ", text: " + quoted(text)
	case m == nil:
		p.fault("File Size", "want a whole size such as 10 KB")
	case m[1] == "0", len(next) == 1 && next[0].ignoresContent():
	case binary:
		p.fault("Data Format", "a timer makes only text")
	default:
		source += ", random_size: " + m[1] + strings.TrimPrefix(m[2]+"iB", "iB")
		w.bodies = false
		n.note(p.at, "%s: the random text has only letters and digits, and is new for each record", p.name)
	}
	if batch > 1 {
		source += fmt.Sprint(", records: ", batch)
	}
	return source + "}", p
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
