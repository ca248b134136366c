package driver

import (
	"fmt"
	"math/big"
	"regexp"
	"strings"
	"time"
)

var (
	decimalText = regexp.MustCompile(`^-?\d{1,40}(?:\.(\d{1,20}))?$`)
	timeText    = regexp.MustCompile(`^\d{4}-\d\d-\d\d(?:([T ])\d\d:\d\d:\d\d(?:\.(\d{1,9}))?(Z|[+-]\d\d(?::?\d\d)?)?)?$`)
	zoneLayouts = map[int]string{len("Z"): "Z07:00", len("+01"): "-07", len("+0100"): "-0700", len("+01:00"): "-07:00"}
)

// A cursorValue is a time or a number, with the notation in which the server wrote it. The zero value is unset, and
// less than all others.
type cursorValue struct {
	text string

	number *big.Rat // nil for a time
	scale  int

	time   time.Time
	layout string
}

func parseCursor(text string) (v cursorValue, err error) {
	v.text = text
	if m := decimalText.FindStringSubmatch(text); m != nil {
		v.number, _ = new(big.Rat).SetString(text)
		v.scale = len(m[1])
		return v, nil
	}
	m := timeText.FindStringSubmatch(text)
	if m == nil {
		return v, fmt.Errorf("%.100q is neither a number nor a time such as 2026-01-31T12:00:00Z", text)
	}
	v.layout = time.DateOnly
	if m[1] != "" {
		v.layout += m[1] + time.TimeOnly
	}
	if m[2] != "" {
		v.layout += "." + strings.Repeat("0", len(m[2]))
	}
	v.layout += zoneLayouts[len(m[3])]
	v.time, err = time.ParseInLocation(v.layout, text, time.UTC)
	return v, err
}

func (v cursorValue) MarshalText() ([]byte, error) { return []byte(v.text), nil }

func (v *cursorValue) UnmarshalText(text []byte) (err error) {
	*v, err = parseCursor(string(text))
	return err
}

func (v cursorValue) isSet() bool { return v.text != "" }

// comparableTo is false for a time and a number.
func (v cursorValue) comparableTo(w cursorValue) bool {
	return !v.isSet() || !w.isSet() || (v.number == nil) == (w.number == nil)
}

func (v cursorValue) less(w cursorValue) bool {
	switch {
	case !v.isSet() || !w.isSet():
		return w.isSet()
	case v.number != nil && w.number != nil:
		return v.number.Cmp(w.number) < 0
	}
	return v.time.Before(w.time)
}

// withTime returns a time in the notation of v, rounded down. It is unset if the notation cannot express the time.
func (v cursorValue) withTime(t time.Time) cursorValue {
	w, err := parseCursor(t.In(v.time.Location()).Format(v.layout))
	if err != nil {
		return cursorValue{}
	}
	return w
}

// minus lowers a number. One that is not negative stops at 0.
func (v cursorValue) minus(n int64) cursorValue {
	lower := new(big.Rat).Sub(v.number, big.NewRat(n, 1))
	if lower.Sign() < 0 && v.number.Sign() >= 0 {
		lower.SetInt64(0)
	}
	if n != 0 {
		v.number, v.text = lower, lower.FloatString(v.scale)
	}
	return v
}
