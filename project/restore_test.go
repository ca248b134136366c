package project

import (
	"slices"
	"strings"
	"testing"

	"github.com/weirstream/weir/api"
)

func TestPreviousRevision(t *testing.T) {
	// A record has the letter of its files, or - for none. The marks are ? for applying, ! for failed, / for partial,
	// and < for going back to revision 2.
	for records, want := range map[string]int64{
		"a? a":                0,
		"a? a b? b":           2,
		"a? a b? b!":          2,
		"a? a b?":             2,
		"a? a b? b! c? c!":    2,
		"a? a b? b b b b? b":  2,
		"a? a b?/ b/ c? c":    2,
		"a? a b? b a?<":       2,
		"a? a b? b a?< a<":    4,
		"a? a -? - b? b":      4,
		"a? a b? b -? -":      4,
		"a? a b? b - - c? c!": 6,
	} {
		var history []api.ProjectRevision
		for i, text := range strings.Fields(records) {
			r := api.ProjectRevision{Revision: int64(i + 1), Files: strings.Trim(text[:1], "-"), State: api.Applied}
			r.Partial, r.Restores = strings.Contains(text, "/"), int64(2*strings.Count(text, "<"))
			if strings.Contains(text, "?") {
				r.State = api.Applying
			} else if strings.Contains(text, "!") {
				r.State = api.ApplyFailed
			}
			history = slices.Insert(history, 0, r)
		}
		if got, err := findRevision(history, Previous); got.Revision != want || (err != nil) != (want == 0) {
			t.Errorf("%s: got revision %d (%v), want %d", records, got.Revision, err, want)
		}
	}
}
