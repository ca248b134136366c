// Package duration reads the durations that users write in flags, files, options and parameters.
//
// Concurrency: it has no state. Durability: older versions read only Go's spelling, so store what Portable returns.
package duration

import (
	"errors"
	"math"
	"regexp"
	"strings"
	"time"
)

var errInvalid = errors.New("want a duration such as 500ms, 10s, 1h30m or 1d")

// A unit is a multiple of one that Go knows.
type unit struct {
	base  string
	times time.Duration
}

var units = map[string]unit{
	"ns": {"ns", 1}, "us": {"us", 1}, "µs": {"us", 1}, "μs": {"us", 1},
	"ms": {"ms", 1}, "milli": {"ms", 1}, "millisecond": {"ms", 1},
	"s": {"s", 1}, "sec": {"s", 1}, "second": {"s", 1},
	"m": {"m", 1}, "min": {"m", 1}, "minute": {"m", 1},
	"h": {"h", 1}, "hour": {"h", 1},
	"d": {"h", 24}, "day": {"h", 24}, "week": {"h", 7 * 24},
}

var term = regexp.MustCompile(`^([0-9.]+)\s*(\pL+)\s*`)

// Parse reads a duration as Go writes it (1h30m), with days (1d12h, 1.5d), or as Flink writes it (10 min, 7 days).
// A day is 24 hours. Only 0 needs no unit.
func Parse(text string) (time.Duration, error) {
	if d, err := time.ParseDuration(text); err == nil {
		return d, nil
	}
	rest, negative := strings.CutPrefix(text, "-")
	if !negative {
		rest = strings.TrimPrefix(rest, "+")
	}
	var sum time.Duration
	for more := true; more; more = rest != "" {
		m := term.FindStringSubmatch(rest)
		if m == nil {
			return 0, errInvalid
		}
		u, known := units[m[2]]
		if !known {
			u, known = units[strings.TrimSuffix(m[2], "s")]
		}
		d, err := time.ParseDuration(m[1] + u.base)
		if !known || err != nil || d > (math.MaxInt64-sum)/u.times {
			return 0, errInvalid
		}
		sum, rest = sum+d*u.times, rest[len(m[0]):]
	}
	if negative {
		sum = -sum
	}
	return sum, nil
}

// Portable returns a duration in a spelling that time.ParseDuration reads. It returns text unchanged if that already
// holds, or if text is not a duration.
func Portable(text string) string {
	d, err := Parse(text)
	if _, notGo := time.ParseDuration(text); err != nil || notGo == nil {
		return text
	}
	if hours, whole := strings.CutSuffix(d.String(), "h0m0s"); whole {
		return hours + "h"
	}
	return d.String()
}
