package syntax

import "strings"

// afterNumber are the suffixes of numbers, and the keywords that can follow one without a blank, as in "a = 1or b".
var afterNumber = wordSet(`l s y d f bd and or not is in like between div as when then else end from where group having
	order limit offset union except intersect asc desc preceding following`)

// atDigitName reports whether s starts with a name that begins with a digit, such as 30d_sales.
func (l *lexer) atDigitName(s string) bool {
	if !l.digitNames || s == "" || !isDigit(s[0]) {
		return false
	}
	number, end := l.dialect.numberLength(s), l.dialect.alphanumeric(s, 0)
	if end <= number {
		return false
	}
	rest := Token{Kind: WordToken, Text: s[number:end]}
	isUnit := unitOf(rest) != "" || rest.Is("PERCENT") || rest.Is("ROWS")
	return !afterNumber.has(rest) && (!l.inQuantity || !isUnit)
}

// quantityFollows reports whether a number with a unit can follow a token.
func (l *lexer) quantityFollows(t Token) bool {
	if t.Is("INTERVAL") || t.Is("RETAIN") || t.Is("TABLESAMPLE") {
		return true
	}
	return l.inQuantity && (t.Kind == NumberToken || t.Is("(") || t.Is("-") || t.Is("+") || unitOf(t) != "")
}

// QuoteDigitNames puts backticks around the names that begin with a digit in a text of DuckDB's dialect, and returns
// those names. Without quotes, DuckDB reads 30d_sales as the number 30 with the alias d_sales.
func QuoteDigitNames(text string) (quoted string, names []string) {
	var b strings.Builder
	l, copied := lexer{src: text, dialect: DuckDB, digitNames: true}, 0
	for t := l.next(); t.Kind != EndToken; t = l.next() {
		if t.Kind == WordToken && isDigit(t.Text[0]) {
			b.WriteString(text[copied:t.From] + QuoteName(t.Text, Spark))
			names, copied = append(names, t.Text), t.To
		}
	}
	return b.String() + text[copied:], names
}
