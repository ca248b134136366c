package cell

import "strings"

// truths are the words of truth values: English ones, and what spreadsheets write
// for TRUE and FALSE in other languages.
var truths = map[string]bool{
	"true": true, "t": true, "yes": true, "y": true, "1": true,
	"false": false, "f": false, "no": false, "n": false, "0": false,
	"wahr": true, "falsch": false, // German
	"vrai": true, "faux": false, // French
	"verdadero": true, "falso": false, // Spanish; falso is Italian and Portuguese, too
	"vero": true, "verdadeiro": true, // Italian, Portuguese
	"waar": true, "onwaar": false, // Dutch
	"prawda": true, "fałsz": false, // Polish
	"sant": true, "falskt": false, // Swedish
}

// Bool reads a truth value, in any letter case.
func Bool(text []byte) (value, ok bool) {
	switch string(text) {
	case "true":
		return true, true
	case "false":
		return false, true
	}
	value, ok = truths[strings.ToLower(string(Trim(text)))]
	return value, ok
}

// Null reports whether text stands for no value where a number, a time or a truth
// value is expected.
func Null(text []byte) bool {
	switch strings.ToLower(string(Trim(text))) {
	case "null", `\n`, "na", "n/a", "#n/a", "none", "nil":
		return true
	}
	return false
}
