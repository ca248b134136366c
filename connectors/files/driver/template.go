package driver

import (
	"bytes"
	"cmp"
	"errors"
	"fmt"
	"maps"
	"math"
	"path"
	"regexp"
	"slices"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/weirstream/weir/deltalake/column"
	"github.com/weirstream/weir/formats/record"
	"github.com/weirstream/weir/internal/objstore"
)

// Units of time escapes. month and year only rank them: their lengths come from the calendar.
const (
	day     = 24 * time.Hour
	month   = 31 * day
	year    = 366 * day
	forever = time.Duration(math.MaxInt64)
)

const hiveNull = "__HIVE_DEFAULT_PARTITION__"

// A timeEscape is a % and a letter in a template.
type timeEscape struct {
	unit   time.Duration // how often its text changes
	layout string
	number func(time.Time) int64 // in place of a layout
}

var timeEscapes = map[string]timeEscape{
	"%Y": {unit: year, layout: "2006"}, "%y": {unit: year, layout: "06"}, "%z": {unit: year, layout: "-0700"},
	"%m": {unit: month, layout: "01"}, "%n": {unit: month, layout: "1"},
	"%b": {unit: month, layout: "Jan"}, "%B": {unit: month, layout: "January"},
	"%d": {unit: day, layout: "02"}, "%e": {unit: day, layout: "2"}, "%j": {unit: day, layout: "002"},
	"%a": {unit: day, layout: "Mon"}, "%A": {unit: day, layout: "Monday"}, "%p": {unit: day / 2, layout: "PM"},
	"%H": {unit: time.Hour, layout: "15"}, "%I": {unit: time.Hour, layout: "03"}, "%l": {unit: time.Hour, layout: "3"},
	"%k": {unit: time.Hour, number: func(t time.Time) int64 { return int64(t.Hour()) }},
	"%M": {unit: time.Minute, layout: "04"}, "%S": {unit: time.Second, layout: "05"},
	"%s": {unit: time.Second, number: time.Time.Unix}, "%t": {unit: time.Millisecond, number: time.Time.UnixMilli},
}

// A template is a path with time escapes and column values.
type template []token

// A token has one of its fields set.
type token struct {
	text, column string
	timeEscape

	verbatim bool // with column: its value is a relative path
}

var templateToken = regexp.MustCompile(`%.?|\{[^{}]+\}|[^%{}]+|[{}]`)

func parseTemplate(text string) (t template, err error) {
	if text != "" && (objstore.CheckKey(text) != nil || strings.Contains("/"+text, "/.")) {
		return nil, errors.New("want a relative path without control characters, in which no name is empty or begins with a dot")
	}
	for _, part := range templateToken.FindAllString(text, -1) {
		escape, known := timeEscapes[part]
		switch {
		case known:
			t = append(t, token{timeEscape: escape})
		case part == "%%":
			t = append(t, token{text: "%"})
		case part[0] == '%':
			return nil, fmt.Errorf("%s is not a time escape: want one of %s, or %%%%", part, strings.Join(slices.Sorted(maps.Keys(timeEscapes)), " "))
		case part == "{" || part == "}":
			return nil, errors.New("want a column name between { and }")
		case part[0] == '{':
			t = append(t, token{column: part[1 : len(part)-1]})
		default:
			t = append(t, token{text: part})
		}
	}
	return t, nil
}

// unit returns the shortest unit of the time escapes, or forever.
func (t template) unit() time.Duration {
	unit := forever
	for _, k := range t {
		unit = min(unit, cmp.Or(k.unit, forever))
	}
	return unit
}

// expand returns the path for a row. No value can leave the folder or hide a file, and only a verbatim one can add a
// level.
func (t template) expand(row record.Row, at time.Time) (string, error) {
	var out []byte
	for _, k := range t {
		switch {
		case k.number != nil:
			out = strconv.AppendInt(out, k.number(at), 10)
		case k.layout != "":
			out = at.AppendFormat(out, k.layout)
		case k.column == "":
			out = append(out, k.text...)
		default:
			value, err := pathValue(row, row.Batch.Schema.Index(k.column))
			if err != nil {
				return "", err
			}
			if k.verbatim {
				if err := checkRelative(value); err != nil {
					return "", fmt.Errorf("column %s is %.60q: %w", k.column, value, err)
				}
				out = append(out, value...)
				continue
			}
			null := "null" // readers skip names that begin with an underscore
			if bytes.HasSuffix(out, []byte("=")) {
				null = hiveNull
			}
			out = appendEscaped(out, cmp.Or(value, null))
		}
	}
	return path.Clean("/" + string(out))[1:], nil
}

// checkRelative refuses a path that leaves its folder, is hidden, or is not valid in every store.
func checkRelative(text string) error {
	for name := range strings.SplitSeq(text, "/") {
		if name != "" && name != "." && (name[0] == '.' || len(name) > maxNameBytes || objstore.CheckKey(name) != nil || strings.Contains(name, `\`)) {
			return fmt.Errorf("want a path without control characters or backslashes, whose names have at most %d bytes and do not begin with a dot", maxNameBytes)
		}
	}
	return nil
}

// pathValue returns a column's value as text, and "" for null.
func pathValue(row record.Row, i int) (string, error) {
	value := row.Value(i)
	if value.Kind == column.NullScalar {
		return "", nil
	}
	if value.Kind == column.OtherScalar || !utf8.ValidString(value.Text()) {
		return "", fmt.Errorf("column %s is part of the path, and its value is nested or not UTF-8", row.Batch.Schema.Fields[i].Name)
	}
	return value.Text(), nil
}

// appendEscaped escapes the characters that Hive does, and a dot or an underscore at the start of a name.
func appendEscaped(out []byte, value string) []byte {
	for _, c := range []byte(value) {
		first := len(out) == 0 || out[len(out)-1] == '/'
		if c < ' ' || strings.IndexByte("\"#%'*/:=?\\\x7f{[]^", c) >= 0 || first && (c == '.' || c == '_') {
			out = fmt.Appendf(out, "%%%02X", c)
		} else {
			out = append(out, c)
		}
	}
	return out
}
