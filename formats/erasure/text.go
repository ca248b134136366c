package erasure

import (
	"bytes"
	"encoding/json"
	"regexp"
	"strings"
)

// JSON reports whether a record is of an erased person. known is false unless the record is a JSON object with one of
// the columns.
func (m Matcher) JSON(record []byte) (erased, known bool) {
	for _, e := range m.columns {
		if e.mask {
			continue
		}
		for _, value := range jsonFields(record, e.column) {
			var text string
			if json.Unmarshal(value, &text) == nil { // a null leaves it empty
				value = []byte(text)
			}
			if m.IsInteger != nil && m.IsInteger(e.column) {
				value = plainInteger(value)
			}
			if e.has(value, m.at) {
				return true, true
			}
			known = true
		}
	}
	return false, known
}

// jsonFields returns the values at a path, whose names may be in any case.
func jsonFields(object []byte, path string) (values [][]byte) {
	var fields map[string]json.RawMessage
	if json.Unmarshal(object, &fields) != nil {
		return nil
	}
	first, rest, _ := strings.Cut(path, ".")
	for name, value := range fields {
		if strings.EqualFold(name, path) {
			values = append(values, value)
		} else if strings.EqualFold(name, first) {
			values = append(values, jsonFields(value, rest)...)
		}
	}
	return values
}

// Mentions reports whether a text has an erased value, also with the escapes of JSON or SQL. A part of a longer word
// or number does not count. A short value such as 42 is also found where it means something else.
func (m Matcher) Mentions(text []byte) bool {
	plain := escapes.ReplaceAllFunc(text, unescape)
	for _, e := range m.columns {
		if e.occursIn(text, m.at) || !bytes.Equal(plain, text) && e.occursIn(plain, m.at) {
			return true
		}
	}
	return false
}

var escapes = regexp.MustCompile(`''|\\'|(\\u[0-9a-fA-F]{4}|\\["\\/bfnrt])+`)

func unescape(escape []byte) []byte {
	if escape[1] == '\'' {
		return escape[1:]
	}
	var text string
	_ = json.Unmarshal([]byte(`"`+string(escape)+`"`), &text) // the pattern admits only valid escapes
	return []byte(text)
}

func (e *erasedValues) occursIn(text []byte, at Position) bool {
	if e.ignore.Case { // first, because that can change the length of a value
		text = foldCase(text)
	}
	boundary := func(i int) bool {
		return i == 0 || i == len(text) || !isAlphanumeric(text[i-1]) || !isAlphanumeric(text[i])
	}
	for from := range text {
		if !boundary(from) {
			continue
		}
		if e.ignore.Type && e.hasNumberAt(text[from:], at) {
			return true
		}
		for _, n := range e.lengths {
			if n <= len(text)-from && boundary(from+n) && e.has(text[from:from+n], at) {
				return true
			}
		}
	}
	return false
}

var leadingNumber = regexp.MustCompile(`^([0-9]{1,80}(\.[0-9]{1,80})?([eE][-+]?[0-9]{1,2})?)([^0-9A-Za-z]|$)`)

// hasNumberAt reports whether a text begins with an erased integer in any spelling, whatever the length of that is.
func (e *erasedValues) hasNumberAt(text []byte, at Position) bool {
	if text[0] < '0' || text[0] > '9' {
		return false
	}
	found := leadingNumber.FindSubmatch(text)
	return found != nil && e.has(found[1], at)
}

// isAlphanumeric knows only ASCII, because some scripts have no spaces between words.
func isAlphanumeric(c byte) bool {
	return '0' <= c && c <= '9' || 'a' <= c && c <= 'z' || 'A' <= c && c <= 'Z'
}
