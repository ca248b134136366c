// Package options declares the effect of each option of PySpark's readers, writers and sessions.
//
// Package connect looks every option up here before its code sees it. One that is not declared is unknown, so a script
// is told of it. A test compares the declarations with the options that the code reads, and writes the manual's page.
//
// Concurrency: the functions are safe for concurrent use. Durability: none.
package options

import (
	"slices"
	"strings"
)

// An Effect says what Weir does with an option.
type Effect string

// The effects.
const (
	Obeyed  Effect = "obeyed"
	Inert   Effect = "none"    // it cannot change what a user sees, apart from speed
	Warned  Effect = "warning" // it is ignored, although Spark would act on it
	Refused Effect = "error"   // ignoring it would give other rows
	Unknown Effect = "unknown" // nothing declares it
)

// A Rule gives some options an effect. Blanks separate the entries of its lists, and * stands for any text.
type Rule struct {
	Methods string // read, readStream, write, writeStream, or Session
	Formats string
	Effect  Effect
	Names   string // with =VALUE, the rule holds only for that value
	Reason  string // why it has that effect; a user reads it in the warning or the error
}

// Session is the method, and the format, of the settings of a session.
const Session = "session"

// Find returns the first rule for an option. Names and values match in any letter case.
func Find(method, format, name, value string) Rule {
	for _, r := range rules {
		if anyMatches(r.Methods, method) && anyMatches(r.Formats, format) && r.has(name, value) {
			return r
		}
	}
	return Rule{Effect: Unknown, Reason: "it is not known here, so check its spelling"}
}

func (r Rule) has(name, value string) bool {
	for entry := range strings.FieldsSeq(r.Names) {
		names, values, limited := strings.Cut(entry, "=")
		if matches(names, name) && (!limited || matches(values, value)) {
			return true
		}
	}
	return false
}

func anyMatches(patterns, text string) bool {
	return slices.ContainsFunc(strings.Fields(patterns), func(pattern string) bool { return matches(pattern, text) })
}

// matches differs from path.Match in that * also matches a slash, and no other character is special.
func matches(pattern, text string) bool {
	parts := strings.Split(strings.ToLower(pattern), "*")
	rest, ok := strings.CutPrefix(strings.ToLower(text), parts[0])
	if !ok || len(parts) == 1 {
		return ok && rest == ""
	}
	for _, part := range parts[1 : len(parts)-1] {
		if _, rest, ok = strings.Cut(rest, part); !ok {
			return false
		}
	}
	return strings.HasSuffix(rest, parts[len(parts)-1])
}
