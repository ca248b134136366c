package cell

import (
	"regexp"
	"strings"
	"unicode/utf8"
)

// formulaStarts make a spreadsheet evaluate a cell of a CSV file. Some locales take the full-width forms too.
const formulaStarts = "=+-@\t\r\n＝＋－＠"

var signedNumber = regexp.MustCompile(`^[+-](\d+\.?\d*|\.\d+)([eE][+-]?\d+)?$`)

// EscapeFormula puts an apostrophe before text that a spreadsheet could evaluate, so that it stays text. A number
// with a sign is no formula.
func EscapeFormula(text string) string {
	first, _ := utf8.DecodeRuneInString(strings.TrimLeft(text, " "))
	if strings.ContainsRune(formulaStarts, first) && !signedNumber.MatchString(text) {
		return "'" + text
	}
	return text
}
