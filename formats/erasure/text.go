package erasure

import (
	"bytes"
	"encoding/json"
	"regexp"
	"slices"
)

// Mentions reports whether a text has an erased value, also with the escapes of JSON or SQL. A part of a longer word
// or number does not count. A short value such as 42 is also found where it means something else.
func (m Matcher) Mentions(text []byte) bool {
	return slices.ContainsFunc(m.columns, func(e *erasedValues) bool { return e.isMentioned(text, m.at) })
}

func (e *erasedValues) isMentioned(text []byte, at Position) bool {
	if e.occursIn(text, at) {
		return true
	}
	plain := escapes.ReplaceAllFunc(text, unescape)
	return !bytes.Equal(plain, text) && e.occursIn(plain, at)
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
