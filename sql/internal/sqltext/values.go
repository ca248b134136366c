package sqltext

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
	"time"
)

// TrueOrFalse are the values of a boolean option.
var TrueOrFalse = []string{"true", "false"}

// The forms of constants that DuckDB and package deltalake read alike.
var (
	DecimalPattern = regexp.MustCompile(`^-?\d{1,12}\.\d{1,6}$`)
	IntegerPattern = regexp.MustCompile(`^(0|-?[1-9]\d{0,17})$`)
)

// ParseTime reads a time; without a zone it is UTC.
func ParseTime(s string) (t time.Time, err error) {
	s = strings.Replace(strings.TrimSpace(s), " ", "T", 1)
	for _, layout := range []string{time.RFC3339Nano, "2006-01-02T15:04:05.999999999", "2006-01-02T15:04", "2006-01-02"} {
		if t, err = time.Parse(layout, s); err == nil {
			return t, nil
		}
	}
	return t, err
}

// JSON writes a value of DuckDB's as JSON.
func JSON(v any) string {
	b, err := json.Marshal(v)
	if err != nil {
		return fmt.Sprint(v)
	}
	return string(b)
}
