package duration

import (
	"testing"
	"time"
)

func TestParse(t *testing.T) {
	const day = 24 * time.Hour
	for text, want := range map[string]time.Duration{
		"0": 0, "0d": 0, "1h30m": 90 * time.Minute, "1d": day, "1d12h": 36 * time.Hour, "1.5d": 36 * time.Hour, ".5d": day / 2,
		"-1d1h": -25 * time.Hour, "+2d": 2 * day, "1d500ms": day + 500*time.Millisecond, "1d1µs": day + time.Microsecond,
		"7 d": 7 * day, "2 weeks": 14 * day, "10 mins": 10 * time.Minute, "1 day 2 hours": 26 * time.Hour, "106751d": 106751 * day,
	} {
		if got, err := Parse(text); err != nil || got != want {
			t.Errorf("%q is %v, %v: want %v", text, got, err, want)
		}
		if got, err := time.ParseDuration(Portable(text)); err != nil || got != want {
			t.Errorf("Go reads %q, which was %q, as %v, %v", Portable(text), text, got, err)
		}
	}
	for _, text := range []string{"", "-", "5", "d", "1d5", "1D", "1M", "1 month", "1y", "1..5d", "1d-1h", "--1d", " 1d", "0x", "106752d", "106751d24h"} {
		if got, err := Parse(text); err == nil || Portable(text) != text {
			t.Errorf("%q is %v, or %q: want an error", text, got, Portable(text))
		}
	}
}

func TestPortableKeepsGoSpelling(t *testing.T) {
	for text, want := range map[string]string{"90m": "90m", "1d": "24h", "1d30m": "24h30m0s"} {
		if got := Portable(text); got != want {
			t.Errorf("%q is %q, want %q", text, got, want)
		}
	}
}
