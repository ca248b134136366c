package cell

import (
	"strings"
	"unicode"

	"golang.org/x/text/unicode/norm"
)

// Fold returns what names of columns are compared by where they are not the same:
// small letters and digits without spaces, hyphens, underscores and points between
// them, so that Order Date, order_date and orderDate are one name.
func Fold(name string) string {
	for i := range len(name) {
		if name[i] >= 0x80 {
			name = norm.NFKC.String(name)
			break
		}
	}
	return strings.Map(func(r rune) rune {
		switch {
		case r == '_' || r == '-' || r == '.' || unicode.IsSpace(r) || !unicode.IsPrint(r):
			return -1
		}
		return unicode.ToLower(r)
	}, name)
}
