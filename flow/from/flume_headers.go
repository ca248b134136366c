package from

import (
	"fmt"
	"maps"
	"slices"
	"strings"
)

const (
	// receivedColumn is the map of the headers with which an event arrived.
	receivedColumn = "source_headers"
	// arrivalTime is the header now, for a source that knows when each event arrived.
	arrivalTime = "cast(unix_millis(tick()) as string)"
)

// header returns the expression of a header, or false if no event has it.
func (e *events) header(name string) (string, bool) {
	value, ok := e.headers[name]
	if !ok && e.received {
		return receivedHeader(name), true
	}
	return value, ok
}

func receivedHeader(name string) string { return receivedColumn + "[" + literal(name) + "]" }

// written is like header, for a sink that writes the value. It returns now only if the sink has to read the clock.
func (e *events) written(sink *part, name string) (string, bool) {
	value, ok := e.header(name)
	switch {
	case value == now && e.ticks:
		value = arrivalTime
	case e.orNow[name] && e.ticks:
		value = "coalesce(" + value + ", " + arrivalTime + ")"
	case e.orNow[name]:
		sink.fault("type", "the timestamp interceptor sets the header %s only for events that lack it, which cannot be translated for this source: remove the interceptor, or let it set all", name)
	}
	return value, ok
}

// carried is the part of a select that keeps the received headers.
func (e *events) carried() string {
	if !e.received {
		return ""
	}
	return ", " + receivedColumn + ": " + receivedColumn
}

// sinkColumn returns the column in which the sinks find the value of an expression.
func sinkColumn(needs map[string]string, expression string) string {
	for i := 1; ; i++ {
		name := fmt.Sprint("value", i)
		if needs[name] == "" || needs[name] == expression {
			needs[name] = expression
			return name
		}
	}
}

// wholeEvents returns the options of a sink that writes bodies with all their headers.
func (x *part) wholeEvents(e *events, needs map[string]string) string {
	text := "body: line"
	if e.received {
		text += ", headers_from: " + receivedColumn
	}
	var columns, times []string
	for _, name := range slices.Sorted(maps.Keys(e.headers)) {
		if value, _ := e.written(x, name); value == now {
			times = append(times, quoted(name))
		} else {
			columns = append(columns, quoted(name)+": "+sinkColumn(needs, value))
		}
	}
	if len(columns) > 0 {
		text += ", headers: {" + strings.Join(columns, ", ") + "}"
	}
	if len(times) > 0 {
		text += ", time_headers: [" + strings.Join(times, ", ") + "]"
	}
	return text
}
