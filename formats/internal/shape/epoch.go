package shape

import (
	"fmt"
	"time"
)

// Time returns the moment that is v units after the start of 1970.
func (u EpochUnit) Time(v int64) (time.Time, error) {
	var t time.Time
	switch u {
	case EpochSeconds:
		t = time.Unix(v, 0)
	case EpochMillis:
		t = time.UnixMilli(v)
	default:
		t = time.UnixMicro(v)
	}
	if t = t.UTC(); t.Year() < 0 || t.Year() > 9999 {
		return t, fmt.Errorf("%d is outside the years 0 to 9999", v)
	}
	return t, nil
}

// Count is the inverse of Time. A finer t is an error.
func (u EpochUnit) Count(t time.Time) (v int64, err error) {
	unit, name, cure := time.Microsecond, "microsecond", "truncate it"
	switch v = t.UnixMicro(); u {
	case EpochSeconds:
		unit, name, cure, v = time.Second, "second", "use the tag millis or micros, or truncate it", t.Unix()
	case EpochMillis:
		unit, name, cure, v = time.Millisecond, "millisecond", "use the tag micros, or truncate it", t.UnixMilli()
	}
	if t.Nanosecond()%int(unit) != 0 {
		return 0, fmt.Errorf("%s is finer than a %s: %s", t.UTC().Format(time.RFC3339Nano), name, cure)
	}
	return v, nil
}
