package from

import (
	"fmt"
	"regexp"
	"slices"
	"strings"
)

// Between a reader and a writer, dates and timestamps are typed columns. JSON and CSV have them as text in a format, or
// as milliseconds since 1970.

var (
	timeFormats = map[string]string{"date": "Date Format", "timestamp": "Timestamp Format"}
	// timePattern matches the formats that SimpleDateFormat and Spark read alike.
	timePattern = regexp.MustCompile(`^(yyyy|MMM?|dd|HH|mm|ss|SSS|XXX|'[A-Z]'|[-/.:, _])*$`)
)

func (p *processor) timeFormat(kind string) string {
	format := p.word(timeFormats[kind])
	if !timePattern.MatchString(format) {
		p.fault(timeFormats[kind], "%s: want a pattern of yyyy, MM, MMM, dd, HH, mm, ss, SSS and XXX", format)
	}
	p.n.note(p.at, "%s: the flow reads and writes times in UTC, and NiFi in the zone of its server", p.name)
	return format
}

// parseTime returns the timestamp that a service makes of a value.
func (p *processor) parseTime(kind, value string) string {
	millis, format := "timestamp_millis(cast("+value+" as long))", p.timeFormat(kind)
	if format == "" && p.kind == "CSVReader" {
		p.fault(timeFormats[kind], "it is missing, and the schema has a %s", kind)
	}
	parsed := "to_timestamp(cast(" + value + " as string), " + sqlText(format) + ")"
	switch {
	case format == "":
		return millis
	case p.kind == "CSVReader":
		return parsed
	}
	return fmt.Sprintf(`if(startswith(to_json(%s), '"'), %s, %s)`, value, parsed, millis)
}

// checkTimeFormats refuses formats if only NiFi would know to which fields they apply.
func (p *processor) checkTimeFormats(fieldsKnown bool) {
	for _, name := range []string{"Date Format", "Time Format", "Timestamp Format"} {
		if p.text("", name) != "" && !fieldsKnown {
			p.fault(name, "a flow must know which fields are times: give this service a schema")
		}
	}
}

// formatTimes converts dates and timestamps as the JSON or CSV writer s does.
func (w *way) formatTimes(p, s *processor) {
	s.checkTimeFormats(w.timesKnown)
	if w.times == nil {
		return
	}
	changes := slices.Clone(w.times)
	for i, f := range changes {
		changes[i].value = "unix_millis(cast(" + sqlName(f.name) + " as timestamp))"
		if format := s.timeFormat(f.value); format != "" {
			changes[i].value = "date_format(" + sqlName(f.name) + ", " + sqlText(format) + ")"
		}
	}
	columns := w.columns
	w.reshape(p, "set: "+fieldMap(changes))
	w.columns, w.times = columns, nil
}

// needNoTimes refuses a property that computes with a date or a timestamp, which has another text in NiFi.
func (w *way) needNoTimes(p *processor, name string) {
	for _, f := range w.times {
		if strings.Contains(strings.ToLower(name+" "+p.text("", name)), strings.ToLower(f.name)) {
			p.fault(name, "it may use the %s %s: write this step by hand, or declare the field as a string", f.value, f.name)
		}
	}
}
