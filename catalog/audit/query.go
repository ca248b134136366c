package audit

import (
	"maps"
	"slices"
	"strings"
	"time"
	"unicode"
)

// A Query selects entries. A zero field selects all. Names are compared without regard to case.
type Query struct {
	Since, Until time.Time // Until is excluded
	User         string    // a name or an ID
	Object       string    // a name in What or With, or whole parts of it: shop finds shop.orders, but not shop_old
}

// Matches reports whether q selects an entry.
func (q Query) Matches(e Entry) bool {
	switch {
	case e.At.Before(q.Since), !q.Until.IsZero() && !e.At.Before(q.Until):
		return false
	case q.User != "" && !strings.EqualFold(q.User, e.Who) && q.User != e.ID:
		return false
	case q.Object == "":
		return true
	}
	object := nameParts(q.Object)
	names := func(text string) bool { return strings.Contains(nameParts(text), object) }
	return names(e.What) || slices.ContainsFunc(slices.Collect(maps.Values(e.With)), names)
}

// nameParts puts spaces around the parts of names, and drops the rest: "TABLE s.`a-b`" => " table s a-b ".
func nameParts(text string) string {
	separates := func(r rune) bool { return r != '_' && r != '-' && !unicode.IsLetter(r) && !unicode.IsDigit(r) }
	return " " + strings.Join(strings.FieldsFunc(strings.ToLower(text), separates), " ") + " "
}

// words returns what the line of every match has in lower case, so that most other lines need not be decoded.
func (q Query) words() (all [][]byte) {
	for word := range strings.FieldsSeq(nameParts(q.User + " " + q.Object)) {
		all = append(all, []byte(word))
	}
	return all
}
