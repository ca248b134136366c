package from

import (
	"cmp"
	"fmt"
	"maps"
	"slices"
	"strings"
)

const optionalChannel = "an optional channel loses no events, and holds up the others while its sink is down"

// selector returns the condition on which each channel gets an event, or nil if all get all events.
func (x *part) selector(e *events, channels []string) map[string]string {
	switch kind := x.text("selector.type", "replicating"); strings.ToLower(kind) {
	case "replicating":
		x.idle(optionalChannel, "selector.optional")
	case "multiplexing":
		return x.multiplex(e, channels)
	default:
		x.fault("selector.type", "%s is not supported: use replicating or multiplexing", kind)
	}
	return nil
}

// multiplex translates a selector that chooses channels by a header. An event whose value has no mapping goes to the
// default channels, even if it also has optional ones.
func (x *part) multiplex(e *events, channels []string) map[string]string {
	header := x.text("selector.header", "flume.selector.header")
	value, ok := e.header(header)
	if !ok || value == now {
		x.fault("selector.header", "no interceptor makes the header %s", header)
		return nil
	}
	alternatives := map[string][]string{}
	send := func(setting, condition string) {
		for channel := range strings.FieldsSeq(x.text(setting, "")) {
			if !slices.Contains(channels, channel) {
				x.fault(setting, "the source has no channel %s, only %s", channel, strings.Join(channels, ", "))
			}
			alternatives[channel] = append(alternatives[channel], condition)
		}
	}
	var mapped []string
	for _, key := range slices.Sorted(maps.Keys(x.below("selector.mapping."))) {
		x.required("selector.mapping." + key)
		send("selector.mapping."+key, value+" = "+literal(key))
		mapped = append(mapped, literal(key))
	}
	for _, key := range slices.Sorted(maps.Keys(x.below("selector.optional."))) {
		send("selector.optional."+key, value+" = "+literal(key))
		x.f.note(x.lineOf("selector.optional."+key), optionalChannel)
	}
	unmapped := "true"
	if len(mapped) > 0 {
		unmapped = fmt.Sprintf("%s is null or %[1]s not in (%s)", value, strings.Join(mapped, ", "))
	}
	send("selector.default", unmapped)

	conditions := map[string]string{}
	for _, channel := range channels {
		if len(alternatives[channel]) == 0 {
			x.f.note(x.lineOf("channels"), "the selector sends nothing to %s", channel)
		}
		conditions[channel] = cmp.Or(strings.Join(alternatives[channel], " or "), "false")
	}
	return conditions
}

// routeStep returns the step that gives each outlet its events, or "" if all get all. The outlets of one channel share
// its events.
func routeStep(channels []string, by map[string][]outlet, conditions map[string]string) string {
	var routes []string
	needed := false
	for _, channel := range channels {
		for i, o := range by[channel] {
			condition := conditions[channel]
			if n := len(by[channel]); n > 1 {
				if condition != "" {
					condition = "(" + condition + ") and "
				}
				condition += fmt.Sprintf("crc32(coalesce(line, '')) %% %d = %d", n, i)
			}
			needed = needed || condition != ""
			routes = append(routes, o.name+": "+quoted(cmp.Or(condition, "true")))
		}
	}
	if !needed {
		return ""
	}
	return "route: {all: {" + strings.Join(routes, ", ") + "}}"
}
