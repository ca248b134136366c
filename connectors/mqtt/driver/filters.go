package driver

import (
	"errors"
	"fmt"
	"math"
	"slices"
	"strings"
	"unicode/utf8"
)

// checkText refuses what is neither a topic nor a topic filter.
func checkText(s string) error {
	switch {
	case s == "":
		return errors.New("it is empty")
	case len(s) > math.MaxUint16:
		return fmt.Errorf("it has %d bytes, and MQTT allows %d", len(s), math.MaxUint16)
	case strings.Contains(s, "\x00") || !utf8.ValidString(s):
		return errors.New("MQTT only allows UTF-8 without NUL characters")
	}
	return nil
}

// checkTopic refuses a topic to which nothing can be published.
func checkTopic(topic string) error {
	err := checkText(topic)
	if err == nil && strings.ContainsAny(topic, "+#") {
		err = errors.New("+ and # are only allowed in subscriptions")
	}
	if err != nil {
		return fmt.Errorf("the topic is %.100q: %w", topic, err)
	}
	return nil
}

// checkFilter refuses a filter to which nobody can subscribe.
func checkFilter(filter string) error {
	err := checkText(filter)
	levels := strings.Split(filter, "/")
	for i, level := range levels {
		if strings.ContainsAny(level, "+#") && level != "+" && (level != "#" || i < len(levels)-1) {
			err = errors.New("+ must be a whole level, and # the whole last level, as in plant/+/sensors/#")
		}
	}
	if err != nil {
		return fmt.Errorf("the topic filter is %.100q: %w", filter, err)
	}
	return nil
}

// unshared returns the filter within a shared subscription, and whether it is one.
func unshared(filter string) (string, bool) {
	if rest, ok := strings.CutPrefix(filter, "$share/"); ok {
		_, rest, _ = strings.Cut(rest, "/")
		return rest, true
	}
	return strings.CutPrefix(filter, "$queue/")
}

// join returns the narrowest filter that matches all that two filters match, if some topic matches both. A topic is a
// filter that matches itself.
func join(a, b string) (both string, overlap bool) {
	if strings.HasPrefix(a, "$") != strings.HasPrefix(b, "$") { // wildcards do not match a first level such as $SYS
		return "", false
	}
	x, y := strings.Split(a, "/"), strings.Split(b, "/")
	var levels []string
	for i := range max(len(x), len(y)) {
		switch {
		case i < len(x) && x[i] == "#", i < len(y) && y[i] == "#": // it also matches its parent
			return strings.Join(append(levels, "#"), "/"), true
		case i >= len(x) || i >= len(y):
			return "", false
		case x[i] == y[i]:
			levels = append(levels, x[i])
		case x[i] == "+" || y[i] == "+":
			levels = append(levels, "+")
		default:
			return "", false
		}
	}
	return strings.Join(levels, "/"), true
}

func overlaps(a, b string) bool {
	_, overlap := join(a, b)
	return overlap
}

// disjoint returns filters that match all that the given ones do, and of which no two match the same topic. A broker
// may send a message once for each subscription that it matches, and nothing tells such a copy from a message that was
// published twice. Shared subscriptions stay as they are, because the broker distributes each one separately.
func disjoint(filters []string) (out []string) {
	for _, filter := range filters {
		_, shared := unshared(filter)
		for i := 0; i < len(out); i++ {
			_, other := unshared(out[i])
			both, overlap := join(out[i], filter)
			if out[i] == filter || overlap && !shared && !other {
				filter, out, i = both, slices.Delete(out, i, i+1), -1 // the wider filter may overlap earlier ones
			}
		}
		out = append(out, filter)
	}
	return out
}

// A selection is the filters of a source and the subscriptions that serve them. It does not change.
type selection struct {
	filters       []string // as declared
	subscriptions []string // disjoint
	wider         []string // subscriptions that may match more than the filters
}

func newSelection(filters []string) selection {
	s := selection{filters: filters, subscriptions: disjoint(filters)}
	for _, sub := range s.subscriptions {
		if !slices.Contains(filters, sub) {
			s.wider = append(s.wider, sub)
		}
	}
	return s
}

// within returns the filters that a subscription serves.
func (s selection) within(subscription string) (filters []string) {
	for _, filter := range s.filters {
		if overlaps(filter, subscription) {
			filters = append(filters, filter)
		}
	}
	return filters
}

// unwanted reports whether a topic arrives only because a subscription is wider than the filters.
func (s selection) unwanted(topic string) bool {
	matches := func(filter string) bool {
		filter, _ = unshared(filter)
		return overlaps(filter, topic)
	}
	return slices.ContainsFunc(s.wider, matches) && !slices.ContainsFunc(s.filters, matches)
}
